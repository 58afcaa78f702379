//! What has occurred in a search, and what never has: branches of the protocol, messages, requests, replies,
//! actions, faults, witnesses.
//!
//! The core reports the branches that its steps take ([`katakv_core::Coverage`]). Everything else is read off
//! the transitions, by kind. `kinds.rs` matches over all kinds, so a new kind does not compile until it is
//! counted.
//!
//! `exceptions.rs` says why something occurs in no scope. An exception that occurs after all is an error.

pub(crate) mod faults;
pub(crate) mod kinds;
pub mod pairs;

pub(crate) mod exceptions;

use katakv_core::{Branch, Effect, Index, Input, Log, Record, Rules};
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::properties::witnesses;
use kinds::{ActionKind, EffectKind, EntryKind, MessageKind, RecordPart, ReplyKind, RequestKind};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// A category of the items that coverage counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    /// Branches that steps take.
    Branches,
    /// Messages that are sent.
    Messages,
    /// Messages that are received and not ignored as stale.
    Received,
    /// Requests of clients.
    Requests,
    /// Entries that are applied.
    Entries,
    /// Effects of steps.
    Effects,
    /// Parts of records.
    Records,
    /// Replies to clients.
    Replies,
    /// Actions of the model.
    Actions,
    /// Faults of disks, networks and processes.
    Faults,
    /// Witnesses.
    Witnesses,
}

impl Section {
    /// Every section, in order.
    pub const ALL: [Section; 11] = [
        Section::Branches,
        Section::Messages,
        Section::Received,
        Section::Requests,
        Section::Entries,
        Section::Effects,
        Section::Records,
        Section::Replies,
        Section::Actions,
        Section::Faults,
        Section::Witnesses,
    ];

    /// The section's title.
    pub fn name(self) -> &'static str {
        match self {
            Section::Branches => "branches of the core",
            Section::Messages => "messages sent",
            Section::Received => "messages received",
            Section::Requests => "requests",
            Section::Entries => "entries applied",
            Section::Effects => "effects",
            Section::Records => "parts of records",
            Section::Replies => "replies",
            Section::Actions => "actions",
            Section::Faults => "faults",
            Section::Witnesses => "witnesses",
        }
    }

    /// The names of all items of the section.
    pub fn names(self) -> Vec<&'static str> {
        match self {
            Section::Branches => Branch::ALL.iter().map(|branch| branch.name()).collect(),
            Section::Messages | Section::Received => MessageKind::NAMES.to_vec(),
            Section::Requests => RequestKind::NAMES.to_vec(),
            Section::Entries => EntryKind::NAMES.to_vec(),
            Section::Effects => EffectKind::NAMES.to_vec(),
            Section::Records => RecordPart::NAMES.to_vec(),
            Section::Replies => ReplyKind::NAMES.to_vec(),
            Section::Actions => ActionKind::NAMES.to_vec(),
            Section::Faults => faults::ALL.iter().map(|fault| fault.name).collect(),
            Section::Witnesses => witnesses::all().map(|witness| witness.name).collect(),
        }
    }
}

/// The items that have occurred, each as its section and its index in [`Section::names`].
pub type Seen = BTreeSet<(Section, usize)>;

/// The correct rules, with a flag for each item that has occurred. The threads of a search share this value.
pub(crate) struct Coverage {
    marks: [Box<[AtomicBool]>; Section::ALL.len()],
}

impl Rules for Coverage {
    fn coverage(&self) -> Option<&dyn katakv_core::Coverage> {
        Some(self)
    }
}

impl katakv_core::Coverage for Coverage {
    fn reached(&self, branch: Branch) {
        self.mark(Section::Branches, branch as usize);
    }
}

impl Default for Coverage {
    fn default() -> Coverage {
        let marks = |section: Section| section.names().iter().map(|_| AtomicBool::default()).collect();
        Coverage {
            marks: Section::ALL.map(marks),
        }
    }
}

impl Watcher for &Coverage {
    fn stepped(&self, step: &Step<'_>) {
        self.observe(step);
    }
}

impl Coverage {
    fn mark(&self, section: Section, place: usize) {
        let mark = &self.marks[section as usize][place];
        // The flag is usually set already. Reading it first keeps threads from contending for the write.
        if !mark.load(Ordering::Relaxed) {
            mark.store(true, Ordering::Relaxed);
        }
    }

    /// Marks what occurs in a transition.
    fn observe(&self, step: &Step<'_>) {
        self.mark(Section::Actions, ActionKind::of(step.action) as usize);
        if let Some((_, to, message)) = step.delivered()
            && message.epoch() >= step.before.replica(to).node().epoch()
        {
            self.mark(Section::Received, MessageKind::of(message) as usize);
        }
        if let Some(Input::Requests(requests)) = step.transition.input.as_deref() {
            for request in requests {
                self.mark(Section::Requests, RequestKind::of(&request.body) as usize);
            }
        }
        self.mark_applied_entries(step);
        for effect in step.effects() {
            self.mark(Section::Effects, EffectKind::of(effect) as usize);
            match effect {
                Effect::Send { message, .. } => {
                    self.mark(Section::Messages, MessageKind::of(message) as usize);
                }
                Effect::Reply { reply, .. } => self.mark(Section::Replies, ReplyKind::of(reply) as usize),
                Effect::Persist(record) => self.mark_record(record),
                Effect::Arm(_) => {}
            }
        }
        for (place, fault) in faults::ALL.iter().enumerate() {
            if !self.marks[Section::Faults as usize][place].load(Ordering::Relaxed) && (fault.seen)(step) {
                self.mark(Section::Faults, place);
            }
        }
    }

    /// Marks the entries that a replica applies.
    fn mark_applied_entries(&self, step: &Step<'_>) {
        if let Some((before, after)) = step.replica() {
            let log = after.node().log();
            let applied = before.node().applied().index.next().0..=after.node().applied().index.0;
            for entry in applied.filter_map(|index| log.entry(Index(index))) {
                self.mark(Section::Entries, EntryKind::of(&entry.payload) as usize);
            }
        }
    }

    fn mark_record(&self, record: &Record) {
        // Without `..`, so a new part does not compile until it is counted.
        let Record { hard, tail, base } = record;
        let parts = [
            hard.is_some().then_some(RecordPart::Hard),
            tail.is_some().then_some(RecordPart::Tail),
            base.as_ref().map(RecordPart::of),
        ];
        for part in parts.into_iter().flatten() {
            self.mark(Section::Records, part as usize);
        }
    }

    /// Everything that has occurred, with the witnesses that the search has found.
    pub(crate) fn seen(&self, witnessed: u128) -> Seen {
        let marked = |section: Section| {
            let marks = self.marks[section as usize].iter().enumerate();
            marks.filter_map(move |(place, mark)| mark.load(Ordering::Relaxed).then_some((section, place)))
        };
        let count = witnesses::all().count();
        let witnesses = (0..count).filter(|place| witnessed >> place & 1 == 1);
        Section::ALL
            .into_iter()
            .flat_map(marked)
            .chain(witnesses.map(|place| (Section::Witnesses, place)))
            .collect()
    }
}

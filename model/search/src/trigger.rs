//! Notices whether a mutant ever behaves differently from the correct protocol.
//!
//! If it never does, the search has checked the correct protocol, and says nothing about the mutant's bug.

use crate::own::Outcome;
use crate::scope_report::ScopeReport;
use crate::verdict::Verdict;
use katakv_core::session::{Merge, Next, Read, Token};
use katakv_core::{
    Absences, AckLevel, Bytes, Correct, Directory, Effect, Elected, EntryId, Fate, Input, LostRange, MemLog,
    NodeId, Recovery, Reply, RequestBody, Rules, SessionRead,
};
use katakv_model_actors::{DynRules, MemNode, Mutation};
use katakv_model_mutants::Mutant;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

/// A mutant whose every step and answer is compared with the correct one, until they first differ.
#[derive(Clone, Copy)]
pub struct Trigger {
    /// The mutant to search with.
    pub mutant: &'static Mutant,
    comparison: &'static Comparison,
}

impl Trigger {
    /// Watches `mutant`. Rules are `'static`, so each call leaks about a hundred bytes.
    pub fn watch(mutant: &Mutant) -> Trigger {
        let rules = Box::leak(Box::new(ComparedMutation(Comparison {
            mutant: mutant.rules,
            has_differed: AtomicBool::new(false),
        })));
        Trigger {
            mutant: Box::leak(Box::new(Mutant { rules, ..*mutant })),
            comparison: &rules.0,
        }
    }

    /// Whether the mutant has changed a step or an answer so far.
    pub fn has_fired(self) -> bool {
        self.comparison.has_differed.load(Ordering::Relaxed)
    }

    /// If the mutant was never triggered, withdraws every "holds" from the results of its searches, and returns
    /// a sentence that says why.
    pub fn revise(self, reports: &mut [ScopeReport], outcomes: &mut [Outcome]) -> Option<String> {
        if self.has_fired() {
            return None;
        }
        let Mutant { name, scope, .. } = self.mutant;
        reports.iter_mut().for_each(|report| report.exercised.clear());
        for outcome in outcomes.iter_mut().filter(|it| it.verdict == Verdict::Holds) {
            outcome.verdict = Verdict::NotExhausted;
            outcome.is_exercised = false;
            outcome.text = format!("not exercised: the mutant {name} was never triggered");
        }
        Some(format!(
            "The mutant {name} was never triggered: it has changed no step and no answer, so this search says \
             nothing about its bug. The scope `{scope}` shows the bug"
        ))
    }
}

/// Compares calls of the two protocols. `decisions.rs`, which lists the methods of `Rules`, implements
/// that trait for this type.
pub(crate) struct Comparison {
    mutant: &'static DynRules,
    has_differed: AtomicBool,
}

impl Comparison {
    /// Returns the mutant's result of `call`, and records whether the correct result differs.
    pub(crate) fn compare_answer<T: PartialEq>(&self, call: impl Fn(&DynRules) -> T) -> T {
        self.compare_change(&mut (), |rules, ()| call(rules))
    }

    /// Runs `call` on `state` with the mutant's rules. Records whether the correct rules would give another
    /// result or state.
    fn compare_change<S: Clone + PartialEq, T: PartialEq>(
        &self,
        state: &mut S,
        call: impl Fn(&DynRules, &mut S) -> T,
    ) -> T {
        if self.has_differed.load(Ordering::Relaxed) {
            return call(self.mutant, state);
        }
        let mut correct = state.clone();
        let result = call(self.mutant, state);
        if result != call(&Correct, &mut correct) || *state != correct {
            self.has_differed.store(true, Ordering::Relaxed);
        }
        result
    }
}

struct ComparedMutation(Comparison);

/// Only the mutant's own `step` calls the hooks that are not forwarded here.
impl Mutation for ComparedMutation {
    fn rules(&self) -> &dyn Rules {
        &self.0
    }

    fn step(&self, node: &mut MemNode, input: Input, effects: &mut Vec<Effect>) {
        if self.0.has_differed.load(Ordering::Relaxed) {
            return self.0.mutant.step(node, input, effects);
        }
        let mut correct_node = node.clone();
        let mut correct_effects = effects.clone();
        Correct.step(&mut correct_node, input.clone(), &mut correct_effects);
        // An assertion that fails only under the mutant is a difference, too.
        let result = catch_unwind(AssertUnwindSafe(|| self.0.mutant.step(node, input, effects)));
        let differs = result.is_err() || (&*node, &*effects) != (&correct_node, &correct_effects);
        self.0.has_differed.fetch_or(differs, Ordering::Relaxed);
        result.unwrap_or_else(|panic| resume_unwind(panic));
    }

    fn edit_recovery(&self, found: &mut Recovery<MemLog>) {
        self.0
            .compare_change(found, |rules, found| rules.edit_recovery(found));
    }

    fn cuts_damage(&self) -> bool {
        self.0.compare_answer(|rules| rules.cuts_damage())
    }

    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        self.0
            .compare_answer(|rules| rules.session_read(log, applied, seen))
    }

    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        self.0.compare_answer(|rules| rules.fate(log, applied, at))
    }

    fn level_status(&self, node: &MemNode, at: EntryId, level: AckLevel) -> Reply {
        self.0.compare_answer(|rules| rules.level_status(node, at, level))
    }

    fn stale_read(&self, node: &MemNode, key: &Bytes) -> Reply {
        self.0.compare_answer(|rules| rules.stale_read(node, key))
    }

    fn awaits_expiry(&self, node: &MemNode, request: &RequestBody, arrived_ms: u64) -> bool {
        self.0
            .compare_answer(|rules| rules.awaits_expiry(node, request, arrived_ms))
    }

    fn removal_for(&self, node: &MemNode, waiting: &[RequestBody], now_ms: u64) -> Option<RequestBody> {
        self.0
            .compare_answer(|rules| rules.removal_for(node, waiting, now_ms))
    }

    fn confirms(&self, node: &MemNode, absences: &Absences) -> bool {
        self.0.compare_answer(|rules| rules.confirms(node, absences))
    }

    fn merge(&self, one: &Token, other: &Token) -> Option<Merge> {
        self.0.compare_answer(|rules| rules.merge(one, other))
    }

    fn leaves_in_doubt(&self, lower: EntryId, higher: EntryId) -> bool {
        self.0
            .compare_answer(|rules| rules.leaves_in_doubt(lower, higher))
    }

    fn fall_back(&self, request: RequestBody) -> RequestBody {
        self.0.compare_answer(|rules| rules.fall_back(request.clone()))
    }

    fn receive(&self, read: &mut Read, token: &mut Token, reply: &Reply) -> Next {
        let mut both = (*read, *token);
        let next = self.0.compare_change(&mut both, |rules, (read, token)| {
            rules.receive(read, token, reply)
        });
        (*read, *token) = both;
        next
    }

    fn record_write(&self, token: &mut Token, at: EntryId) {
        self.0
            .compare_change(token, |rules, token| rules.record_write(token, at));
    }

    fn forget(&self, token: &mut Token, lost: &LostRange) {
        self.0
            .compare_change(token, |rules, token| rules.forget(token, lost));
    }

    fn hear(&self, directory: &mut Directory, result: Elected) {
        self.0
            .compare_change(directory, |rules, directory| rules.hear(directory, result));
    }

    fn correct(&self, directory: &mut Directory, leader: Option<NodeId>) {
        self.0
            .compare_change(directory, |rules, directory| rules.correct(directory, leader));
    }
}

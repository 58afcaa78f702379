//! The outputs that a node must or may produce in one step: the model's outputs, plus every variation that is
//! left to the implementer.

use crate::keys::Keys;
use crate::lines::{Entry, Envelope, Event, Message, Output, Reply, Timer};
use katakv_core::{Effect, EntryId, Index, Log, SessionRead, session_read};
use katakv_model_actors::MemNode;
use serde::Serialize;

#[derive(Default, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Expected {
    /// One output of each list must come. The first one is the model's.
    pub required: Vec<Vec<Output>>,
    /// These may come, too.
    pub optional: Vec<Output>,
}

/// How the outputs of a node differ from the expected ones.
#[derive(Debug, Default, PartialEq)]
pub struct Difference {
    pub missing: Vec<Output>,
    pub unexpected: Vec<Output>,
}

impl Expected {
    /// The expected outputs for one step of the model. A node may have `remembered` a commit index that the
    /// model has lost in a crash.
    pub fn of(
        event: &Event,
        [before, after]: [&MemNode; 2],
        effects: &[Effect],
        remembered: Index,
    ) -> Expected {
        let outputs = Vec::from_iter(effects.iter().filter_map(Output::of));
        // A leader may send an append before or after it raises its commit index.
        let commits = before.commit().0..=after.commit().max(remembered).0;
        let with_each_commit = |output: &Output| {
            let others = commits.clone().filter_map(|commit| with_commit(output, commit));
            Vec::from_iter(
                [output.clone()]
                    .into_iter()
                    .chain(others.filter(|other| other != output)),
            )
        };
        let pushes = match event {
            Event::Synced { .. }
            | Event::Message {
                message: Message::Appended { .. },
                ..
            } => commit_only_appends(after),
            _ => Vec::new(),
        };
        let mut expected = Expected::default();
        expected.optional.extend(pushes.iter().flat_map(with_each_commit));
        for output in outputs.iter().filter(|output| !pushes.contains(output)) {
            match outputs.iter().any(|other| supersedes(other, output)) {
                true => expected.optional.push(output.clone()),
                false => expected.required.push(with_each_commit(output)),
            }
        }
        if after.epoch() > before.epoch() {
            expected.optional.push(Output::Timer {
                timer: Timer::Election,
            });
        }
        expected
    }

    /// Compares the outputs that `came` with the expected ones, in any order. Returns `None` if they match. A
    /// message may come twice, because the network could have duplicated it, but a reply may not.
    pub fn compare(&self, came: &[Output]) -> Option<Difference> {
        let mut left = came.to_vec();
        let mut missing = Vec::new();
        for choices in &self.required {
            match left.iter().position(|output| choices.contains(output)) {
                Some(position) => drop(left.remove(position)),
                None => missing.push(choices[0].clone()),
            }
        }
        let allowed = || self.required.iter().flatten().chain(&self.optional);
        left.retain(|output| {
            matches!(output, Output::Reply(_)) || !allowed().any(|allowed| allowed == output)
        });
        let difference = Difference {
            missing,
            unexpected: left,
        };
        (difference != Difference::default()).then_some(difference)
    }
}

/// A copy of `output` with the commit index `other`, or `None` if `output` is not an append.
fn with_commit(output: &Output, other: u64) -> Option<Output> {
    let mut output = output.clone();
    let Output::Message(Envelope {
        message: Message::Append { commit, .. },
        ..
    }) = &mut output
    else {
        return None;
    };
    *commit = other;
    Some(output)
}

/// Whether both outputs are `Appended`, and `one` has the higher `matched`. All acknowledgements of one step
/// go to the same leader.
fn supersedes(one: &Output, other: &Output) -> bool {
    let matched = |output: &Output| match output {
        Output::Message(Envelope {
            message: Message::Appended { matched, .. },
            ..
        }) => Some(*matched),
        _ => None,
    };
    matched(one)
        .zip(matched(other))
        .is_some_and(|(one, other)| one > other)
}

/// The appends without entries by which a leader may pass on its commit index.
fn commit_only_appends(node: &MemNode) -> Vec<Output> {
    let mut pushes = Vec::new();
    for (peer, progress) in node.followers() {
        let push = |prev| Message::Append {
            epoch: node.epoch().0,
            prev: id_at(node, prev).into(),
            entries: Vec::new(),
            commit: node.commit().0,
        };
        pushes.extend((progress.matched.0..progress.next.0).map(|prev| Output::message(peer, push(prev))));
    }
    pushes
}

/// The correct replies to a session read: the model's, and those of a node that has `remembered` a higher
/// commit index across a crash.
pub fn replies_to_get(
    node: &MemNode,
    id: u64,
    key: &str,
    seen: EntryId,
    keys: Keys,
    remembered: Index,
) -> Vec<Output> {
    let reply = |applied| {
        let at = id_at(node, applied);
        Output::Reply(match session_read(node.log(), at, seen) {
            SessionRead::Answer => {
                let mut puts = (1..=applied).filter_map(|index| {
                    let mut entry = Entry::from(node.log().entry(Index(index))?);
                    keys.rename_in_entry(&mut entry);
                    entry.put
                });
                let value = puts.rfind(|put| put.key == key).map(|put| put.value);
                Reply::Value {
                    id,
                    value,
                    at: at.into(),
                }
            }
            SessionRead::NotCaughtUp => Reply::NotCaughtUp { id },
            SessionRead::Lost(range) => Reply::of(id, &katakv_core::Reply::Lost(range)),
        })
    };
    let applied = node.applied().index;
    (applied.0..=applied.max(remembered).0).map(reply).collect()
}

fn id_at(node: &MemNode, index: u64) -> EntryId {
    let epoch = node.log().epoch_at(Index(index));
    EntryId::new(epoch.expect("it is in the log"), Index(index))
}

//! Compares the servers' messages with the model's, and delivers them.

use super::gate::SentMessage;
use super::steps::compare;
use super::{Servers, SkipReason, partition};
use anyhow::Context;
use katakv_core::{Effect, Message, NodeId, SnapshotData};
use katakv_wire::wire::greeting::FIRST;
use katakv_wire::wire::{NodeFrame, PeerFrame};
use std::collections::BTreeSet;

impl Servers<'_> {
    /// Releases what the server has sent in place of the model's `message`.
    pub(super) fn deliver(&mut self, from: NodeId, to: NodeId, message: &Message) -> anyhow::Result<()> {
        // Only a snapshot can be missing.
        let real = self
            .sent
            .get(&(from, to, message.clone()))
            .context(SkipReason::OneTransfer)?;
        if let Some(id) = snapshot_transfer_id(real) {
            return self.deliver_snapshot(from, to, id);
        }
        let frame = NodeFrame::Message(PeerFrame::new(partition(), real.clone()));
        self.gate.deliver(&self.cluster, from, to, FIRST, &frame)
    }

    /// Compares the messages that all servers have written to their connections with those of the model's `node`.
    pub(super) fn compare_messages(
        &mut self,
        node: NodeId,
        effects: &[Effect],
        has_left: bool,
    ) -> anyhow::Result<()> {
        let sent = std::mem::take(&mut self.gate.traffic().messages);
        let mut model = BTreeSet::new();
        for effect in effects {
            let Effect::Send { to, message } = effect else {
                continue;
            };
            let expected = (node, *to, message.clone());
            let words = describe(&expected);
            match sent.iter().rfind(|real| describe(real) == words) {
                Some((.., real)) => drop(self.sent.insert(expected, real.clone())),
                None if self.may_omit(&expected) => continue,
                None => {}
            }
            model.insert(words);
        }
        let is_permitted = |real: &SentMessage| match real {
            // A replica that has left asks every member that the layout names whether it was removed.
            (.., Message::PreVote { .. }) => has_left && !model.contains(&describe(real)),
            // When `node` restarts, its peers repeat their open questions on the new connections.
            // The model has no step for reconnecting.
            (from, _, message) => *from != node && message.is_question(),
        };
        let real = BTreeSet::from_iter(sent.iter().filter(|real| !is_permitted(real)).map(describe));
        compare(&format!("{node} sends other messages"), model, real)?;
        for (from, to, message) in sent {
            if let Some(id) = snapshot_transfer_id(&message) {
                self.break_transfer(from, to, id)?;
            }
        }
        Ok(())
    }

    /// Whether a server may omit the model's message. It may drop an acknowledgement that it has sent before,
    /// because that would tell the leader nothing new. It also continues a snapshot transfer instead of
    /// beginning another, whereas in the model a snapshot is a single message.
    fn may_omit(&self, expected: &SentMessage) -> bool {
        let ends = |(from, to, message): &SentMessage| (*from, *to, message.epoch());
        match expected.2 {
            Message::Appended { .. } => self.sent.contains_key(expected),
            Message::Snapshot { .. } => {
                let mut earlier = self.sent.iter();
                earlier.any(|(model, real)| {
                    snapshot_transfer_id(real).is_some() && ends(model) == ends(expected)
                })
            }
            _ => false,
        }
    }
}

/// Returns the id of a snapshot's transfer, which the gate puts in place of the snapshot's data.
fn snapshot_transfer_id(message: &Message) -> Option<u64> {
    match message {
        Message::Snapshot { snapshot, .. } if let SnapshotData::Stored(id) = snapshot.state => Some(id),
        _ => None,
    }
}

/// Describes a message for comparison, with only the ids of its entries and of its snapshot. Their contents
/// are not compared here, because the replay may rename a key to keep all keys in one partition, and a server
/// sends a snapshot's data separately. The validator and the reads check the contents.
fn describe((from, to, message): &SentMessage) -> String {
    let mut message = message.clone();
    match &mut message {
        Message::Snapshot { epoch, snapshot } => {
            return format!("{from} → {to}: Snapshot {epoch} of {}", snapshot.epoch_history);
        }
        // A server draws this number at random.
        Message::LearnerAppended { rebuild_id, .. } | Message::LearnerRejected { rebuild_id, .. } => {
            *rebuild_id = 0
        }
        _ => {}
    }
    format!("{from} → {to}: {message}")
}

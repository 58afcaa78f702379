//! Keeps the traffic of a node's earlier starts away from the core's rollback check.
//!
//! A restarted replica asks each peer what it had promised. The answer is only right if it covers every claim
//! that the peer will ever get from the earlier starts. A late message can break that in two ways:
//!
//! ```text
//!   n2, start 1   Appended e1:9 ..................... (late) ...> n0    n0 counts a copy that no longer exists
//!   n2, start 2       Restarted --> n0,  Promised e1:7 --> n2
//!
//!   n2, start 1   Restarted --> n0,  Promised e1:7 .. (late) ..
//!   n2, start 1       Appended e1:9 --> n0                    :
//!   n2, start 2           Restarted --> n0                    :..> n2   n2 believes an answer to another question
//! ```
//!
//! So each message travels in an [`Envelope`], and the receiver applies two rules before its replica sees the message:
//!
//! 1. After a peer has asked, nothing from an earlier connection of that peer is admitted.
//! 2. An answer is admitted only by the start that has asked for it.
//!
//! A start, or *incarnation*, is named by a random number, because a counter on the disk would be rolled back with the disk.
//! Random numbers have no order, so the receiver numbers the connections as it accepts them. That order is the order of the
//! peer's starts, however long the network delays any byte: a sender waits for the receiver's greeting, so it still ran when its
//! connection got its number, and its next start could only connect after that.

use katakv_core::{Legacy, Message, NodeId, Rules};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One start of a node. Each start draws a random number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

/// What a receiver knows about a message's connection, and about the starts of its sender and receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The number that the receiver gave the connection before it greeted the sender. A later connection has a higher one.
    pub connection: u64,
    /// The start of the sender. `None` if the sender's release does not report it.
    pub from: Option<Incarnation>,
    /// The start of the receiver from which the sender has got its latest question. `None` if the sender does
    /// not know of one.
    pub to: Option<Incarnation>,
}

/// The current start of this node, and the start from which each peer has sent its latest question.
#[derive(Clone, Debug)]
pub struct Incarnations {
    own: Incarnation,
    /// The envelope of each peer's last question.
    questions: BTreeMap<NodeId, Envelope>,
}

impl Incarnations {
    /// The state of a node that has just started as `own`.
    pub fn new(own: Incarnation) -> Incarnations {
        Incarnations {
            own,
            questions: BTreeMap::new(),
        }
    }

    /// The start of this node.
    pub fn own(&self) -> Incarnation {
        self.own
    }

    /// The start of `peer` that answers are addressed to. The caller reads this before it admits another question.
    pub fn addressee(&self, peer: NodeId) -> Option<Incarnation> {
        self.questions.get(&peer)?.from
    }

    /// Whether the replica may get `message`. A message that is refused once stays refused until this node restarts.
    pub fn admits<R: Rules + ?Sized>(
        &self,
        rules: &R,
        peer: NodeId,
        envelope: Envelope,
        message: &Message,
    ) -> bool {
        let question = self.questions.get(&peer);
        let is_overtaken = question.is_some_and(|question| envelope.connection < question.connection);
        let is_for_another_start = envelope.to.is_some_and(|to| to != self.own);
        let is_stale_answer = message.is_answer() && is_for_another_start;
        (!is_overtaken || rules.has_legacy(Legacy::AdmitsOvertakenMessage))
            && (!is_stale_answer || rules.has_legacy(Legacy::AdmitsStaleAnswer))
    }

    /// Notes that the replica gets `message`, which [`Incarnations::admits`] has allowed.
    pub fn deliver(&mut self, peer: NodeId, envelope: Envelope, message: &Message) {
        if message.is_question() {
            self.questions.insert(peer, envelope);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Correct, EntryId, Epoch, PeerClaim};

    const PEER: NodeId = NodeId(1);
    const OWN: Incarnation = Incarnation(70);
    const QUESTION: Message = Message::Restarted { epoch: Epoch(1) };
    const VOTE: Message = Message::Vote { epoch: Epoch(1) };

    /// The peer has one connection in each start.
    fn on(connection: u64) -> Envelope {
        Envelope {
            connection,
            from: Some(Incarnation(100 - connection)),
            to: None,
        }
    }

    #[test]
    fn a_question_shuts_out_the_earlier_connections_of_its_sender() {
        let mut node = Incarnations::new(OWN);
        node.deliver(PEER, on(2), &VOTE);
        assert!(node.admits(&Correct, PEER, on(1), &VOTE));
        assert_eq!(node.addressee(PEER), None);

        node.deliver(PEER, on(2), &QUESTION);
        for message in [VOTE, QUESTION] {
            let admitted = [1, 2, 3].map(|connection| node.admits(&Correct, PEER, on(connection), &message));
            assert_eq!(admitted, [false, true, true], "{message}");
        }
        assert!(node.admits(&Correct, NodeId(2), on(1), &VOTE));
        assert_eq!(node.addressee(PEER), on(2).from);
    }

    #[test]
    fn only_an_answer_has_to_be_for_this_start() {
        let node = Incarnations::new(OWN);
        let answer = Message::Promised {
            epoch: Epoch(1),
            claim: PeerClaim::default(),
            last: EntryId::ZERO,
        };
        for (to, takes_answer) in [(Some(OWN), true), (Some(Incarnation(69)), false), (None, true)] {
            let envelope = Envelope { to, ..on(1) };
            assert_eq!(node.admits(&Correct, PEER, envelope, &answer), takes_answer);
            assert!(node.admits(&Correct, PEER, envelope, &VOTE));
        }
    }
}

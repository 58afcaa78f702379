//! Linearizable reads at the leader: ReadIndex (thesis, §6.4).
//!
//! A leader may have been replaced without knowing it. So it does not answer at once from its own state. It
//! keeps the commit index at which the read arrived (the *read index*), and asks the followers whether they
//! still follow it (a *round*). It answers once a quorum has confirmed a round that began after the read
//! arrived, and the read index is applied.
//!
//! Confirmations are not held until synced. They are about the follower's epoch at this moment, not about its
//! disk. Why this is safe: a later leader needs two durable votes of three, so one comes from this leader or
//! from the follower that confirmed. If the follower had voted for a later epoch before the round began, that
//! epoch would be on its disk, and the follower would ignore this leader.
//!
//! Rounds are messages of their own. If appends carried them, reads would wait for the followers' disks.

use crate::step::Step;
use crate::{
    Branch, Bytes, Counter, Effect, Index, Leadership, Log, Message, Node, NodeId, Refusal, Reply, RequestId,
    Role, Rules, Store,
};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A leader's linearizable reads, and the rounds that confirm its leadership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reads {
    /// The last round that has begun; 0 before the first.
    pub round: u64,
    /// The reads, in the order in which they arrived.
    pub waiting: VecDeque<WaitingRead>,
}

/// A linearizable read that waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WaitingRead {
    /// The request to answer.
    pub request: RequestId,
    /// The key.
    pub key: Bytes,
    /// The commit index when the read arrived.
    pub index: Index,
    /// The round that must confirm the leader before the read is answered.
    pub round: u64,
}

impl<L, S> Node<L, S> {
    /// The last round that a quorum has confirmed, if reads wait. The leader counts as having confirmed every
    /// round that it has begun.
    fn confirmed_round(&self) -> Option<u64> {
        let reads = &self.leadership()?.reads;
        let of = |member| {
            self.progress_of(member)
                .map_or(reads.round, |progress| progress.confirmed_round)
        };
        (!reads.waiting.is_empty()).then(|| self.members().quorum(of))
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Queues a linearizable read, or refuses it. The reads of one batch share a round, which
    /// [`Step::begin_round`] begins.
    pub(crate) fn linearizable_read(&mut self, request: RequestId, key: Bytes) {
        if let Err(refusal) = self.check_serving() {
            return self.reply(request, refusal);
        }
        let rules = self.rules;
        let index = self.node.commit;
        let waiting_max = self.node.config.limits.reads_waiting_max;
        let reads = &mut self.leadership().reads;
        if rules.limit_reached(Counter::Reads, reads.waiting.len() as u64, waiting_max.into()) {
            rules.reached(Branch::TooManyReads);
            return self.reply(request, Refusal::Busy);
        }
        reads.waiting.push_back(WaitingRead {
            request,
            key,
            index,
            round: rules.read_round(reads.round),
        });
    }

    /// Begins the round that the last read waits for, unless it has begun.
    pub(crate) fn begin_round(&mut self) {
        if let Role::Leader(Leadership { reads, .. }) = &mut self.node.role
            && let Some(read) = reads.waiting.back()
            && read.round > reads.round
        {
            reads.round = read.round;
            self.ask_for_confirmation();
        }
    }

    /// Asks the followers for confirmation, if a read waits for it, or if no quorum has answered the last
    /// heartbeat: their acknowledgements may wait for slow disks, and their confirmations do not. Heartbeats
    /// ask again, because a message may be lost. An answer to the last round confirms all earlier ones.
    pub(crate) fn ask_for_confirmation(&mut self) {
        let epoch = self.node.epoch();
        let confirmed = self.node.confirmed_round();
        let reads = &self.leadership().reads;
        let round = reads.round;
        let read_waits = reads.waiting.back().map(|read| read.round) > confirmed;
        if read_waits || !self.has_quorum_with(|progress| progress.missed_heartbeats <= 1) {
            for peer in self.node.peers() {
                self.send(peer, Message::Confirm { epoch, round });
            }
        }
    }

    /// The leader of this epoch asks whether it still leads. A replica in a later epoch ignores that.
    pub(crate) fn on_confirm(&mut self, from: NodeId, round: u64) {
        self.hear_leader(from);
        // A replica that may have lost records must not confirm: it may have voted for a later leader, and
        // forgotten that.
        if !self.is_voting() {
            return self.rules.reached(Branch::LearnerDoesNotConfirm);
        }
        let epoch = self.node.epoch();
        self.send(from, Message::Confirmed { epoch, round });
    }

    /// A follower still followed this leader after `round` began.
    pub(crate) fn on_confirmed(&mut self, from: NodeId, round: u64) {
        if self.node.progress_of(from).is_none() {
            return self.rules.reached(Branch::ConfirmationLate);
        }
        self.record_follower_contact(from);
        if !self.leadership().reads.waiting.is_empty() {
            let progress = self.progress(from);
            progress.confirmed_round = progress.confirmed_round.max(round);
        }
    }

    /// Answers the reads that are confirmed and whose read index is applied, at the end of each step.
    pub(crate) fn answer_reads(&mut self) {
        let applied = self.node.store.applied();
        if let Some(confirmed) = self.node.confirmed_round()
            && let Role::Leader(Leadership { reads, progress, .. }) = &mut self.node.role
        {
            let is_ready = |read: &mut WaitingRead| {
                read.round <= confirmed && self.rules.reads_applied(applied.index, read.index)
            };
            while let Some(read) = reads.waiting.pop_front_if(is_ready) {
                self.effects.push(Effect::Reply {
                    request: read.request,
                    reply: Reply::value(&self.node.store, &read.key, applied),
                });
            }
            if reads.waiting.is_empty() {
                // These confirmations are of no further use, because the next read begins a later round.
                progress.values_mut().for_each(|it| it.confirmed_round = 0);
            }
        }
    }
}

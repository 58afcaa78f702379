//! A *claim* is what a message says about its sender's disk: that it has a vote, or a log up to some entry.
//!
//! Each replica records its peers' claims, and reports them when a peer restarts (`rollback_check.rs`).
//! `step.rs` passes each incoming and outgoing message to this module, so the handlers of Raft need not know
//! of claims.

use crate::step::Step;
use crate::{EntryId, Index, Legacy, Log, Message, Node, NodeId, PeerClaim, Rules, Store};

impl<L, S> Node<L, S> {
    /// What `peer` has claimed, as far as this replica has recorded it.
    pub fn claim_of(&self, peer: NodeId) -> PeerClaim {
        self.claims.get(&peer).copied().unwrap_or_default()
    }
}

impl<L: Log, S> Node<L, S> {
    /// If this replica leads: the last entry that it counts as being on the disk of `peer`, if there is one.
    fn last_matched_entry(&self, peer: NodeId) -> Option<EntryId> {
        let matched = self.progress_of(peer)?.matched;
        let epoch = self.log.epoch_at(matched)?;
        (matched > Index::ZERO).then(|| EntryId::new(epoch, matched))
    }

    /// The claim that this replica reports if `peer` begins a rollback check now. A leader adds the entries
    /// that it counts as copies on `peer`, committed or not. Only a later leader could have replaced those
    /// entries, and then the epoch of the peer's question would have deposed this leader.
    pub fn answer_to(&self, peer: NodeId) -> PeerClaim {
        let mut claim = self.claim_of(peer);
        if let Some(durable) = self.last_matched_entry(peer) {
            claim.durable = claim.durable.max(durable);
        }
        claim
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Records the claim of a message from `peer`, before its handler runs. The claim of an append or a snapshot
    /// depends on whether the logs match, so those handlers record it themselves.
    pub(crate) fn record_received_claim(&mut self, peer: NodeId, message: &Message) {
        match *message {
            Message::Vote { .. } | Message::VoteFor { .. } => self.record_claim(peer, true, Index::ZERO),
            Message::RequestVote { .. } if self.rules.has_legacy(Legacy::RecordsVoidClaims) => {
                self.record_claim(peer, true, Index::ZERO);
            }
            Message::Appended { matched, .. } if self.node.progress_of(peer).is_some() => {
                self.record_claim(peer, false, matched);
            }
            _ => {}
        }
    }

    /// Records the claim of a message that this replica sends to `peer`.
    pub(crate) fn record_sent_claim(&mut self, peer: NodeId, message: &Message) {
        match *message {
            Message::Vote { .. } | Message::VoteFor { .. } => {
                // The candidate's vote for itself matters only if it can win, so its voters record that vote.
                self.record_claim(peer, true, Index::ZERO);
                self.record_own_claim(Index::ZERO);
            }
            Message::Appended { matched, .. } => self.record_own_claim(matched),
            _ => {}
        }
    }

    /// The highest index up to `durable` that no later leader can replace, given that `peer` has the entry,
    /// too. An entry is irreplaceable if it is committed, or if it is of this epoch and the two replicas are
    /// a quorum (Raft §5.4.2).
    fn last_irreplaceable_index(&self, peer: NodeId, durable: Index) -> Index {
        let node = &*self.node;
        let is_of_this_epoch = node.log.epoch_at(durable) == Some(node.epoch());
        let are_quorum = || {
            node.members()
                .quorum(|member| member == peer || member == node.id())
        };
        if (is_of_this_epoch && are_quorum()) || self.rules.has_legacy(Legacy::RecordsVoidClaims) {
            durable
        } else {
            durable.min(node.commit)
        }
    }

    /// Updates the followers' claims after the leader's commit index has advanced, because more of the
    /// entries that they have acknowledged are now irreplaceable.
    pub(crate) fn record_committed_copies(&mut self) {
        for peer in self.node.peers() {
            if let Some(matched) = self.node.last_matched_entry(peer) {
                self.record_claim(peer, false, matched.index);
            }
        }
    }

    /// Records what a peer claims in the present epoch: a vote, or that its disk has what is in this log up
    /// to `durable`.
    pub(crate) fn record_claim(&mut self, peer: NodeId, voted: bool, durable: Index) {
        let durable = self.last_irreplaceable_index(peer, durable);
        if let Some(of) = self.node.log.epoch_at(durable)
            && self.node.config.limits.recall_attempts > 0
        {
            let epoch = self.node.epoch();
            let durable = EntryId::new(of, durable);
            let known = self.node.claims.entry(peer).or_default();
            if known.epoch < epoch && self.rules.has_legacy(Legacy::ExcusesEarlierEpochs) {
                *known = PeerClaim::default();
            }
            known.add(PeerClaim {
                epoch,
                voted,
                durable,
            });
        }
    }

    /// Adds the replica's new vote or acknowledgement to its rollback check. A late `Promised` will include
    /// that claim, which must not look lost.
    fn record_own_claim(&mut self, durable: Index) {
        let Node {
            rollback_check,
            hard,
            log,
            ..
        } = &mut *self.node;
        if let Some(check) = rollback_check
            && check.hard.epoch == hard.epoch
        {
            check.hard.vote = hard.vote;
            // The log at startup lacked the entry, or had another one there, which a leader has replaced since.
            if check.log.epoch_at(durable) != log.epoch_at(durable) {
                check.log = log.epoch_history(durable);
            }
        }
    }
}

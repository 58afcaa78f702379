//! Lets another node lead: when this node is about to stop, is sick or leads too much, and when an operator asks for it.

use super::Worker;
use crate::error::ServeError;
use crate::health::PeerHealth;
use crate::reply_slot::ReplySlot;
use katakv_common::wire::{ClientReply, Elections, Error};
use katakv_core::{Input, Node, NodeId, Partition, Refusal};
use katakv_platform::Mechanism;

/// How many heartbeats the next leader may have missed.
pub(super) const MISSED_HEARTBEATS_MAX: u32 = 2;

impl Worker {
    /// While the node is stopping, transfers the leadership of all its partitions. This includes partitions
    /// that it comes to lead by then, and those whose target did not take over.
    pub(super) fn transfer_leadership(&mut self) -> Result<(), ServeError> {
        if self.stopping.is_none() {
            return Ok(());
        }
        let mut leads = false;
        for partition in self.driver.partitions() {
            let node = self.driver.node(partition);
            leads |= node.leader() == Some(node.id());
            if node.serving() && node.transfer_target().is_none() {
                let to = self.successor(partition);
                self.handle(partition, Input::Transfer { to })?;
            }
        }
        if !leads {
            self.stopping = None;
        }
        Ok(())
    }

    /// While the node is sick, gives each partition that it leads to a fit replica, if there is one.
    pub(super) fn hand_over_if_sick(&mut self) -> Result<(), ServeError> {
        if self.health.ailment().is_none() {
            return Ok(());
        }
        for partition in self.driver.partitions() {
            let node = self.driver.node(partition);
            let Some(to) = self.successor(partition) else {
                continue;
            };
            if self.health.log_hangs() {
                Mechanism::SteppedDown.reached();
                self.handle(partition, Input::StepDown)?;
            } else if node.serving() && node.transfer_target().is_none() {
                Mechanism::HandedOver.reached();
                self.handle(partition, Input::Transfer { to: Some(to) })?;
            }
        }
        Ok(())
    }

    /// If this node leads: of the fit followers that can lead, the one with most of the log.
    fn successor(&self, partition: Partition) -> Option<NodeId> {
        let node = self.driver.node(partition);
        let mut followers: Vec<_> = node.followers().collect();
        followers.retain(|(peer, _)| {
            self.health.of(*peer) == PeerHealth::Fit && cannot_lead(node, *peer).is_none()
        });
        // Of two equal ones, each gets half of the partitions.
        if partition.0 % 2 == 1 {
            followers.reverse();
        }
        let best = followers.into_iter().max_by_key(|(_, progress)| progress.matched);
        best.map(|(peer, _)| peer)
    }

    /// Transfers a partition that another node should lead.
    pub(super) fn balance_leaders(&mut self) -> Result<(), ServeError> {
        match self
            .balance
            .next_transfer(&self.driver, &self.health, &mut self.leaders)
        {
            Some((partition, to)) => self.handle(partition, Input::Transfer { to: Some(to) }),
            None => Ok(()),
        }
    }

    /// An operator wants `to` to lead. The client repeats this request until `to` leads. So a transfer that
    /// is under way must not start again, or it would never time out.
    pub(super) fn handle_transfer(
        &mut self,
        partition: Partition,
        to: NodeId,
        reply_slot: ReplySlot,
    ) -> Result<(), ServeError> {
        let node = self.driver.node(partition);
        if let (Some(elected), true) = (node.elected(), node.id() == to) {
            let (cluster, node) = (reply_slot.responder.cluster, reply_slot.responder.node);
            let won = vec![(partition, elected.epoch)];
            reply_slot.send(ClientReply::Elected(Elections { cluster, node, won }));
            return Ok(());
        }
        let leader = node.leader();
        if leader != Some(node.id()) {
            reply_slot.reply(Refusal::NotLeader { leader });
            return Ok(());
        }
        if !node.serving() {
            reply_slot.reply(Refusal::NotServing);
            return Ok(());
        }
        let why = match self.health.of(to) {
            PeerHealth::Sick(ailment) if self.health.ailment().is_none() => {
                Some(format!("is sick: {ailment}"))
            }
            _ => cannot_lead(node, to).map(str::to_owned),
        };
        if let Some(why) = why {
            let attempts = format!("{to} {why}, says {}", node.id());
            reply_slot.send(ClientReply::Failed(Error::Unavailable { attempts }));
            return Ok(());
        }
        if node.transfer_target() != Some(to) {
            self.handle(partition, Input::Transfer { to: Some(to) })?;
        }
        reply_slot.reply(Refusal::TransferringLeadership { to });
        Ok(())
    }
}

/// Why `to` cannot lead now. During a transfer the leader accepts no writes, so it should not start one in
/// vain.
pub(super) fn cannot_lead<L, S>(node: &Node<L, S>, to: NodeId) -> Option<&'static str> {
    if node.leader() != Some(node.id()) {
        return None;
    }
    let Some(progress) = node.progress_of(to).filter(|_| node.members().counts(to)) else {
        return Some("does not hold it");
    };
    if progress.matched < progress.promoted_at {
        return Some("is being rebuilt, and is not a voter yet");
    }
    (progress.missed_heartbeats > MISSED_HEARTBEATS_MAX).then_some("has missed several heartbeats")
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Config, Epoch, Index, Limits, MemLog, MemStore, Message, Sound, Timer, recover, step};

    /// Writes wait during a transfer, so none begins in vain.
    #[test]
    fn a_node_that_is_being_rebuilt_or_does_not_answer_cannot_lead() {
        let limits = Limits {
            pre_vote: false,
            ..Limits::default()
        };
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), limits);
        let (log, store) = (MemLog::default(), MemStore::default());
        let mut node = recover(config, [], log, store, &mut Vec::new()).unwrap();
        let epoch = Epoch(1);
        let learner = Message::LearnerAppended {
            epoch,
            rebuild_id: 7,
            reached: Index::ZERO,
        };
        let receive = |from, message| Input::Receive {
            from: NodeId(from),
            message,
        };
        for input in [
            Input::Timeout(Timer::Election),
            Input::Synced(1),
            receive(1, Message::Vote { epoch }),
            receive(2, learner),
        ] {
            step(&Sound, &mut node, input, &mut Vec::new());
        }
        assert_eq!(cannot_lead(&node, NodeId(1)), None);
        let rebuilt = cannot_lead(&node, NodeId(2));
        assert_eq!(rebuilt, Some("is being rebuilt, and is not a voter yet"));
        for _ in 0..=MISSED_HEARTBEATS_MAX {
            step(
                &Sound,
                &mut node,
                Input::Timeout(Timer::Heartbeat),
                &mut Vec::new(),
            );
        }
        let silent = cannot_lead(&node, NodeId(1));
        assert_eq!(silent, Some("has missed several heartbeats"));
    }
}

//! What a worker's replicas get from the node's [`Standing`](crate::standing::Standing), and what they report to it. The
//! core's `life/` says why.

use super::Worker;
use crate::driver::Driver;
use crate::error::ServeError;
use katakv_common::wire::Starts;
use katakv_core::{
    Envelope, Incarnation, Incarnations, Input, Message, NodeId, PARTITIONS, Partition, Regroup, Sound, Timer,
};
use std::sync::atomic::Ordering;

#[derive(Debug)]
pub(super) struct Lives {
    /// The partitions whose replicas are still in doubt, and whether each had an empty disk.
    in_doubt: Vec<(Partition, bool)>,
    /// By partition: whether its replica was told to name the log in its votes.
    names_votes: [bool; PARTITIONS as usize],
    has_said_that_it_is_late: bool,
    incarnations: Incarnations,
}

impl Lives {
    pub(super) fn new(driver: &Driver, incarnation: Incarnation) -> Lives {
        let with_disk = |partition| (partition, driver.node(partition).is_new());
        Lives {
            in_doubt: driver.partitions().map(with_disk).collect(),
            names_votes: Default::default(),
            has_said_that_it_is_late: false,
            incarnations: Incarnations::new(incarnation),
        }
    }

    /// The starts between which the messages to `peer` travel now.
    pub(super) fn starts(&self, peer: NodeId) -> Starts {
        Starts {
            from: Some(self.incarnations.own()),
            to: self.incarnations.addressee(peer),
        }
    }
}

impl Worker {
    /// Whether a replica may get `message`, which may be from or for an earlier start.
    pub(super) fn admit(
        &mut self,
        from: NodeId,
        envelope: Envelope,
        message: &Message,
    ) -> Result<bool, ServeError> {
        if !self.lives.incarnations.admits(&Sound, from, envelope, message) {
            return Ok(false);
        }
        if message.is_question() && self.lives.incarnations.addressee(from) != envelope.from {
            // Answers that have not left yet are for the start that asked before.
            self.execute_effects()?;
        }
        self.lives.incarnations.deliver(from, envelope, message);
        Ok(true)
    }

    /// Gives the replicas what the node has decided. It comes before the messages that the decision has let in.
    pub(super) fn follow_standing(&mut self) -> Result<(), ServeError> {
        for partition in self.driver.partitions() {
            let (standing, replica) = (&self.health.standing, self.driver.node(partition));
            let names_votes = &mut self.lives.names_votes[usize::from(partition.0)];
            let has_begun = || standing.is_successor() || !self.moves.layout.now().is_as_founded(partition);
            let arrival = match replica.is_new() {
                true if has_begun() => Some(Regroup::Begun),
                true if standing.is_founder() => Some(Regroup::Founder),
                _ => None,
            };
            let inputs = [
                arrival.map(Input::Regroup),
                (standing.uses_foundings.load(Ordering::Relaxed) && !std::mem::replace(names_votes, true))
                    .then_some(Input::Regroup(Regroup::NameVotes)),
                (standing.stops(partition) && replica.leader() == Some(replica.id()))
                    .then_some(Input::StepDown),
            ];
            for input in inputs.into_iter().flatten() {
                self.handle(partition, input)?;
            }
        }
        Ok(())
    }

    /// A timer has fired. A replica that must not go on only asks again, if it has a question.
    pub(super) fn fire(&mut self, partition: Partition, timer: Timer) -> Result<(), ServeError> {
        let (standing, replica) = (&self.health.standing, self.driver.node(partition));
        let missing: Vec<NodeId> = match () {
            () if standing.stops(partition) => Vec::new(),
            () if replica.is_new() && !standing.lets_new_replicas_go_on() => replica.unanswered().collect(),
            () => {
                let input = self.timers.input(partition, replica, timer, &self.health);
                input.map_or(Ok(()), |input| self.handle(partition, input))?;
                return self.ask_if_dismissed(partition);
            }
        };
        let now = tokio::time::Instant::now();
        self.timers.arm(&self.driver, &self.health, partition, timer, now);
        (missing.into_iter()).try_for_each(|peer| self.handle(partition, Input::Connected { peer }))
    }

    /// Says whom the replicas in doubt wait for, and once if the cluster had begun without this directory.
    pub(super) fn report_doubts(&mut self) {
        let mut is_late = false;
        self.lives.in_doubt.retain(|(partition, was_new)| {
            let (replica, mut awaited) = (self.driver.node(*partition), self.health.standing.awaited.lock());
            is_late |= *was_new && !replica.membership().is_voter();
            match replica.is_recalling() && self.moves.layout.now().holds(replica.id(), *partition) {
                true => awaited.insert(*partition, replica.unanswered().collect()),
                false => awaited.remove(partition),
            };
            replica.is_recalling() || replica.is_new()
        });
        if is_late && !std::mem::replace(&mut self.lives.has_said_that_it_is_late, true) {
            tracing::warn!(
                "this node is new, but its cluster has begun: it is rebuilt from the other nodes, and votes when it has \
                 all data. That needs both other replicas with their data: see `katakv status`"
            );
        }
    }
}

//! What a worker's replicas get from the node's [`BootstrapState`](crate::bootstrap_state::BootstrapState),
//! and what they report to it. The core's `rebuild/` says why.

use super::Worker;
use crate::driver::Driver;
use crate::error::ServeError;
use katakv_core::{Correct, Epoch, Input, Joined, Message, NodeId, Partition, Startup, Timer};
use katakv_policy::incarnation::{Envelope, Incarnation, Incarnations};
use katakv_wire::wire::Starts;
use rand::RngExt;

#[derive(Debug)]
pub(super) struct RebuildState {
    /// The partitions whose replicas are still in their rollback check, and whether each had an empty disk.
    checking: Vec<(Partition, bool)>,
    /// See [`Startup::start_id`].
    start_id: u64,
    /// How the node joined its cluster, as the bootstrap state last said. The value changes only once.
    joined: Joined,
    /// The cluster's first epoch, which becomes known together with `joined`.
    first_epoch: Epoch,
    has_said_that_it_is_late: bool,
    incarnations: Incarnations,
}

impl RebuildState {
    pub(super) fn new(driver: &Driver, incarnation: Incarnation) -> RebuildState {
        let with_disk = |partition| (partition, driver.node(partition).is_new());
        RebuildState {
            checking: driver.partitions().map(with_disk).collect(),
            start_id: katakv_platform::rng().random(),
            joined: Joined::NotYet,
            first_epoch: Epoch::ZERO,
            has_said_that_it_is_late: false,
            incarnations: Incarnations::new(incarnation),
        }
    }

    /// The incarnations of this node and of `peer` between which messages travel now.
    pub(super) fn starts(&self, peer: NodeId) -> Starts {
        Starts {
            from: Some(self.incarnations.own()),
            to: self.incarnations.addressee(peer),
        }
    }
}

impl Worker {
    /// Whether a replica may get `message`, which may be from or for an earlier incarnation of a node.
    pub(super) fn admit_message(
        &mut self,
        from: NodeId,
        envelope: Envelope,
        message: &Message,
    ) -> Result<bool, ServeError> {
        if !self
            .rebuild
            .incarnations
            .admits(&Correct, from, envelope, message)
        {
            return Ok(false);
        }
        if message.is_question() && self.rebuild.incarnations.addressee(from) != envelope.from {
            // Send the pending answers first: they are for the incarnation that asked before.
            self.execute_effects()?;
        }
        self.rebuild.incarnations.deliver(from, envelope, message);
        Ok(true)
    }

    /// Passes the bootstrap's decisions to the replicas. This must precede the messages that they admit.
    pub(super) fn follow_bootstrap_state(&mut self) -> Result<(), ServeError> {
        if self.rebuild.joined == Joined::NotYet {
            self.rebuild.joined = self.health.bootstrap.joined();
            self.rebuild.first_epoch = self.health.bootstrap.first_epoch();
        }
        for partition in self.driver.partitions() {
            self.start_replica(partition, false)?;
            let replica = self.driver.node(partition);
            if self.health.bootstrap.stops(partition) && replica.leader() == Some(replica.id()) {
                self.handle(partition, Input::StepDown)?;
            }
        }
        Ok(())
    }

    /// Gives the replica of `partition` its startup inputs. `is_added` means that it has just moved here.
    pub(super) fn start_replica(&mut self, partition: Partition, is_added: bool) -> Result<(), ServeError> {
        let replica = self.driver.node(partition);
        let startup = Startup {
            start_id: self.rebuild.start_id,
            is_added,
            names_votes: true,
            joined: self.rebuild.joined,
            first_epoch: self.rebuild.first_epoch,
            // Only a new replica needs this, so other iterations are spared the lock.
            has_changed: replica.is_new() && !self.moves.layout.now().is_as_bootstrapped(partition),
        };
        let mut inputs = startup.inputs(replica);
        inputs.try_for_each(|input| self.handle(partition, Input::Start(input)))
    }

    /// Handles a due timer. A replica that the bootstrap holds back only repeats its open questions.
    pub(super) fn fire_timer(&mut self, partition: Partition, timer: Timer) -> Result<(), ServeError> {
        let (bootstrap, replica) = (&self.health.bootstrap, self.driver.node(partition));
        let missing: Vec<NodeId> = match () {
            () if bootstrap.stops(partition) => Vec::new(),
            () if replica.is_new() && !bootstrap.lets_new_replicas_go_on() => replica.unanswered().collect(),
            // A restored replica must not enter an epoch before it knows whether it is a bootstrap member.
            () if self.rebuild.joined == Joined::NotYet && bootstrap.is_restored() => Vec::new(),
            () => {
                let input = self.timers.input(partition, replica, timer, &self.health);
                input.map_or(Ok(()), |input| self.handle(partition, input))?;
                return self.ask_if_removed(partition);
            }
        };
        let now = tokio::time::Instant::now();
        self.timers.arm(&self.driver, &self.health, partition, timer, now);
        (missing.into_iter()).try_for_each(|peer| self.handle(partition, Input::Connected { peer }))
    }

    /// Reports whom the rollback checks wait for. Warns once if the cluster had begun without this directory.
    pub(super) fn report_rollback_checks(&mut self) {
        let mut is_late = false;
        self.rebuild.checking.retain(|(partition, was_new)| {
            let (replica, mut awaited) = (self.driver.node(*partition), self.health.bootstrap.awaited.lock());
            is_late |= *was_new && !replica.membership().is_voter();
            match replica.checks_rollback() && self.moves.layout.now().holds(replica.id(), *partition) {
                true => awaited.insert(*partition, replica.unanswered().collect()),
                false => awaited.remove(partition),
            };
            replica.checks_rollback() || replica.is_new()
        });
        if is_late && !std::mem::replace(&mut self.rebuild.has_said_that_it_is_late, true) {
            tracing::warn!(
                "this node is new, but its cluster has begun: it is rebuilt from the other nodes, and votes when it has \
                 all data. That needs both other replicas with their data: see `katakv status`"
            );
        }
    }
}

//! The facts that a node tells a starting replica before any message. The server and the model both get them
//! from [`Startup::inputs`].

use crate::step::Step;
use crate::{EntryId, Epoch, HardState, Legacy, Log, Membership, Node, Rules, Store};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A fact that a node tells a replica that has just started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StartFact {
    /// The first input of a replica that has started: [`Node::allow_moves`].
    Allow {
        /// A random number: see [`Node::allow_moves`].
        start_id: u64,
    },
    /// Like `Allow`, for a replica without any record on a node that is no initial member. The replica
    /// becomes an empty learner, and waits for a leader. Its configuration names itself and any two other
    /// nodes.
    Join {
        /// A random number: see [`Node::allow_moves`].
        start_id: u64,
    },
    /// A random number from which the replica's next rebuild ids count up. This is for a replica that takes
    /// no part in moves; others get the number from [`Node::allow_moves`].
    Seed(u64),
    /// Every replica of the partition understands [`Message::VoteFor`](crate::Message::VoteFor). This is needed at each start.
    NameVotes,
    /// The cluster was bootstrapped without this disk. If the replica is still [new](Node::is_new), it
    /// becomes a learner.
    Begun,
    /// The counterpart of [`StartFact::Begun`]: the replica's data directory is a bootstrap member, so an
    /// empty disk is not a lost one. The replica is no longer [new](Node::is_new). This is needed at each
    /// start.
    #[serde(rename = "Founder")]
    BootstrapMember,
    /// The replica's data directory is not a bootstrap member. Unless the replica has been a learner before,
    /// it becomes one. Unlike [`StartFact::Begun`], this also holds for a replica with the data of a backup.
    Successor,
    /// The replica campaigns in no epoch before this one, so that its entries do not reuse the ids of an
    /// earlier cluster. Raft allows a candidate to skip epochs. This is needed at each start until the
    /// replica has reached that epoch.
    FirstEpoch(Epoch),
}

/// Describes, for traces, what the fact asks of the replica.
impl fmt::Display for StartFact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            StartFact::Allow { .. } => "take part in moves",
            StartFact::Join { .. } => "wait for a leader",
            StartFact::Seed(_) => "take a random number",
            StartFact::NameVotes => "name the log in each vote",
            StartFact::Begun => "believe that the cluster has begun",
            StartFact::BootstrapMember => "trust the empty disk of a founder",
            StartFact::Successor => "wait for a promotion, because its directory is no founder",
            StartFact::FirstEpoch(_) => "skip the epochs of earlier clusters",
        })
    }
}

/// How a data directory has joined its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joined {
    /// The directory belongs to no bootstrap yet.
    NotYet,
    /// The committed bootstrap names the directory as a voter.
    AsBootstrapMember,
    /// The bootstrap was committed without the directory.
    Later,
    /// A program before version 15 has bootstrapped the cluster.
    Former(Arrival),
}

/// When a directory has joined a cluster that a program before wire version 15 has bootstrapped. This decides
/// what the directory's empty replicas do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Arrival {
    /// The directory took part in the bootstrap. Its replicas may begin with a quorum.
    #[serde(rename = "Founder")]
    BootstrapMember,
    /// The directory came later, perhaps for the first time. Its replicas begin only if all their peers are
    /// empty, too.
    Late,
    /// The cluster had begun without this directory. Its replicas are learners.
    Successor,
}

/// What a node knows about one of its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Startup {
    /// A random number that is new at each start: see [`Node::allow_moves`].
    pub start_id: u64,
    /// Whether the partition has just come to this node, so that the replica has no record.
    pub is_added: bool,
    /// Whether the cluster uses a version in which votes name their log.
    pub names_votes: bool,
    /// How the data directory has joined its cluster.
    pub joined: Joined,
    /// Whether the node has heard of a change of the partition's members.
    pub has_changed: bool,
    /// See [`StartFact::FirstEpoch`]. Zero if the cluster skips no epochs.
    pub first_epoch: Epoch,
}

impl Startup {
    /// The facts that `replica` has not been told yet, in order. A node calls this again whenever it has
    /// learned something, before it gives the replica another message.
    pub fn inputs<L, S>(self, replica: &Node<L, S>) -> impl Iterator<Item = StartFact> + use<L, S> {
        let start_id = self.start_id;
        let first = match replica.start_id() {
            Some(_) => None,
            None if self.is_added => Some(StartFact::Join { start_id }),
            None => Some(StartFact::Allow { start_id }),
        };
        let votes = (self.names_votes && !replica.rebuild.names_votes).then_some(StartFact::NameVotes);
        let is_ahead = self.first_epoch > replica.epoch().max(replica.rebuild.first_epoch);
        let epoch = is_ahead.then_some(StartFact::FirstEpoch(self.first_epoch));
        [first, votes, epoch, self.membership_fact(replica)]
            .into_iter()
            .flatten()
    }

    /// The fact that decides whether a replica that was never promoted is a voter or a learner. `None` if the
    /// node does not know that yet, or has nothing to tell.
    fn membership_fact<L, S>(self, replica: &Node<L, S>) -> Option<StartFact> {
        if self.is_added || replica.membership() != Membership::Original {
            return None;
        }
        match self.joined {
            Joined::NotYet => None,
            // A bootstrap member has forgotten nothing, whatever has happened while it was away.
            Joined::AsBootstrapMember => replica.is_new().then_some(StartFact::BootstrapMember),
            // The directory may be empty, or restored from a backup. Either way it may replace one that was
            // lost.
            Joined::Later => Some(StartFact::Successor),
            Joined::Former(arrival) => {
                let has_begun = arrival == Arrival::Successor || self.has_changed;
                (has_begun && replica.is_new()).then_some(StartFact::Begun)
            }
        }
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    pub(crate) fn on_start(&mut self, fact: StartFact) {
        match fact {
            StartFact::Allow { start_id } => self.node.allow_moves(start_id),
            StartFact::Join { start_id } if self.node.hard == HardState::default() => self.join(start_id),
            StartFact::Join { .. } => {}
            StartFact::Seed(random) => self.node.rebuild.next_id = Some(random),
            StartFact::NameVotes => self.node.rebuild.names_votes = true,
            StartFact::Begun => self.on_cluster_begun(),
            StartFact::BootstrapMember => self.on_bootstrap_member(),
            StartFact::Successor => self.on_successor(),
            StartFact::FirstEpoch(epoch) => self.node.rebuild.first_epoch = epoch,
        }
    }

    /// The node knows that this directory is a bootstrap member. If the disk is empty, the replica has simply
    /// not been asked yet.
    fn on_bootstrap_member(&mut self) {
        self.node.rebuild.is_bootstrap_member = !self.rules.has_legacy(Legacy::DistrustsBootstrapMember);
    }

    /// The node knows that this directory is not a bootstrap member, so only a promotion makes the replica a
    /// voter.
    fn on_successor(&mut self) {
        if self.node.membership() == Membership::Original {
            self.on_forgotten_claim(EntryId::ZERO);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Config, Correct, Input, Limits, MemLog, MemStore, NodeId, Record, Timer, rebuild, recover, step,
    };

    const SERVER: Startup = Startup {
        start_id: 9,
        is_added: false,
        names_votes: true,
        joined: Joined::NotYet,
        has_changed: false,
        first_epoch: Epoch::ZERO,
    };

    fn replica(record: Option<Record>) -> Node<MemLog, MemStore> {
        let limits = Limits {
            recall_attempts: 1,
            ..Limits::default()
        };
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), limits);
        let recovered = recover(
            config,
            record,
            MemLog::default(),
            MemStore::default(),
            &mut Vec::new(),
        );
        recovered.expect("the record is valid")
    }

    /// The inputs that `startup` gives to `replica`. It has no more after them.
    fn told(startup: Startup, replica: &mut Node<MemLog, MemStore>) -> Vec<StartFact> {
        let inputs = Vec::from_iter(startup.inputs(replica));
        for input in inputs.clone() {
            step(&Correct, replica, Input::Start(input), &mut Vec::new());
        }
        assert_eq!(startup.inputs(replica).next(), None, "{startup:?}");
        inputs
    }

    #[test]
    fn every_replica_takes_part_in_moves_and_names_its_votes_once_the_cluster_does() {
        let (start_id, mut held) = (SERVER.start_id, replica(None));
        let older = Startup {
            names_votes: false,
            ..SERVER
        };
        assert_eq!(told(older, &mut held), [StartFact::Allow { start_id }]);
        assert_eq!(told(SERVER, &mut held), [StartFact::NameVotes]);
        let added = Startup {
            is_added: true,
            joined: Joined::Later,
            ..SERVER
        };
        let expected = [StartFact::Join { start_id }, StartFact::NameVotes];
        assert_eq!(told(added, &mut replica(None)), expected);
    }

    #[test]
    fn a_candidate_skips_to_the_first_epoch_and_then_counts_on() {
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::default());
        let (log, store) = (MemLog::default(), MemStore::default());
        let mut node = recover(config, None, log, store, &mut Vec::new()).unwrap();
        node.config.limits.pre_vote = false;
        let startup = Startup {
            first_epoch: Epoch(70),
            ..SERVER
        };
        assert!(told(startup, &mut node).contains(&StartFact::FirstEpoch(Epoch(70))));
        for expected in [70, 71] {
            step(
                &Correct,
                &mut node,
                Input::Timeout(Timer::Election),
                &mut Vec::new(),
            );
            assert_eq!(node.epoch(), Epoch(expected));
        }
        node.rebuild = Default::default();
        assert_eq!(
            told(startup, &mut node),
            [StartFact::NameVotes],
            "after a restart"
        );
    }

    #[test]
    fn only_a_bootstrap_member_stays_a_voter_without_a_promotion() {
        let hard = HardState {
            epoch: Epoch(3),
            ..HardState::default()
        };
        let used = Record {
            hard: Some(hard),
            ..Record::default()
        };
        let (member, successor, begun) = (StartFact::BootstrapMember, StartFact::Successor, StartFact::Begun);
        for (joined, has_changed, record, expected) in [
            (Joined::NotYet, true, None, None),
            (Joined::AsBootstrapMember, true, None, Some(&member)),
            (Joined::AsBootstrapMember, true, Some(&used), None),
            (Joined::Later, false, None, Some(&successor)),
            (Joined::Later, false, Some(&used), Some(&successor)),
            (Joined::Later, false, Some(&rebuild(4)), None),
            (Joined::Former(Arrival::Late), false, None, None),
            (Joined::Former(Arrival::Late), true, None, Some(&begun)),
            (Joined::Former(Arrival::Successor), false, None, Some(&begun)),
            (Joined::Former(Arrival::Successor), true, Some(&used), None),
        ] {
            let startup = Startup {
                joined,
                has_changed,
                ..SERVER
            };
            let mut replica = replica(record.cloned());
            assert_eq!(told(startup, &mut replica).get(2), expected, "{startup:?}");
        }
    }
}

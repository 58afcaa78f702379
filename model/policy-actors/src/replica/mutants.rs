//! Wrong rules that the model must find. Most of them apply the correct rule to a distorted fact.

use super::{ABLE_REPLICA_LEADS, HALT_ENDS, NO_SUSPECT_SNAPSHOT, NO_SUSPECT_VALUE};
use crate::Mutant;
use katakv_core::Correct;
use katakv_policy::replica::{Condition, Data, Decision, Files, Leader, Peer, Reason, Replica, ReplicaRules};
use katakv_policy::takeover::TransferBlocker;
use std::time::Duration;

/// All mutants of [`ReplicaRules`].
pub const MUTANTS: &[Mutant<dyn ReplicaRules + Sync>] = &[
    Mutant {
        name: "suspect-follower-serves",
        description: "only a leader asks whether its store is suspect",
        violates: NO_SUSPECT_VALUE,
        rules: &ServesOnWrongFacts(|replica| {
            if replica.leader != Some(replica.id) {
                replica.condition.files = Files::Intact;
            }
        }),
    },
    Mutant {
        name: "last-suspect-serves",
        description: "a suspect leader serves if its peers are suspect too",
        violates: NO_SUSPECT_VALUE,
        rules: &ServesOnWrongFacts(|replica| {
            let are_peers_suspect = replica.peers.iter().all(|it| it.files == Files::Suspect);
            if replica.leader == Some(replica.id) && are_peers_suspect {
                replica.condition.files = Files::Intact;
            }
        }),
    },
    Mutant {
        name: "suspect-fills-a-rebuilt-replica",
        description: "a suspect leader refuses clients, but still sends snapshots",
        violates: NO_SUSPECT_SNAPSHOT,
        rules: &SendsEverySnapshot,
    },
    Mutant {
        name: "accepted-store-never-serves",
        description: "a replica goes on refusing reads, although the operator has accepted its suspect store",
        violates: ABLE_REPLICA_LEADS,
        rules: &ServesOnWrongFacts(|replica| {
            if replica.condition.files == Files::FaultyTable {
                replica.condition.files = Files::Suspect;
            }
        }),
    },
    Mutant {
        name: "halt-never-ends",
        description: "one failed read halts a replica for good",
        violates: HALT_ENDS,
        rules: &NeverResumes,
    },
    Mutant {
        name: "unreadable-leader-stays",
        description: "a failed read counts as no fault",
        violates: ABLE_REPLICA_LEADS,
        rules: &HandsOverOnWrongFacts(|leader| {
            let condition = &mut leader.replica.condition;
            if condition.has_failed_read {
                (condition.files, condition.has_failed_read) = (Files::Intact, false);
            }
        }),
    },
    Mutant {
        name: "stuck-leader-only-transfers",
        description: "a leader with a hung log only tries transfers, which wait for that log, and its heartbeats prevent an election",
        violates: ABLE_REPLICA_LEADS,
        rules: &HandsOverOnWrongFacts(|leader| (leader.attempt, leader.election_min) = (None, Duration::MAX)),
    },
    Mutant {
        name: "hand-back-pause-never-ends",
        description: "a halted leader hands over only once, so it keeps the partition if it gets it back",
        violates: ABLE_REPLICA_LEADS,
        rules: &HandsOverOnWrongFacts(|leader| {
            if let (Some(attempt), Some(_)) = (&mut leader.attempt, leader.replica.condition.halt) {
                attempt.age = Duration::ZERO;
            }
        }),
    },
    Mutant {
        name: "halted-and-sick-take-turns",
        description: "a halted leader does not prefer a fit follower to a sick one, which hands the partition back",
        violates: ABLE_REPLICA_LEADS,
        rules: &HandsOverOnWrongFacts(|leader| {
            if leader.replica.condition.halt.is_some() {
                let peers = leader.replica.peers.iter_mut();
                peers.for_each(|peer| peer.blockers.retain(|it| it.rules_out()));
            }
        }),
    },
    Mutant {
        name: "promotion-overtakes-transfer",
        description: "a new leader does not wait for a learner before it hands over. It then logs the learner's promotion, so its target lacks an entry and loses the election",
        violates: ABLE_REPLICA_LEADS,
        rules: &HandsOverOnWrongFacts(|leader| leader.is_new = false),
    },
    Mutant {
        name: "balancer-ignores-files",
        description: "the balancer gives the partition back to a node with a faulty file",
        violates: ABLE_REPLICA_LEADS,
        rules: &IgnoresFiles,
    },
];

/// Rules that distort the facts with this function, and then decide correctly what to serve.
struct ServesOnWrongFacts(fn(&mut Replica));

impl ReplicaRules for ServesOnWrongFacts {
    fn may_serve(&self, replica: &Replica, data: Data) -> bool {
        let mut replica = replica.clone();
        self.0(&mut replica);
        Correct.may_serve(&replica, data)
    }
}

/// Rules that distort the facts with this function, and then decide correctly whether to hand over.
struct HandsOverOnWrongFacts(fn(&mut Leader));

impl ReplicaRules for HandsOverOnWrongFacts {
    fn hand_over(&self, leader: &Leader) -> Decision {
        let mut leader = leader.clone();
        self.0(&mut leader);
        Correct.hand_over(&leader)
    }
}

struct SendsEverySnapshot;

impl ReplicaRules for SendsEverySnapshot {
    fn may_serve(&self, replica: &Replica, data: Data) -> bool {
        data == Data::Snapshot || Correct.may_serve(replica, data)
    }
}

struct NeverResumes;

impl ReplicaRules for NeverResumes {
    fn resumes(&self, _: Condition) -> bool {
        false
    }
}

struct IgnoresFiles;

impl ReplicaRules for IgnoresFiles {
    fn transfer_blocker(&self, own: Condition, reason: Reason, peer: &Peer) -> Option<TransferBlocker> {
        let blocker = Correct.transfer_blocker(own, reason, peer);
        blocker.filter(|blocker| *blocker != TransferBlocker::Damaged)
    }
}

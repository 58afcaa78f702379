//! Kinds of transitions: a replica's role before a step, its input, its effects, and its role afterwards.
//!
//! Only enum variants count, not their content, because epochs, indexes and rounds grow with time. So a step
//! of a cluster that has run for months and a step of a small scope are of the same kind if they make the
//! same decision.

use katakv_core::MembershipChange;
use katakv_core::{
    Effect, EntryId, Epoch, Index, Input, Log, Message, Node, RequestBody, Role, Store, Timer,
};
use katakv_model_actors::{Action, StoreAfterCrash};
use katakv_model_search::edge_class::EdgeClass;
use std::any::TypeId;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ReplicaRole {
    /// A follower that knows no leader.
    Leaderless,
    Follower,
    PreCandidate,
    Candidate,
    /// A leader whose barrier is not committed yet.
    NewLeader,
    Leader,
}

impl ReplicaRole {
    pub fn of<L: Log, S: Store>(node: &Node<L, S>) -> ReplicaRole {
        match node.role() {
            Role::Follower { leader: None } => ReplicaRole::Leaderless,
            Role::Follower { leader: Some(_) } => ReplicaRole::Follower,
            Role::PreCandidate { .. } => ReplicaRole::PreCandidate,
            Role::Candidate { .. } => ReplicaRole::Candidate,
            Role::Leader(_) if node.serving() => ReplicaRole::Leader,
            Role::Leader(_) => ReplicaRole::NewLeader,
        }
    }
}

/// The parts of a replica's state that are compared before and after a step.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaStatus {
    role: ReplicaRole,
    epoch: Epoch,
    last: EntryId,
    commit: Index,
    applied: Index,
}

impl ReplicaStatus {
    pub fn of<L: Log, S: Store>(node: &Node<L, S>) -> ReplicaStatus {
        ReplicaStatus {
            role: ReplicaRole::of(node),
            epoch: node.epoch(),
            last: node.log().last(),
            commit: node.commit(),
            applied: node.applied().index,
        }
    }
}

/// The variant of a value, as a number.
fn variant<T: 'static>(value: &T) -> u64 {
    hash(&(TypeId::of::<T>(), discriminant(value)))
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// What happens to a replica: an input, or a restart.
pub struct Cause {
    pub class: EdgeClass,
    variants: BTreeSet<u64>,
}

impl Cause {
    pub fn of_input(input: &Input) -> Cause {
        let mut variants = BTreeSet::from([variant(input)]);
        let class = match input {
            Input::Receive { message, .. } => {
                variants.insert(variant(message));
                EdgeClass::Delivery
            }
            Input::Timeout(timer) => {
                variants.insert(variant(timer));
                EdgeClass::Timeout
            }
            Input::Requests(requests) => {
                variants.extend(requests.iter().map(|request| variant(&request.body)));
                let writes = requests.iter().any(|request| {
                    matches!(
                        request.body,
                        RequestBody::Write { .. }
                            | RequestBody::Transact { .. }
                            | RequestBody::Idempotent { .. }
                            | RequestBody::Register
                    )
                });
                if writes { EdgeClass::Write } else { EdgeClass::Read }
            }
            Input::Synced(_) | Input::Resume => EdgeClass::Sync,
            // The model has this input only within a restart, but a server gets it for every new connection.
            Input::Connected { .. } => EdgeClass::Delivery,
            Input::Compact { .. } => EdgeClass::Compaction,
            Input::Transfer { .. } | Input::StepDown => EdgeClass::Transfer,
            Input::Clock { .. } => EdgeClass::Time,
            Input::ChangeMembers(MembershipChange::Move { .. } | MembershipChange::Undo)
            | Input::AskIfRemoved(_) => EdgeClass::Move,
            // The others come with a start, or change no member.
            Input::ChangeMembers(MembershipChange::Note(_)) | Input::Start(_) | Input::UncountedHeartbeat => {
                EdgeClass::NoOp
            }
        };
        Cause { class, variants }
    }

    /// A restart, perhaps without unsynced records or without what the store had applied last.
    pub fn of_restart(records_lost: bool, store_lost: bool) -> Cause {
        Cause {
            class: match (store_lost, records_lost) {
                (true, _) => EdgeClass::CrashLosesStore,
                (false, true) => EdgeClass::CrashLosesRecords,
                (false, false) => EdgeClass::CrashKeepsAll,
            },
            variants: BTreeSet::from([hash(&(records_lost, store_lost))]),
        }
    }

    pub fn of_lost_disk() -> Cause {
        Cause {
            class: EdgeClass::Loss,
            variants: BTreeSet::new(),
        }
    }

    /// The cause of a model step that is not an input: a crash or a lost disk.
    pub fn of_crash(action: &Action) -> Cause {
        match action {
            Action::Crash { keep, of, store, .. } => {
                Cause::of_restart(keep < of, *store == StoreAfterCrash::Lost)
            }
            _ => Cause::of_lost_disk(),
        }
    }
}

/// The kind of a transition. A hash suffices, because kinds are only compared for equality.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransitionKind(u64);

impl TransitionKind {
    pub fn new(
        cause: Cause,
        before: ReplicaStatus,
        effects: &[Effect],
        after: ReplicaStatus,
    ) -> TransitionKind {
        let moved = [
            after.epoch > before.epoch,
            // Entries were removed or replaced.
            after.last.index < before.last.index || after.last.epoch != before.last.epoch,
            after.commit > before.commit,
            after.applied > before.applied,
        ];
        let moved = (0..).zip(moved).filter(|(_, moved)| *moved);
        let mut result: BTreeSet<u64> = moved.map(|(position, _)| position).collect();
        for effect in effects {
            result.insert(variant(effect));
            match effect {
                Effect::Persist(record) => {
                    result.extend([
                        variant(&record.hard),
                        variant(&record.tail),
                        variant(&record.base),
                    ]);
                    result.extend(record.base.iter().map(variant));
                }
                Effect::Send { message, .. } => {
                    result.insert(variant::<Message>(message));
                }
                Effect::Reply { reply, .. } => {
                    result.insert(variant(reply));
                }
                Effect::Arm(timer) => {
                    result.insert(variant::<Timer>(timer));
                }
            }
        }
        TransitionKind(hash(&(before.role, cause.variants, result, after.role)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{
        Base, Correct, Entries, EpochHistory, HardState, NodeId, Record, Refusal, Reply, RequestId, Tail,
    };
    use katakv_model_actors::{Cluster, scopes};
    use katakv_model_search::graph::Graph;

    /// With entries up to 5, of which 4 are committed and 3 applied.
    const BEFORE: ReplicaStatus = ReplicaStatus {
        role: ReplicaRole::Follower,
        epoch: Epoch(2),
        last: EntryId {
            epoch: Epoch(2),
            index: Index(5),
        },
        commit: Index(4),
        applied: Index(3),
    };

    fn kind(effects: &[Effect], after: ReplicaStatus) -> TransitionKind {
        TransitionKind::new(Cause::of_lost_disk(), BEFORE, effects, after)
    }

    fn last(epoch: u64, index: u64) -> EntryId {
        EntryId::new(Epoch(epoch), Index(index))
    }

    fn assert_distinct(kinds: &[TransitionKind]) {
        for (place, kind) in kinds.iter().enumerate() {
            let first = kinds.iter().position(|other| other == kind);
            assert_eq!(first, Some(place), "{kinds:?}");
        }
    }

    /// Otherwise the table would say that production has seen an edge that it has not.
    #[test]
    fn steps_that_move_something_else_are_of_different_kinds() {
        let role = ReplicaRole::Leaderless;
        let moved = [
            BEFORE,
            ReplicaStatus { role, ..BEFORE },
            ReplicaStatus {
                epoch: Epoch(3),
                ..BEFORE
            },
            ReplicaStatus {
                last: last(2, 4),
                ..BEFORE
            },
            ReplicaStatus {
                commit: Index(5),
                ..BEFORE
            },
            ReplicaStatus {
                applied: Index(4),
                ..BEFORE
            },
        ];
        assert_distinct(&moved.map(|after| kind(&[], after)));
    }

    /// Otherwise production would seem to make steps that no scope has.
    #[test]
    fn it_does_not_matter_how_far_something_moves() {
        let same = |one: ReplicaStatus, other: ReplicaStatus| assert_eq!(kind(&[], one), kind(&[], other));
        let longer = ReplicaStatus {
            last: last(2, 9),
            ..BEFORE
        };
        same(BEFORE, longer);
        // A restart may forget what was committed and applied.
        let (commit, applied) = (Index(3), Index(2));
        same(
            BEFORE,
            ReplicaStatus {
                commit,
                applied,
                ..BEFORE
            },
        );
        let truncated = |last| ReplicaStatus { last, ..BEFORE };
        same(truncated(last(2, 4)), truncated(last(3, 6)));
    }

    #[test]
    fn steps_with_other_effects_are_of_different_kinds() {
        let persist = |hard, tail, base| Effect::Persist(Record { hard, tail, base });
        let tail = Tail {
            after: Index(5),
            entries: Entries::default(),
        };
        let base = Base::Compacted(EpochHistory::default());
        let (to, request, epoch) = (NodeId(1), RequestId(1), Epoch(2));
        let send = |message| Effect::Send { to, message };
        let reply = |reply| Effect::Reply { request, reply };
        let effects = [
            persist(Some(HardState::default()), None, None),
            persist(None, Some(tail), None),
            persist(None, None, Some(base)),
            send(Message::Vote { epoch }),
            send(Message::PreVoted { epoch }),
            reply(Reply::ClientExpired),
            reply(Reply::Refused(Refusal::Busy)),
            Effect::Arm(Timer::Election),
            Effect::Arm(Timer::Heartbeat),
        ];
        assert_distinct(&effects.map(|effect| kind(&[effect], BEFORE)));
    }

    #[test]
    fn a_leader_is_new_until_its_barrier_is_committed() {
        let (mut new, mut serving) = (0, 0);
        let cluster = Cluster::new(scopes::find("tiny").unwrap(), &Correct);
        Graph::walk(&cluster, |_, _, transition| {
            for node in katakv_model_actors::MEMBERS {
                let node = transition.state.replica(node).node();
                match ReplicaRole::of(node) {
                    ReplicaRole::NewLeader => {
                        assert!(!node.serving());
                        new += 1;
                    }
                    ReplicaRole::Leader => serving += 1,
                    _ => {}
                }
            }
        });
        assert!(new > 0 && serving > 0, "{new} {serving}");
    }

    #[test]
    fn a_new_connection_is_no_crash() {
        let cause = Cause::of_input(&Input::Connected { peer: NodeId(1) });
        assert_eq!(cause.class, EdgeClass::Delivery);
    }

    #[test]
    fn a_crash_is_named_after_what_it_took() {
        let crash = |keep, store| Action::Crash {
            node: NodeId(0),
            keep,
            of: 1,
            store,
        };
        for (action, class) in [
            (crash(1, StoreAfterCrash::Kept), EdgeClass::CrashKeepsAll),
            (crash(0, StoreAfterCrash::Kept), EdgeClass::CrashLosesRecords),
            (crash(1, StoreAfterCrash::Lost), EdgeClass::CrashLosesStore),
        ] {
            assert_eq!(Cause::of_crash(&action).class, class, "{action:?}");
        }
    }
}

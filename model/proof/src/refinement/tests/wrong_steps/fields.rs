//! Each field that the check compares is changed alone, in each of several correct steps. The check must
//! refuse every result.
//!
//! The lists name all fields of their types, so a new field does not compile until it is listed here.

use super::*;
use crate::refinement::groups::Group;
use katakv_core::{EpochHistory, HardState, Members, Membership, Tail};

/// A step with one field changed, and the name of that field.
type Changed<T> = Vec<(String, T)>;

/// Copies of `$value`, in each of which one field has one of the wrong values that are given for it. The expressions can use
/// the fields' own values.
macro_rules! each_field {
    ($value:expr => $type:ident { $($field:ident: $wrong:expr,)* } ignored { $($ignored:ident,)* }) => {{
        let $type { $($field,)* $($ignored: _,)* } = $value;
        let mut changed = Changed::new();
        $(for (name, wrong) in $wrong.into_iter().filter(|(_, wrong)| wrong != $field) {
            let mut copy = $value.clone();
            copy.$field = wrong;
            changed.push((format!(".{}{name}", stringify!($field)), copy));
        })*
        changed
    }};
}

fn values<T>(values: impl IntoIterator<Item = T>) -> Changed<T> {
    values.into_iter().map(|value| (String::new(), value)).collect()
}

fn inside<T>(value: &Option<T>, change: impl Fn(&T) -> Changed<T>) -> Changed<Option<T>> {
    let changed = value.iter().flat_map(change);
    changed.map(|(name, value)| (name, Some(value))).collect()
}

fn epochs(epoch: Epoch) -> Changed<Epoch> {
    values([Epoch(epoch.0 + 1), Epoch(epoch.0.saturating_sub(1))])
}

fn votes_for_anyone() -> Changed<Option<NodeId>> {
    values([None, Some(NodeId(0)), Some(PEER), Some(OTHER)])
}

fn memberships() -> Changed<Membership> {
    let later = |rebuild_id| {
        [
            Membership::Learner { rebuild_id },
            Membership::Rebuilt { rebuild_id },
        ]
    };
    values([Membership::Original].into_iter().chain(later(4)).chain(later(5)))
}

fn logs(log: &EpochHistory) -> Changed<EpochHistory> {
    let (last, mut longer) = (log.last(), log.clone());
    longer.append(EntryId::new(last.epoch.max(Epoch(1)), last.index.next()));
    values([longer, log.up_to(Index(last.index.0.saturating_sub(1)))])
}

fn hard_states(hard: &HardState) -> Changed<HardState> {
    each_field!(hard => HardState {
        epoch: epochs(*epoch),
        vote: votes_for_anyone(),
        membership: memberships(),
    } ignored {})
}

/// Of the membership on a disk, the protocol knows only whether it is a learner's.
fn disks(disk: &HardState) -> Changed<HardState> {
    let is_same_kind = |wrong: &HardState| wrong.membership.is_voter() == disk.membership.is_voter();
    let mut changed = hard_states(disk);
    changed.retain(|(_, wrong)| wrong.membership == disk.membership || !is_same_kind(wrong));
    changed
}

fn groups(group: &Group) -> Changed<Group> {
    each_field!(group => Group {
        entry: values([id(2, 2)]),
        members: values([Members::new([0, 1, 3].map(NodeId))]),
    } ignored {})
}

/// A leader may forget what it has counted, so the wrong values claim more.
fn leaderships(kept: &Leadership) -> Changed<Leadership> {
    let with = |follower| [&kept.followers[..], &[follower]].concat();
    each_field!(kept => Leadership {
        followers: values([with((OTHER, Index(1), 0)), with((OTHER, Index::ZERO, 1))]),
        // The protocol lets a leader begin any later round.
        round: values([round.saturating_sub(1)]),
        reads: values([[&reads[..], &[(RequestId(8), round + 1, Index(1))]].concat()]),
    } ignored {
        // It is read before a step, to check replies.
        at_level_leader,
    })
}

fn views(view: &View) -> Changed<View> {
    let next = view.commit.next();
    let leads = view.leadership.is_some();
    each_field!(view => View {
        epoch: epochs(*epoch),
        vote: votes_for_anyone(),
        membership: memberships(),
        // Only a leader claims its group.
        group: groups(group).into_iter().filter(|_| leads),
        log: logs(log),
        commit: values([next]),
        applied: values([EntryId::new(view.entry(next).epoch, next)]),
        votes: values([Some([votes.clone().unwrap_or_default(), vec![OTHER]].concat())]),
        leadership: inside(leadership, leaderships),
        favours: values([[&favours[..], &[(OTHER, None)]].concat()]),
        held: values([Some(log.last().index.next())]),
        disk: disks(disk),
        disk_log: logs(disk_log),
    } ignored {
        // No step changes it.
        id,
        // They say whether the proof covers a step.
        was_never_rebuilt,
        has_forgotten,
        is_promoted_by_store,
        // They are read before a step, from the logs that are compared.
        promotions,
        disk_promotions,
    })
}

fn records(record: &Record) -> Changed<Record> {
    let tails = |tail: &Tail| {
        each_field!(tail => Tail {
            after: values([Index(after.0.saturating_sub(1))]),
            entries: values([entries[1..].to_vec().into()]),
        } ignored {})
    };
    each_field!(record => Record {
        hard: [inside(hard, hard_states), values([None])].concat(),
        tail: [inside(tail, tails), values([None])].concat(),
    } ignored {
        // These steps have none. The mutants of snapshots and of compaction show that it is compared.
        base,
    })
}

fn learner() -> Replica {
    let mut replica = Replica::new(rebuild(4));
    replica.follow(3);
    replica.sync();
    replica
}

fn correct_steps() -> Vec<(&'static str, Seen)> {
    let op = Op::Delete {
        key: Bytes::from("k"),
    };
    let level = AckLevel::Quorum;
    let write = request(RequestBody::Write { op, level });
    let promotion = from_peer(heartbeat(3, id(3, 4), 4));
    vec![
        ("a follower idles", idle(follower())),
        ("an unsynced follower idles", idle(unsynced_follower())),
        ("a learner idles", idle(learner())),
        ("a candidate idles", idle(candidate())),
        ("a leader idles", idle(reading_leader())),
        (
            "a follower votes",
            Seen::of(follower(), from_peer(asks(4, id(3, 4)))),
        ),
        (
            "a follower campaigns",
            Seen::of(follower(), Input::Timeout(Timer::Election)),
        ),
        ("a learner is promoted", Seen::of(learner(), promotion)),
        (
            "a candidate is elected",
            Seen::of(candidate(), from_peer(vote(4))),
        ),
        ("a leader appends", Seen::of(leader(), write)),
        ("a leader commits", Seen::of(leader(), from_peer(appended(4, 6)))),
    ]
}

#[test]
fn a_step_is_refused_if_one_field_of_its_result_is_wrong() {
    let (mut tried, mut accepted) = (0, Vec::new());
    for (name, mut step) in correct_steps() {
        assert_eq!(step.checked().err(), None, "{name}");
        let mut check_field = |step: &Seen, field: String| {
            tried += 1;
            accepted.extend(step.checked().is_ok().then(|| format!("{name}: {field}")));
        };
        let after = step.after.clone();
        for (field, wrong) in views(&after) {
            step.after = wrong;
            check_field(&step, format!("after{field}"));
        }
        step.after = after;
        for (place, effect) in step.effects.clone().into_iter().enumerate() {
            let Effect::Persist(record) = &effect else {
                continue;
            };
            for (field, wrong) in records(record) {
                step.effects[place] = Effect::Persist(wrong);
                check_field(&step, format!("record{field}"));
            }
            step.effects[place] = effect;
        }
    }
    assert!(tried > 300, "{tried}");
    assert!(accepted.is_empty(), "{accepted:#?}");
}

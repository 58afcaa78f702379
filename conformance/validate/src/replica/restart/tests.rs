//! Replicas of the model restart at every point of a move.

use super::*;
use katakv_core::{Effect, Legacy, StartFact};
use katakv_model_actors::{Action, Cluster, State, StoreAfterCrash, first_start_id};
use katakv_model_trace::Trace;
use std::assert_matches;

/// For each node: its replica if it restarted after each step, and the input of that step.
fn timelines(witness: &str) -> Vec<Vec<(RecordedNode, Option<Input>)>> {
    let file = format!(
        "{}/../../specs/traces/witnesses/{witness}.trace",
        env!("CARGO_MANIFEST_DIR")
    );
    let trace = Trace::from_text(&std::fs::read_to_string(file).unwrap()).unwrap();
    let cluster = trace.cluster().unwrap();
    let timeline = |node| {
        let mut state = cluster.empty();
        let mut timeline = vec![(restarted(&cluster, &state, node), None)];
        for action in cluster.prelude().iter().chain(&trace.steps) {
            let transition = cluster.perform(&state, action).unwrap();
            state = transition.state;
            if action.node() == node {
                timeline.push((
                    restarted(&cluster, &state, node),
                    transition.input.as_deref().cloned(),
                ));
            }
        }
        timeline
    };
    cluster
        .empty()
        .all()
        .map(|replica| timeline(replica.node().id()))
        .collect()
}

fn restarted(cluster: &Cluster, state: &State, node: NodeId) -> RecordedNode {
    let (keep, of, store) = (
        0,
        state.replica(node).disk().unsynced().len() as u8,
        StoreAfterCrash::Kept,
    );
    let crashed = cluster.perform(
        state,
        &Action::Crash {
            node,
            keep,
            of,
            store,
        },
    );
    crashed.unwrap().state.replica(node).node().clone()
}

#[test]
fn only_a_gap_explains_a_removal_and_none_makes_it_a_rebuild() {
    let mut removals = 0;
    for timeline in timelines("a-dismissed-replica-removes-its-data") {
        for (place, (earlier, _)) in timeline.iter().enumerate() {
            for (later, _) in &timeline[place..] {
                let restart = |gap| {
                    ReplayedReplica::start_replay(earlier)
                        .unwrap()
                        .0
                        .restart(later, gap)
                };
                let (_, kind) = restart(true).unwrap();
                if earlier.membership().is_voter() && !later.membership().is_voter() {
                    assert_eq!(kind, Restart::FirstRecorded);
                    assert!(restart(false).is_err());
                    removals += 1;
                }
            }
        }
    }
    assert!(removals > 0);
}

#[test]
fn a_replica_that_was_followed_through_its_removal_restarts_with_its_disk() {
    for timeline in timelines("a-dismissed-replica-removes-its-data") {
        for (place, (recorded, _)) in timeline.iter().enumerate() {
            let (mut replica, _) = ReplayedReplica::start_replay(&timeline[0].0).unwrap();
            let start_id = first_start_id(recorded.id());
            replica
                .replay_input(None, Input::Start(StartFact::Allow { start_id }))
                .unwrap();
            for input in timeline[..=place].iter().filter_map(|(_, input)| input.clone()) {
                if let Input::Timeout(timer) = input {
                    replica.armed = Some(timer);
                }
                replica.replay_input(None, input).unwrap();
                // The disks of this scope sync at once.
                while replica.append_records() > 0 {
                    replica.replay_input(None, Input::Synced(1)).unwrap();
                }
            }
            let has_moved = replica.has_moved;
            assert_eq!(replica.node.applied(), recorded.applied());
            let (replica, kind) = replica.restart(recorded, false).unwrap();
            assert_matches!(kind, Restart::WithDisk { .. });
            assert!(replica.has_moved == has_moved && replica.checked.is_some());
        }
    }
}

impl ReplayedReplica {
    /// Appends the records of its last step. Returns how many are not synced.
    pub(crate) fn append_records(&mut self) -> usize {
        for effect in &self.effects {
            if let Effect::Persist(record) = effect {
                self.unsynced.push_back(record.clone());
            }
        }
        self.unsynced.len()
    }
}

#[test]
fn a_rebuild_in_a_gap_is_no_removal() {
    for (earlier, _) in &timelines("a-move-is-finished")[0] {
        let (config, log, store) = (*earlier.config(), MemLog::default(), MemStore::default());
        let rebuilt = katakv_core::recover(config, [rebuild(7)], log, store, &mut Vec::new()).unwrap();
        let (replica, _) = ReplayedReplica::start_replay(earlier).unwrap();
        assert_eq!(replica.restart(&rebuilt, true).unwrap().1, Restart::Rebuilt(7));
    }
}

#[test]
fn an_event_log_is_replayed_by_the_rules_of_its_release() {
    let rules = [7, 9, 10].map(super::super::rules_of);
    let faults = [Legacy::TrustsEmptyDisk, Legacy::ExcusesEarlierEpochs];
    let found = rules.map(|rules| faults.map(|fault| rules.has_legacy(fault)));
    assert_eq!(found, [[true, true], [false, true], [false, false]]);
}

#[test]
fn a_restart_does_not_forget_that_the_members_have_changed() {
    let (recorded, _) = &timelines("a-move-is-finished")[0][0];
    let (mut replica, _) = ReplayedReplica::start_replay(recorded).unwrap();
    replica.has_moved = true;
    assert!(replica.restart(recorded, false).unwrap().0.has_moved);
}

#[test]
fn only_a_removal_empties_a_store_that_was_never_seen_empty() {
    let timeline = timelines("a-dismissed-replica-removes-its-data").concat();
    let find = |is_it: fn(&RecordedNode) -> bool| {
        timeline
            .iter()
            .map(|(node, _)| node)
            .find(|node| is_it(node))
            .unwrap()
    };
    let store = RewindableStore::new(find(|node| node.applied() != EntryId::ZERO).store().clone());
    assert!(earlier_store(&store, None, find(is_removed)).is_some());
    assert!(earlier_store(&store, None, &timeline[0].0).is_none());
}

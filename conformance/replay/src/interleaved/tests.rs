use super::schedule::{Inserted, may_flush, realizable_prefix_len};
use super::*;
use katakv_core::{Index, NodeId};
use katakv_model_actors::{Loss, StoreAfterCrash};
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use katakv_simulation::data_dir::temporary_in_memory;
use std::assert_matches;

const N0: NodeId = NodeId(0);

fn crash(store: StoreAfterCrash) -> Action {
    Action::Crash {
        node: N0,
        keep: 0,
        of: 0,
        store,
    }
}

#[test]
fn nodes_follow_the_walks_through_every_kind_of_background_work() {
    let dir = temporary_in_memory().unwrap();
    let mut reached = Vec::new();
    let mut server_steps = 0;
    for number in 0..12 {
        let schedule = Schedule::of(walk(number)).unwrap();
        assert_eq!(schedule.trace, walk(number));
        server_steps += schedule.server_steps.len();
        reached.extend(replay(0, &schedule, &dir.path().join("nodes")).unwrap());
    }
    let kinds = [
        Mechanism::Rotation,
        Mechanism::Purge,
        Mechanism::TornTail,
        Mechanism::SnapshotInstalled,
    ];
    let counts = kinds.map(|kind| reached.iter().filter(|other| **other == kind).count());
    assert!(counts.iter().all(|count| *count >= 6), "{counts:?}");
    assert!((1_000..2_000).contains(&server_steps), "{server_steps}");
}

#[test]
fn nodes_follow_a_path_through_each_scope() {
    let dir = temporary_in_memory().unwrap();
    for scope in katakv_model_actors::scopes::all() {
        let schedule = Schedule::of(trace_source::walk(scope.name, 1, 0, 40).unwrap()).unwrap();
        replay(0, &schedule, dir.path()).expect(scope.name);
    }
}

#[test]
fn a_store_is_lost_only_as_far_as_it_was_not_flushed() {
    let [kept, lost] = [StoreAfterCrash::Kept, StoreAfterCrash::Lost].map(crash);
    let compact = Action::Compact { node: N0 };
    let steps = [&lost, &kept, &compact, &lost, &kept, &lost].map(Action::clone);
    assert_eq!(realizable_prefix_len(&steps), 5);
    assert_eq!(
        realizable_prefix_len(&[Action::Lose {
            node: N0,
            loss: Loss::Disk
        }]),
        0
    );
    assert_eq!(
        [0, 1, 2, 3].map(|from| may_flush(N0, &steps[from..])),
        [false, true, true, false]
    );
    assert!(may_flush(NodeId(1), &steps));
}

#[test]
fn a_power_failure_keeps_only_a_finished_flush_and_is_compared_with_the_model() {
    let dir = temporary_in_memory().unwrap();
    let trace = Trace::new("base with start=Leading", None, Vec::new());
    let mut model = ModelRun::new(&trace).unwrap();
    model.follow(&trace);
    let cluster = &model.cluster;
    let states = Vec::from_iter((0..=model.path.len()).map(|steps| model.state_after(steps)));
    on_stepped_platform(|| {
        let mut real = RealCluster::with_background(dir.path(), cluster, Partition(3), 300).unwrap();
        for step in &model.path {
            real.repeat_checked_step(cluster, &step.action, &step.transition)
                .unwrap();
        }
        let now = Moment {
            cluster,
            node: N0,
            states: &states,
            may_flush: true,
        };
        let mut take =
            |step, now: &Moment<'_>, mut index| real.server_step(step, now, &mut index).map(|()| index);
        let checkpoint = ServerStep::Checkpoint { worker: 0 };
        let failure = ServerStep::PowerFailure { syncs_ago: 0 };
        // The flush is not begun, before its write, after its write, and finished.
        for (is_durable, offered) in [(false, 0), (false, 0), (true, 0), (true, 1)] {
            assert_eq!(take(checkpoint, &now, Index(0)).unwrap(), Index(offered));
            assert_eq!(take(failure, &now, Index(1)).is_ok(), is_durable);
            take(ServerStep::Store, &now, Index(0)).unwrap();
        }
        let outdated = Moment {
            states: &states[..1],
            ..now
        };
        let error = take(failure, &outdated, Index(0)).unwrap_err().to_string();
        assert_eq!(
            error,
            "the recovered epoch differs\n  model: Epoch(0)\n  node:  Epoch(1)"
        );
        for has_touched_store in [false, true] {
            assert!(real.compare_node(&outdated, has_touched_store).is_err());
        }
    });
}

/// The mutant answers a session too early, which only the server step `Read` shows.
#[test]
fn a_divergence_is_shrunk_and_saved_with_its_server_steps() {
    let dir = temporary_in_memory().unwrap();
    let nodes = dir.path().join("nodes");
    let mut trace = walk(0);
    trace.steps.truncate(25);
    trace.mutant = Some("no-token-check".into());
    let mut schedule = Schedule::of(trace).unwrap();
    schedule.server_steps.retain(|it| it.step != ServerStep::Read);
    replay(0, &schedule, &nodes).unwrap();
    let read = |after| Inserted {
        after,
        node: NodeId(2),
        step: ServerStep::Read,
    };
    schedule.server_steps.extend((0..=25).map(read));

    let found = replay(0, &schedule, &nodes).unwrap_err();
    let found_at = found.step;
    let shortest = shrink(&schedule, found, &nodes);
    let text = shortest.text();
    let steps = shortest.schedule.trace.steps.len();
    assert!(steps < found_at, "{text}");
    assert_eq!(shortest.schedule.server_steps, [read(steps)], "{text}");
    assert!(
        text.contains("\n    + n2 answers gets, which fill its read cache\nHere they diverge: n2 "),
        "{text}"
    );

    let file = dir.path().join("divergence.json");
    let expected = shortest.divergence.to_string();
    assert!(shortest.save_with_page(&file).unwrap().unwrap().exists());
    let (_, saved) = crate::saved::read(dir.path()).unwrap();
    let saved = &saved.schedules[0];
    assert_eq!(replay(0, saved, &nodes).unwrap_err().to_string(), expected);
    assert_eq!(
        trace_source::find(file.to_str().unwrap(), None, 0).unwrap(),
        saved.trace
    );
}

#[test]
fn an_edited_schedule_that_is_impossible_is_refused() {
    let dir = temporary_in_memory().unwrap();
    let edits: [fn(&mut Schedule); 4] = [
        |it| it.partition = PARTITIONS,
        |it| it.server_steps[0].node = NodeId(9),
        |it| it.server_steps[0].after = 999,
        |it| it.trace.steps.push(Action::ResetRouter),
    ];
    for edit in edits {
        let mut schedule = Schedule::of(walk(0)).unwrap();
        edit(&mut schedule);
        let refused = replay(0, &schedule, dir.path()).unwrap_err();
        assert_matches!(refused.mismatch, Mismatch::NotEnabled, "{refused}");
    }
}

#[test]
fn the_walks_have_a_bounded_length_and_take_turns_with_their_workloads() {
    let walks = [0, 1, 2, 3].map(walk);
    assert_eq!(walks.iter().map(|walk| walk.steps.len()).max(), Some(120));
    assert_eq!(BTreeSet::from(walks.map(|walk| walk.scope)).len(), 4);
}

#[test]
fn the_store_is_read_after_each_change_unless_the_flusher_runs_first() {
    let mut schedule = Schedule::of(walk(0)).unwrap();
    schedule.server_steps = vec![Inserted {
        after: 1,
        node: N0,
        step: ServerStep::Store,
    }];
    assert_eq!(
        [1, 2].map(|steps| schedule.is_compared_before_flush(steps, N0)),
        [false, true]
    );
    let cluster = schedule.trace.cluster().unwrap();
    let (empty, leading) = (cluster.empty(), cluster.initial());
    assert!(touches_store(&Action::Sync { node: N0 }, &[&empty, &leading]));
    assert!(!touches_store(&Action::Sync { node: N0 }, &[&empty, &empty]));
    assert!(touches_store(&Action::Compact { node: N0 }, &[&empty, &empty]));
}

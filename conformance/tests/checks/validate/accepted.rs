//! The recordings of correct nodes are accepted.

use super::event_logs::{EventLogs, QUESTIONS};
use super::tampered::event_logs;
use katakv_core::{Base, Effect, Message, Record};
use katakv_model_actors::{Action, Msg, Scope};
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use katakv_node::event_log::{End, Event};
use katakv_replay::traces::{Suite, of_specification, sample};
use katakv_validate::{Report, validate};
use std::path::Path;

pub fn delivers_a_snapshot(step: &Action) -> bool {
    match step {
        Action::Deliver { msg, .. } => matches!(msg, Msg::Peer(Message::Snapshot { .. })),
        _ => false,
    }
}

#[test]
fn what_correct_nodes_record_is_accepted() {
    for scope in ["takeover", "compaction", "rebuild-damage"] {
        let suite = Suite::named(scope).unwrap();
        let has_snapshots = |trace: &Trace| trace.steps.iter().any(delivers_a_snapshot);
        let (with_snapshots, others): (Vec<_>, Vec<_>) = suite.traces.into_iter().partition(has_snapshots);
        for traces in [with_snapshots, others] {
            for (number, trace) in sample(traces, 200) {
                let data_dir = tempfile::tempdir().unwrap();
                EventLogs::of_restarted(&trace).save(data_dir.path());
                if let Err(error) = validate(data_dir.path()) {
                    panic!("trace {number} of {scope}: {error}");
                }
            }
        }
    }
}

/// In some of these walks the old leader hears of its successor only with the successor's first entry.
#[test]
fn leadership_transfers_are_accepted_however_they_end() {
    for number in 0..600 {
        let trace = trace_source::walk("transfers-and-elections", 1, number, 60).unwrap();
        let data_dir = tempfile::tempdir().unwrap();
        EventLogs::of(&trace).save(data_dir.path());
        if let Err(error) = validate(data_dir.path()) {
            panic!("walk {number}: {error}");
        }
    }
}

/// The traces of the specification. They have everything that the scopes can show: crashes, lost disks, snapshots,
/// transfers, keys that expire.
mod specification {
    use super::*;

    #[test]
    fn its_snapshots_and_rebuilds_are_followed_and_reported() {
        for (trace, report) in accepted(EventLogs::of) {
            assert_followed(&trace, &report);
        }
    }

    #[test]
    fn it_is_accepted_when_all_that_was_begun_is_decided() {
        accepted(EventLogs::of_settled);
    }

    #[test]
    fn it_is_accepted_with_restarts_that_lose_the_store() {
        accepted(EventLogs::of_restarted);
    }

    #[test]
    fn it_is_accepted_with_a_gap_before_each_restart() {
        let killed = |trace: &Trace| {
            let mut event_logs = EventLogs::of(trace);
            for starts in &mut event_logs.0 {
                let followed = starts.len() - 1;
                starts[..followed]
                    .iter_mut()
                    .for_each(|events| drop(events.pop()));
            }
            event_logs
        };
        for (_, report) in accepted(killed) {
            assert_eq!(report.gaps, report.starts - 3, "{report}");
        }
    }

    fn accepted(event_logs: fn(&Trace) -> EventLogs) -> Vec<(Trace, Report)> {
        let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs");
        // In the model, a repeated request has the number of the first one, and new replicas ask nobody what they have
        // promised. No server records that, nor what a client does. These logs are of three nodes: the simulation has
        // recordings with moves.
        let can_be_recorded = |scope: &Scope| {
            scope.retries == 0
                && scope.limits.recall_attempts == 0
                && scope.client.is_none()
                && scope.moves == 0
        };
        let traces = of_specification(&specs, can_be_recorded).unwrap();
        let validated = |trace: Trace| {
            let data_dir = tempfile::tempdir().unwrap();
            event_logs(&trace).save(data_dir.path());
            let report = validate(data_dir.path()).unwrap_or_else(|error| panic!("{error}, in {trace:?}"));
            (trace, report)
        };
        traces.into_iter().map(validated).collect()
    }
}

/// A node runs on when its event log is full. The others are validated to their end.
#[test]
fn an_event_log_that_reached_its_limit_is_accepted() {
    let suite = Suite::named("tiny").unwrap();
    let trace = suite.traces.iter().max_by_key(|trace| trace.steps.len()).unwrap();
    let whole = EventLogs::of(trace);
    for node in 0..3 {
        let events = &whole.0[node][0];
        for end in (0..events.len()).filter(|position| events[*position] == Event::EffectsExecuted) {
            let mut event_logs = whole.clone();
            event_logs.0[node] = vec![events[..=end].to_vec()];
            event_logs.0[node][0].push(Event::Ended(End::Limit));
            let data_dir = tempfile::tempdir().unwrap();
            event_logs.save(data_dir.path());
            let report = validate(data_dir.path()).unwrap();
            let limited = report.event_logs.iter().filter(|log| log.end == Some(End::Limit));
            let limited: Vec<_> = limited.map(|log| (log.file.as_str(), log.events)).collect();
            assert_eq!(limited, [(format!("n{node}-00000001.events").as_str(), end + 2)]);
            let stopped = report
                .event_logs
                .iter()
                .filter(|log| log.end == Some(End::Stopped));
            assert_eq!(stopped.count() + 1, report.event_logs.len());
        }
    }
}

/// The follower's copy is in no event log, and the leader is right to count it.
#[test]
fn a_follower_may_have_acknowledged_a_write_after_its_recording_ended() {
    let text = include_str!("../../../../specs/traces/witnesses/acknowledged-at-quorum.trace");
    let mut event_logs = EventLogs::of(&Trace::from_text(text).unwrap());
    let acknowledges =
        |event: &Event| matches!(event, Event::Replied { request, .. } if *request < QUESTIONS);
    for starts in &mut event_logs.0 {
        if !starts[0].iter().any(acknowledges) {
            end_after_start(starts);
        }
    }
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let report = validate(data_dir.path()).unwrap();
    assert!(report.checked["quorum acknowledgements durable"] > 0, "{report}");
}

/// Nothing is recorded of a node but its first start.
fn end_after_start(starts: &mut Vec<Vec<Event>>) {
    let is_end = |event: &Event| *event == Event::EffectsExecuted;
    let end = starts[0].iter().position(is_end).unwrap();
    starts.truncate(1);
    starts[0].truncate(end + 1);
}

/// After `kill -9` the last iterations of a process are missing. Its peers may have got messages from there.
#[test]
fn a_killed_process_may_lack_its_last_events() {
    let suite = Suite::named("tiny").unwrap();
    let is_crash = |step: &Action| matches!(step, Action::Crash { .. });
    let with_crash = suite
        .traces
        .into_iter()
        .filter(|trace| trace.steps.iter().any(is_crash));
    let (mut gaps, mut unrecorded) = (0, 0);
    for (number, trace) in sample(with_crash.collect(), 100) {
        let whole = EventLogs::of(&trace);
        let node = whole.0.iter().position(|starts| starts.len() > 1).unwrap();
        let ends: Vec<usize> = whole.0[node][0]
            .iter()
            .enumerate()
            .filter(|(_, event)| **event == Event::EffectsExecuted)
            .map(|(place, _)| place + 1)
            .collect();
        for end in ends.into_iter().rev().take(4) {
            let mut event_logs = whole.clone();
            event_logs.0[node][0].truncate(end);
            let data_dir = tempfile::tempdir().unwrap();
            event_logs.save(data_dir.path());
            match validate(data_dir.path()) {
                Ok(report) => {
                    gaps += report.gaps;
                    unrecorded += report.unrecorded;
                }
                Err(error) => panic!("trace {number}, n{node} without what follows event {end}: {error}"),
            }
        }
    }
    assert!(gaps > 0 && unrecorded > 0, "{gaps} {unrecorded}");
}

/// How many snapshots are installed and how many disks are lost in a trace.
fn snapshots_and_losses(trace: &Trace) -> (usize, usize) {
    let cluster = trace.cluster().unwrap();
    let installs = |effect: &&Effect| match effect {
        Effect::Persist(Record { base, .. }) => matches!(base, Some(Base::Installed(_))),
        _ => false,
    };
    let (mut state, mut snapshots, mut losses) = (cluster.empty(), 0, 0);
    for action in cluster.prelude().iter().chain(&trace.steps) {
        let transition = cluster.perform(&state, action).unwrap();
        snapshots += transition.effects.iter().filter(installs).count();
        losses += usize::from(matches!(action, Action::Lose { .. }));
        state = transition.state;
    }
    (snapshots, losses)
}

/// Without a gap, every replica is followed from its first event to its last one. A snapshot of unknown content would
/// hide the rest.
fn assert_followed(trace: &Trace, report: &Report) {
    let followed = (report.snapshots, report.rebuilds);
    assert_eq!(followed, snapshots_and_losses(trace), "{trace:?}: {report}");
    assert_eq!((report.skipped, report.unrecorded), (0, 0), "{trace:?}: {report}");
}

#[test]
fn every_snapshot_and_every_lost_disk_is_followed() {
    let mut all = (0, 0);
    let has_any = |trace: &Trace| {
        let is_one = |step: &Action| delivers_a_snapshot(step) || matches!(step, Action::Lose { .. });
        trace.steps.iter().any(is_one)
    };
    for scope in ["compaction", "rebuild-damage"] {
        let mut traces = Suite::named(scope).unwrap().traces;
        traces.retain(has_any);
        for (_, trace) in sample(traces, 100) {
            let data_dir = tempfile::tempdir().unwrap();
            EventLogs::of(&trace).save(data_dir.path());
            let report = validate(data_dir.path()).unwrap();
            assert_followed(&trace, &report);
            all = (all.0 + report.snapshots, all.1 + report.rebuilds);
        }
    }
    assert!(all.0 > 0 && all.1 > 0, "{all:?}");
}

/// A replica installs a snapshot that its peers have made in a gap. Nobody knows what is in it, so the replica is not
/// followed any further.
#[test]
fn a_snapshot_from_a_gap_hides_what_follows() {
    let text = include_str!("../../../../specs/traces/witnesses/a-follower-installs-a-snapshot.trace");
    let trace = Trace::from_text(text).unwrap();
    let receiver = trace
        .steps
        .iter()
        .find(|step| delivers_a_snapshot(step))
        .unwrap()
        .node();
    let mut event_logs = EventLogs::of(&trace);
    for (node, starts) in event_logs.0.iter_mut().enumerate() {
        if node != usize::from(receiver.0) {
            end_after_start(starts);
        }
    }
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let report = validate(data_dir.path()).unwrap();
    assert!(report.skipped > 0 && report.unrecorded > 0, "{report}");
}

/// Nobody has recorded what the node sent before that.
#[test]
fn a_node_may_record_only_since_a_restart() {
    let mut event_logs = event_logs();
    let restarted = event_logs.0.iter_mut().find(|starts| starts.len() > 1).unwrap();
    restarted.remove(0);
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let report = validate(data_dir.path()).unwrap();
    assert!(report.unrecorded > 0 && report.skipped == 0, "{report}");
}

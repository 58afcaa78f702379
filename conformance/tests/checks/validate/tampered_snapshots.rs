//! Tampered recordings of lost disks, snapshots and linearizable reads.

use super::accepted::delivers_a_snapshot;
use super::event_logs::{EventLogs, PARTITION, empty};
use super::tampered::{
    EventPosition, change_sender, events, find, is_input, is_message, next, other, rejected, rejects_change,
    rejects_removal, unexpected,
};
use katakv_core::{
    EntryId, Index, Input, Log, MemStore, Membership, Message, Partition, RequestBody, RequestId,
    SnapshotData, Store,
};
use katakv_node::event_log::Event;
use katakv_replay::traces::Suite;
use katakv_validate::{EventError, validate};
use std::sync::OnceLock;

/// The first run of `scope` for which `find` finds something. At its end, all nodes restart.
fn run_with<T>(scope: &str, find: impl Fn(&EventLogs) -> Option<T>) -> (EventLogs, T) {
    let suite = Suite::named(scope).unwrap();
    let runs = suite.traces.iter().map(EventLogs::of_restarted);
    let mut found = runs.filter_map(|run| find(&run).map(|found| (run, found)));
    found.next().expect("there is such a run")
}

/// A run in which a snapshot is sent and received.
fn with_snapshots() -> EventLogs {
    static EVENT_LOGS: OnceLock<EventLogs> = OnceLock::new();
    let make = || {
        let mut traces = Suite::named("compaction").unwrap().traces.into_iter();
        let trace = traces.find(|trace| trace.steps.iter().any(delivers_a_snapshot));
        EventLogs::of_restarted(&trace.expect("there is such a run"))
    };
    EVENT_LOGS.get_or_init(make).clone()
}

fn is_snapshot(event: &Event) -> bool {
    is_message(event, |message| matches!(message, Message::Snapshot { .. }))
}

fn is_sent(event: &Event) -> bool {
    matches!(event, Event::SnapshotSent { .. })
}

fn rebuilt() -> (EventLogs, EventPosition) {
    let is_rebuilt = |event: &Event| {
        matches!(event, Event::Recovered { partition, replica }
            if *partition == PARTITION && replica.log().last() == EntryId::ZERO
                && matches!(replica.membership(), Membership::Learner { .. }))
    };
    run_with("rebuild-damage", |run| find(run, is_rebuilt))
}

fn bad_restart(error: &EventError) -> bool {
    matches!(error, EventError::BadRestart(_))
}

#[test]
fn a_disk_is_empty_without_a_rebuild() {
    let (mut event_logs, position) = rebuilt();
    // In all partitions. One that differs would be rejected for that.
    for event in events(&mut event_logs, position) {
        if let Event::Recovered { replica, .. } = event {
            *replica = empty(replica, None);
        }
    }
    rejected(&event_logs, position, bad_restart);
}

#[test]
fn a_disk_is_empty_in_one_partition_alone() {
    let (mut event_logs, position) = rebuilt();
    let is_it = |event: &Event| {
        matches!(
            event,
            Event::Recovered {
                partition: Partition(7),
                ..
            }
        )
    };
    let position = next(&mut event_logs, (position.0, position.1, 0), is_it);
    if let Event::Recovered { replica, .. } = &mut events(&mut event_logs, position)[position.2] {
        *replica = empty(replica, None);
    }
    rejected(&event_logs, position, bad_restart);
}

#[test]
fn a_disk_is_not_empty_after_a_rebuild() {
    let has_a_log = |event: &Event| match event {
        Event::Recovered { replica, .. } => replica.log().last().index > Index::ZERO,
        _ => false,
    };
    let (mut event_logs, position) = run_with("tiny", |run| find(run, has_a_log));
    for event in events(&mut event_logs, position) {
        if let Event::Recovered { replica, .. } = event {
            *replica = empty(replica, Some(9));
        }
    }
    // All replicas say that they are rebuilt, but this one has already entered an epoch.
    if let Event::Recovered { replica, .. } = &mut events(&mut event_logs, position)[position.2] {
        let mut json = serde_json::to_value(&**replica).unwrap();
        json["hard"]["epoch"] = 1.into();
        *replica = serde_json::from_value(json).unwrap();
    }
    rejected(&event_logs, position, bad_restart);
}

#[test]
fn a_snapshot_comes_from_another_sender() {
    let (receiver, ..) = find(&with_snapshots(), is_snapshot).unwrap();
    let change = |event: &mut Event| change_sender(event, receiver);
    // Another node leads in that epoch.
    let must_refuse = |error: &EventError| matches!(error, EventError::Violation(_));
    rejects_change(with_snapshots(), is_snapshot, change, must_refuse);
}

/// It would have to fit into memory.
#[test]
fn a_snapshot_arrives_as_one_message() {
    let change = |event: &mut Event| {
        if let Event::Input {
            input: Input::Receive { message, .. },
            ..
        } = event
            && let Message::Snapshot { snapshot, .. } = message
        {
            snapshot.state = SnapshotData::Inline(Box::default());
        }
    };
    let is_too_large = |error: &EventError| matches!(error, EventError::Limit(_));
    rejects_change(with_snapshots(), is_snapshot, change, is_too_large);
}

#[test]
fn another_snapshot_is_sent() {
    let change = |event: &mut Event| {
        if let Event::SnapshotSent { state, .. } = event {
            other(state);
        }
    };
    rejects_change(with_snapshots(), is_sent, change, unexpected);
}

#[test]
fn a_snapshot_is_not_sent() {
    let position = find(&with_snapshots(), is_sent).unwrap();
    rejects_removal(with_snapshots(), position);
}

#[test]
fn a_snapshot_is_sent_that_no_input_asks_for() {
    let mut event_logs = with_snapshots();
    let (node, start, position) = find(&event_logs, is_sent).unwrap();
    let events = events(&mut event_logs, (node, start, position));
    events.insert(position, events[position].clone());
    rejected(&event_logs, (node, start, position + 1), unexpected);
}

/// Its store has failed, so the process ends there.
#[test]
fn a_node_may_end_before_it_has_sent_a_snapshot() {
    let mut event_logs = with_snapshots();
    let (node, start, position) = find(&event_logs, is_sent).unwrap();
    events(&mut event_logs, (node, start, position)).truncate(position);
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let report = validate(data_dir.path()).unwrap();
    assert_eq!(report.gaps, 1, "{report}");
}

#[test]
fn a_store_restarts_with_other_content() {
    let has_content = |event: &Event| {
        matches!(event, Event::Recovered { replica, .. }
            if replica.log().compacted() > EntryId::ZERO && !replica.store().data().is_empty())
    };
    let change = |event: &mut Event| {
        if let Event::Recovered { replica, .. } = event {
            let store = replica.store();
            let mut data = store.contents().clone();
            data.data
                .values_mut()
                .for_each(|found| found.value = "forged".into());
            let store = MemStore::new(store.applied(), data, store.in_quarantine().to_vec());
            **replica = replica.to_mem(store, Clone::clone);
        }
    };
    rejects_change(with_snapshots(), has_content, change, bad_restart);
}

/// The leader must wait until a majority has confirmed it.
#[test]
fn a_linearizable_read_is_answered_at_once() {
    let is_read = |event: &Event| {
        is_input(event, |input| {
            matches!(input, Input::Requests(requests)
                if requests.iter().any(|asked| matches!(asked.body, RequestBody::LinearizableRead { .. })))
        })
    };
    let request_id = |event: &Event| match event {
        Event::Input {
            input: Input::Requests(requests),
            ..
        } => requests[0].id,
        _ => RequestId(0),
    };
    // A read, and its reply in a later step.
    let read_and_reply = |run: &EventLogs| {
        let (node, start, read) = find(run, is_read)?;
        let events = &run.0[usize::from(node.0)][start][read..];
        let id = request_id(&events[0]);
        let is_reply = |event: &Event| matches!(event, Event::Replied { request, .. } if *request == id);
        let reply = events.iter().position(is_reply)?;
        let is_later = events[..reply].contains(&Event::EffectsExecuted);
        is_later.then_some(((node, start, read + 1), read + reply))
    };
    let (mut event_logs, (early, reply)) = run_with("reads", read_and_reply);
    let events = events(&mut event_logs, early);
    let reply = events.remove(reply);
    events.insert(early.2, reply);
    rejected(&event_logs, early, unexpected);
}

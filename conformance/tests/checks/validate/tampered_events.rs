//! One valid recording, changed in one place at a time. Each change is rejected there, and for its own reason.

use super::event_logs::{EventLogs, PARTITION};
use super::tampered::{EventPosition, event_logs, events, find, is_message, next, rejected};
use katakv_core::{EntryId, Epoch, Input, Message, NodeId, Partition, Refusal, Reply, RequestId, Timer};
use katakv_node::event_log::{Checksum, Event};
use katakv_replay::traces::Suite;
use katakv_validate::validate;

/// Falsifies a recording. Returns the event that must be rejected.
type Falsify = fn(&mut EventLogs) -> EventPosition;

const START: EventPosition = (NodeId(0), 0, 0);
const OTHER_PARTITION: Partition = Partition(0);

#[test]
fn each_falsification_is_rejected_for_its_own_reason() {
    let cases: [(Falsify, &str); 15] = [
        (starts_as_another_node, "the start of another node"),
        (belongs_to_another_cluster, "a node of another cluster"),
        (goes_on_after_its_end, "events follow the end"),
        (stops_before_it_is_done, "it did not execute"),
        (lacks_its_start, "a replica without the start of its node"),
        (
            has_a_replica_of_another_node,
            "a replica without the start of its node",
        ),
        (restarts_one_replica_twice, "a replica restarts without its node"),
        (
            acts_before_it_has_restarted,
            "a replica that has not restarted yet",
        ),
        (
            answers_nobody,
            "answered request 999; expected was nothing of this kind",
        ),
        (defers_nothing, "it defers an unknown request"),
        (arms_a_timer_of_no_partition, "there is no such partition"),
        (
            sends_a_snapshot_of_another_partition,
            "expected was nothing of this kind",
        ),
        (sends_a_message_as_a_snapshot, "expected was nothing of this kind"),
        (hears_a_message_of_another_partition, "that its peer never sent"),
        (
            obeys_a_forged_message,
            "it accepted a message that it must refuse",
        ),
    ];
    for (falsify, why) in cases {
        let mut event_logs = event_logs();
        let position = falsify(&mut event_logs);
        rejected(&event_logs, position, |error| error.to_string().contains(why));
    }
}

fn insert(event_logs: &mut EventLogs, position: EventPosition, event: Event) -> EventPosition {
    events(event_logs, position).insert(position.2, event);
    position
}

/// The end of the first iteration, in which the replicas of n0 have restarted.
fn first_end(event_logs: &mut EventLogs) -> EventPosition {
    next(event_logs, START, |event| *event == Event::EffectsExecuted)
}

fn starts_as_another_node(event_logs: &mut EventLogs) -> EventPosition {
    if let Event::Started { node, .. } = &mut events(event_logs, START)[0] {
        *node = NodeId(1);
    }
    START
}

fn belongs_to_another_cluster(event_logs: &mut EventLogs) -> EventPosition {
    let position = (NodeId(1), 0, 0);
    if let Event::Started { cluster, .. } = &mut events(event_logs, position)[0] {
        cluster.0 ^= 1;
    }
    position
}

fn end_of(event_logs: &mut EventLogs) -> EventPosition {
    next(event_logs, START, |event| matches!(event, Event::Ended(_)))
}

fn goes_on_after_its_end(event_logs: &mut EventLogs) -> EventPosition {
    let (node, start, end) = end_of(event_logs);
    insert(event_logs, (node, start, end + 1), Event::EffectsExecuted)
}

fn stops_before_it_is_done(event_logs: &mut EventLogs) -> EventPosition {
    let (node, start, end) = end_of(event_logs);
    let events = events(event_logs, START);
    let is_input = |event: &Event| matches!(event, Event::Input { .. });
    let last = events[..end].iter().rposition(is_input).unwrap();
    events.drain(last + 1..end);
    (node, start, last + 1)
}

fn lacks_its_start(event_logs: &mut EventLogs) -> EventPosition {
    events(event_logs, START).remove(0);
    START
}

fn has_a_replica_of_another_node(event_logs: &mut EventLogs) -> EventPosition {
    let is_recovered = |event: &Event| matches!(event, Event::Recovered { .. });
    let position = next(event_logs, START, is_recovered);
    let of_another = next(event_logs, (NodeId(1), 0, 0), is_recovered);
    let event = events(event_logs, of_another)[of_another.2].clone();
    events(event_logs, position)[position.2] = event;
    position
}

fn restarts_one_replica_twice(event_logs: &mut EventLogs) -> EventPosition {
    let is_recovered = |event: &Event| matches!(event, Event::Recovered { .. });
    let (node, start, position) = next(event_logs, START, is_recovered);
    let event = events(event_logs, START)[position].clone();
    insert(event_logs, (node, start, position + 1), event)
}

fn acts_before_it_has_restarted(event_logs: &mut EventLogs) -> EventPosition {
    let input = Input::Timeout(Timer::Election);
    let partition = PARTITION;
    insert(event_logs, (NodeId(0), 0, 1), Event::Input { partition, input })
}

fn answers_nobody(event_logs: &mut EventLogs) -> EventPosition {
    let position = find(event_logs, |event| matches!(event, Event::Replied { .. })).unwrap();
    if let Event::Replied { request, .. } = &mut events(event_logs, position)[position.2] {
        *request = RequestId(999);
    }
    position
}

fn defers_nothing(event_logs: &mut EventLogs) -> EventPosition {
    let request = RequestId(999);
    let position = first_end(event_logs);
    insert(event_logs, position, Event::Deferred { request })
}

fn arms_a_timer_of_no_partition(event_logs: &mut EventLogs) -> EventPosition {
    let (partition, timer) = (Partition(200), Timer::Election);
    let position = first_end(event_logs);
    insert(event_logs, position, Event::Armed { partition, timer })
}

fn sends_a_snapshot_of_another_partition(event_logs: &mut EventLogs) -> EventPosition {
    let is_input = |event: &Event| matches!(event, Event::Input { .. });
    let (node, start, position) = find(event_logs, is_input).unwrap();
    let state = Checksum::of(&(), &mut Vec::new());
    let event = Event::SnapshotSent {
        partition: OTHER_PARTITION,
        to: NodeId(0),
        state,
    };
    insert(event_logs, (node, start, position + 1), event)
}

fn sends_a_message_as_a_snapshot(event_logs: &mut EventLogs) -> EventPosition {
    let position = find(event_logs, |event| matches!(event, Event::Sent { .. })).unwrap();
    let event = &mut events(event_logs, position)[position.2];
    if let Event::Sent {
        partition,
        to,
        message,
    } = *event
    {
        let state = message;
        *event = Event::SnapshotSent { partition, to, state };
    }
    position
}

fn hears_a_message_of_another_partition(event_logs: &mut EventLogs) -> EventPosition {
    let position = find(event_logs, |event| is_message(event, |_| true)).unwrap();
    if let Event::Input { partition, .. } = &mut events(event_logs, position)[position.2] {
        *partition = OTHER_PARTITION;
    }
    position
}

/// No peer can be in that epoch.
fn forged_message() -> Event {
    let (from, epoch) = (NodeId(1), Epoch(u64::MAX));
    let message = Message::Vote { epoch };
    let (partition, input) = (PARTITION, Input::Receive { from, message });
    Event::Input { partition, input }
}

fn obeys_a_forged_message(event_logs: &mut EventLogs) -> EventPosition {
    let (node, start, end) = first_end(event_logs);
    insert(event_logs, (node, start, end + 1), forged_message())
}

/// Anybody can write to a port. The node is right to refuse it.
#[test]
fn a_forged_message_is_refused() {
    let mut event_logs = event_logs();
    let (_, _, end) = first_end(&mut event_logs);
    let refused = [forged_message(), Event::Refused, Event::EffectsExecuted];
    events(&mut event_logs, START).splice(end + 1..end + 1, refused);
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let report = validate(data_dir.path()).unwrap();
    assert_eq!((report.gaps, report.unrecorded), (0, 0), "{report}");
}

/// A session waits at a replica that has applied nothing yet. The node tries again later.
#[test]
fn a_request_that_cannot_be_answered_yet_is_deferred() {
    let applied = EntryId::ZERO;
    let not_yet = Reply::Refused(Refusal::NotCaughtUp { applied });
    let not_yet = Checksum::of(&not_yet, &mut Vec::new());
    let waits = |event: &Event| matches!(event, Event::Replied { reply, .. } if *reply == not_yet);
    let suite = Suite::named("tiny").unwrap();
    let mut runs = suite.traces.iter().map(EventLogs::of);
    let (mut event_logs, position) = runs
        .find_map(|run| find(&run, waits).map(|position| (run, position)))
        .unwrap();
    let events = events(&mut event_logs, position);
    let is_input = |event: &Event| matches!(event, Event::Input { .. });
    let input = events[..position.2].iter().rposition(is_input).unwrap();
    let mut again = events[input].clone();
    let Event::Replied { request, .. } = events[position.2] else {
        panic!("it is a reply");
    };
    let reply = std::mem::replace(&mut events[position.2], Event::Deferred { request });
    if let Event::Input {
        input: Input::Requests(requests),
        ..
    } = &mut again
    {
        requests.retain(|asked| asked.id == request);
    }
    let is_end = |event: &Event| *event == Event::EffectsExecuted;
    let end = position.2 + events[position.2..].iter().position(is_end).unwrap();
    events.splice(end + 1..end + 1, [again, reply, Event::EffectsExecuted]);
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    validate(data_dir.path()).unwrap();
}

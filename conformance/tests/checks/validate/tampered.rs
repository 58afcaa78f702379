//! Tampered recordings: each is rejected at the very event that was changed.

use super::event_logs::EventLogs;
use katakv_core::{Epoch, Input, Log, Message, NodeId, Op, RequestBody, Timer};
use katakv_model_actors::Action;
use katakv_node::event_log::{Checksum, Event, EventLogError};
use katakv_replay::traces::Suite;
use katakv_validate::{EventError, ValidateError, validate};
use std::assert_matches;
use std::fs;
use std::sync::OnceLock;

/// Of which node, in which of its starts, and which event there.
pub type EventPosition = (NodeId, usize, usize);

/// A run in which n0 is elected, a write is acknowledged, and a replica that has voted crashes.
pub fn event_logs() -> EventLogs {
    static EVENT_LOGS: OnceLock<EventLogs> = OnceLock::new();
    let make = || {
        let suite = Suite::named("tiny").unwrap();
        let is_crash = |step: &Action| matches!(step, Action::Crash { .. });
        let of_n0 = suite
            .traces
            .iter()
            .filter(|trace| trace.steps[0].node() == NodeId(0));
        let mut runs = of_n0.filter_map(|trace| {
            let crash = trace.steps.iter().position(is_crash)?;
            (crash > 10 && trace.steps.len() > crash + 3).then(|| EventLogs::of(trace))
        });
        let is_rich =
            |run: &EventLogs| find(run, is_reply).is_some() && find(run, is_restarted_voter).is_some();
        runs.find(is_rich).expect("there is such a run")
    };
    EVENT_LOGS.get_or_init(make).clone()
}

pub fn is_restarted_voter(event: &Event) -> bool {
    matches!(event, Event::Recovered { replica, .. }
        if replica.hard().vote.is_some() && replica.log().last().index.0 > 0)
}

fn is_reply(event: &Event) -> bool {
    matches!(event, Event::Replied { .. })
}

pub fn is_input(event: &Event, is_it: impl Fn(&Input) -> bool) -> bool {
    matches!(event, Event::Input { input, .. } if is_it(input))
}

pub fn is_message(event: &Event, is_it: impl Fn(&Message) -> bool) -> bool {
    is_input(
        event,
        |input| matches!(input, Input::Receive { message, .. } if is_it(message)),
    )
}

pub fn find(event_logs: &EventLogs, is_it: impl Fn(&Event) -> bool) -> Option<EventPosition> {
    let starts = event_logs.0.iter().zip(0..).flat_map(|(starts, node)| {
        starts
            .iter()
            .enumerate()
            .map(move |(start, events)| (NodeId(node), start, events))
    });
    let mut found =
        starts.filter_map(|(node, start, events)| Some((node, start, events.iter().position(&is_it)?)));
    found.next()
}

pub fn events(event_logs: &mut EventLogs, (node, start, _): EventPosition) -> &mut Vec<Event> {
    &mut event_logs.0[usize::from(node.0)][start]
}

/// The next event from there on that `is_it` selects.
pub fn next(
    event_logs: &mut EventLogs,
    from: EventPosition,
    is_it: impl Fn(&Event) -> bool,
) -> EventPosition {
    let (node, start, position) = from;
    let further = events(event_logs, from)[position..]
        .iter()
        .position(is_it)
        .unwrap();
    (node, start, position + further)
}

/// The validation must reject the event at this position, with an error that `is_it` selects.
pub fn rejected(event_logs: &EventLogs, position: EventPosition, is_it: impl Fn(&EventError) -> bool) {
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let rejection = match validate(data_dir.path()) {
        Err(ValidateError::Rejected(rejection)) => rejection,
        Err(other) => panic!("{other}"),
        Ok(_) => panic!("accepted"),
    };
    let (node, start, event) = position;
    let file = data_dir.path().join(format!("{node}-{:08}.events", start + 1));
    let found = (rejection.node, &rejection.file, rejection.event);
    assert_eq!(found, (node, &file, event), "{rejection}");
    assert!(is_it(&rejection.error), "{rejection}");
}

/// Changes the first event that `is_it` selects. That event must be rejected.
pub fn rejects_change(
    mut event_logs: EventLogs,
    is_it: impl Fn(&Event) -> bool,
    change: impl FnOnce(&mut Event),
    error: impl Fn(&EventError) -> bool,
) {
    let position = find(&event_logs, is_it).unwrap();
    change(&mut events(&mut event_logs, position)[position.2]);
    rejected(&event_logs, position, error);
}

/// Removes an event. That shows at the end of its step, when not all effects are executed.
pub fn rejects_removal(mut event_logs: EventLogs, position: EventPosition) {
    events(&mut event_logs, position).remove(position.2);
    let end = next(&mut event_logs, position, |event| {
        *event == Event::EffectsExecuted
    });
    rejected(&event_logs, end, |error| matches!(error, EventError::Undone(_)));
}

pub fn unexpected(error: &EventError) -> bool {
    matches!(error, EventError::Unexpected { .. })
}

pub fn never_sent(error: &EventError) -> bool {
    matches!(error, EventError::NeverSent)
}

pub fn other(sum: &mut Checksum) {
    sum.crc ^= 1;
}

/// Another one of the three nodes than the receiver and the sender.
pub fn change_sender(event: &mut Event, receiver: NodeId) {
    if let Event::Input {
        input: Input::Receive { from, .. },
        ..
    } = event
    {
        *from = NodeId(3 - receiver.0 - from.0);
    }
}

#[test]
fn the_recording_is_valid_before_it_is_tampered_with() {
    let data_dir = tempfile::tempdir().unwrap();
    let event_logs = event_logs();
    event_logs.save(data_dir.path());
    let mut report = validate(data_dir.path()).unwrap();
    assert_eq!((report.gaps, report.unrecorded, report.skipped), (0, 0, 0));
    let events: Vec<&Event> = event_logs.0.iter().flatten().flatten().collect();
    let inputs = events.iter().filter(|event| is_input(event, |_| true)).count();
    assert_eq!((report.events, report.inputs), (events.len(), inputs));
    assert!(report.checked["election safety"] > 0, "{report}");
    assert_eq!(report.checked["one expiry at a time"], 0, "{report}");
    report.checked.clear();
    assert!(report.unchecked() >= inputs as u64, "{report}");
}

#[test]
fn a_received_message_is_changed() {
    let is_vote = |event: &Event| is_message(event, |message| matches!(message, Message::VoteFor { .. }));
    // No disk contradicts the second one. But its sender has no gap in which it could have sent it.
    for forged in [
        Message::Vote { epoch: Epoch(7) },
        Message::PreVoted { epoch: Epoch(1) },
    ] {
        let change = |event: &mut Event| {
            if let Event::Input {
                input: Input::Receive { message, .. },
                ..
            } = event
            {
                *message = forged.clone();
            }
        };
        rejects_change(event_logs(), is_vote, change, never_sent);
    }
}

#[test]
fn a_message_comes_from_another_sender() {
    let is_append = |event: &Event| is_message(event, |message| matches!(message, Message::Append { .. }));
    let (receiver, ..) = find(&event_logs(), is_append).unwrap();
    rejects_change(
        event_logs(),
        is_append,
        |event| change_sender(event, receiver),
        never_sent,
    );
}

#[test]
fn a_message_is_received_before_it_is_sent() {
    let mut event_logs = event_logs();
    let is_response =
        |event: &Event| is_message(event, |message| matches!(message, Message::Appended { .. }));
    let (node, start, position) = find(&event_logs, is_response).unwrap();
    let response = events(&mut event_logs, (node, start, 0))[position].clone();
    let (_, _, end) = next(&mut event_logs, (node, start, 0), |event| {
        *event == Event::EffectsExecuted
    });
    events(&mut event_logs, (node, start, 0)).insert(end + 1, response);
    rejected(&event_logs, (node, start, end + 1), |error| {
        matches!(error, EventError::SentLater)
    });
}

#[test]
fn another_message_is_sent() {
    let change = |event: &mut Event| {
        if let Event::Sent { message, .. } = event {
            other(message);
        }
    };
    rejects_change(
        event_logs(),
        |event| matches!(event, Event::Sent { .. }),
        change,
        unexpected,
    );
}

#[test]
fn another_reply_is_sent() {
    let change = |event: &mut Event| {
        if let Event::Replied { reply, .. } = event {
            other(reply);
        }
    };
    rejects_change(event_logs(), is_reply, change, unexpected);
}

#[test]
fn another_record_is_appended() {
    let change = |event: &mut Event| {
        if let Event::Appended { record, .. } = event {
            other(record);
        }
    };
    rejects_change(
        event_logs(),
        |event| matches!(event, Event::Appended { .. }),
        change,
        unexpected,
    );
}

#[test]
fn a_read_that_could_be_answered_is_deferred() {
    let change = |event: &mut Event| {
        if let Event::Replied { request, .. } = *event {
            *event = Event::Deferred { request };
        }
    };
    rejects_change(event_logs(), is_reply, change, unexpected);
}

#[test]
fn a_reply_is_sent_twice() {
    let mut event_logs = event_logs();
    let (node, start, position) = find(&event_logs, is_reply).unwrap();
    let events = events(&mut event_logs, (node, start, position));
    events.insert(position, events[position].clone());
    rejected(&event_logs, (node, start, position + 1), unexpected);
}

#[test]
fn an_effect_is_not_executed() {
    let is_effect: [fn(&Event) -> bool; 3] = [
        |event| matches!(event, Event::Sent { .. }),
        |event| matches!(event, Event::Appended { .. }),
        |event| matches!(event, Event::Armed { .. }),
    ];
    for is_it in is_effect {
        let mut event_logs = event_logs();
        // After the start, where the first timers are armed.
        let input = find(&event_logs, |event| matches!(event, Event::Input { .. })).unwrap();
        let position = next(&mut event_logs, input, is_it);
        rejects_removal(event_logs, position);
    }
}

#[test]
fn more_records_are_synced_than_were_appended() {
    let is_synced = |event: &Event| is_input(event, |input| matches!(input, Input::Synced(1)));
    let change = |event: &mut Event| {
        if let Event::Input { input, .. } = event {
            *input = Input::Synced(9);
        }
    };
    rejects_change(event_logs(), is_synced, change, |error| {
        matches!(error, EventError::NotInFlight { .. })
    });
}

#[test]
fn another_timer_fires_than_was_armed() {
    let fires = |event: &Event| is_input(event, |input| matches!(input, Input::Timeout(Timer::Election)));
    let change = |event: &mut Event| {
        if let Event::Input { input, .. } = event {
            *input = Input::Timeout(Timer::Heartbeat);
        }
    };
    rejects_change(event_logs(), fires, change, |error| {
        matches!(error, EventError::NotArmed { .. })
    });
}

#[test]
fn a_client_wrote_something_else() {
    let mut event_logs = event_logs();
    let position = find(&event_logs, |event| {
        is_input(event, |input| matches!(input, Input::Requests(_)))
    })
    .unwrap();
    if let Event::Input {
        input: Input::Requests(requests),
        ..
    } = &mut events(&mut event_logs, position)[position.2]
        && let RequestBody::Write { op, .. } = &mut requests[0].body
    {
        *op = Op::Delete {
            key: op.key().clone(),
        };
    }
    let appended = next(&mut event_logs, position, |event| {
        matches!(event, Event::Appended { .. })
    });
    rejected(&event_logs, appended, unexpected);
}

#[test]
fn a_valid_message_is_refused() {
    let mut event_logs = event_logs();
    let (node, start, position) = find(&event_logs, |event| is_message(event, |_| true)).unwrap();
    events(&mut event_logs, (node, start, position)).insert(position + 1, Event::Refused);
    rejected(&event_logs, (node, start, position + 1), |error| {
        matches!(error, EventError::Refused)
    });
}

#[test]
fn a_file_is_missing() {
    let data_dir = tempfile::tempdir().unwrap();
    let event_logs = event_logs();
    event_logs.save(data_dir.path());
    let (node, ..) = find(&event_logs, is_restarted_voter).unwrap();
    fs::remove_file(data_dir.path().join(format!("{node}-00000001.events"))).unwrap();
    let result = validate(data_dir.path());
    let is_missing = |error: &EventLogError| matches!(error, EventLogError::Missing { .. });
    assert_matches!(&result, Err(ValidateError::EventLog(error)) if is_missing(error));
}

#[test]
fn a_node_without_a_record_is_named_and_no_other_is_blamed() {
    // The third one sends nothing.
    for node in [0, 1] {
        let (data_dir, mut event_logs) = (tempfile::tempdir().unwrap(), event_logs().clone());
        event_logs.0[node].clear();
        event_logs.save(data_dir.path());
        let error = validate(data_dir.path()).unwrap_err().to_string();
        assert!(
            error.contains(&format!("n{node}-00000001.events: missing")),
            "{error}"
        );
    }
}

#[test]
fn a_byte_of_a_file_is_changed() {
    let data_dir = tempfile::tempdir().unwrap();
    event_logs().save(data_dir.path());
    let file = data_dir.path().join("n1-00000001.events");
    let mut bytes = fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&file, bytes).unwrap();
    let Err(ValidateError::Rejected(rejection)) = validate(data_dir.path()) else {
        panic!("accepted");
    };
    let is_damaged = matches!(
        rejection.error,
        EventError::EventLog(EventLogError::Damaged { .. })
    );
    assert!(is_damaged, "{rejection}");
}

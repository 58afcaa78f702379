//! Tampered restarts: a replica comes back without something that it had synced.

use super::event_logs::{EventLogs, PARTITION};
use super::tampered::{
    event_logs, events, find, is_input, is_message, is_restarted_voter, never_sent, next, rejected,
    rejects_change,
};
use katakv_core::{EntryId, Epoch, HardState, Input, MemLog, MemStore, Message, NodeId, Record, Recovery};
use katakv_node::event_log::Event;
use katakv_replay::traces::Suite;
use katakv_validate::{EventError, KnownFaults, validate_with};
use std::assert_matches;

/// A replica restarts with another vote, another epoch, or a shorter log than it had synced.
#[test]
fn a_restart_loses_synced_records() {
    rejects_restart(
        event_logs(),
        [
            |hard, _| hard.vote = None,
            |hard, _| hard.epoch = Epoch(hard.epoch.0 + 1),
            |_, log| *log = MemLog::default(),
        ],
    );
}

/// The process was killed. It may have synced records that nobody knows, but none can be lost.
#[test]
fn a_restart_after_a_gap_loses_synced_records() {
    let mut event_logs = event_logs();
    let (node, start, _) = find(&event_logs, is_restarted_voter).unwrap();
    let ended = event_logs.0[usize::from(node.0)][start - 1].pop();
    assert_matches!(ended, Some(Event::Ended(_)));
    rejects_restart(
        event_logs,
        [
            |hard, _| hard.vote = hard.vote.map(|vote| NodeId((vote.0 + 1) % 3)),
            |hard, _| hard.epoch = Epoch(hard.epoch.0 - 1),
            |_, log| *log = MemLog::default(),
        ],
    );
}

/// The process was killed, so the end of its event log is missing. But its disk says that it has never campaigned.
#[test]
fn a_gap_does_not_excuse_what_the_disk_contradicts() {
    let is_acknowledgement =
        |event: &Event| is_message(event, |message| matches!(message, Message::Appended { .. }));
    let is_timeout = |event: &Event| is_input(event, |input| matches!(input, Input::Timeout(_)));
    let is_sent = |event: &Event| matches!(event, Event::Sent { .. });
    // The killed node sends its first message after its restart: an acknowledgement to the leader.
    let killed_follower = |run: &EventLogs| {
        let acknowledged = find(run, is_acknowledgement)?;
        let (leader, start, position) = acknowledged;
        let Event::Input {
            input: Input::Receive { from, .. },
            ..
        } = &run.0[usize::from(leader.0)][start][position]
        else {
            return None;
        };
        let starts = &run.0[usize::from(from.0)];
        let is_it =
            starts.len() > 1 && !starts[0].iter().any(is_sent) && !starts.iter().flatten().any(is_timeout);
        is_it.then_some((*from, acknowledged))
    };
    let suite = Suite::named("tiny").unwrap();
    let mut runs = suite.traces.iter().map(EventLogs::of);
    let (mut event_logs, (from, acknowledged)) = runs
        .find_map(|run| killed_follower(&run).map(|found| (run, found)))
        .unwrap();
    event_logs.0[usize::from(from.0)][0].pop();
    let is_end = |event: &Event| *event == Event::EffectsExecuted;
    let (leader, start, end) = next(&mut event_logs, acknowledged, is_end);
    // A leader does nothing about it.
    let (epoch, last) = (Epoch(1), EntryId::ZERO);
    let message = Message::RequestVote { epoch, last };
    let (partition, input) = (PARTITION, Input::Receive { from, message });
    let invented = [Event::Input { partition, input }, Event::EffectsExecuted];
    events(&mut event_logs, acknowledged).splice(end + 1..end + 1, invented);
    rejected(&event_logs, (leader, start, end + 1), never_sent);
}

fn rejects_restart(event_logs: EventLogs, lose: [fn(&mut HardState, &mut MemLog); 3]) {
    for lose in lose {
        let change = |event: &mut Event| {
            if let Event::Recovered { replica, .. } = event {
                let (mut hard, mut log) = (replica.hard(), replica.log().clone());
                lose(&mut hard, &mut log);
                let mut recovery = Recovery::new(log, false);
                let hard = Some(hard);
                recovery
                    .push(Record {
                        hard,
                        ..Record::default()
                    })
                    .unwrap();
                let (config, store) = (*replica.config(), MemStore::default());
                **replica = recovery.finish(config, store, &mut Vec::new()).unwrap();
            }
        };
        rejects_change(event_logs.clone(), is_restarted_voter, change, |error| {
            matches!(error, EventError::BadRestart(_))
        });
    }
}

/// A replica that votes cannot have come to a node while it was stopped.
#[test]
fn a_node_restarts_with_a_partition_that_it_never_had() {
    let mut event_logs = event_logs();
    let position @ (node, start, _) = find(&event_logs, is_restarted_voter).unwrap();
    let other = katakv_core::Partition((PARTITION.0 + 1) % 10);
    let is_of_other =
        |event: &Event| matches!(event, Event::Recovered { partition, .. } if *partition == other);
    let Event::Recovered { replica, .. } = events(&mut event_logs, position)[position.2].clone() else {
        unreachable!("it was looked for");
    };
    for earlier in &mut event_logs.0[usize::from(node.0)][..start] {
        earlier.retain(|event| {
            !is_of_other(event) && !matches!(event, Event::Armed { partition, .. } if *partition == other)
        });
    }
    let position = next(&mut event_logs, (node, start, 0), is_of_other);
    events(&mut event_logs, position)[position.2] = Event::Recovered {
        partition: other,
        replica,
    };
    rejected(&event_logs, position, |error| {
        error.to_string().contains("has never had")
    });
    let blames_it = |event_logs: &EventLogs, restored| {
        let dir = tempfile::tempdir().unwrap();
        event_logs.save(dir.path());
        let validated = validate_with(
            dir.path(),
            KnownFaults {
                mutant: None,
                restored,
            },
        );
        validated.is_err_and(|error| error.to_string().contains("has never had"))
    };
    let restored = [node];
    assert!(
        !blames_it(&event_logs, &restored),
        "its disk may be an earlier one"
    );
    event_logs.0[usize::from(node.0)][start - 1].pop();
    assert!(!blames_it(&event_logs, &[]), "it may have come in the gap");
}

#[test]
fn a_node_restarts_with_one_partition_rebuilt_and_the_others_whole() {
    let mut event_logs = event_logs();
    let position = find(&event_logs, is_restarted_voter).unwrap();
    let Event::Recovered { replica, .. } = &mut events(&mut event_logs, position)[position.2] else {
        unreachable!("it was looked for");
    };
    let (records, log) = ([katakv_core::rebuild(7)], MemLog::default());
    **replica = katakv_core::recover(
        *replica.config(),
        records,
        log,
        MemStore::default(),
        &mut Vec::new(),
    )
    .unwrap();
    rejected(&event_logs, position, |error| {
        error.to_string().contains("but not in another")
    });
}

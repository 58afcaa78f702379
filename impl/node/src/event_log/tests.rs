use super::{Checksum, End, Event, EventLogConfig, EventLogError, EventLogReader, Recorder, files};
use crate::driver::{Driver, DriverConfig};
use katakv_core::{Epoch, Input, Limits, Message, NodeId, Partition, Reply, RequestId, Timer};
use katakv_platform::sizes;
use katakv_storage::blocks;
use katakv_storage::wal::WalConfig;
use katakv_wire::placement::Placement;
use katakv_wire::wire::{ClusterId, PeerFrame};
use std::assert_matches;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, thread};

/// How many events there are before the first iteration: `Started`, and `Recovered` for each partition.
const FIRST_EVENTS: usize = 11;

fn recorder(data_dir: &Path, bytes_max: u64) -> Recorder {
    let node = DriverConfig {
        cluster: ClusterId(7),
        id: NodeId(1),
        placement: Placement::THREE_NODES,
        limits: Limits::default(),
        wal: WalConfig {
            segment_bytes: 1 << 16,
        },
    };
    let (driver, _wal) = Driver::open(&data_dir.join("node"), node, &mut Vec::new()).unwrap();
    let dir = data_dir.join("record");
    Recorder::start(&EventLogConfig { dir, bytes_max }, &node, &driver).unwrap()
}

/// The file of the first start.
fn first_file(data_dir: &Path) -> PathBuf {
    files(&data_dir.join("record"), NodeId(1)).unwrap().remove(0)
}

fn read(file: &Path) -> (Vec<Event>, bool) {
    let mut reader = EventLogReader::open(file).unwrap();
    let events: Vec<Event> = std::iter::from_fn(|| reader.next_event().unwrap()).collect();
    assert_eq!(reader.events(), events.len());
    (events, reader.is_truncated())
}

fn timeout(partition: u8) -> Event {
    Event::Input {
        partition: Partition(partition),
        input: Input::Timeout(Timer::Election),
    }
}

/// Records one iteration.
fn record(recorder: &mut Recorder, partition: u8) {
    recorder.input(Partition(partition), &Input::Timeout(Timer::Election));
    recorder.effects_executed();
}

#[test]
fn recorded_events_are_read_and_each_start_has_a_file() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut first = recorder(data_dir.path(), 1 << 20);
    record(&mut first, 3);
    first.stopped();
    let mut second = recorder(data_dir.path(), 1 << 20);
    record(&mut second, 3);
    drop(second);

    let files = files(&data_dir.path().join("record"), NodeId(1)).unwrap();
    assert_eq!(files.len(), 2);
    let mode = fs::metadata(&files[0]).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "it has what clients write");
    let (events, _) = read(&files[0]);
    assert_matches!(events[0], Event::Started { node: NodeId(1), .. });
    assert_eq!(
        events[FIRST_EVENTS..],
        [timeout(3), Event::EffectsExecuted, Event::Ended(End::Stopped)]
    );
    let (events, _) = read(&files[1]);
    let last = events.last();
    assert_eq!(
        last,
        Some(&Event::EffectsExecuted),
        "it was not stopped in good order"
    );
}

#[test]
fn everything_that_a_worker_does_has_an_event() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut recorder = recorder(data_dir.path(), 1 << 20);
    let (partition, request) = (Partition(3), RequestId(7));
    let message = Message::Vote { epoch: Epoch(1) };
    recorder.input(partition, &Input::Timeout(Timer::Election));
    recorder.refused();
    recorder.deferred(request);
    recorder.replied(request, &Reply::ClientExpired);
    recorder.armed(partition, Timer::Election);
    recorder.appended(&[(partition.0, vec![1, 2, 3])]);
    recorder.sent(NodeId(2), &[PeerFrame::new(partition, message.clone())]);
    recorder.effects_executed();
    recorder.stopped();
    let (events, _) = read(&first_file(data_dir.path()));
    let expected = [
        timeout(partition.0),
        Event::Refused,
        Event::Deferred { request },
        Event::Replied {
            request,
            reply: Checksum::of(&Reply::ClientExpired, &mut Vec::new()),
        },
        Event::Armed {
            partition,
            timer: Timer::Election,
        },
        Event::Appended {
            partition,
            record: Checksum::of_bytes(&[1, 2, 3]),
        },
        Event::Sent {
            partition,
            to: NodeId(2),
            message: Checksum::of(&message, &mut Vec::new()),
        },
        Event::EffectsExecuted,
        Event::Ended(End::Stopped),
    ];
    assert_eq!(events[FIRST_EVENTS..], expected);
}

#[test]
fn each_input_keeps_the_bytes_that_the_releases_have_recorded() {
    use katakv_core::{Index, MembershipChange, StartFact};
    let (from, to) = (NodeId(1), NodeId(3));
    let message = Message::Vote { epoch: Epoch(5) };
    let inputs: [(Input, &[u8]); 23] = [
        (Input::Receive { from, message }, &[0, 1, 1, 5]),
        (Input::Timeout(Timer::Heartbeat), &[1, 1]),
        (Input::Requests(Vec::new()), &[2, 0]),
        (Input::Resume, &[3, 0]),
        (Input::Synced(2), &[3, 2]),
        (Input::Compact { to: Index(5) }, &[4, 5]),
        (Input::Transfer { to: Some(to) }, &[5, 1, 3]),
        (Input::Connected { peer: to }, &[6, 3]),
        (Input::Clock { now_ms: 5 }, &[7, 5]),
        (Input::StepDown, &[8]),
        (
            Input::ChangeMembers(MembershipChange::Move { from, to }),
            &[9, 0, 1, 3],
        ),
        (Input::ChangeMembers(MembershipChange::Undo), &[9, 1]),
        (
            Input::ChangeMembers(MembershipChange::Note("a".into())),
            &[9, 2, 1, b'a'],
        ),
        (Input::Start(StartFact::Allow { start_id: 5 }), &[9, 3, 5]),
        (Input::Start(StartFact::Join { start_id: 5 }), &[9, 4, 5]),
        (Input::Start(StartFact::Seed(5)), &[9, 5, 5]),
        (Input::Start(StartFact::NameVotes), &[9, 6]),
        (Input::Start(StartFact::Begun), &[9, 7]),
        (Input::AskIfRemoved(to), &[9, 8, 3]),
        (Input::UncountedHeartbeat, &[9, 9]),
        (Input::Start(StartFact::BootstrapMember), &[9, 10]),
        (Input::Start(StartFact::Successor), &[9, 11]),
        (Input::Start(StartFact::FirstEpoch(Epoch(5))), &[9, 12, 5]),
    ];
    for (input, bytes) in inputs {
        assert_eq!(katakv_codec::encode(&input), bytes, "{input:?}");
        assert_eq!(katakv_codec::decode::<Input>(bytes).unwrap(), input);
    }
}

#[test]
fn recording_ends_at_its_limit_and_says_so() {
    let data_dir = tempfile::tempdir().unwrap();
    let bytes_max = 2000;
    let mut workers = recorder(data_dir.path(), bytes_max).split(2);
    for _ in 0..10_000 {
        workers.iter_mut().for_each(|worker| record(worker, 3));
    }
    workers.into_iter().for_each(Recorder::stopped);
    let file = first_file(data_dir.path());
    let (events, _) = read(&file);
    assert_eq!(events.last(), Some(&Event::Ended(End::Limit)));
    assert!(events.contains(&timeout(3)), "something was recorded");
    assert!(fs::metadata(&file).unwrap().len() <= bytes_max);
}

#[test]
fn iterations_of_several_workers_are_whole_in_one_file() {
    const ITERATIONS: usize = 20_000;
    let data_dir = tempfile::tempdir().unwrap();
    let mut workers = recorder(data_dir.path(), 16 << 20).split(3);
    thread::scope(|scope| {
        for (partition, worker) in (0..).zip(&mut workers) {
            scope.spawn(move || (0..ITERATIONS).for_each(|_| record(worker, partition)));
        }
    });
    workers.into_iter().for_each(Recorder::stopped);
    let (events, _) = read(&first_file(data_dir.path()));
    let (iterations, end) = events[FIRST_EVENTS..].as_chunks::<2>();
    assert_eq!(*end, [Event::Ended(End::Stopped)]);
    for partition in 0..3 {
        let whole = [timeout(partition), Event::EffectsExecuted];
        let count = iterations.iter().filter(|iteration| **iteration == whole).count();
        assert_eq!(count, ITERATIONS);
    }
    assert_eq!(iterations.len(), 3 * ITERATIONS);
}

/// The file has the events up to the failure and nothing after them, as if the node had been killed.
#[test]
fn when_one_worker_fails_the_log_ends_with_its_last_events() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut workers = recorder(data_dir.path(), 1 << 20).split(2);
    let (mut other, mut failing) = (workers.remove(0), workers.remove(0));
    record(&mut other, 3);
    failing.input(Partition(5), &Input::Timeout(Timer::Election));
    drop(failing);
    record(&mut other, 3);
    other.stopped();
    let (events, _) = read(&first_file(data_dir.path()));
    assert_eq!(events.last(), Some(&timeout(5)));
}

/// A killed process may leave any beginning of a block.
#[test]
fn a_file_that_is_cut_anywhere_is_read_up_to_the_last_whole_block() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut recorder = recorder(data_dir.path(), 1 << 20);
    record(&mut recorder, 3);
    recorder.stopped();
    let file = first_file(data_dir.path());
    let bytes = fs::read(&file).unwrap();
    let (whole, is_truncated) = read(&file);
    assert!(!is_truncated);
    let (mut rest, mut block_ends) = (&bytes[16..], vec![16]);
    while blocks::read(&mut rest, u32::MAX).unwrap().is_some() {
        block_ends.push(bytes.len() - rest.len());
    }
    for length in 16..bytes.len() {
        fs::write(&file, &bytes[..length]).unwrap();
        let (events, is_truncated) = read(&file);
        assert!(whole.starts_with(&events) && events.len() < whole.len());
        assert_eq!(is_truncated, !block_ends.contains(&length));
    }
}

#[test]
fn a_changed_byte_is_reported_with_its_block() {
    let data_dir = tempfile::tempdir().unwrap();
    recorder(data_dir.path(), 1 << 20).stopped();
    let file = first_file(data_dir.path());
    let mut bytes = fs::read(&file).unwrap();
    // In the first block: a slow machine may write a second one.
    bytes[20] ^= 1;
    fs::write(&file, bytes).unwrap();
    match EventLogReader::open(&file).unwrap().next_event() {
        Err(EventLogError::Damaged {
            block: 0, offset: 16, ..
        }) => {}
        other => panic!("{other:?}"),
    }
}

/// A killed process loses only its last moments.
#[tokio::test(start_paused = true)]
async fn events_are_written_in_blocks_after_a_short_time() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut recorder = recorder(data_dir.path(), 1 << 20);
    let file = first_file(data_dir.path());
    let mut ends = Vec::new();
    for partition in [3, 4] {
        tokio::time::advance(sizes().events_unwritten_max).await;
        record(&mut recorder, partition);
        // A thread writes the block. Nothing else would make it do so: the clock stands still.
        let mut polls = (0..6_000).inspect(|_| std::thread::sleep(std::time::Duration::from_millis(10)));
        assert!(polls.any(|_| read(&file).0.contains(&timeout(partition))));
        ends.push(fs::metadata(&file).unwrap().len());
    }
    // Damage in the last block is reported with the place where that block begins.
    let mut bytes = fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&file, bytes).unwrap();
    let mut reader = EventLogReader::open(&file).unwrap();
    let error = std::iter::repeat_with(|| reader.next_event())
        .take(100)
        .find_map(Result::err);
    assert_matches!(error, Some(EventLogError::Damaged { offset, .. }) if offset == ends[0]);
}

#[test]
fn all_files_of_a_node_share_the_limit() {
    let (data_dir, bytes_max) = (tempfile::tempdir().unwrap(), 2000);
    for _ in 0..5 {
        let mut recorder = recorder(data_dir.path(), bytes_max);
        (0..1000).for_each(|_| record(&mut recorder, 3));
        recorder.stopped();
    }
    let files = files(&data_dir.path().join("record"), NodeId(1)).unwrap();
    let bytes: u64 = files.iter().map(|file| fs::metadata(file).unwrap().len()).sum();
    // Each has a header and a last event, however little room there is.
    assert!(bytes <= bytes_max + 64 * files.len() as u64, "{bytes}");
}

#[test]
fn any_flipped_bit_of_the_header_is_damage() {
    let data_dir = tempfile::tempdir().unwrap();
    recorder(data_dir.path(), 1 << 20).stopped();
    let file = first_file(data_dir.path());
    let whole = fs::read(&file).unwrap();
    for bit in 0..8 * 16 {
        let mut damaged = whole.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        fs::write(&file, damaged).unwrap();
        let error = EventLogReader::open(&file).unwrap_err();
        assert_matches!(error, EventLogError::Damaged { offset: 0, .. }, "{bit}: {error}");
    }
}

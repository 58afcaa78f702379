//! Runs the fuzzing targets on their corpora, without a fuzzer. Some files are what nodes, clients and disks
//! really say: [`seeds`] makes them. The others are findings.

use crate::targets::{self, disk, node};
use katakv::client::{AckLevel, Session};
use katakv_codec as codec;
use katakv_core::{
    Entry, EntryId, Epoch, Index, Log, Message, NodeId, Op, Partition, Payload, RequestBody, Scan,
};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, ClusterId, Hello, NodeFrame, PeerFrame, ServerFrame,
    SnapshotFrame, SnapshotPart, frame,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, panic, thread};

const CLIENT: u8 = 0;
const PEER: u8 = 1;
const TIMER: u8 = 3;
const CLOCK: u8 = 4;

const UPDATE: &str = "`UPDATE_CORPORA=1 cargo test -p katakv --test end_to_end corpora` writes it again";

fn corpora() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus")
}

fn framed(sender: Option<u8>, value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::from_iter(sender);
    frame::encode(&mut bytes, value);
    bytes
}

fn from_peer(message: Message) -> Vec<u8> {
    let partition = crate::k();
    framed(
        Some(PEER),
        &NodeFrame::Message(PeerFrame::new(partition, message)),
    )
}

fn request(request: ClientRequest) -> ClientFrame {
    ClientFrame {
        id: 1,
        cluster: None,
        token: None,
        request,
        span: None,
    }
}

fn from_client(body: RequestBody) -> Vec<u8> {
    framed(Some(CLIENT), &request(ClientRequest::for_key(b"k", body)))
}

fn put() -> Op {
    let (key, value) = ("k".into(), "v".into());
    Op::Put { key, value }
}

/// The node is elected, and commits a barrier and a write. Then clients ask everything.
fn of_a_leader() -> Vec<u8> {
    let partition = crate::k();
    let epoch = Epoch(1);
    let appended = |matched| {
        from_peer(Message::Appended {
            epoch,
            matched: Index(matched),
        })
    };
    let (key, seen, level) = ("k".into(), crate::id(1, 2), AckLevel::Quorum);
    let scan = Scan {
        prefix: "k".into(),
        after: None,
        keys_max: 10,
        bytes_max: 1 << 10,
    };
    [
        vec![TIMER, partition.0],
        from_peer(Message::PreVoted { epoch: Epoch::ZERO }),
        from_peer(Message::Vote { epoch }),
        appended(1),
        from_client(RequestBody::Write { op: put(), level }),
        appended(2),
        from_client(RequestBody::Read { key, seen }),
        from_client(RequestBody::LinearizableRead { key: "k".into() }),
        from_peer(Message::Confirmed { epoch, round: 1 }),
        from_client(RequestBody::StaleRead { key: "k".into() }),
        from_client(RequestBody::Scan { scan, seen }),
        from_client(RequestBody::Fate { at: seen }),
        from_client(RequestBody::AwaitLevel { at: seen, level }),
        from_client(RequestBody::Register),
        appended(3),
        vec![CLOCK, 0, 0, 0, 100],
        framed(Some(CLIENT), &request(ClientRequest::Status)),
        framed(
            Some(CLIENT),
            &request(ClientRequest::SnapshotPage {
                partition,
                snapshot: None,
                after: None,
            }),
        ),
        framed(
            Some(CLIENT),
            &request(ClientRequest::TransferLeadership {
                partition,
                to: NodeId(1),
            }),
        ),
    ]
    .concat()
}

/// The node appends what a leader sends, and then gets a snapshot instead.
fn of_a_follower(snapshot: [SnapshotPart; 2]) -> Vec<u8> {
    let epoch = Epoch(1);
    let append = |prev: u64, payload| {
        let id = crate::id(1, prev + 1);
        let prev = if prev == 0 {
            EntryId::ZERO
        } else {
            crate::id(1, prev)
        };
        let entries = vec![Entry { id, payload }].into();
        let commit = prev.index;
        from_peer(Message::Append {
            epoch,
            prev,
            commit,
            durable: Index::ZERO,
            entries,
        })
    };
    let part = |part| {
        let (partition, transfer) = (crate::k(), 1);
        framed(
            Some(PEER),
            &NodeFrame::Snapshot(SnapshotFrame {
                partition,
                transfer,
                part,
            }),
        )
    };
    [append(0, Payload::Barrier), append(1, Payload::Op(put()))]
        .into_iter()
        .chain(snapshot.map(part))
        .collect::<Vec<_>>()
        .concat()
}

/// The target, the name of the file, and what it holds.
fn seeds() -> Vec<(&'static str, &'static str, Vec<u8>)> {
    let dir = tempfile::tempdir().unwrap();
    let leader = of_a_leader();
    let led = node::take_turns(dir.path(), &leader).expect("no frame is refused");
    let replica = led.driver.node(crate::k());
    assert_eq!(
        replica.applied(),
        crate::id(1, 3),
        "it leads, and commits with its peer"
    );
    led.driver.stores().flush().unwrap();
    let snapshot = led.driver.stores().snapshot(crate::k());
    let epoch_history = replica.log().epoch_history(snapshot.applied().index);
    let items = snapshot.page(None, usize::MAX).unwrap().items;
    let follower = of_a_follower([
        SnapshotPart::Begin {
            epoch: Epoch(1),
            epoch_history,
        },
        SnapshotPart::Page {
            number: 1,
            items,
            is_last: true,
        },
    ]);
    drop((snapshot, led));
    let followed = tempfile::tempdir().unwrap();
    let following = node::take_turns(followed.path(), &follower).expect("no frame is refused");
    assert_eq!(
        following.driver.node(crate::k()).applied(),
        crate::id(1, 3),
        "it installs the snapshot"
    );

    let wal = dir.path().join("wal");
    let records = disk::read_log(&wal)
        .unwrap()
        .into_iter()
        .flat_map(|(partition, record)| {
            let length = (record.len() as u16).to_le_bytes();
            [&[partition][..], &length, &record].concat()
        });
    let mut segment = fs::read(wal.join("wal-00000001.seg")).unwrap();
    let end = segment.iter().rposition(|byte| *byte != 0).unwrap();
    segment.truncate(end + 1);

    let write = request(ClientRequest::for_key(
        b"k",
        RequestBody::Write {
            op: put(),
            level: AckLevel::Leader,
        },
    ));
    let asked = [framed(None, &Hello::Client), framed(None, &write)].concat();
    let go_away = ServerFrame {
        id: 1,
        reply: ClientReply::GoAway,
    };
    let go_away = framed(None, &go_away);
    let exchange = |asked: &[u8]| [&(asked.len() as u16).to_le_bytes()[..], asked, &go_away].concat();
    let commands = b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\nSET k v EX 9 NX\r\nMULTI\r\nINCR k\r\nEXEC\r\nSCAN 0 MATCH k[a-z]*\r\n";
    let mut session = Session::default();
    session.record_write(Partition(3), crate::id(2, 17));
    let hello = Hello::Peer {
        cluster: ClusterId(7),
        from: NodeId(2),
        to: NodeId(0),
    };
    vec![
        ("records", "leader", records.collect()),
        ("segment", "leader", segment),
        ("node", "leader", leader),
        ("node", "follower", follower),
        ("router", "write", exchange(&asked)),
        ("redis", "commands", exchange(commands)),
        ("frames", "write", codec::encode(&write)),
        ("frames", "hello", codec::encode(&hello)),
        ("token", "session", session.to_string().into_bytes()),
    ]
}

#[test]
fn the_corpora_begin_with_what_really_happens() {
    for (target, name, bytes) in seeds() {
        let file = corpora().join(target).join(name);
        if std::env::var_os("UPDATE_CORPORA").is_some() {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, &bytes).unwrap();
        }
        assert!(
            fs::read(&file).is_ok_and(|found| found == bytes),
            "{}: {UPDATE}",
            file.display()
        );
    }
}

/// Each file as it is, and with some random changes: the same ones in each run. `MUTATIONS` says how many.
#[test]
fn every_target_withstands_its_corpus_and_changes_of_it() {
    static PANICKED: AtomicBool = AtomicBool::new(false);
    // The router's tasks run on this thread. Their runtime catches panics.
    let (here, former) = (thread::current().id(), panic::take_hook());
    panic::set_hook(Box::new(move |panic| {
        PANICKED.fetch_or(thread::current().id() == here, Ordering::Relaxed);
        former(panic);
    }));
    let mutations = std::env::var("MUTATIONS").map_or(20, |count| count.parse().unwrap());
    let only = std::env::var("TARGET").ok();
    for (name, _) in targets::ALL {
        if only.as_ref().is_some_and(|only| only != name) {
            continue;
        }
        let files = fs::read_dir(corpora().join(name)).unwrap();
        let mut files: Vec<PathBuf> = files.map(|file| file.unwrap().path()).collect();
        files.sort();
        for (file, seed) in files
            .iter()
            .flat_map(|file| (0..=mutations).map(move |seed| (file, seed)))
        {
            let mut input = fs::read(file).unwrap();
            change(&mut input, seed);
            let ended = panic::catch_unwind(|| targets::run(name, &input));
            if ended.is_err() || PANICKED.load(Ordering::Relaxed) {
                let finding = std::env::temp_dir().join(format!("{name}-{seed}"));
                fs::write(&finding, &input).unwrap();
                panic!("{name} fails with {}: move it into the corpus", finding.display());
            }
        }
    }
}

/// Changes a few bytes, the same ones for the same seed. None for seed 0.
fn change(input: &mut Vec<u8>, seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    let changes = if seed == 0 { 0 } else { rng.random_range(1..=4) };
    for _ in 0..changes {
        let at = rng.random_range(0..input.len());
        match rng.random_range(0..8) {
            0 => drop(input.remove(at)),
            1 => input.insert(at, rng.random()),
            2 => {
                let piece = input[at..]
                    .iter()
                    .take(rng.random_range(1..60))
                    .copied()
                    .collect::<Vec<u8>>();
                input.splice(at..at, piece);
            }
            3 => input[at] = [0, 1, 250, 251, 252, 253, 255][rng.random_range(0..7)],
            4 => input[at] = input[at].wrapping_add(1),
            5 => input[at] = input[at].wrapping_sub(1),
            _ => input[at] ^= 1 << rng.random_range(0..8),
        }
        if input.is_empty() {
            return;
        }
    }
}

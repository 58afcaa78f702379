mod abandoned;
mod commands;
mod stopping;

use super::*;
use crate::RedisNodes;
use katakv_client::client::{ClientOptions, Cluster};
use katakv_core::{Bytes, EntryId, Partition};
use katakv_core::{Epoch, Index, NodeId};
use katakv_listener::bounds::{MEMORY_KEPT_FOR, PLACE_KEPT_FOR};
use katakv_listener::capacity::counters::BoundCounters;
use katakv_listener::capacity::{Capacity, ConnectionBounds};
use katakv_listener::closing::Closing;
use katakv_policy::connection::Observation;
use katakv_wire::Address;
use katakv_wire::placement::{Nodes, Placement};
use katakv_wire::security::Credentials;
use katakv_wire::security::authority::{self, Wanted};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

fn handle(host: u8) -> Arc<ConnectionHandle> {
    Arc::new(ConnectionHandle::new(([10, 0, 0, host], 1).into()))
}

/// A connection that has the only place. No node answers.
pub(crate) fn connect(credentials: Option<Credentials>) -> (Connection, Arc<Capacity>) {
    let bounds = ConnectionBounds {
        max: 1,
        ..ConnectionBounds::default()
    };
    let capacity = Arc::new(Capacity::new(bounds, BoundCounters::default()));
    let nodes: [SocketAddr; 3] = [1, 2, 3].map(|port| ([127, 0, 0, 1], port).into());
    let cluster = Cluster::new(nodes, ClientOptions::default());
    let own = handle(1);
    let Some(Place::Taken(place)) = capacity.places.enter(&own) else {
        panic!("there is a place");
    };
    let gateway = Gateway::new(
        cluster,
        None,
        credentials,
        Arc::clone(&capacity),
        Closing::default(),
        Arc::default(),
    );
    let connection = Connection::new(Arc::new(gateway), own, nodes[0], Arc::new(place));
    (connection, capacity)
}

#[tokio::test]
async fn a_connection_keeps_no_memory_of_a_reply_with_many_values() {
    let (mut connection, _capacity) = connect(None);
    for _ in 0..1000 {
        connection.take_reply_memory(1).unwrap();
    }
    assert!(connection.take_reply_memory(1 << 40).is_err(), "they count");
    let (outbox, _writing) = outbox::open(Box::new(io::sink()));
    let requests = Box::new(&b"PING\r\n"[..]);
    connection.run(requests, outbox).await.unwrap();
    assert_eq!(connection.reply_memory.capacity(), 0);
}

#[tokio::test]
async fn quit_is_answered_although_more_has_arrived() {
    let ((mut connection, _capacity), (mut answers, writer)) = (connect(None), io::duplex(64));
    let (outbox, writing) = outbox::open(Box::new(writer));
    let (ended, _) = tokio::join!(
        connection.run(Box::new(&b"QUIT\r\nPING\r\n"[..]), outbox),
        writing
    );
    let mut text = String::new();
    answers.read_to_string(&mut text).await.unwrap();
    assert_eq!((ended.is_ok(), &*text), (true, "+OK\r\n"));
}

#[tokio::test]
async fn the_patterns_of_settings_are_short_together() {
    let (mut connection, _capacity) = connect(None);
    for (patterns, are_short) in [(1, true), (2, false)] {
        let mut words: Vec<Bytes> = vec!["CONFIG".into(), "GET".into()];
        words.extend(vec![Bytes::from("a".repeat(600)); patterns]);
        let command = connection.find(&words).unwrap();
        let answer = connection
            .execute_next(&connection.user.clone(), command, words)
            .await;
        assert_eq!(answer.is_ok(), are_short, "{patterns}");
    }
}

/// Some commands need no node, so none of them would be denied.
#[tokio::test(start_paused = true)]
async fn the_access_token_of_a_client_that_sends_commands_is_checked_from_time_to_time() {
    let (mut connection, _capacity) = connect(None);
    let authenticated = Instant::now();
    connection.token_checked = Some(authenticated);
    sleep(Duration::from_secs(59)).await;
    connection.end_if_revoked(&[]).await;
    assert_eq!(connection.token_checked, Some(authenticated));
    // The client has sent `QUIT`, and no node answers.
    connection.quits = true;
    sleep(Duration::from_secs(1)).await;
    let due = Instant::now();
    connection.end_if_revoked(&[]).await;
    assert_eq!(connection.token_checked, Some(due));
    assert!(connection.quits);
    assert!(due.elapsed() < Duration::from_secs(3), "{:?}", due.elapsed());
}

/// Who waits may have gone, and who has shown no access token may be anybody.
#[tokio::test(start_paused = true)]
async fn only_a_client_at_work_keeps_its_place_from_others() {
    let dir = tempfile::tempdir().unwrap();
    authority::issue(dir.path(), &Wanted::default()).unwrap();
    let credentials = Credentials::open(dir.path().join("node0")).unwrap();
    for (credentials, request, is_kept) in [
        (None, "PING\r\n", true),
        (None, "WAIT 2 0\r\n", false),
        (Some(credentials), "PING\r\n", false),
    ] {
        let (mut connection, capacity) = connect(credentials);
        let written = EntryId::new(Epoch(1), Index(5));
        connection.observe(&connection.user, Partition(0), Observation::Committed(written));
        let (mut client, requests) = io::duplex(1 << 10);
        let (outbox, _writing) = outbox::open(Box::new(io::sink()));
        let sending = async {
            for _ in 0..8 {
                client.write_all(request.as_bytes()).await.unwrap();
                sleep(PLACE_KEPT_FOR / 4).await;
            }
        };
        tokio::select! {
            biased;
            ended = connection.run(Box::new(requests), outbox) => panic!("{ended:?}"),
            () = sending => {}
        }
        let has_place = matches!(capacity.places.enter(&handle(2)), Some(Place::Taken(_)));
        assert_eq!(has_place, !is_kept, "{request}");
    }
}

/// With more than three nodes, the others do not have these slots.
#[tokio::test]
async fn only_the_replicas_of_a_partition_have_its_slots_the_leader_first() {
    let (mut connection, _capacity) = connect(None);
    let addresses: Vec<Address> = (1..=5)
        .map(|port| Address::Ip(([127, 0, 0, 1], port).into()))
        .collect();
    let nodes = Nodes {
        addresses: addresses.clone(),
        placement: Placement::spread(5).unwrap(),
    };
    assert_eq!(nodes.placement.replicas(Partition(9)), [4, 0, 1].map(NodeId));
    let cluster = Cluster::new(nodes, ClientOptions::default());
    cluster.leaders.set(Partition(9), Some(NodeId(0)));
    let gateway = Arc::get_mut(&mut connection.gateway).unwrap();
    gateway.cluster = cluster;
    gateway.nodes = Some(RedisNodes {
        leaders: Arc::default(),
        own: NodeId(0),
        addresses,
    });
    let last = connection.shards(&[]).pop().unwrap();
    let ports: Vec<u16> = last.servers.iter().map(|server| server.port).collect();
    assert_eq!(ports, [1, 5, 2]);
}

/// Other clients take all the memory for replies.
fn take_all_memory(capacity: &Capacity) -> Vec<Share> {
    let take = |host| capacity.unread_replies.take(&handle(host), 16 << 20);
    let taken = Vec::from_iter((2..=u8::MAX).filter_map(take));
    assert!(!capacity.unread_replies.has_room(&handle(1)));
    taken.iter().for_each(Share::keep);
    taken
}

#[tokio::test(start_paused = true)]
async fn only_one_small_part_of_the_output_needs_no_memory() {
    for (is_full, sizes, is_sent) in [
        (true, &[FRAME_PART_BYTES][..], true),
        (true, &[FRAME_PART_BYTES + 2], false),
        (true, &[1, 1], false),
        (false, &[1, 3 << 20], true),
    ] {
        let (connection, capacity) = connect(None);
        let _taken = is_full.then(|| take_all_memory(&capacity));
        let (mut outbox, _never_written) = outbox::open(Box::new(io::sink()));
        let mut reader = Reader::new(Box::new(io::empty()));
        let sending = async {
            for size in sizes {
                connection
                    .flush(&mut outbox, &mut vec![0; *size], &mut reader)
                    .await;
            }
        };
        drop(timeout(Duration::from_secs(1), sending).await);
        assert_eq!(
            outbox.unwritten_bytes() >= sizes.iter().sum(),
            is_sent,
            "{sizes:?}"
        );
    }
}

/// The client reads so slowly that the connection counts as stalled in between.
#[tokio::test(start_paused = true)]
async fn a_connection_that_holds_all_the_memory_itself_sends_its_reply_and_returns_the_memory() {
    let (mut connection, capacity) = connect(None);
    while connection.take_reply_memory(1 << 20).is_ok() {}
    let (mut client, writer) = io::duplex(FRAME_PART_BYTES);
    let (mut outbox, writing) = outbox::open(Box::new(writer));
    let reply = Vec::from_iter((0..1_000_000_u32).map(|number| (number % 251) as u8));
    let mut output = reply.clone();
    let sending = async move {
        let mut reader = Reader::new(Box::new(io::empty()));
        connection.flush(&mut outbox, &mut output, &mut reader).await;
        connection.handle.is_closed()
    };
    let mut received = Vec::new();
    let reading = async {
        sleep(4 * MEMORY_KEPT_FOR).await;
        client.read_to_end(&mut received).await
    };
    let all = timeout(WRITE_TIMEOUT, async { tokio::join!(sending, writing, reading) });
    let (is_closed, ..) = all.await.unwrap();
    assert!(!is_closed && received == reply);
    assert_eq!(capacity.unread_replies.taken(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_client_has_to_read_from_the_moment_at_which_a_reply_is_sent() {
    let (mut connection, capacity) = connect(None);
    while connection.take_reply_memory(1 << 20).is_ok() {}
    let (mut outbox, _never_written) = outbox::open(Box::new(io::sink()));
    let mut reader = Reader::new(Box::new(io::empty()));
    connection.flush(&mut outbox, &mut vec![0], &mut reader).await;
    sleep(MEMORY_KEPT_FOR).await;
    assert!(capacity.unread_replies.take(&handle(1), 1 << 20).is_some());

    // The request after this one is cut off.
    let (mut connection, _capacity) = connect(None);
    let requests = Box::new(&b"PING\r\n*1\r\n$4\r\nPI"[..]);
    assert!(connection.run(requests, outbox).await.is_err());
    assert!(connection.has_unread);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_is_answered_although_others_have_all_the_memory_for_replies() {
    let (mut connection, capacity) = connect(None);
    let _taken = take_all_memory(&capacity);
    let (outbox, _writing) = outbox::open(Box::new(io::sink()));
    let serving = connection.run(Box::new(&b"PING\r\n"[..]), outbox);
    timeout(Duration::from_secs(1), serving).await.unwrap().unwrap();
    assert!(
        !connection.has_unread,
        "so its memory is not taken while it waits for a node"
    );
}

/// Otherwise a client could keep memory for as long as it sends commands, and never read.
#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_read_loses_the_memory_of_a_fork_too() {
    for has_unread in [false, true] {
        let (mut connection, capacity) = connect(None);
        connection.has_unread = has_unread;
        let mut fork = connection.fork();
        while fork.take_reply_memory(1 << 20).is_ok() {}
        sleep(MEMORY_KEPT_FOR).await;
        let of_another = capacity.unread_replies.take(&handle(1), 1 << 20);
        assert_eq!(of_another.is_some(), has_unread);
    }
}

/// `WAIT` would otherwise miss the writes of a split pipeline.
#[tokio::test]
async fn what_a_fork_writes_counts_for_its_connection() {
    let (connection, _capacity) = connect(None);
    let (fork, at) = (connection.fork(), EntryId::new(Epoch(1), Index(5)));
    fork.observe(&fork.user, Partition(0), Observation::Committed(at));
    assert_eq!(connection.positions(Partition(0)).written, [at]);
    assert_eq!(connection.user.session().seen(Partition(0)), at);
}

/// The replies before `RESET` are not sent yet.
#[tokio::test]
async fn a_reset_keeps_the_memory_of_earlier_replies() {
    let (mut connection, _capacity) = connect(None);
    connection.take_reply_memory(1).unwrap();
    connection.reset();
    assert_eq!(connection.reply_memory.len(), 1);
}

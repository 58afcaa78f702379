//! Versions: nodes agree on one, and use a new one only after the operator has confirmed it.

use super::connections::peer_hello;
use super::{CLUSTER, Cluster, bind, client_options, closed, connect, guarded};
use crate::server::ServerConfig;
use katakv_client::client::{Client, Error, LayoutChange, Session, UpgradeStep};
use katakv_common::timeout::Timeout;
use katakv_common::wire::greeting::{FIRST, FOUNDINGS, Greeting, Release, SPOKEN, UPGRADES};
use katakv_common::wire::{Introduction, frame};
use katakv_core::{
    AckLevel, EntryId, Epoch, Index, Message, NodeId, Origin, UpgradeState, WireVersion, WireVersions,
};
use katakv_node::driver::{Driver, version_file};
use std::assert_matches;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::TcpStream;
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;

const NEWEST: WireVersion = SPOKEN.newest;

/// What the disk of each node says.
fn states(cluster: &Cluster) -> [UpgradeState; 3] {
    ["0", "1", "2"].map(|node| version_file::read(&cluster.data_dir.path().join(node)).unwrap())
}

/// Restarts a node with this state on its disk.
async fn restart_in(state: UpgradeState, cluster: &mut Cluster, node: usize) {
    cluster.stop(node).await;
    let data = cluster.data_dir.path().join(node.to_string());
    let config = ServerConfig::new(CLUSTER, NodeId(node as u8), cluster.addrs, data);
    version_file::write(&config.data, config.driver().identity(), state).unwrap();
    cluster.restart(node).await;
}

/// Asks until every node has answered in time.
pub(super) async fn finish(client: &Client) -> Result<(), Error> {
    guarded(async {
        loop {
            match client.finish_upgrade().await {
                Err(Error::Unavailable { .. }) => {}
                finished => return finished.map(drop),
            }
        }
    })
    .await
}

/// Runs `serve` for each connection to a new address.
async fn listen<F: Future<Output = ()> + Send + 'static>(
    tasks: &mut JoinSet<()>,
    serve: impl Fn(TcpStream) -> F + Send + 'static,
) -> SocketAddr {
    let listener = bind().await;
    let address = listener.local_addr().unwrap();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(serve(stream));
        }
    });
    address
}

/// An address at which `node` seems to run 0.1.0: it closes connections that begin with another version.
async fn as_first_release(tasks: &mut JoinSet<()>, node: SocketAddr) -> SocketAddr {
    listen(tasks, move |mut from| async move {
        let mut header = [0; 5];
        if from.read_exact(&mut header).await.is_ok()
            && header[4] == frame::VERSION
            && let Ok(mut to) = TcpStream::connect(node).await
        {
            let _ = to.write_all(&header).await;
            let _ = copy_bidirectional(&mut from, &mut to).await;
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_new_version_is_used_once_the_operator_confirms_it_and_then_for_good() {
    let mut cluster = Cluster::start_former().await;
    cluster.put("k", "before", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(FIRST); 3]);
    let client = Client::with_nodes(cluster.addrs, client_options());
    finish(&client).await.unwrap();
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);

    cluster.restart_all().await;
    cluster.put("k", "after", AckLevel::All).await;
    let step = client.versions().await.unwrap().next_step();
    assert_eq!(step, Some(UpgradeStep::Done(NEWEST)));
    finish(&client).await.unwrap();

    // The node itself stays away, or its connection would replace this one.
    cluster.stop(1).await;
    let mut old_peer = connect(cluster.addrs[0]).await;
    old_peer.write_all(&peer_hello(CLUSTER, 1)).await.unwrap();
    closed(&mut old_peer).await;

    // A node that has lost its disk learns the version from its peers.
    let data = cluster.data_dir.path().join("1");
    let config = ServerConfig::new(CLUSTER, NodeId(1), cluster.addrs, data.clone());
    Driver::rebuild(&data, config.driver(), 7).unwrap();
    assert_eq!(states(&cluster)[1], UpgradeState::at(FIRST));
    cluster.restart(1).await;
    cluster.put("k", "rebuilt", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_begins_with_the_newest_version_and_refuses_older_peers() {
    let cluster = Cluster::start().await;
    cluster.put("k", "v", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    let mut old_peer = connect(cluster.addrs[0]).await;
    old_peer.write_all(&peer_hello(CLUSTER, 1)).await.unwrap();
    closed(&mut old_peer).await;
    cluster.put("k", "v", AckLevel::All).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_node_promises_while_one_is_old_or_away_or_named_twice() {
    let (mut cluster, mut tasks) = (Cluster::start_former().await, JoinSet::new());
    cluster.put("k", "v", AckLevel::All).await;
    let [n0, n1, n2] = cluster.addrs;
    let old = as_first_release(&mut tasks, n1).await;
    let refused = finish(&Client::with_nodes([n0, old, n2], client_options()))
        .await
        .unwrap_err();
    assert!(
        refused.to_string().contains("waits for n1, which runs 0.1.0"),
        "{refused}"
    );

    let old_twice = Client::with_nodes([n0, old, old], client_options());
    let has_answered = async |node: usize| old_twice.versions().await.unwrap().nodes[node].is_ok();
    guarded(async { while !has_answered(1).await {} }).await;
    assert!(!has_answered(2).await, "n1 has answered in place of n2");
    let twice = Client::with_nodes([n0, n1, n1], client_options())
        .finish_upgrade()
        .await;
    assert_matches!(twice, Err(Error::Unavailable { .. }));

    cluster.stop(2).await;
    let away = Client::with_nodes(cluster.addrs, client_options())
        .finish_upgrade()
        .await
        .unwrap_err();
    assert!(away.to_string().contains("n2, which does not answer"), "{away}");
    assert_eq!(states(&cluster), [UpgradeState::at(FIRST); 3]);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_upgrade_goes_on_by_itself_only_if_every_node_has_promised() {
    let mut cluster = Cluster::start_former().await;
    let promised = UpgradeState::at(FIRST).promise(NEWEST);
    for node in 0..3 {
        cluster.put("k", "v", AckLevel::All).await;
        assert!(states(&cluster).iter().all(|state| state.active == FIRST));
        restart_in(promised, &mut cluster, node).await;
    }
    guarded(async {
        while states(&cluster) != [UpgradeState::at(NEWEST); 3] {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_talks_to_peers_that_do_not_greet() {
    let (mut cluster, mut tasks) = (Cluster::start_former().await, JoinSet::new());
    cluster.stop(0).await;
    let real = cluster.addrs;
    for peer in [1, 2] {
        cluster.addrs[peer] = as_first_release(&mut tasks, real[peer]).await;
    }
    cluster.restart(0).await;
    cluster.addrs = real;
    cluster.put("k", "v", AckLevel::All).await;
    cluster.stop_all().await;
}

/// A proxy that dials `node` only after the first bytes, and closes the first `closes` connections on which a
/// peer greets. It notifies when a peer goes on after a greeting.
async fn lazy_proxy(tasks: &mut JoinSet<()>, node: SocketAddr, closes: usize) -> (SocketAddr, Arc<Notify>) {
    let (closes, agreed) = (Arc::new(Semaphore::new(closes)), Arc::new(Notify::new()));
    let notified = Arc::clone(&agreed);
    let forward = async move |mut from: TcpStream| -> std::io::Result<()> {
        // A frame's length and version. In a greeting, the oldest version follows, which is later for a
        // client.
        let mut first = [0; 6];
        from.read_exact(&mut first).await?;
        let is_peer_greeting = first[4..] == [UPGRADES.0, FIRST.0];
        if is_peer_greeting && closes.forget_permits(1) == 1 {
            return Ok(());
        }
        let mut to = TcpStream::connect(node).await?;
        to.write_all(&first).await?;
        if is_peer_greeting {
            let rest = u64::from(first[0]) - 2;
            tokio::io::copy(&mut (&mut from).take(rest), &mut to).await?;
            tokio::io::copy(&mut (&mut to).take(rest + 6), &mut from).await?;
            if from.peek(&mut [0]).await? > 0 {
                agreed.notify_one();
            }
        }
        copy_bidirectional(&mut from, &mut to).await.map(drop)
    };
    let serve = move |from| {
        let forward = forward.clone();
        async move { drop(forward(from).await) }
    };
    (listen(tasks, serve).await, notified)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_begins_although_proxies_close_its_first_greetings() {
    let (listeners, mut tasks) = ([bind().await, bind().await, bind().await], JoinSet::new());
    let mut addrs = listeners
        .each_ref()
        .map(|listener| listener.local_addr().unwrap());
    for address in &mut addrs {
        *address = lazy_proxy(&mut tasks, *address, 2).await.0;
    }
    let mut cluster = Cluster {
        data_dir: tempfile::tempdir().unwrap(),
        addrs,
        nodes: [None, None, None],
        configure: |_| {},
    };
    for (node, listener) in listeners.into_iter().enumerate() {
        cluster.start_on(node, listener);
    }
    cluster.put("k", "v", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_was_mistaken_for_the_first_release_is_greeted_again() {
    let (mut cluster, mut tasks) = (Cluster::start_former().await, JoinSet::new());
    cluster.put("k", "v", AckLevel::All).await;
    cluster.stop(0).await;
    let (proxy, agreed) = lazy_proxy(&mut tasks, cluster.addrs[1], 2).await;
    cluster.addrs[1] = proxy;
    cluster.restart(0).await;
    guarded(agreed.notified()).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_client_that_cannot_talk_to_a_server_names_both_versions() {
    let mut tasks = JoinSet::new();
    let from_before_the_first_release = listen(&mut tasks, |mut client| async move {
        if frame::read_any(&mut client, 64)
            .await
            .is_ok_and(|hello| hello.unwrap().version.0 == 3)
        {
            let _ = client.write_all(&[2, 0, 0, 0, 3, 0]).await;
            let _ = client.read_to_end(&mut Vec::new()).await;
        }
    });
    let older = from_before_the_first_release.await;
    let from_the_future = listen(&mut tasks, |mut client| async move {
        let (speaks, release) = (WireVersions::only(WireVersion(99)), Release([9, 0, 0]));
        let _ = frame::read_any(&mut client, 64).await;
        let _ = Greeting { speaks, release }.send(&mut client).await;
        let _ = client.read_to_end(&mut Vec::new()).await;
    });
    for (address, theirs) in [
        (older, "wire version 3;"),
        (from_the_future.await, "9.0.0 and speaks wire version 99;"),
    ] {
        for client in [
            Client::with_router(address.into(), client_options()),
            Client::with_nodes([address; 3], client_options()),
        ] {
            let mut session = Session::default();
            let error = guarded(client.put(&mut session, "k", "v", AckLevel::Quorum))
                .await
                .unwrap_err();
            let names_both =
                |why: &str| why.contains(theirs) && why.contains(&format!("needs version {SPOKEN}"));
            assert_matches!(&error, Error::Invalid(why) if names_both(why));
        }
    }
}

#[tokio::test]
async fn a_node_tells_its_versions_to_a_program_that_it_cannot_talk_to() {
    let cluster = Cluster::start_former().await;
    let mut older = connect(cluster.addrs[0]).await;
    older.write_all(&[3, 0, 0, 0, 3, 1, 0]).await.unwrap();
    let mut later = connect(cluster.addrs[0]).await;
    let speaks = WireVersions::only(WireVersion(99));
    Greeting {
        speaks,
        ..Greeting::OWN
    }
    .send(&mut later)
    .await
    .unwrap();
    for mut stream in [older, later] {
        let said = guarded(frame::read_any(&mut stream, 64)).await.unwrap().unwrap();
        assert_eq!(
            said.decode_as::<Greeting>(WireVersion(13)).unwrap(),
            Greeting::OWN
        );
        closed(&mut stream).await;
    }
    cluster.stop_all().await;
}

#[test]
fn what_version_14_adds_keeps_its_bytes() {
    let introduction = Introduction {
        origin: Origin::unnamed(),
        has_changed: true,
    };
    let mut bytes = Vec::new();
    frame::encode_as(FOUNDINGS, &mut bytes, &introduction);
    assert_eq!(bytes, [7, 0, 0, 0, 14, 2, 0, 0, 1, 1, 1]);

    let (epoch, last) = (Epoch(3), EntryId::new(Epoch(2), Index(5)));
    bytes.clear();
    frame::encode(&mut bytes, &Message::VoteFor { epoch, last });
    assert_eq!(bytes, [5, 0, 0, 0, 12, 17, 3, 2, 5]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_promises_only_what_it_speaks_and_uses_only_what_it_has_promised() {
    use katakv_common::connection::endpoint::Endpoint;
    use katakv_common::wire::UpgradeRequest::{Promise, Use};
    let (cluster, first) = (Cluster::start_former().await, UpgradeState::at(FIRST));
    cluster.put("k", "v", AckLevel::All).await;
    let node = Endpoint::new(cluster.addrs[0].into(), None);
    for (request, state) in [
        (Use(NEWEST), first),
        (Promise(WireVersion(NEWEST.0 + 1)), first),
        (Promise(NEWEST), first.promise(NEWEST)),
        (Use(NEWEST), UpgradeState::at(NEWEST)),
    ] {
        let ask = || {
            node.ask_about_upgrades(
                (Some(CLUSTER), None),
                request.clone(),
                Timeout::of(client_options().timeout),
            )
        };
        guarded(async { while ask().await.is_err() {} }).await;
        assert_eq!(states(&cluster)[0], state, "{request:?}");
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_node_that_leaves_may_be_away_when_the_layout_first_changes() {
    let mut cluster = Cluster::start_former().await;
    cluster.put("k", "v", AckLevel::All).await;
    cluster.stop(2).await;
    let client = Client::with_nodes(cluster.addrs, client_options());
    assert!(client.allow_layout_changes(Some(NodeId(1))).await.is_err());
    assert_eq!(states(&cluster), [UpgradeState::at(FIRST); 3]);
    guarded(async { while client.allow_layout_changes(Some(NodeId(2))).await.is_err() {} }).await;
    assert_eq!(states(&cluster), [NEWEST, NEWEST, FIRST].map(UpgradeState::at));
    assert!(client.finish_upgrade().await.is_err(), "n2 does not use it");
    cluster.stop_all().await;
}

/// A peer that restarts during the greeting looks like 0.1.0, and gets no introduction. If it was rebuilt, it then knows no founders,
/// and must not be taken for a stranger, however soon that connection ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_notes_on_its_disk_that_it_speaks_without_an_introduction() {
    let mut cluster = Cluster::start_with(|config| {
        super::found_as_first_release(config);
        // A founding of 0.3.0, which lists the directories of n0 and n1.
        std::fs::write(config.data.join("founding"), "0202000a010b0700004a1101a7\n").unwrap();
    })
    .await;
    cluster.put("k", "v", AckLevel::All).await;
    let file = cluster.data_dir.path().join("0/founding");
    let before = std::fs::read(&file).unwrap();
    cluster.stop(2).await;
    cluster.stop(1).await;
    let listener = tokio::net::TcpListener::bind(cluster.addrs[1]).await.unwrap();
    let mut header = [0; 5];
    while header[4] != frame::VERSION {
        let (mut stream, _) = guarded(listener.accept()).await.unwrap();
        let _ = stream.read_exact(&mut header).await;
    }
    assert_ne!(std::fs::read(&file).unwrap(), before);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_can_be_added_under_the_version_of_0_2_0() {
    let mut cluster = Cluster::start_former().await;
    for node in 0..3 {
        restart_in(UpgradeState::at(UPGRADES), &mut cluster, node).await;
    }
    cluster.put("k", "v", AckLevel::All).await;
    let (address, redis) = (bind().await.local_addr().unwrap().into(), None);
    let (client, add) = (
        Client::with_nodes(cluster.addrs, client_options()),
        LayoutChange::Add { address, redis },
    );
    guarded(async {
        while client
            .change_layout(add.clone())
            .await
            .unwrap()
            .address(NodeId(3))
            .is_none()
        {}
    })
    .await;
    assert_eq!(states(&cluster), [UpgradeState::at(UPGRADES); 3]);
    cluster.stop_all().await;
}

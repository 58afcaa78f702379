//! Versions: directories of earlier ones are migrated, earlier releases are refused, and a later one needs promises.

use super::connections::greeting;
use super::{
    CLUSTER, Cluster, bind, client_options, closed, connect, found_as_first_release, framed, guarded, isolate,
};
use crate::server::ServerConfig;
use katakv_client::client::{Client, Error, Session, UpgradeStep};
use katakv_core::{AckLevel, EntryId, Epoch, Index, Message, NodeId};
use katakv_node::driver::{Driver, version_file};
use katakv_policy::bootstrap::Origin;
use katakv_policy::upgrade::{UpgradeState, WireVersion, WireVersions};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::greeting::{BOOTSTRAPS, FIRST, Greeting, Release, SPOKEN, UPGRADES};
use katakv_wire::wire::{Hello, Introduction, PeerNews, UpgradeFrame, UpgradeReply, UpgradeRequest, frame};
use std::assert_matches;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const NEWEST: WireVersion = SPOKEN.newest;

/// What the disk of each node says.
fn states(cluster: &Cluster) -> [UpgradeState; 3] {
    ["0", "1", "2"].map(|node| version_file::read(&cluster.data_dir.path().join(node)).unwrap())
}

fn config(cluster: &Cluster, node: u8) -> ServerConfig {
    let data = cluster.data_dir.path().join(node.to_string());
    ServerConfig::new(CLUSTER, NodeId(node), cluster.addrs, data)
}

/// Nodes that keep version 12, because they do not reach each other.
async fn unfinished() -> Cluster {
    Cluster::start_with(|config| {
        found_as_first_release(config);
        isolate(config);
    })
    .await
}

/// Asks until every node has answered in time, except the one that is `leaving`.
pub(super) async fn finish(client: &Client, leaving: Option<NodeId>) -> Result<(), Error> {
    guarded(async {
        loop {
            match client.allow_layout_changes(leaving).await {
                Err(Error::Unavailable { .. }) => {}
                finished => return finished,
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

/// The greeting of the release `0.minor.0`, which speaks versions 12 to `newest`.
fn of_release(minor: u16, newest: u8) -> Greeting {
    Greeting {
        speaks: WireVersions {
            oldest: FIRST,
            newest: WireVersion(newest),
        },
        release: Release([0, minor, 0]),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn directories_at_any_stage_of_an_unfinished_upgrade_are_migrated_and_keep_their_data() {
    let mut cluster = Cluster::start_former().await;
    let at = cluster.put("k", "before", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    for stages in [[(12, 12), (13, 12), (13, 13)], [(14, 14), (15, 12), (15, 14)]] {
        for (node, (promised, active)) in (0..).zip(stages) {
            cluster.stop(node.into()).await;
            let data = config(&cluster, node).data;
            std::fs::write(
                data.join("version"),
                format!("promised = {promised}\nactive = {active}\n"),
            )
            .unwrap();
            // A crash during an earlier migration has left this, and the fence of the log.
            std::fs::write(data.join("version.unfinished"), "promised = 1").unwrap();
        }
        for node in 0..3 {
            cluster.restart(node).await;
        }
        cluster.put("other", "after", AckLevel::All).await;
        assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
        for node in 0..3 {
            cluster.assert_value(node, "k", at, "before").await;
        }
    }
    let client = Client::with_nodes(cluster.addrs, client_options());
    finish(&client, None).await.unwrap();
    assert_eq!(
        client.versions().await.unwrap().next_step(),
        Some(UpgradeStep::Done(NEWEST))
    );
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_and_a_rebuilt_node_use_the_newest_version() {
    let mut cluster = Cluster::start().await;
    cluster.put("k", "v", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    cluster.stop(1).await;
    let config = config(&cluster, 1);
    Driver::rebuild(&config.data, config.driver(), 7).unwrap();
    cluster.restart(1).await;
    cluster.put("k", "rebuilt", AckLevel::All).await;
    assert_eq!(states(&cluster), [UpgradeState::at(NEWEST); 3]);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_among_earlier_releases_talks_to_none_and_can_still_go_back() {
    let mut cluster = unfinished().await;
    cluster.stop(0).await;
    cluster.stop(1).await;
    let peer = TcpListener::bind(cluster.addrs[1]).await.unwrap();
    cluster.stop(2).await;
    cluster.configure = |_| {};
    cluster.restart(0).await;
    let hello = framed(&Hello::Peer {
        cluster: CLUSTER,
        from: NodeId(1),
        to: NodeId(0),
    });
    // 0.1.0 sends no greeting.
    for greeted in [
        Vec::new(),
        greeting(of_release(3, 14)),
        greeting(of_release(8, 15)),
    ] {
        let mut to_node = connect(cluster.addrs[0]).await;
        to_node.write_all(&[&greeted[..], &hello].concat()).await.unwrap();
        closed(&mut to_node).await;

        let (mut from_node, _) = guarded(peer.accept()).await.unwrap();
        from_node.write_all(&greeted).await.unwrap();
        from_node.shutdown().await.unwrap();
        let mut sent = Vec::new();
        guarded(from_node.read_to_end(&mut sent)).await.unwrap();
        assert_eq!(sent, greeting(Greeting::OWN), "nothing follows the greeting");
    }
    assert_eq!(states(&cluster)[0], UpgradeState::at(FIRST));
    assert!(
        !config(&cluster, 0).data.join("wal/wal-00000000.seg").exists(),
        "the log has no fence"
    );
    cluster.stop_all().await;
}

#[tokio::test]
async fn the_question_of_an_earlier_release_is_answered_with_the_way_to_upgrade() {
    let cluster = Cluster::start().await;
    let question = UpgradeFrame {
        cluster: None,
        token: None,
        request: UpgradeRequest::Versions,
    };
    let ask = async |minor| {
        let mut stream = connect(cluster.addrs[0]).await;
        let mut bytes = greeting(of_release(minor, 15));
        frame::encode_as(UPGRADES, &mut bytes, &question);
        stream.write_all(&bytes).await.unwrap();
        guarded(frame::read_any(&mut stream, 64))
            .await
            .expect("the node greets");
        let reply = guarded(frame::read_any(&mut stream, 1024))
            .await
            .unwrap()
            .unwrap();
        reply.decode_as::<UpgradeReply>(UPGRADES).unwrap()
    };
    assert_matches!(ask(9).await, UpgradeReply::Node(_));
    assert_matches!(ask(8).await, UpgradeReply::Failed(Error::Invalid(why)) if why.contains("to 0.9.0 first"));
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_client_that_cannot_talk_to_a_later_server_names_both_versions() {
    let mut tasks = JoinSet::new();
    let address = listen(&mut tasks, |mut client| async move {
        let (speaks, release) = (WireVersions::only(WireVersion(99)), Release([9, 0, 0]));
        let _ = frame::read_any(&mut client, 64).await;
        let _ = Greeting { speaks, release }.send(&mut client).await;
        let _ = client.read_to_end(&mut Vec::new()).await;
    })
    .await;
    for client in [
        Client::with_router(address.into(), client_options()),
        Client::with_nodes([address; 3], client_options()),
    ] {
        let mut session = Session::default();
        let error = guarded(client.put(&mut session, "k", "v", AckLevel::Quorum))
            .await
            .unwrap_err();
        let names_both = |why: &str| {
            why.contains("9.0.0 (wire version 99)") && why.contains(&format!("(wire version {SPOKEN})"))
        };
        assert_matches!(&error, Error::Invalid(why) if names_both(why));
    }
}

#[tokio::test]
async fn a_node_tells_its_versions_to_a_program_that_it_cannot_talk_to() {
    let cluster = Cluster::start().await;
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
fn an_introduction_and_a_vote_that_names_its_log_keep_their_bytes() {
    let introduction = Introduction {
        origin: Origin::unnamed(),
        has_changed: true,
    };
    let mut bytes = Vec::new();
    frame::encode_as(BOOTSTRAPS, &mut bytes, &PeerNews::Introduction(introduction));
    assert_eq!(bytes, [8, 0, 0, 0, 15, 0, 2, 0, 0, 1, 1, 1]);

    let (epoch, last) = (Epoch(3), EntryId::new(Epoch(2), Index(5)));
    bytes.clear();
    frame::encode(&mut bytes, &Message::VoteFor { epoch, last });
    assert_eq!(bytes, [5, 0, 0, 0, 12, 17, 3, 2, 5]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_promises_only_what_it_speaks_and_uses_only_what_it_has_promised() {
    use katakv_wire::connection::endpoint::Endpoint;
    use katakv_wire::wire::UpgradeRequest::{Promise, Use};
    let (cluster, first) = (unfinished().await, UpgradeState::at(FIRST));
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
async fn no_node_promises_while_one_is_named_twice_or_away_unless_that_one_leaves() {
    let mut cluster = unfinished().await;
    let [n0, n1, _] = cluster.addrs;
    let twice = Client::with_nodes([n0, n1, n1], client_options());
    assert_matches!(twice.finish_upgrade().await, Err(Error::Unavailable { .. }));

    cluster.stop(2).await;
    let client = Client::with_nodes(cluster.addrs, client_options());
    let away = client.finish_upgrade().await.unwrap_err();
    assert!(away.to_string().contains("n2, which does not answer"), "{away}");
    assert!(client.allow_layout_changes(Some(NodeId(1))).await.is_err());
    assert_eq!(states(&cluster), [UpgradeState::at(FIRST); 3]);

    finish(&client, Some(NodeId(2))).await.unwrap();
    assert_eq!(states(&cluster), [NEWEST, NEWEST, FIRST].map(UpgradeState::at));
    assert!(client.finish_upgrade().await.is_err(), "n2 does not use it");
    cluster.stop_all().await;
}

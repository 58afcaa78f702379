//! A peer of another bootstrap changes nothing, whatever it sends.

use super::{CLUSTER, Cluster, P, client_options, connect, framed, guarded};
use crate::ops::layout::{self, Command, Options};
use katakv_client::client::Client;
use katakv_core::{AckLevel, EntryId, Epoch, EpochHistory, Index, Message, NodeId};
use katakv_node::driver::bootstrap_file;
use katakv_policy::bootstrap::Origin;
use katakv_wire::placement::{Layout, WholeLayout};
use katakv_wire::wire::greeting::{BOOTSTRAPS, Greeting, OPENING_BYTES_MAX, UPGRADES};
use katakv_wire::wire::health::{ANSWER_FOLLOWS, HealthQuestion};
use katakv_wire::wire::{
    Hello, Introduction, LAYOUT_FOLLOWS, NodeFrame, PeerFrame, PeerNews, PeerNote, SnapshotFrame,
    SnapshotPart, Starts, frame,
};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const FAR: Epoch = Epoch(1000);

/// Each kind of frame, after an introduction with `origin`. Each would have an effect if a peer sent it.
fn every_frame(origin: Origin, mut layout: Layout) -> Vec<u8> {
    let mut bytes = Vec::new();
    let introduction = Introduction {
        origin,
        has_changed: true,
    };
    frame::encode_as(BOOTSTRAPS, &mut bytes, &PeerNews::Introduction(introduction));
    frame::encode_as(BOOTSTRAPS, &mut bytes, &PeerNews::Starts(Starts::default()));
    let added = SocketAddr::from(([127, 0, 0, 1], 1));
    layout.imagine().add(added.into(), None).unwrap();
    layout.imagine().version += 1;
    frame::encode_as(UPGRADES, &mut bytes, &PeerNote::Layout(WholeLayout::of(&layout)));

    let (epoch, last) = (FAR, EntryId::new(Epoch(1), Index(1)));
    let request = PeerFrame::new(P, Message::RequestVote { epoch, last });
    frame::encode(&mut bytes, &NodeFrame::Message(request));
    let mut epoch_history = EpochHistory::default();
    epoch_history.append(last);
    let snapshot = SnapshotFrame {
        partition: P,
        transfer: 1,
        part: SnapshotPart::Begin { epoch, epoch_history },
    };
    frame::encode(&mut bytes, &NodeFrame::Snapshot(snapshot));
    // The node's answer shows that it has read all of the above.
    frame::encode_as(
        UPGRADES,
        &mut bytes,
        &PeerNote::Health(HealthQuestion { asked_ms: 0 }),
    );
    bytes
}

/// A bootstrap of 0.3.0, which lists the directories of n0 and n1.
fn listed() -> Origin {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("founding"), "0202000a010b0700004a1101a7\n").unwrap();
    bootstrap_file::read(dir.path()).unwrap().unwrap()
}

/// Sends every frame to n0, in the name of the node `id`.
async fn speak_as(id: u8, origin: Origin, cluster: &Cluster) -> BufReader<TcpStream> {
    let mut stream = connect(cluster.addrs[0]).await;
    Greeting::OWN.send(&mut stream).await.unwrap();
    guarded(frame::read_any(&mut stream, OPENING_BYTES_MAX))
        .await
        .unwrap();
    let hello = Hello::Peer {
        cluster: CLUSTER,
        from: NodeId(id),
        to: NodeId(0),
    };
    let frames = every_frame(origin, Layout::of(&cluster.addrs.into()));
    stream
        .write_all(&[framed(&hello), frames].concat())
        .await
        .unwrap();
    stream
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_gives_its_layout_neither_to_a_stranger_nor_to_the_clients_of_strangers() {
    let mut cluster = Cluster::start().await;
    cluster.put("k", "v", AckLevel::All).await;
    let client = Client::with_nodes(cluster.addrs, client_options());
    let add = Command::Add {
        address: SocketAddr::from(([127, 0, 0, 1], 1)).into(),
        redis: None,
        balance: false,
    };
    for command in [add, Command::Remove(NodeId(3))] {
        let options = Options {
            dry_run: false,
            rate_mib: 0,
            result: &drop,
            note: &drop,
        };
        guarded(layout::run(client.clone(), command, options))
            .await
            .unwrap();
    }
    let own = bootstrap_file::read(&cluster.data_dir.path().join("0"))
        .unwrap()
        .unwrap();
    let is_told = async |origin| {
        let mut stream = speak_as(3, origin, &cluster).await;
        stream.read_u8().await.ok() == Some(LAYOUT_FOLLOWS)
    };
    guarded(async { while !is_told(own.clone()).await {} }).await;
    assert!(!guarded(is_told(listed())).await);

    for id in [1, 2] {
        cluster.stop(id.into()).await;
        assert!(client.layout().await.is_ok());
        let mut stream = speak_as(id, listed(), &cluster).await;
        while guarded(stream.read_u8()).await.unwrap() != ANSWER_FOLLOWS {}
    }
    let refused = client.layout().await.unwrap_err().to_string();
    assert!(refused.contains("another history"), "{refused}");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_frame_of_a_stranger_has_an_effect_and_the_others_serve_on_and_name_it() {
    for mut cluster in [Cluster::start_former().await, Cluster::start().await] {
        cluster.put("k", "before", AckLevel::All).await;
        cluster.stop(2).await;
        let client = Client::with_nodes(cluster.addrs, client_options());
        let dir = cluster.data_dir.path().join("0");
        let small_files = || ["founding", "layout", "version"].map(|name| std::fs::read(dir.join(name)).ok());
        let before = small_files();
        let mut stream = speak_as(2, listed(), &cluster).await;
        while guarded(stream.read_u8()).await.unwrap() != ANSWER_FOLLOWS {}

        cluster.put("k", "after", AckLevel::Quorum).await;
        let status = cluster.client(0).await.status().await;
        assert!(status.partitions.iter().all(|replica| replica.epoch < FAR));
        assert_eq!(small_files(), before);
        let is_named = async || {
            let mut reasons = client
                .hindrances()
                .await
                .into_iter()
                .filter_map(|node| node.waits);
            reasons.any(|why| why.contains("refuses n2"))
        };
        guarded(async { while !is_named().await {} }).await;
        cluster.stop_all().await;
    }
}

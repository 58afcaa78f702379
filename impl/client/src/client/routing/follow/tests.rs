use super::*;
use katakv_core::{Group, Index, Members};
use katakv_policy::upgrade::UpgradeState;
use katakv_wire::clock::Clock;
use katakv_wire::placement::{KnownLayout, Nodes, Placement};
use katakv_wire::wire::greeting::{FIRST, Greeting, SPOKEN, UPGRADES};
use katakv_wire::wire::{ClusterId, NodeVersions, UpgradeFrame, frame};
use std::net::SocketAddr;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

const P: Partition = Partition(3);

/// A client of so many nodes. Only the last one answers. It knows that `P` has moved, and its clock stands in 1970.
async fn behind(count: u8) -> Cluster {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut addresses = vec![SocketAddr::from(([127, 0, 0, 1], 1)).into(); usize::from(count - 1)];
    addresses.push(listener.local_addr().unwrap().into());
    let nodes = Nodes {
        addresses,
        placement: Placement::THREE_NODES,
    };
    let known = KnownLayout::new(&nodes);
    let (at, members, note) = (Index(5), Members::new([1, 2, 3].map(NodeId)), Default::default());
    known.committed(P, &Group { at, members, note });
    let (layout, mut versions) = (
        known.now().clone(),
        NodeVersions::own(
            ClusterId(1),
            NodeId(count - 1),
            UpgradeState::at(SPOKEN.newest),
            None,
            Default::default(),
        ),
    );
    versions.unix_ms = Some(1);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let reply = |request| match request {
                UpgradeRequest::Versions => UpgradeReply::Node(versions),
                _ => UpgradeReply::Layout(versions.cluster, layout.clone().into()),
            };
            answer(stream, reply).await;
        }
    });
    Cluster::new(nodes, Default::default())
}

/// `None` if the client has given up.
async fn answer(mut stream: TcpStream, reply: impl FnOnce(UpgradeRequest) -> UpgradeReply) -> Option<()> {
    frame::read_any(&mut stream, 256).await.ok()?;
    Greeting::OWN.send(&mut stream).await.ok()?;
    let asked: UpgradeFrame = frame::read_any(&mut stream, 256)
        .await
        .ok()??
        .decode_as(UPGRADES)
        .unwrap();
    let reply = reply(asked.request);
    let mut bytes = Vec::new();
    frame::encode_as(UPGRADES, &mut bytes, &reply);
    stream.write_all(&bytes).await.ok()
}

/// Runs `work` until `holds`. The timeout only ends a test that hangs.
async fn until(work: impl Future<Output = ()>, holds: impl Fn() -> bool) {
    tokio::select! {
        () = work => panic!("it has ended"),
        () = sleep(Duration::from_secs(60)) => panic!("it never holds"),
        () = async { while !holds() { sleep(Duration::from_millis(5)).await } } => {}
    }
}

#[tokio::test]
async fn a_client_looks_at_the_layout_only_if_a_reply_does_not_fit_or_others_may_know_more() {
    let names = |leader| {
        Some(Refusal::NotLeader {
            leader: Some(NodeId(leader)),
        })
    };
    let replicas = [1, 2, 3].map(NodeId);
    for (nodes, refusal, looks) in [
        (3, names(1), false),
        (3, names(3), true),
        (3, Some(Refusal::TransferringLeadership { to: NodeId(3) }), true),
        (3, Some(Refusal::WrongNode { replicas }), true),
        (3, Some(Refusal::Busy), false),
        (3, None, false),
        (4, None, true),
    ] {
        let (cluster, error) = (behind(nodes).await, refusal.map(AttemptError::Refused));
        // On a busy machine a look may time out.
        let has_learned = || cluster.layout().holds(NodeId(3), P);
        for _ in 0..100 {
            match &error {
                Some(error) => cluster.refresh_after_refusal(NodeId(2), P, error).await,
                None => cluster.ask_others_for_layout(P).await,
            }
            assert_eq!(
                cluster.last_refresh.lock().await.take().is_some(),
                looks,
                "{nodes} {error:?}"
            );
            if has_learned() {
                break;
            }
        }
        assert_eq!(has_learned(), looks);
    }
}

#[tokio::test(start_paused = true)]
async fn one_look_is_enough_for_a_moment() {
    let (cluster, mut looks) = (behind(3).await, Vec::new());
    for turn in 0..4 {
        cluster.refresh_once(async { looks.push(turn) }).await;
        tokio::time::advance(REFRESH_PAUSE).await;
    }
    assert_eq!(looks, [0, 2]);
}

#[tokio::test]
async fn a_router_learns_the_layout_and_the_time_from_whichever_node_answers() {
    let (cluster, clock) = (behind(3).await, std::sync::Arc::new(Clock::default()));
    until(cluster.follow_layout(), || cluster.layout().holds(NodeId(3), P)).await;
    let watching = cluster.for_each_node(|cluster, node| {
        let clock = clock.clone();
        async move { cluster.watch_clock(node, &clock).await }
    });
    until(watching, || clock.now().earliest_ms < 1 << 30).await;
}

/// n2 is about to leave. It answers, so it is asked like the others.
#[tokio::test]
async fn a_refused_promise_has_changed_nothing_only_if_it_was_the_first() {
    for refuser in 0..3 {
        let mut addresses = [SocketAddr::from(([127, 0, 0, 1], 0)); 3];
        for (node, address) in (0..).zip(&mut addresses) {
            let listener = TcpListener::bind(*address).await.unwrap();
            *address = listener.local_addr().unwrap();
            let unfinished = UpgradeState::at(FIRST);
            let versions =
                NodeVersions::own(ClusterId(1), NodeId(node), unfinished, None, Default::default());
            let reply = move |request| match request {
                UpgradeRequest::Promise(_) if node == refuser => {
                    UpgradeReply::Failed(Error::Invalid("no room".into()))
                }
                _ => UpgradeReply::Node(versions),
            };
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    tokio::spawn(answer(stream, reply));
                }
            });
        }
        let options = crate::client::ClientOptions {
            timeout: Duration::from_secs(60),
            ..Default::default()
        };
        let client = crate::client::Client::with_nodes(addresses, options);
        let error = client.allow_layout_changes(Some(NodeId(2))).await.unwrap_err();
        assert!(error.to_string().contains("no room"), "{error}");
        assert_eq!(
            matches!(error, Error::OutcomeUnknown { .. }),
            refuser > 0,
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_node_is_found_although_the_address_in_use_is_no_longer_known() {
    let (cluster, node) = (behind(3).await, NodeId(2));
    let obsolete = Address::from(SocketAddr::from(([127, 0, 0, 1], 1)));
    cluster.routes.found.lock().insert(node, obsolete.clone());
    cluster
        .routes
        .note_no_answer(node, &cluster.endpoint(node).unwrap());
    assert_eq!(cluster.endpoint(node).unwrap().address(), &obsolete);
    cluster.routes.found.lock().clear();
    let within = Timeout::of(Duration::from_secs(60));
    assert_eq!(cluster.ask_for_layout(node, None, within).await, Ok(()));
}

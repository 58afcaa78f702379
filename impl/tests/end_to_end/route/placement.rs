//! Five nodes, each with some of the partitions, from one configuration file.

use crate::long_timeout;
use katakv::client::{Client, Cluster};
use katakv::session::Session;
use katakv_core::{AckLevel, EntryId, NodeId, Partition, Refusal, Reply, RequestBody};
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::Nodes;
use katakv_wire::wire::{ClientReply, ClientRequest, Response};
use std::fs;

/// A key of each partition.
fn keys() -> impl Iterator<Item = (Partition, String)> {
    Partition::all().map(|partition| {
        let mut keys = (0..).map(|number| format!("key{number}"));
        let is_in = |key: &String| Partition::of_key(key.as_bytes()) == partition;
        (partition, keys.find(is_in).unwrap())
    })
}

/// Writes and reads a key of every partition.
async fn use_all(client: &Client, session: &mut Session, value: &str) {
    for (partition, key) in keys() {
        let key = key.as_str();
        while client.put(session, key, value, AckLevel::Quorum).await.is_err() {}
        let got = client.get(session, key).await.unwrap();
        assert_eq!(got.value.as_deref(), Some(value.as_bytes()), "{key}");
        let got = client.get_linearizable(session, key).await.unwrap();
        assert_eq!(got.value.as_deref(), Some(value.as_bytes()), "{key}");
        assert!(
            Nodes::<5>::placement().holds(got.node, partition),
            "{key}: {}",
            got.node
        );
    }
}

#[tokio::test]
async fn every_partition_serves_while_any_node_is_down() {
    let mut nodes = Nodes::<5>::start_all().await;
    let [listen] = unused_addresses().unwrap();
    let _router = nodes.start_router(listen);
    let (direct, routed) = (
        nodes.client(long_timeout()),
        Client::with_router(listen.into(), long_timeout()),
    );
    let mut session = Session::default();
    use_all(&direct, &mut session, "before").await;
    for down in [0, 3].map(NodeId) {
        nodes.kill(down);
        use_all(&direct, &mut session, &format!("without {down}")).await;
        use_all(&routed, &mut session, &format!("routed without {down}")).await;
        nodes.restart(down);
    }
    // Ten partitions with three replicas each: six for each node. The status has all of them.
    for client in [direct, routed] {
        loop {
            let status = client.status().await.unwrap();
            let held = status.nodes.iter().flatten().map(|node| node.partitions.len());
            if held.eq([6; 5]) {
                break;
            }
        }
    }
}

#[tokio::test]
async fn a_node_names_the_replicas_of_partitions_that_it_does_not_hold() {
    let nodes = Nodes::<5>::start_all().await;
    let placement = Nodes::<5>::placement();
    let cluster = Cluster::new(nodes.placed(), long_timeout());
    for (partition, key) in keys() {
        for node in placement.nodes() {
            let body = RequestBody::StaleRead {
                key: key.as_str().into(),
            };
            let request = ClientRequest::for_key(key.as_bytes(), body);
            let reply = loop {
                // Until the process listens.
                if let Ok(reply) = cluster.call(node, request.clone()).await {
                    break reply;
                }
            };
            let named = match reply {
                ClientReply::Partition(Response {
                    reply: Reply::Refused(Refusal::WrongNode { replicas }),
                    ..
                }) => Some(replicas),
                _ => None,
            };
            let replicas = placement.replicas(partition);
            let expected = (!replicas.contains(&node)).then_some(replicas);
            assert_eq!(named, expected, "{node} {partition}");
        }
    }
    let client = nodes.client(long_timeout());
    let quarantine = client.quarantine(NodeId(3), Partition(0), EntryId::ZERO).await;
    let error = quarantine.unwrap_err().to_string();
    assert!(error.contains("n3: ") && error.contains("n2"), "{error}");
}

/// A node has voted and acknowledged writes for the partitions of its placement. It cannot keep these
/// promises under another one.
#[tokio::test]
async fn a_node_refuses_an_invalid_or_a_changed_placement() {
    let mut nodes = Nodes::<5>::start_all().await;
    (0..5).map(NodeId).for_each(|node| nodes.kill(node));
    let valid = fs::read_to_string(nodes.file()).unwrap();
    let first_with =
        |replicas: &str| valid.replace("placement = [[0, 1, 2]", &format!("placement = [{replicas}"));
    let missing = valid.lines().take(2).collect::<Vec<_>>().join("\n");
    for (text, code, message) in [
        (missing, 2, "placement = [[0, 1, 2], "),
        (first_with("[0, 1]"), 2, "2 replicas"),
        (first_with("[0, 1, 7]"), 2, "n7"),
        (first_with("[0, 1, 1]"), 2, "n1 twice"),
        (first_with("[0, 1, 3]"), 1, "placement"),
    ] {
        fs::write(nodes.file(), text).unwrap();
        let serve = nodes.command("serve", NodeId(1));
        Cli::new("").run(&serve, code).await.notes(message);
    }
}

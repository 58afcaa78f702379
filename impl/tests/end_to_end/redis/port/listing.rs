//! Commands without a key, where each node has its own slots.

use crate::support::cluster::{BOOTSTRAP_MEMBERS, settled, until};
use crate::{long_timeout, unused_address};
use katakv_core::{NodeId, Partition};
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::{Nodes, read};
use katakv_testkit::redis_client::RedisClient;

/// The first answer that does not say that the slots have changed.
async fn once_settled(client: &mut RedisClient, command: &str) -> String {
    let mut answer = String::new();
    until("the slots have settled", async || {
        answer = client.ask(command).await;
        !answer.contains(" slots ")
    })
    .await;
    answer
}

/// All pages of a scan.
async fn scan(client: &mut RedisClient) -> String {
    let (mut cursor, mut listed) = ("0".to_owned(), String::new());
    while listed.is_empty() || cursor != "0" {
        let page = client.ask(&format!("SCAN {cursor}")).await;
        assert!(page.starts_with('['), "{page}");
        cursor = page[1..].split(' ').next().unwrap().to_owned();
        listed += &page;
    }
    listed
}

/// A sweep that is under way has yet to ask this node for the partitions that it led.
#[tokio::test]
async fn a_node_that_has_forgotten_what_it_led_lists_every_partition() {
    let (mut nodes, addresses) = (settled().await, [(); 3].map(|()| unused_address().to_string()));
    let leader = nodes.put("only", "one").await.node;
    let file = std::fs::read_to_string(nodes.file()).unwrap();
    std::fs::write(nodes.file(), format!("redis_nodes = {addresses:?}\n{file}")).unwrap();
    nodes.kill(leader);
    std::fs::remove_dir_all(nodes.data(leader)).unwrap();
    Cli::new("").run(&nodes.command("rebuild", leader), 0).await;
    let address = &addresses[usize::from(leader.0)];
    nodes.restart_with(leader, &format!("--redis {address}"));
    nodes.wait_for_voter(leader).await;

    let listed = scan(&mut RedisClient::connect(address.parse().unwrap()).await).await;
    assert!(listed.contains("only"), "{listed}");
}

#[tokio::test]
async fn each_key_is_listed_and_counted_in_a_redis_cluster_also_across_a_change_of_leader() {
    let (mut nodes, addresses) = (settled().await, [(); 3].map(|()| unused_address().to_string()));
    let address = |node: NodeId| addresses[usize::from(node.0)].parse().unwrap();
    let file = std::fs::read_to_string(nodes.file()).unwrap();
    std::fs::write(nodes.file(), format!("redis_nodes = {addresses:?}\n{file}")).unwrap();
    let mut clients = Vec::new();
    for node in BOOTSTRAP_MEMBERS {
        nodes.restart_with(node, &format!("--redis {}", address(node)));
        nodes.wait_for_voter(node).await;
        clients.push(RedisClient::connect(address(node)).await);
    }
    nodes.put("only", "one").await;
    until("one node has the key", async || {
        let mut counts = Vec::new();
        for client in &mut clients {
            let count = client.ask("DBSIZE").await;
            counts.push((count, client.ask("INFO keyspace").await.contains("db0")));
        }
        counts.sort();
        counts == [("0".into(), false), ("0".into(), false), ("1".into(), true)]
    })
    .await;

    // The key's partition moves from a node that the client has yet to ask to one that it has asked.
    let (_, old) = read(&nodes.client(long_timeout()), "only").await;
    let [new, third] = Nodes::others(old);
    let transfer = format!(
        "transfer-leadership {} --to {}",
        Partition::of_key(b"only"),
        new.0
    );
    nodes.cli().run(&transfer, 0).await;
    // No library retries this error, so none adds a later answer to an earlier one.
    for (node, command) in [
        (old, "DBSIZE"),
        (new, "DBSIZE"),
        (old, "KEYS *"),
        (old, "FLUSHALL"),
    ] {
        let answer = clients[usize::from(node.0)].ask(command).await;
        assert!(
            answer.starts_with("ERR slots have just moved"),
            "{node}, {command}: {answer}"
        );
    }

    let bystander = &mut clients[usize::from(third.0)];
    until("the third node refuses too", async || {
        bystander.ask("DBSIZE").await.starts_with("ERR")
    })
    .await;

    // Another host may go by a list of any age, so even a new connection of it is told. Its scan then has the lost partition.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 2], 0).into()).unwrap();
    let mut other_host = RedisClient::on(socket.connect(address(old)).await.unwrap());
    let told = other_host.ask("SCAN 0").await;
    assert!(told.starts_with("CLUSTERDOWN the slots"), "{told}");
    let listed = scan(&mut other_host).await;
    assert!(listed.contains("only"), "{listed}");

    assert_eq!(
        once_settled(&mut clients[usize::from(old.0)], "DBSIZE").await,
        "0"
    );
    for (node, size) in [(old, "1"), (new, "0")] {
        assert_eq!(
            once_settled(&mut clients[usize::from(node.0)], "FLUSHALL").await,
            "OK"
        );
        assert_eq!(
            once_settled(&mut clients[usize::from(new.0)], "DBSIZE").await,
            size
        );
    }
}

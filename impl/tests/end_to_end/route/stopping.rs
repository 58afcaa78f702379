//! A router that is told to stop.

use crate::support::cluster::until;
use crate::unused_address;
use katakv_server::child::Child;
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::fake_node::{FakeNode, Reaction, not_leader, written};
use katakv_testkit::nodes::signal;
use katakv_testkit::redis_client::RedisClient;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::net::TcpStream;

#[tokio::test]
async fn a_router_that_stops_refuses_connections_and_answers_the_writes_that_it_has_begun() {
    let has_leader = Arc::new(AtomicBool::new(false));
    let leads = Arc::clone(&has_leader);
    let node = FakeNode::start(0, move |_, _| {
        let leads = leads.load(Ordering::Relaxed);
        Reaction::Reply(if leads { written(1, 5) } else { not_leader(None) })
    })
    .await;
    let [listen, redis, http] = [(); 3].map(|()| unused_address());
    let nodes = node.as_all_nodes().map(|node| format!(" --node {node}")).concat();
    let command = format!(
        "router --exit-with-parent --timeout-ms 60s --listen {listen} --redis {redis} --http {http}{nodes}"
    );
    let mut router = Child::spawn(katakv(&words(&command))).unwrap();
    let mut client = RedisClient::connect(redis).await;
    let cli = Cli::new(&format!("--router {listen} --timeout-ms 60s"));
    let stopping = async {
        for key in ["by-redis", "by-katakv"] {
            until("the router has begun the write", async || {
                format!("{:?}", node.requests()).contains(key)
            })
            .await;
        }
        signal("-TERM", router.pid());
        for address in [listen, redis, http] {
            until("the router refuses connections", async || {
                TcpStream::connect(address).await.is_err()
            })
            .await;
        }
        has_leader.store(true, Ordering::Relaxed);
    };
    let (answer, ..) = tokio::join!(
        client.ask("SET by-redis v"),
        cli.run("put by-katakv v", 0),
        stopping
    );
    assert_eq!(answer, "OK");
    assert!(!client.is_open().await);
    until("the router has ended", async || router.ended().is_some()).await;
    assert!(router.ended().unwrap().success());
}

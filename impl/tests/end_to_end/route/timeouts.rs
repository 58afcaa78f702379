//! Commands honour their timeout, and say which stage has failed.

use crate::support::cluster::{BOOTSTRAP_MEMBERS, settled};
use katakv_testkit::cli::Cli;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Longer than any first attempt of a command.
const DELAY: Duration = Duration::from_millis(1000);

/// An address at which each connection is silent for a while, and then leads to `node`.
async fn slow_way_to(node: SocketAddr, tasks: &mut JoinSet<()>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((mut client, _)) = listener.accept().await {
            connections.spawn(async move {
                tokio::time::sleep(DELAY).await;
                copy_bidirectional(&mut client, &mut TcpStream::connect(node).await?).await
            });
        }
    });
    address
}

#[tokio::test]
async fn commands_wait_for_slow_nodes_as_long_as_they_are_told_to() {
    let (nodes, mut tasks) = (settled().await, JoinSet::new());
    let mut slow = Vec::new();
    for node in BOOTSTRAP_MEMBERS {
        slow.push(slow_way_to(nodes.address(node), &mut tasks).await);
    }
    let join = Cli::new(&format!("--join {}", slow[0]));
    let cli = Cli::with_nodes(slow.try_into().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let backup = format!("backup {} --timeout-ms 60s", dir.path().display());
    let (status, hasty, ..) = tokio::join!(
        cli.run("status --timeout-ms 9s", 0),
        cli.run("status --timeout-ms 200", 5),
        cli.run(&backup, 0),
        join.run("put k v --timeout-ms 60s", 0),
    );
    status.prints("p9");
    hasty.notes("no reply within");
}

/// The system takes a name with an empty label for an error, and asks no name server.
#[tokio::test]
async fn a_name_that_is_not_resolved_is_not_taken_for_a_cluster_that_is_down() {
    let nodes = "--node db..invalid:1 ".repeat(3);
    let status = Cli::new(&nodes).run("status", 5).await;
    status.notes("A host name was not resolved");
}

use super::{Cluster, guarded, written};
use crate::server::ServerConfig;
use katakv_core::{AckLevel, EntryId, Epoch, Index, PARTITIONS, Partition, Refusal, Reply, RequestBody};
use katakv_wire::Address;
use katakv_wire::wire::{ClientRequest, Wait};
use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A cluster whose nodes serve HTTP: see [`http_addr`].
async fn start() -> Cluster {
    Cluster::start_with(|config| config.http = Some(http_addr(own_address(config)).into())).await
}

fn own_address(config: &ServerConfig) -> SocketAddr {
    match config.nodes.addresses[usize::from(config.id.0)] {
        Address::Ip(address) => address,
        ref other => panic!("{other}"),
    }
}

/// The host of the node, and a port far above all that tests get there.
fn http_addr(node: SocketAddr) -> SocketAddr {
    SocketAddr::new(node.ip(), node.port() + 10_000)
}

/// The whole response.
async fn get(addr: SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(addr).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: node\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

/// The metrics of a node. On a busy machine its workers may take too long at first.
async fn metrics(cluster: &Cluster, index: usize) -> String {
    guarded(async {
        loop {
            let response = get(http_addr(cluster.addrs[index]), "/metrics").await;
            if response.starts_with("HTTP/1.1 200") {
                return response;
            }
        }
    })
    .await
}

#[track_caller]
fn assert_line(metrics: &str, line: &str) {
    assert!(
        metrics.lines().any(|other| other == line),
        "{line} is not in\n{metrics}"
    );
}

#[tokio::test]
async fn a_serving_node_is_alive_and_ready_and_has_metrics() {
    let cluster = start().await;
    let partition = Partition::of_key(b"greeting");
    let leader = cluster.leader(partition).await;
    let http = http_addr(cluster.addrs[leader]);
    let mut client = cluster.client(leader).await;
    written(client.put("greeting", "hello", AckLevel::Quorum).await);
    let read = RequestBody::LinearizableRead {
        key: "greeting".into(),
    };
    client.protocol(ClientRequest::for_key(b"greeting", read)).await;
    guarded(async {
        while !get(http, "/readyz").await.starts_with("HTTP/1.1 200") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert!(get(http, "/livez").await.starts_with("HTTP/1.1 200"));
    let metrics = metrics(&cluster, leader).await;
    let serving = format!("katakv_serving{{partition=\"{}\"}} 1", partition.0);
    assert_line(&metrics, &serving);
    assert_line(&metrics, "katakv_partitions_stopped 0");
    assert_line(&metrics, "katakv_request_seconds_count{kind=\"write\"} 1");
    assert_line(
        &metrics,
        "katakv_request_seconds_count{kind=\"linearizable_read\"} 1",
    );
    assert!(
        metrics.ends_with("# EOF\n"),
        "Prometheus accepts nothing after it"
    );
    let mut lines = metrics.lines();
    let elections = lines.find_map(|line| line.strip_prefix("katakv_no_leader_seconds_count "));
    let elections: u64 = elections.unwrap().parse().unwrap();
    assert!(
        elections >= u64::from(PARTITIONS),
        "each partition was without a leader"
    );
    let status = get(http, "/status").await;
    assert!(status.contains(&format!("\"process\":\"n{leader}\"")), "{status}");
    assert!(get(http, "/else").await.starts_with("HTTP/1.1 404"));
    cluster.stop_all().await;
}

/// Without the others no leader is elected.
#[tokio::test]
async fn a_single_node_is_alive_and_not_ready() {
    let mut cluster = start().await;
    for index in 0..3 {
        cluster.stop(index).await;
    }
    cluster.restart(1).await;
    let http = http_addr(cluster.addrs[1]);
    guarded(async {
        while TcpStream::connect(http).await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    assert!(get(http, "/livez").await.starts_with("HTTP/1.1 200"));
    let ready = get(http, "/readyz").await;
    assert!(
        ready.starts_with("HTTP/1.1 503") && ready.contains("p9"),
        "{ready}"
    );
    cluster.stop_all().await;
}

/// A replica that falls behind shows in this metric, and nothing else does.
#[tokio::test]
async fn only_session_reads_count_as_waiting_for_this_replica() {
    let mut cluster = start().await;
    let partition = Partition::of_key(b"k");
    let away = (cluster.leader(partition).await + 1) % 3;
    cluster.stop(away).await;
    let at = cluster.put("k", "v", AckLevel::Quorum).await;
    let leader = cluster.leader(partition).await;
    let mut client = cluster.client(leader).await;
    let (level, wait_ms) = (AckLevel::All, 50);
    let awaits_level = ClientRequest::Partition {
        partition,
        body: RequestBody::AwaitLevel { at, level },
        wait: Wait::UpTo(wait_ms),
    };
    client.protocol(awaits_level).await;
    assert_line(
        &metrics(&cluster, leader).await,
        "katakv_read_wait_seconds_count 0",
    );
    let ahead = EntryId::new(Epoch(u64::MAX / 2), Index(1 << 40));
    let read = client.get("k", ahead, wait_ms).await;
    assert_matches!(read, Reply::Refused(Refusal::NotCaughtUp { .. }));
    assert_line(
        &metrics(&cluster, leader).await,
        "katakv_read_wait_seconds_count 1",
    );
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_request_that_a_bound_has_stopped_is_in_the_metrics() {
    let cluster = Cluster::start_with(|config| {
        config.http = Some(http_addr(own_address(config)).into());
        config.disk_reserve_bytes = u64::MAX;
    })
    .await;
    // Until it has heard that its peers have no room either, it hopes that one of them takes over.
    let (mut client, mut refusals) = (cluster.client(0).await, 1);
    let refused = guarded(async {
        loop {
            match client.put("k", "v", AckLevel::Leader).await {
                Reply::Refused(Refusal::Busy) => refusals += 1,
                refused => return refused,
            }
        }
    });
    assert_eq!(refused.await, Reply::Refused(Refusal::DiskFull));
    let line = format!("katakv_bound_reached_total{{bound=\"disk_space\"}} {refusals}");
    assert_line(&metrics(&cluster, 0).await, &line);
    cluster.stop_all().await;
}

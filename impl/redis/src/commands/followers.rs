//! Counts the connected followers, as `WAIT` does in Redis if its connection has written nothing.

use super::state::Connection;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use katakv_client::client::{Cluster, Partition};
use katakv_core::NodeId;
use katakv_policy::connection::FOLLOWERS;
use katakv_wire::wire::PartitionStatus;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};

/// In less time no leader could say how many copies there are.
pub(super) const ANSWER_TIME: Duration = Duration::from_millis(20);
/// How often the nodes are asked again.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The replicas of a node, or none if it has not answered.
type Replicas = Arc<[PartitionStatus]>;

/// When a node was last asked, and its answer. The connection that asks holds the lock meanwhile.
type LastAnswer = tokio::sync::Mutex<Option<(Instant, Replicas)>>;

/// The nodes' last answers. All connections share them, so many that wait cost the nodes no more than one.
#[derive(Default)]
pub(crate) struct Statuses(Mutex<BTreeMap<NodeId, Arc<LastAnswer>>>);

impl Statuses {
    /// The answer of `node` to a question that was asked no earlier than `since`.
    async fn of(&self, cluster: &Cluster, node: NodeId, since: Instant) -> Replicas {
        let last = Arc::clone(self.0.lock().entry(node).or_default());
        let mut last = last.lock().await;
        if let Some((_, replicas)) = last.as_ref().filter(|(asked, _)| *asked >= since) {
            return Arc::clone(replicas);
        }
        let asked = Instant::now();
        let status = cluster.status(node).await;
        let replicas = Replicas::from(status.map(|it| it.partitions).unwrap_or_default());
        *last = Some((asked, Arc::clone(&replicas)));
        replicas
    }
}

/// Whether the server stops, or the client may have left. Health checks that have given up must not keep their places.
fn must_end_early(connection: &Connection) -> bool {
    connection.gateway.closing.elapsed().is_some() || connection.may_have_left.load(Ordering::Relaxed)
}

/// Waits until each partition's leader has so many followers, and returns the lowest number.
pub(super) async fn wait_for_connected(connection: &Connection, wanted: u8, timeout: Duration) -> u8 {
    let (mut since, mut followers) = (Instant::now(), 0);
    let end = since + timeout;
    loop {
        let (counted, is_complete) = count_connected(connection, wanted, since, end).await;
        // A round that was cut short does not show that a follower has gone.
        followers = if is_complete {
            counted
        } else {
            followers.max(counted)
        };
        if followers >= wanted {
            return followers;
        }
        let now = Instant::now();
        sleep_until(end.min(now + POLL_INTERVAL)).await;
        if Instant::now() >= end || must_end_early(connection) {
            return followers;
        }
        // The answer that this round has used must not do for the next.
        since = now + Duration::from_millis(1);
    }
}

/// Takes one answer from each node. Returns the lowest number of followers of any partition, and whether no answer is outstanding.
async fn count_connected(
    connection: &Connection,
    wanted: u8,
    since: Instant,
    mut end: Instant,
) -> (u8, bool) {
    let gateway = &connection.gateway;
    let ask = |node| gateway.statuses.of(&gateway.cluster, node, since);
    let mut asked = FuturesUnordered::from_iter(gateway.cluster.nodes().into_iter().map(ask));
    let (mut replicas, mut followers) = (Vec::new(), 0);
    loop {
        match timeout_at(end.min(Instant::now() + POLL_INTERVAL), asked.next()).await {
            Ok(Some(of_node)) => replicas.push(of_node),
            Err(_) if Instant::now() < end && !must_end_early(connection) => continue,
            Ok(None) | Err(_) => return (followers, asked.is_empty()),
        }
        let counts = Partition::all().map(|partition| followers_of(partition, &replicas));
        followers = counts.fold(FOLLOWERS, u8::min);
        if followers >= wanted {
            // A silent node must not hold up the answer.
            end = end.min(Instant::now() + ANSWER_TIME);
        }
    }
}

/// How many replicas on these `nodes` follow a leader of `partition` that is among them.
fn followers_of(partition: Partition, nodes: &[Replicas]) -> u8 {
    let replicas = nodes.iter().flat_map(|node| node.iter());
    let own = Vec::from_iter(replicas.filter(|replica| replica.partition == partition));
    let follows = |replica: &&&PartitionStatus| {
        !replica.serving
            && replica.leader.is_some()
            && own
                .iter()
                .any(|leader| leader.serving && leader.epoch == replica.epoch)
    };
    own.iter().filter(follows).count() as u8
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::tests::connect;
    use tokio::time::sleep;

    const TIMEOUT: Duration = Duration::from_secs(60);

    #[tokio::test(start_paused = true)]
    async fn a_silent_node_does_not_delay_an_early_end() {
        for (has_left, stops) in [(false, false), (true, false), (false, true)] {
            let (connection, _) = connect(None);
            let gateway = &connection.gateway;
            // Another connection has asked this node, and gets no answer.
            let last = Arc::clone(gateway.statuses.0.lock().entry(NodeId(0)).or_default());
            let _asking = last.lock().await;
            let event = async {
                sleep(Duration::from_secs(1)).await;
                connection.may_have_left.store(has_left, Ordering::Relaxed);
                if stops {
                    gateway.closing.begin();
                }
                Instant::now()
            };
            let began = Instant::now();
            let (followers, event_at) = tokio::join!(wait_for_connected(&connection, 2, TIMEOUT), event);
            assert_eq!(followers, 0);
            if has_left || stops {
                assert!(
                    event_at.elapsed() <= 2 * POLL_INTERVAL,
                    "{:?}",
                    event_at.elapsed()
                );
            } else {
                assert!(began.elapsed() >= TIMEOUT);
            }
        }
    }
}

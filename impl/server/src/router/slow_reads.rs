//! Keeps the reads of one address from taking all that the nodes can do.
//!
//! A node sees the router as one client, so it cannot share its memory fairly among the router's clients. The router
//! also repeats every read that a node refuses or answers late. So a few thousand reads of large values would keep
//! the nodes overloaded, with replies that come too late, until their deadlines.
//!
//! Therefore a read that has become slow needs a turn to go on. Quick reads and writes never wait for one.

use katakv_client::client::Cluster;
use katakv_common::wire::{ClientReply, ClientRequest, ClusterId, Error};
use katakv_core::{Partition, REPLICAS, RequestBody};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;

/// Within this time, a read can give up a silent replica and be answered by the next one.
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// How many slow reads of one [`Group`] may ask the nodes at a time.
const TURNS: usize = 16;

/// The reads that share turns. Those that wait for an election hold up neither other partitions nor reads of followers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    address: IpAddr,
    partition: Partition,
    needs_leader: bool,
}

impl Group {
    /// `None` unless the request reads values.
    fn of(address: IpAddr, request: &ClientRequest) -> Option<Group> {
        use RequestBody::{LinearizableRead, Read, Scan, StaleRead};
        match request {
            ClientRequest::Partition {
                partition,
                body: body @ (Read { .. } | StaleRead { .. } | LinearizableRead { .. } | Scan { .. }),
                ..
            } => Some(Group {
                address,
                partition: *partition,
                needs_leader: body.needs_leader(),
            }),
            _ => None,
        }
    }
}

/// How long the client lets lagging followers hold `request`. That wait costs the nodes no work.
fn waits_at_followers(request: &ClientRequest) -> Duration {
    match request {
        ClientRequest::Partition { wait_ms, .. } => {
            Duration::from_millis((*wait_ms).into()) * (REPLICAS as u32 - 1)
        }
        _ => Duration::ZERO,
    }
}

/// The turns of each group that has slow reads.
#[derive(Default)]
pub(super) struct SlowReads(Mutex<BTreeMap<Group, Weak<Semaphore>>>);

impl SlowReads {
    /// [`Cluster::send`] for a client at `address`. A slow read without a turn is given up, and begins again when it
    /// has one.
    pub(super) async fn send(
        &self,
        address: IpAddr,
        nodes: &Cluster,
        cluster: Option<ClusterId>,
        request: ClientRequest,
    ) -> Result<ClientReply, Error> {
        let slow_after = SLOW_AFTER + waits_at_followers(&request);
        let time_left = nodes.timeout().saturating_sub(slow_after);
        let Some(group) = Group::of(address, &request).filter(|_| !time_left.is_zero()) else {
            return nodes.send(cluster, request).await;
        };
        let turns = {
            let mut reading = pin!(nodes.send(cluster, request.clone()));
            if let Ok(answer) = timeout(slow_after, &mut reading).await {
                return answer;
            }
            let turns = self.turns_of(group).await;
            if let Ok(_turn) = turns.try_acquire() {
                return reading.await;
            }
            turns
        };
        let in_turn = async {
            let _turn = turns.acquire().await;
            nodes.send(cluster, request).await
        };
        timeout(time_left, in_turn).await.unwrap_or_else(|_| {
            let attempts = format!(
                "no node has answered in time, and over {TURNS} reads from this address wait for the partition. \
                 `katakv status` shows whether it is down; if it is not, send fewer reads at a time"
            );
            Err(Error::Unavailable { attempts })
        })
    }

    async fn turns_of(&self, group: Group) -> Arc<Semaphore> {
        let mut groups = self.0.lock().await;
        groups.get(&group).and_then(Weak::upgrade).unwrap_or_else(|| {
            groups.retain(|_, turns| turns.strong_count() > 0);
            let turns = Arc::new(Semaphore::new(TURNS));
            groups.insert(group, Arc::downgrade(&turns));
            turns
        })
    }
}

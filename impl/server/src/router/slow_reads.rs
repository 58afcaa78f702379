//! Keeps the large reads of one client address from using up the nodes' capacity.
//!
//! A node sees the router as one client, so it cannot share its memory fairly among the router's clients. The
//! router also repeats every read that a node refuses or answers late. So a few thousand reads of large
//! values would keep the nodes overloaded, with replies that come too late, until their deadlines.
//!
//! Therefore the slow reads of an address with a large backlog need a turn to go on. Slowness alone is no
//! sign of overload: after a leader's pause all reads are slow, and a queue would only make them miss their
//! deadlines.
//!
//! Writes, and requests on the Redis port, never need a turn.

use katakv_client::client::Cluster;
use katakv_core::{PARTITIONS, REPLICAS, RequestBody};
use katakv_wire::wire::{ClientReply, ClientRequest, ClusterId, Error};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, timeout};

/// A read counts as slow after this time. That is enough to give up on a silent replica and get an answer
/// from the next one.
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// The reads of an address need no turns while their expected replies total no more than this. By default a
/// node has room for those replies.
const BACKLOG_BYTES: u64 = 128 << 20;

/// The expected size of all replies that the slow reads of one [`ReadGroup`] may ask for at a time.
const TURNS_BYTES: u32 = 16 << 20;

/// Each reply has the weight `1 / AVERAGE_WINDOW_REPLIES` in the moving average of reply sizes.
const AVERAGE_WINDOW_REPLIES: u32 = 8;

/// The [`SlowReads`] of each address that has a connection.
#[derive(Default)]
pub(super) struct SlowReadsByAddress(Mutex<BTreeMap<IpAddr, Weak<SlowReads>>>);

impl SlowReadsByAddress {
    pub(super) async fn get_or_create(&self, address: IpAddr) -> Arc<SlowReads> {
        let mut addresses = self.0.lock().await;
        addresses
            .get(&address)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| {
                addresses.retain(|_, reads| reads.strong_count() > 0);
                let reads = Arc::default();
                addresses.insert(address, Arc::downgrade(&reads));
                reads
            })
    }
}

/// The groups of one address, by partition and by whether the reads need the leader. So reads that wait for an election
/// hold up neither other partitions nor reads of followers.
#[derive(Default)]
pub(super) struct SlowReads([[ReadGroup; 2]; PARTITIONS as usize]);

impl SlowReads {
    /// Calls [`Cluster::send`] for a client at this address, and makes a slow read wait for its turn.
    pub(super) async fn send(
        &self,
        nodes: &Cluster,
        cluster: Option<ClusterId>,
        request: ClientRequest,
    ) -> Result<ClientReply, Error> {
        let Some((group, slow_after)) = self.group_of(&request) else {
            return nodes.send(cluster, request).await;
        };
        let read = || nodes.send(cluster, request.clone());
        let reply = group
            .run(read, || self.has_backlog(), slow_after, nodes.timeout())
            .await?;
        group.note_reply_size(&reply);
        Ok(reply)
    }

    fn has_backlog(&self) -> bool {
        self.0
            .iter()
            .flatten()
            .map(ReadGroup::expected_bytes)
            .sum::<u64>()
            > BACKLOG_BYTES
    }

    /// The group of a request that reads values, and the time after which that read is slow.
    fn group_of(&self, request: &ClientRequest) -> Option<(&ReadGroup, Duration)> {
        use RequestBody::{LinearizableRead, Read, Scan, StaleRead};
        let ClientRequest::Partition {
            partition,
            body: body @ (Read { .. } | StaleRead { .. } | LinearizableRead { .. } | Scan { .. }),
            wait,
        } = request
        else {
            return None;
        };
        let group = &self.0.get(usize::from(partition.0))?[usize::from(body.needs_leader())];
        // Add the time that the client lets lagging followers wait, because waiting costs the nodes no work.
        let at_followers = wait.duration() * (REPLICAS as u32 - 1);
        Some((group, SLOW_AFTER + at_followers))
    }
}

/// The reads that share turns.
struct ReadGroup {
    /// The moving average of the reply sizes, at most [`TURNS_BYTES`]. It serves as the estimate, because a
    /// request does not show the size of its reply.
    reply_bytes: AtomicU32,
    /// Counts the reads in progress: each holds a clone.
    reads: Arc<()>,
    turns: Semaphore,
    /// Only the first read in this queue asks for a turn, so that the size of the turn follows the latest
    /// average.
    queue: Mutex<()>,
}

impl Default for ReadGroup {
    fn default() -> ReadGroup {
        ReadGroup {
            reply_bytes: AtomicU32::new(0),
            reads: Arc::default(),
            turns: Semaphore::new(TURNS_BYTES as usize),
            queue: Mutex::default(),
        }
    }
}

impl ReadGroup {
    fn reply_bytes(&self) -> u32 {
        self.reply_bytes.load(Ordering::Relaxed)
    }

    fn expected_bytes(&self) -> u64 {
        (Arc::strong_count(&self.reads) as u64 - 1) * u64::from(self.reply_bytes())
    }

    /// Adds the size of `reply` to the moving average. One of two concurrent updates may be lost, which does
    /// an average no harm.
    fn note_reply_size(&self, reply: &ClientReply) {
        let bytes = reply.bytes().min(TURNS_BYTES as usize) as u32;
        let average = (self.reply_bytes() * (AVERAGE_WINDOW_REPLIES - 1) + bytes) / AVERAGE_WINDOW_REPLIES;
        self.reply_bytes.store(average, Ordering::Relaxed);
    }

    /// Runs `read`. If the read needs a turn and none is free, it is cancelled, and starts again once it has
    /// a turn.
    async fn run<F: Future<Output = Result<ClientReply, Error>>>(
        &self,
        read: impl Fn() -> F,
        has_backlog: impl Fn() -> bool,
        slow_after: Duration,
        within: Duration,
    ) -> F::Output {
        let began = Instant::now();
        let _counted = Arc::clone(&self.reads);
        {
            let mut reading = pin!(read());
            loop {
                match timeout(slow_after, &mut reading).await {
                    Ok(answer) => return answer,
                    Err(_) if has_backlog() => break,
                    Err(_) => {}
                }
            }
            if let Ok(_turn) = self.turns.try_acquire_many(self.reply_bytes()) {
                return reading.await;
            }
        }
        let in_turn = async {
            let first = self.queue.lock().await;
            let _turn = self.turns.acquire_many(self.reply_bytes()).await;
            drop(first);
            read().await
        };
        let left = within.saturating_sub(began.elapsed());
        timeout(left, in_turn).await.unwrap_or_else(|_| {
            let attempts = "no node has answered in time, and many large reads from this address wait for the \
                partition. `katakv status` shows whether it is down; if it is not, send fewer reads at a time";
            Err(Error::unanswered(attempts, false))
        })
    }
}

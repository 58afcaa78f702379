//! Serves one client connection of a router, and forwards its requests to the nodes.

use super::slow_reads::{SlowReads, SlowReadsByAddress};
use katakv_client::client::Cluster;
use katakv_listener::admission::Admission;
use katakv_listener::capacity::budget::{Share, network_of};
use katakv_listener::capacity::counters::Bound;
use katakv_listener::capacity::{Capacity, Place};
use katakv_listener::closing::Closing;
use katakv_listener::error::ConnectionError;
use katakv_listener::exchange::{self, Service};
use katakv_listener::handle::ConnectionHandle;
use katakv_listener::opening::{self, Opened, Purpose};
use katakv_listener::replies::ReplyPermit;
use katakv_wire::security::Credentials;
use katakv_wire::span::Span;
use katakv_wire::stream::Socket;
use katakv_wire::wire::{ClientFrame, ClientReply, Error, UpgradeReply};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How often a router tells a client that it still works on a request. Otherwise the client would take the connection for dead.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(250);

/// How many requests one connection may have in flight. Further requests are read only as replies are sent. A
/// client opens another connection before it reaches this limit, so slow requests do not hold up the others.
const IN_FLIGHT_MAX: usize = 2 * katakv_client::client::IN_FLIGHT_MAX;

/// What all connections of a router share.
pub(super) struct Shared {
    cluster: Arc<Cluster>,
    pub(super) capacity: Arc<Capacity>,
    /// The signal that the router is stopping.
    pub(super) closing: Closing,
    admission: Admission,
    slow_reads: SlowReadsByAddress,
}

impl Shared {
    pub(super) fn new(cluster: Arc<Cluster>, capacity: Arc<Capacity>, closing: Closing) -> Shared {
        Shared {
            cluster,
            capacity,
            closing,
            admission: Admission::default(),
            slow_reads: SlowReadsByAddress::default(),
        }
    }
}

/// Serves a client until its connection ends.
pub(super) async fn serve(
    socket: Socket,
    credentials: Option<Credentials>,
    connection: Arc<ConnectionHandle>,
    place: Place,
    shared: Arc<Shared>,
) -> Result<(), ConnectionError> {
    let opened = tokio::select! {
        biased;
        opened = opening::open(socket, credentials.as_ref(), &connection) => opened?,
        () = shared.closing.begun() => return Ok(()),
    };
    // The peer has sent nothing, as in a port check.
    let Some(opened) = opened else {
        return Ok(());
    };
    let Opened {
        reader,
        writer,
        purpose,
        ..
    } = opened;
    match purpose {
        Purpose::Upgrade(frame) => {
            let reply = async {
                let _turn = shared.admission.upgrades.lock().await;
                let nodes = shared.cluster.for_client(frame.token);
                nodes.expect(frame.cluster).await?;
                nodes.answer_upgrade(frame.request).await
            };
            let reply = async { reply.await.unwrap_or_else(UpgradeReply::Failed) };
            opening::answer(writer, &connection, reply).await
        }
        Purpose::Peer { .. } => Err(ConnectionError::NotAClient),
        Purpose::Client => {
            let service = RouterService {
                shared: Arc::clone(&shared),
                slow_reads: shared.slow_reads.get_or_create(network_of(connection.addr)).await,
            };
            exchange::serve((reader, writer), &connection, place, &shared.capacity, &service).await
        }
    }
}

struct RouterService {
    shared: Arc<Shared>,
    slow_reads: Arc<SlowReads>,
}

impl Service for RouterService {
    const IN_FLIGHT_MAX: usize = IN_FLIGHT_MAX;

    fn handle(&self, frame: ClientFrame, memory: Vec<Share>, reply: ReplyPermit, tasks: &mut JoinSet<()>) {
        let ClientFrame {
            cluster,
            token,
            request,
            span,
            ..
        } = frame;
        // A large request has taken its memory already. Small ones have a bound of their own, so that large
        // ones, which may wait for a leader, do not keep them out.
        let permit = match memory.is_empty() {
            true => self.shared.admission.admit(&request).map(Some),
            false => Some(None),
        };
        let Some(permit) = permit else {
            self.shared.capacity.counters.reached(Bound::Requests);
            return reply.send(busy_reply(), busy_reply);
        };
        let span = Span::below("router", span);
        // The request stays in memory until a node has answered it.
        memory.iter().for_each(Share::keep);
        let slow_reads = Arc::clone(&self.slow_reads);
        let nodes = self.shared.cluster.for_client(token);
        tasks.spawn(async move {
            let mut answering = pin!(span.run(slow_reads.send(&nodes, cluster, request)));
            let answer = loop {
                match timeout(KEEPALIVE_INTERVAL, &mut answering).await {
                    Ok(answer) => break answer,
                    Err(_) => reply.send_sign(),
                }
            };
            drop((memory, permit));
            reply.send(answer.unwrap_or_else(ClientReply::Failed), no_memory_reply);
        });
    }

    fn closing(&self) -> impl Future<Output = ()> + Send {
        self.shared.closing.begun()
    }
}

/// Builds the reply for a request that is refused because too many requests wait for nodes.
fn busy_reply() -> ClientReply {
    let attempts = "the router has too many requests in progress".to_owned();
    ClientReply::Failed(Error::unanswered(attempts, false))
}

/// Builds the reply that replaces a large reply for which there is no memory. Only reads have large replies,
/// so nothing was changed.
fn no_memory_reply() -> ClientReply {
    let attempts = "the router has no memory for the reply: too many wait to be read".to_owned();
    ClientReply::Failed(Error::unanswered(attempts, false))
}

#[cfg(test)]
mod tests;

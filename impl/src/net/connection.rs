//! One incoming connection of a node, from its hello to its end.

use super::admission::{Admission, try_acquire};
use super::capacity::{Capacity, Place};
use super::client::NodeService;
use super::closing::Closing;
use super::handle::ConnectionHandle;
use super::opening::{self, Opened, Purpose};
use super::peer::{self, InboundPeers};
use super::{exchange, upgrade};
use crate::node::config::ServerConfig;
use crate::node::disk_space::DiskSpace;
use crate::node::error::ConnectionError;
use crate::node::inbox::Inbox;
use crate::node::peer_connection::PeerConnection;
use crate::node::reply_slot::Responder;
use crate::node::snapshots::SnapshotChannels;
use crate::node::upgrade::Upgrade;
use crate::platform::wait::seldom;
use crate::security::{Credentials, Holder};
use crate::stream::Socket;
use crate::wire::{Hello, UpgradeReply};
use std::sync::Arc;

/// What all connections share.
pub(crate) struct Shared {
    pub(crate) config: ServerConfig,
    /// Without them, everybody may do everything.
    pub(crate) credentials: Option<Credentials>,
    pub(crate) inbox: Inbox,
    /// Where snapshot parts go.
    pub(crate) snapshots: SnapshotChannels,
    /// Whether there is room on the disk.
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) capacity: Arc<Capacity>,
    pub(crate) admission: Admission,
    /// The newest connection of each peer.
    pub(crate) peers: InboundPeers,
    /// The outgoing connections to peers.
    pub(crate) peer_connections: Vec<Arc<PeerConnection>>,
    /// The version that the node uses.
    pub(crate) upgrade: Arc<Upgrade>,
    /// Given when the node stops.
    pub(crate) closing: Closing,
}

impl Shared {
    pub(crate) fn responder(&self) -> Responder {
        Responder {
            cluster: self.config.cluster,
            node: self.config.id,
        }
    }
}

/// Serves a connection until it ends.
pub(crate) async fn serve(
    socket: Socket,
    connection: Arc<ConnectionHandle>,
    place: Place,
    shared: Arc<Shared>,
) -> Result<(), ConnectionError> {
    let opened = tokio::select! {
        biased;
        opened = opening::open(socket, shared.credentials.as_ref(), &connection) => opened?,
        () = shared.closing.begun() => return Ok(()),
    };
    // A port check sends nothing.
    let Some(Opened {
        reader,
        writer,
        holder,
        greeting,
        purpose,
    }) = opened
    else {
        return Ok(());
    };
    let hello = match purpose {
        Purpose::Hello(hello) => hello,
        Purpose::Upgrade(frame) => {
            let executed = upgrade::execute(&shared, holder, frame);
            let reply = async {
                executed
                    .await
                    .map_or_else(UpgradeReply::Failed, UpgradeReply::Node)
            };
            return opening::answer(writer, &connection, reply).await;
        }
    };
    let own = shared.config.cluster;
    match hello {
        // A node of another cluster would vote in this one, and replicate into it.
        Hello::Peer { cluster, .. } if cluster != own => {
            Err(ConnectionError::WrongCluster { own, found: cluster })
        }
        // It would take what this node has stored for what the other one has.
        Hello::Peer { from, to, .. } if to != shared.config.id => {
            let own = shared.config.id;
            Err(ConnectionError::WrongNode { own, from, to })
        }
        Hello::Peer { from, .. } => {
            // Otherwise any client could vote for a node, or replace all data.
            if let Some(holder) = holder.filter(|holder| *holder != Holder::Node(from)) {
                return Err(ConnectionError::Impostor { from, holder });
            }
            let peer_connection = shared
                .peer_connections
                .iter()
                .find(|peer_connection| peer_connection.peer == from);
            let peer_connection = peer_connection.ok_or(ConnectionError::NotAPeer(from))?;
            let version = shared.upgrade.greeting().agree(greeting)?;
            // A peer offers nothing older than what it uses.
            let used = greeting.speaks.oldest;
            let adopted = shared.upgrade.change(move |state| state.adopt(used)).await;
            adopted.map_err(std::io::Error::other)?;
            peer_connection.notify_reachable();
            let _permit =
                try_acquire(&shared.admission.peers, 1).ok_or(ConnectionError::TooManyConnections)?;
            // Clients cannot take the places of peers.
            drop(place);
            tokio::select! {
                biased;
                closed = seldom(connection.closing()) => Err(closed),
                read = peer::read((reader, writer), from, &connection, &shared) => read,
                () = seldom(shared.closing.begun()) => Ok(()),
                () = seldom(shared.upgrade.outgrows(version)) => Ok(()),
            }
        }
        Hello::Client => {
            let service = NodeService {
                shared: &shared,
                holder,
            };
            exchange::serve((reader, writer), &connection, place, &shared.capacity, &service).await
        }
    }
}

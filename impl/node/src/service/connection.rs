//! One incoming connection of a node, from its hello to its end.

use super::client::NodeService;
use super::peer::{self, InboundPeers, Peer};
use super::{layout, upgrade};
use crate::config::ServerConfig;
use crate::disk_space::DiskSpace;
use crate::health::Health;
use crate::inbox::Inbox;
use crate::peers::Peers;
use crate::reply_slot::Responder;
use crate::snapshots::SnapshotChannels;
use crate::upgrade::Upgrade;
use katakv_client::client::Cluster;
use katakv_listener::admission::{Admission, try_acquire};
use katakv_listener::capacity::{Capacity, Place};
use katakv_listener::closing::Closing;
use katakv_listener::error::ConnectionError;
use katakv_listener::exchange;
use katakv_listener::handle::ConnectionHandle;
use katakv_listener::opening::{self, Opened, Purpose};
use katakv_platform::wait::seldom;
use katakv_wire::security::{Credentials, Holder};
use katakv_wire::stream::Socket;
use katakv_wire::wire::UpgradeReply;
use std::sync::Arc;

/// What all connections share.
pub struct Shared {
    pub config: ServerConfig,
    /// The node's credentials. Without any, everybody may do everything.
    pub credentials: Option<Credentials>,
    pub inbox: Inbox,
    /// Where snapshot parts go.
    pub snapshots: SnapshotChannels,
    /// Whether there is room on the disk.
    pub disk_space: Arc<DiskSpace>,
    pub health: Arc<Health>,
    pub capacity: Arc<Capacity>,
    pub admission: Admission,
    /// The newest connection of each peer.
    pub peers: InboundPeers,
    /// The outgoing connections to peers.
    pub peer_connections: Peers,
    /// What the node knows of its cluster, and its connections as a client of the other nodes.
    pub cluster: Cluster,
    /// The version that the node uses.
    pub upgrade: Arc<Upgrade>,
    /// Signalled when the node stops.
    pub closing: Closing,
}

impl Shared {
    pub(crate) fn responder(&self) -> Responder {
        Responder {
            cluster: self.config.cluster,
            bootstrap: self.health.bootstrap.id(),
            node: self.config.id,
        }
    }
}

/// Serves a connection until it ends.
pub async fn serve(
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
        purpose,
    }) = opened
    else {
        return Ok(());
    };
    // The credentials of a removed node no longer count.
    let sender = match (holder, &purpose) {
        (Some(Holder::Node(node)), _) | (None, &Purpose::Peer { from: node, .. }) => Some(node),
        _ => None,
    };
    if let Some(removed) = sender.filter(|node| shared.cluster.known.now().is_removed(*node)) {
        if matches!(purpose, Purpose::Peer { cluster, .. } if cluster == shared.config.cluster) {
            layout::notify_removed((reader, writer), &shared).await;
        }
        return Err(ConnectionError::NotAPeer(removed));
    }
    let own = shared.config.cluster;
    match purpose {
        Purpose::Upgrade(frame) => {
            let executed = upgrade::execute(&shared, holder, frame);
            let reply = async { executed.await.unwrap_or_else(UpgradeReply::Failed) };
            opening::answer(writer, &connection, reply).await
        }
        // A node of another cluster would vote in this one, and replicate into it.
        Purpose::Peer { cluster, .. } if cluster != own => {
            Err(ConnectionError::WrongCluster { own, found: cluster })
        }
        // The peer has dialled the wrong node, and would count our acknowledgements as that node's.
        Purpose::Peer { from, to, .. } if to != shared.config.id => {
            let own = shared.config.id;
            Err(ConnectionError::WrongNode { own, from, to })
        }
        Purpose::Peer { greeting, from, .. } => {
            // Without this check, any client could vote in a node's name, or replace all data.
            if let Some(holder) = holder.filter(|holder| *holder != Holder::Node(from)) {
                return Err(ConnectionError::Impostor { from, holder });
            }
            if from == shared.config.id {
                return Err(ConnectionError::NotAPeer(from));
            }
            let version = shared.upgrade.negotiate(greeting).await?;
            // A peer offers nothing older than what it uses.
            let peer = Peer {
                id: from,
                uses: greeting.speaks.oldest,
            };
            // An unknown node may have been added while this one was away. Then its layout says so.
            if let Some(peer) = shared.peer_connections.get(from) {
                peer.notify_reachable();
            }
            let _permit =
                try_acquire(&shared.admission.peers, 1).ok_or(ConnectionError::TooManyConnections)?;
            // Free the client slot. Peers have slots of their own, which clients cannot take.
            drop(place);
            let ended = tokio::select! {
                biased;
                closed = seldom(connection.closing()) => Err(closed),
                read = peer::read((reader, writer), peer, &connection, &shared) => read,
                () = seldom(shared.closing.begun()) => Ok(()),
                () = seldom(shared.cluster.known.until(|layout| layout.is_removed(from))) => Ok(()),
                () = seldom(shared.upgrade.wait_for_later_version(version)) => Ok(()),
            };
            shared.health.bootstrap.note_closed(from, connection.id).await?;
            ended
        }
        Purpose::Client => {
            let service = NodeService { shared: &shared };
            exchange::serve((reader, writer), &connection, place, &shared.capacity, &service).await
        }
    }
}

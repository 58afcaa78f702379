//! A client's requests to this node: the partition workers answer them, in any order.

use super::connection::Shared;
use super::forward;
use crate::bounds;
use crate::disk_space::may_increase_usage;
use crate::health::PeerHealth;
use crate::peer_connection::any_has_room;
use crate::reply_slot::ReplySlot;
use katakv_core::{Partition, Refusal, RequestBody};
use katakv_listener::capacity::budget::Share;
use katakv_listener::capacity::counters::Bound;
use katakv_listener::exchange::Service;
use katakv_listener::replies::ReplyPermit;
use katakv_platform::Mechanism;
use katakv_wire::span::Span;
use katakv_wire::wire::{
    AccessToken, ClientFrame, ClientReply, ClientRequest, ClusterId, Error, Role, WrongCluster,
};
use tokio::task::JoinSet;

/// A client of this node.
pub struct NodeService<'a> {
    pub shared: &'a Shared,
}

impl Service for NodeService<'_> {
    const IN_FLIGHT_MAX: usize = bounds::REQUESTS_PER_CONNECTION_MAX;

    fn handle(&self, frame: ClientFrame, memory: Vec<Share>, reply: ReplyPermit, tasks: &mut JoinSet<()>) {
        let shared = self.shared;
        let ClientFrame {
            cluster,
            token,
            mut request,
            span,
            ..
        } = frame;
        let span = Span::below("node", span);
        span.set_attribute("node", shared.responder().node);
        let permit = shared.admission.admit(&request);
        // From here on the request counts against the budget for requests in flight.
        drop(memory);
        let busy = || {
            permit.is_none().then(|| {
                shared.capacity.counters.reached(Bound::Requests);
                shared.responder().response(Refusal::Busy)
            })
        };
        let denied = request
            .role_needed()
            .and_then(|needed| role_error(shared, token, needed));
        let leader = request.take_forward_to();
        // If the leader does not answer this node, the node's own replica answers.
        let leader = leader.filter(|leader| shared.health.of(*leader) != PeerHealth::Silent);
        let rejected = denied
            .map(ClientReply::Failed)
            .or_else(|| rejection(shared, cluster, &request))
            .or_else(busy);
        let reply_slot = ReplySlot {
            responder: shared.responder(),
            reply,
            permit,
            span,
        };
        match (rejected, request) {
            (Some(reply), _) => reply_slot.send(reply),
            (None, ClientRequest::Status) => shared.inbox.status(shared.disk_space.disk_usage(), reply_slot),
            (None, request) => match leader {
                Some(leader) => {
                    let cluster = shared.cluster.for_client(token);
                    tasks.spawn(forward::send(cluster, leader, request, reply_slot));
                }
                None => shared.inbox.push_request(request, reply_slot),
            },
        }
    }

    fn closing(&self) -> impl Future<Output = ()> + Send {
        self.shared.closing.begun()
    }

    /// Resolves when a slow peer link makes progress. Requests that need the followers wait for such links.
    fn progress(&self) -> impl Future<Output = ()> + Send {
        self.shared.health.backlog_moves.notified()
    }
}

/// The error for a request that the access token does not allow. A certificate gives no role, because it cannot be revoked.
pub(super) fn role_error(shared: &Shared, token: Option<AccessToken>, needed: Role) -> Option<Error> {
    let credentials = shared.credentials.as_ref()?;
    let role = token.and_then(|token| credentials.role(&token));
    (role < Some(needed)).then_some(Error::PermissionDenied { needed })
}

/// The error for a request that is for another cluster.
pub(super) fn wrong_cluster_error(shared: &Shared, cluster: Option<ClusterId>) -> Option<Error> {
    let other = shared.config.cluster;
    let own = cluster.filter(|cluster| *cluster != other)?;
    Some(WrongCluster { own, other }.into())
}

/// The reply that rejects a request, if any. Permanent errors come before those that depend on load.
fn rejection(shared: &Shared, cluster: Option<ClusterId>, request: &ClientRequest) -> Option<ClientReply> {
    let id = shared.config.id;
    if let Some(error) = wrong_cluster_error(shared, cluster) {
        return Some(ClientReply::Failed(error));
    }
    if let Err(error) = request.check() {
        return Some(ClientReply::Failed(error.into()));
    }
    if let ClientRequest::Quarantine { node, .. } = request
        && *node != id
    {
        let why = format!("this is {id}, not {node}: the addresses are out of order");
        return Some(ClientReply::Failed(Error::Invalid(why)));
    }
    let layout = || shared.cluster.known.now();
    let other = request
        .partition()
        .filter(|partition| !layout().holds(id, *partition));
    if let Some(partition) = other {
        let replicas = layout().replicas(partition);
        return Some(shared.responder().response(Refusal::WrongNode { replicas }));
    }
    if let ClientRequest::Partition { partition, body, .. } = request
        && !(shared.disk_space.has_room_for(body) && followers_have_room(shared, *partition, body))
    {
        Mechanism::DiskFull.reached();
        shared.capacity.counters.reached(Bound::DiskSpace);
        // If a peer may be fit, it leads or soon will. `DiskFull` would make the client give up.
        let replicas = layout().replicas(*partition);
        let refusal = match shared.disk_space.is_low() && shared.health.may_have_fit_peer(&replicas) {
            true => Refusal::Busy,
            false => Refusal::DiskFull,
        };
        return Some(shared.responder().response(refusal));
    }
    None
}

/// Whether a follower has room for the request's write. One without room would also miss all later deletes.
pub fn followers_have_room(shared: &Shared, partition: Partition, body: &RequestBody) -> bool {
    let followers = shared
        .cluster
        .known
        .now()
        .replicas(partition)
        .map(|replica| shared.peer_connections.get(replica));
    !may_increase_usage(body.ops(), body.transaction()) || any_has_room(followers.iter().flatten())
}

//! Sends one request to one node, and checks that the reply comes from that node.
//!
//! A node's address may have been reassigned. Each request names its cluster, so a node of another cluster
//! executes nothing. If another node of this cluster answers about a partition, the answer is valid, because
//! its replica decides. In both cases the next request goes to the node's next address.

use super::cluster::{Caller, Cluster};
use katakv_core::session::answers;
use katakv_core::{NodeId, Partition, RequestBody};
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::connection::calls::CallError;
use katakv_wire::connection::endpoint::Endpoint;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{
    AccessToken, ClientReply, ClientRequest, Error, Response, Status, UpgradeReply, UpgradeRequest, Wait,
    WrongCluster,
};

impl Cluster {
    /// Asks `node` for its status.
    pub async fn status(&self, node: NodeId) -> Result<Status, AttemptError> {
        self.status_within(node, self.short_timeout()).await
    }

    pub(crate) async fn status_within(&self, node: NodeId, within: Timeout) -> Result<Status, AttemptError> {
        match self
            .try_each_address(node, || self.call_within(node, ClientRequest::Status, within))
            .await?
        {
            ClientReply::Status(status) => {
                self.check_cluster(status.cluster)?;
                Ok(status)
            }
            ClientReply::Failed(error @ Error::Invalid(_)) => Err(AttemptError::Rejected(error)),
            _ => Err(AttemptError::UnexpectedReply),
        }
    }

    /// Sends a request to `node` itself, once.
    pub async fn call(&self, node: NodeId, request: ClientRequest) -> Result<ClientReply, AttemptError> {
        self.call_within(node, request, Timeout::of(self.options.timeout))
            .await
    }

    /// As [`Cluster::call`], with another timeout.
    pub async fn call_within(
        &self,
        node: NodeId,
        request: ClientRequest,
        within: Timeout,
    ) -> Result<ClientReply, AttemptError> {
        // Only a plain client starts to follow the layout here. Routers and nodes follow it by their own
        // means.
        if let Caller::Own = self.caller {
            self.spawn_layout_watcher();
        }
        let endpoint = self.endpoint(node)?;
        let forwarded_to = request.forward_to();
        let reply = endpoint
            .call(self.id(), self.token(&endpoint), request, within)
            .await;
        if reply.is_err() && endpoint.take_loss() {
            self.routes.discard_silent(within);
        }
        let sender = match &reply {
            Ok(ClientReply::Partition(response)) if Some(response.node) == forwarded_to => response.node,
            _ => node,
        };
        self.check_sender(sender, &endpoint, reply)
            .map_err(AttemptError::Failed)
    }

    /// Checks that `reply` comes from `node`. If it does not, the next request goes to the node's next
    /// address, and a reply that is not about a partition may be turned into an error.
    pub(super) fn check_sender(
        &self,
        node: NodeId,
        endpoint: &Endpoint,
        reply: Result<ClientReply, CallError>,
    ) -> Result<ClientReply, CallError> {
        let sender = match &reply {
            Ok(ClientReply::Partition(response)) => Some(response.node),
            Ok(ClientReply::Status(status)) => Some(status.node),
            Ok(ClientReply::Elected(elections)) => Some(elections.node),
            Ok(ClientReply::Failed(Error::WrongCluster(_))) => None,
            // After a timeout, keep the address: the node may only be slow.
            Ok(_) | Err(CallError::TimedOut { sent: true, .. }) => Some(node),
            Err(_) => None,
        };
        if sender == Some(node) {
            return reply;
        }
        self.routes.note_no_answer(node, endpoint);
        match reply? {
            ClientReply::Failed(Error::WrongCluster(wrong)) => Err(wrong_cluster_error(endpoint, wrong)),
            // While the node list comes only from the configuration, pass the status on, so that
            // `katakv status` can show that the addresses are out of order.
            ClientReply::Status(other) if self.known.now().list().version > 0 => {
                Err(wrong_node_error(endpoint, other.node))
            }
            reply => Ok(reply),
        }
    }

    /// The access token that goes with a request.
    fn token(&self, endpoint: &Endpoint) -> Option<AccessToken> {
        match self.caller {
            Caller::Own => endpoint.own_token(),
            Caller::Client(token) => token,
        }
    }

    /// Sends `body` to the replica of `partition` at `node`, once.
    pub(crate) async fn ask(
        &self,
        node: NodeId,
        partition: Partition,
        body: &RequestBody,
        wait: Wait,
        within: Timeout,
    ) -> Result<Response, AttemptError> {
        let request = ClientRequest::Partition {
            partition,
            body: body.clone(),
            wait,
        };
        self.extract_response(body, self.call_within(node, request, within).await?)
    }

    /// Extracts the replica's response to `body` from `reply`. A refusal or any other reply becomes an error.
    pub(super) fn extract_response(
        &self,
        body: &RequestBody,
        reply: ClientReply,
    ) -> Result<Response, AttemptError> {
        match reply {
            ClientReply::Partition(response) if answers(body, &response.reply) => {
                self.check_cluster(response.cluster)?;
                // A node that has not joined its cluster yet names no bootstrap. Keep the known one then.
                self.bootstrap.set(response.bootstrap.or(self.bootstrap.get()));
                response
                    .refused()
                    .map_or(Ok(response), |refusal| Err(AttemptError::Refused(refusal)))
            }

            ClientReply::Failed(error) => Err(AttemptError::Rejected(error)),
            _ => Err(AttemptError::UnexpectedReply),
        }
    }

    /// Sends a request about upgrades or the layout to `node`.
    pub(crate) async fn ask_once(
        &self,
        node: NodeId,
        request: UpgradeRequest,
        within: Timeout,
    ) -> Result<UpgradeReply, AttemptError> {
        let ask = || async {
            let endpoint = self.endpoint(node)?;
            let error = match endpoint
                .ask_about_upgrades((self.id(), self.token(&endpoint)), request.clone(), within)
                .await
            {
                Ok(UpgradeReply::Failed(Error::WrongCluster(wrong))) => wrong_cluster_error(&endpoint, wrong),
                Ok(UpgradeReply::Node(other)) if other.node != node => {
                    wrong_node_error(&endpoint, other.node)
                }
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            self.routes.note_no_answer(node, &endpoint);
            Err(AttemptError::Failed(error))
        };
        self.try_each_address(node, ask).await
    }

    /// Calls `ask`, and repeats it for each further address of `node` as long as the node is unreachable.
    async fn try_each_address<T, F>(&self, node: NodeId, ask: impl Fn() -> F) -> Result<T, AttemptError>
    where
        F: Future<Output = Result<T, AttemptError>>,
    {
        // The address in use may no longer be a known one, if the list has been corrected since.
        let in_use = self.endpoint(node)?;
        let mut others = self.routes.addresses(node);
        others.retain(|address| address != in_use.address());
        for _ in others {
            match ask().await {
                Err(AttemptError::Failed(CallError::Unreachable(_) | CallError::Unresolved(_))) => {}
                answer => return answer,
            }
        }
        ask().await
    }
}

fn wrong_cluster_error(endpoint: &Endpoint, WrongCluster { own, other }: WrongCluster) -> CallError {
    CallError::Unreachable(format!(
        "{} belongs to cluster {other}, not to {own}",
        endpoint.address()
    ))
}

fn wrong_node_error(endpoint: &Endpoint, other: NodeId) -> CallError {
    CallError::Unreachable(format!(
        "{} is {other}: the addresses are out of order",
        endpoint.address()
    ))
}

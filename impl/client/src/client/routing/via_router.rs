//! Sends requests through a router. The router finds the node, so each operation is one request and one
//! reply.

use super::latest_bootstrap::LatestBootstrap;
use katakv_core::Reply;
use katakv_wire::Address;
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::connection::backoff::Backoff;
use katakv_wire::connection::endpoint::Endpoint;
use katakv_wire::placement::IDS_MAX;
use katakv_wire::security::{Credentials, Holder};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{
    ClientReply, ClientRequest, ClusterId, Error, Response, UpgradeReply, UpgradeRequest, WrongCluster,
};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How much longer than an operation's deadline to wait for the router to say that it could not meet it.
const ROUTER_GRACE: Duration = Duration::from_secs(1);

/// After this long without a sign of progress, a request is sent again on a new connection. The time doubles
/// with each such attempt.
const ROUTER_SILENCE: Duration = Duration::from_secs(1);

/// Whether there is time for another attempt that takes as long as `attempt`. An attempt that the deadline
/// cuts off would leave a write's outcome unknown, and would lose the nodes' error messages.
fn has_time(backoff: &Backoff, attempt: Duration) -> bool {
    backoff
        .remaining()
        .is_some_and(|left| left > attempt + ROUTER_GRACE)
}

#[derive(Clone, Debug)]
pub(crate) struct RouterClient {
    /// The cluster that all requests are for, if that was given.
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) bootstrap: LatestBootstrap,
    endpoint: Arc<Endpoint>,
    timeout: Duration,
}

impl RouterClient {
    pub(crate) fn new(router: Address, credentials: Option<Credentials>, timeout: Duration) -> RouterClient {
        let security = credentials.map(|credentials| (credentials, Holder::Router));
        let endpoint = Arc::new(Endpoint::new(router, security));
        RouterClient {
            cluster: None,
            bootstrap: LatestBootstrap::default(),
            endpoint,
            timeout,
        }
    }

    /// Returns a clone with another timeout for each operation.
    pub(crate) fn with_timeout(&self, timeout: Duration) -> RouterClient {
        RouterClient {
            timeout,
            ..self.clone()
        }
    }

    pub(crate) fn address(&self) -> &Address {
        self.endpoint.address()
    }

    /// Sends a request about upgrades or the layout to the router, once.
    pub(crate) async fn ask_about_upgrades(&self, request: UpgradeRequest) -> Result<UpgradeReply, Error> {
        let finishes = matches!(request, UpgradeRequest::Finish | UpgradeRequest::FinishWithout(_));
        let within = Timeout::of(self.timeout.saturating_add(ROUTER_GRACE));
        let caller = (self.cluster, self.endpoint.own_token());
        let failed = |why: &dyn Display, sent: bool| {
            let attempts = format!("router {}: {why}", self.address());
            Error::unanswered(attempts, sent && finishes)
        };
        match self.endpoint.ask_about_upgrades(caller, request, within).await {
            Ok(UpgradeReply::Cluster(versions)) if versions.nodes.len() <= IDS_MAX => {
                Ok(UpgradeReply::Cluster(versions))
            }
            Ok(
                reply @ (UpgradeReply::Layout(..)
                | UpgradeReply::Hindrances(_)
                | UpgradeReply::HealthReportsWithScrubs(_)),
            ) => Ok(reply),
            Ok(UpgradeReply::Failed(error)) => Err(error),
            Ok(_) => Err(failed(&AttemptError::UnexpectedReply, false)),
            Err(error) => {
                let error = AttemptError::Failed(error);
                Err(failed(&error, error.maybe_applied()).caused_by(error.cause()))
            }
        }
    }

    /// Sends a request to the router. If the request certainly did not arrive, it is sent again, because a
    /// router may restart at any time. If it may have arrived, it is sent again unless a second copy could do
    /// harm.
    pub(crate) async fn send(
        &self,
        cluster: Option<ClusterId>,
        request: ClientRequest,
    ) -> Result<ClientReply, Error> {
        if let Some((own, other)) = cluster.zip(self.cluster).filter(|(own, other)| own != other) {
            return Err(WrongCluster { own, other }.into());
        }
        let cluster = cluster.or(self.cluster);
        let (writes, repeatable) = match &request {
            ClientRequest::Partition { body, .. } => (body.write_level().is_some(), body.is_repeatable()),
            _ => (false, true),
        };
        let mut backoff = Backoff::new(self.timeout.saturating_add(ROUTER_GRACE));
        let mut last = "no time was left to ask it".to_owned();
        let mut maybe_applied = false;
        let mut silence = ROUTER_SILENCE;
        while let Some(left) = backoff.remaining() {
            let token = self.endpoint.own_token();
            let began = Instant::now();
            let attempt = match repeatable && self.endpoint.sends_signs() {
                true => Timeout::of(left).or_silence(silence),
                false => Timeout::of(left),
            };
            match self.endpoint.call(cluster, token, request.clone(), attempt).await {
                // The router has given up at its own timeout. Retry if this client has time left.
                Ok(ClientReply::Failed(Error::Unavailable { attempts })) => {
                    if !has_time(&backoff, began.elapsed()) {
                        return Err(Error::unanswered(attempts, maybe_applied));
                    }
                    last = attempts.into();
                }
                Ok(ClientReply::Failed(error @ Error::OutcomeUnknown { .. }))
                    if repeatable && has_time(&backoff, began.elapsed()) =>
                {
                    last = error.to_string();
                    maybe_applied = true;
                }
                Ok(ClientReply::Failed(error @ Error::OutcomeUnknown { .. })) => return Err(error),
                // The error says that nothing was changed, which may be wrong for an earlier attempt.
                Ok(ClientReply::Failed(error)) if maybe_applied => {
                    last = error.to_string();
                    break;
                }
                Ok(ClientReply::Failed(error)) => return Err(error),
                // The partition has forgotten this client, so the outcome of an earlier attempt can no longer
                // be learned.
                Ok(ClientReply::Partition(Response {
                    reply: Reply::ClientExpired,
                    ..
                })) if maybe_applied => {
                    last = AttemptError::ClientExpired.to_string();
                    break;
                }
                // The entry that this reply names need not be the one that an earlier attempt has left.
                Ok(ClientReply::Partition(Response {
                    reply: Reply::Unknown { .. },
                    ..
                })) if maybe_applied => {
                    last = AttemptError::SteppedDown.to_string();
                    break;
                }
                Ok(reply) => return Ok(reply),
                Err(error) => {
                    if self.endpoint.take_loss() {
                        self.endpoint.discard_silent(attempt);
                    }
                    if attempt.has_run_long() {
                        silence = silence.saturating_mul(2);
                    }
                    last = error.to_string();
                    maybe_applied |= writes && error.maybe_applied();
                    if maybe_applied && !repeatable {
                        break;
                    }
                }
            }
            if !has_time(&backoff, Duration::ZERO) {
                break;
            }
            backoff.wait().await;
        }
        let attempts = format!("router {}: {last}", self.address());
        Err(Error::unanswered(attempts, maybe_applied))
    }
}

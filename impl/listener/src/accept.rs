//! Accepts connections, for every listener of a node or a router.

use super::capacity::{Place, Places};
use super::handle::ConnectionHandle;
use super::listener::Listener;
use crate::error::ConnectionError;
use katakv_wire::stream::Socket;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The pause after `accept` fails. The error may be "too many open files", which passes when connections end.
const ACCEPT_ERROR_PAUSE: Duration = Duration::from_millis(50);

/// The shortest time between two warnings about closed connections.
const WARNING_INTERVAL: Duration = Duration::from_millis(100);

/// Accepts connections until `closing` resolves, and calls `serve` for each. Returns when all connections
/// have ended. Dropping the future closes them.
pub async fn run<F>(
    listener: Listener,
    places: &Places,
    closing: impl Future<Output = ()>,
    serve: impl Fn(Socket, Arc<ConnectionHandle>, Place) -> F,
) where
    F: Future<Output = Result<(), ConnectionError>> + Send + 'static,
{
    let mut connections = JoinSet::new();
    let warned = Arc::<Mutex<Option<Instant>>>::default();
    tokio::pin!(closing);
    loop {
        // Drop the finished tasks.
        while connections.try_join_next().is_some() {}
        let accepted = tokio::select! {
            biased;
            () = &mut closing => break,
            accepted = listener.accept() => accepted,
        };
        let (socket, addr) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_ERROR_PAUSE).await;
                continue;
            }
        };
        let connection = Arc::new(ConnectionHandle::new(addr));
        let Some(place) = places.enter(&connection) else {
            continue;
        };
        let serving = serve(socket, connection, place);
        let warned = Arc::clone(&warned);
        connections.spawn(async move {
            match serving.await {
                Ok(()) => {}
                // Do not warn of these errors: clients must not be able to fill the log. The metrics count
                // them.
                Err(
                    error @ (ConnectionError::Idle
                    | ConnectionError::Stalled
                    | ConnectionError::HelloTimeout
                    | ConnectionError::TooManyConnections),
                ) => tracing::debug!(peer = %addr, %error, "closing a connection"),
                Err(error) => {
                    let mut warned = warned.lock();
                    if warned.is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL) {
                        *warned = Some(Instant::now());
                        tracing::warn!(peer = %addr, %error, "closing a connection");
                    } else {
                        tracing::debug!(peer = %addr, %error, "closing a connection");
                    }
                }
            }
        });
    }
    // From here on the system refuses connections, so clients know that nothing was executed.
    drop(listener);
    while connections.join_next().await.is_some() {}
}

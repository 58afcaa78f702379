//! An accepted connection, as the rest of the process sees it: others may close it.

use crate::error::ConnectionError;
use katakv_wire::stream::inflow::Inflow;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// Why this process closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// The peer sent what no correct peer sends.
    Refused,
    /// The same peer has opened another connection.
    Replaced,
    /// The connection is idle, and another client needs its slot.
    Idle,
    /// The connection makes no progress, and another client needs its memory.
    Stalled,
}

/// A connection that others may close.
#[derive(Debug)]
pub struct ConnectionHandle {
    /// Increases in the order in which this process accepts connections. A node relies on that order to tell
    /// a peer's later incarnation from an earlier one.
    pub id: u64,
    /// The address of the other end.
    pub addr: SocketAddr,
    /// Tracks the bytes that arrive on the connection.
    pub inflow: Inflow,
    closed: watch::Sender<Option<CloseReason>>,
}

impl ConnectionHandle {
    pub fn new(addr: SocketAddr) -> ConnectionHandle {
        static LAST_ID: AtomicU64 = AtomicU64::new(0);
        ConnectionHandle {
            id: LAST_ID.fetch_add(1, Ordering::Relaxed),
            addr,
            inflow: Inflow::default(),
            closed: watch::Sender::new(None),
        }
    }

    /// Asks the connection to close soon. Whatever arrived on it and is still queued must be ignored.
    pub fn close(&self, why: CloseReason) {
        // The first reason wins, except over `Stalled`: an idle connection may take its time to close, but a
        // stalled one may not.
        self.closed.send_if_modified(|closed| {
            let counts = closed.is_none() || why == CloseReason::Stalled;
            if counts {
                *closed = Some(why);
            }
            counts
        });
    }

    pub fn is_closed(&self) -> bool {
        self.closed.borrow().is_some()
    }

    /// Resolves with the reason once [`ConnectionHandle::close`] has been called.
    pub async fn closing(&self) -> ConnectionError {
        self.wait_for_close_reason(|_| true).await
    }

    /// Resolves when the connection is closed because it holds memory without progress.
    pub(crate) async fn stalled(&self) -> ConnectionError {
        self.wait_for_close_reason(|reason| reason == CloseReason::Stalled)
            .await
    }

    async fn wait_for_close_reason(&self, awaited: impl Fn(CloseReason) -> bool) -> ConnectionError {
        let mut closed = self.closed.subscribe();
        let reason = closed.wait_for(|closed| closed.is_some_and(&awaited)).await;
        match reason.as_deref() {
            Ok(Some(CloseReason::Replaced)) => ConnectionError::Replaced,
            Ok(Some(CloseReason::Idle)) => ConnectionError::Idle,
            Ok(Some(CloseReason::Stalled)) => ConnectionError::Stalled,
            Ok(Some(CloseReason::Refused) | None) | Err(_) => ConnectionError::Refused,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[tokio::test]
    async fn an_idle_connection_may_finish_and_a_stalled_one_may_not() {
        let connection = ConnectionHandle::new(([127, 0, 0, 1], 1).into());
        connection.close(CloseReason::Idle);
        connection.close(CloseReason::Replaced);
        assert_matches!(connection.closing().await, ConnectionError::Idle);
        tokio::select! {
            biased;
            _ = connection.stalled() => panic!("it is only idle"),
            () = std::future::ready(()) => {}
        }
        connection.close(CloseReason::Stalled);
        assert_matches!(connection.stalled().await, ConnectionError::Stalled);
    }
}

//! Ends connections whose other end has vanished, because its machine has lost power or its network. Without
//! TCP keepalive, the system would keep them for hours.

use socket2::{SockRef, TcpKeepalive};
use std::time::Duration;
use tokio::net::TcpStream;

/// How long a connection is silent before the system sends the first keepalive probe.
const IDLE_BEFORE_PROBE: Duration = Duration::from_secs(20);
/// How long the system waits for the answer to each probe.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// How many probes may go unanswered.
const UNANSWERED_PROBES_MAX: u32 = 3;
/// How long bytes that were sent may stay unacknowledged.
#[cfg(target_os = "linux")]
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(50);

/// Makes the system close the connection within a minute after the other end has vanished.
pub(crate) fn enable(stream: &TcpStream) {
    let keepalive = TcpKeepalive::new()
        .with_time(IDLE_BEFORE_PROBE)
        .with_interval(PROBE_INTERVAL)
        .with_retries(UNANSWERED_PROBES_MAX);
    let socket = SockRef::from(stream);
    let enabled = socket.set_tcp_keepalive(&keepalive);
    #[cfg(target_os = "linux")]
    let enabled = enabled.and_then(|()| socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX)));
    if let Err(error) = enabled {
        // The connection has just been closed.
        tracing::debug!(%error, "cannot set the keepalive of a connection");
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_connection_ends_within_a_minute_after_the_other_end_has_vanished() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        enable(&stream);
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().unwrap());
        let probes = socket.tcp_keepalive_interval().unwrap() * socket.tcp_keepalive_retries().unwrap();
        let idle = socket.tcp_keepalive_time().unwrap() + probes;
        let sending = socket.tcp_user_timeout().unwrap().unwrap();
        assert!(
            idle.max(sending) < Duration::from_secs(60),
            "{idle:?}, {sending:?}"
        );
    }
}

//! For operators: metrics, health checks and the status page over HTTP (`http`), the state of a cluster
//! (`status.rs`), whether it can do without a node (`takeover.rs`),
//! changes of its nodes (`layout`), and backups (`backup`).

pub mod backup;
pub(crate) mod http;
pub mod layout;
pub mod status;
pub mod takeover;

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Tells systemd that this process is ready, if systemd has started it.
pub(crate) fn report_ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else {
        return;
    };
    let send = || {
        let sender = UnixDatagram::unbound()?;
        sender.set_nonblocking(true)?;
        sender.send_to_addr(b"READY=1\n", &notify_address(&socket)?)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, "cannot tell NOTIFY_SOCKET {} that this process is ready", socket.display());
    }
}

/// Converts the value of `NOTIFY_SOCKET` into an address. A name that begins with `@` is in the abstract
/// namespace.
fn notify_address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn systemd_may_name_an_abstract_socket() {
        use std::os::linux::net::SocketAddrExt;
        let address = notify_address("@name".as_ref()).unwrap();
        assert_eq!(address.as_abstract_name(), Some(&b"name"[..]));
    }
}

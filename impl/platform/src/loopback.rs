//! Addresses for servers that a benchmark or a test starts on this machine.
//!
//! A port that the system has chosen is free again as soon as its listener closes. Another cluster may get it before the
//! server starts, or while the server is down. So each process has a loopback host of its own, and uses no port twice.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process;
use std::sync::atomic::{AtomicU32, Ordering};

/// Linux chooses its own ports from here on.
const FIRST_EPHEMERAL_PORT: u32 = 32_768;

/// Addresses at which nobody listens. No other call returns them, in this process or in another one.
///
/// # Errors
/// The process has used all of its ports, or it cannot listen on loopback.
pub fn unused_addresses<const N: usize>() -> io::Result<[SocketAddr; N]> {
    let mut addresses = [SocketAddr::from((Ipv4Addr::LOCALHOST, 0)); N];
    for address in &mut addresses {
        *address = unused_address()?;
    }
    Ok(addresses)
}

fn unused_address() -> io::Result<SocketAddr> {
    static NEXT_PORT: AtomicU32 = AtomicU32::new(10_000);
    // A process id has at most 22 bits.
    let host = Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 0).to_bits() + process::id());
    loop {
        let port = NEXT_PORT.fetch_add(1, Ordering::Relaxed);
        if port >= FIRST_EPHEMERAL_PORT {
            return Err(io::Error::other(format!("no port is left at {host}")));
        }
        match TcpListener::bind((host, port as u16)) {
            // Somebody listens there on all hosts.
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            bound => return bound?.local_addr(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Among so many ports that the system chooses, some would be the same.
    #[test]
    fn no_address_is_returned_twice() {
        let addresses = (0..500).flat_map(|_| unused_addresses::<2>().unwrap());
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 1000);
    }
}

//! Addresses for servers that a benchmark or a test starts on this machine.
//!
//! A port that the system has chosen is free again as soon as its listener closes. Another cluster may get it before the
//! server starts, or while the server is down. So each process has a loopback host of its own, and uses no port twice.
//! Where 127.0.0.1 is the only one, as on macOS, processes share it, and each claims blocks of its ports.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::process;
use std::sync::{Mutex, PoisonError};

/// How many ports are claimed at a time.
const BLOCK: u16 = 256;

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
    static PORTS: Mutex<Ports> = Mutex::new(Ports::ALL);
    // A process id has at most 22 bits.
    let host = Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 0).to_bits() + process::id());
    let host = UdpSocket::bind((host, 0)).map_or(Ipv4Addr::LOCALHOST, |_| host);
    PORTS.lock().unwrap_or_else(PoisonError::into_inner).next_at(host)
}

/// The ports that a process has not used yet.
struct Ports {
    left: Range<u16>,
    /// A UDP socket at the first port of a block tells other processes that the block is taken.
    claims: Vec<UdpSocket>,
}

impl Ports {
    /// Linux chooses its own ports above these.
    const ALL: Ports = Ports {
        left: 10_240..32_768,
        claims: Vec::new(),
    };

    fn next_at(&mut self, host: Ipv4Addr) -> io::Result<SocketAddr> {
        while let Some(port) = self.left.next() {
            if port.is_multiple_of(BLOCK) {
                let Some(claim) = unless_in_use(UdpSocket::bind((host, port)))? else {
                    self.left.start = port + BLOCK;
                    continue;
                };
                self.claims.push(claim);
            }
            if let Some(listener) = unless_in_use(TcpListener::bind((host, port)))? {
                return listener.local_addr();
            }
        }
        Err(io::Error::other(format!("no port is left at {host}")))
    }
}

fn unless_in_use<T>(bound: io::Result<T>) -> io::Result<Option<T>> {
    match bound {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
        bound => bound.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn processes_that_share_a_host_get_different_ports() {
        let mut processes = [Ports::ALL; 2];
        let addresses = (0..600).map(|turn| processes[turn % 2].next_at(Ipv4Addr::LOCALHOST).unwrap());
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 600);
        assert!(unless_in_use::<()>(Err(io::ErrorKind::AddrNotAvailable.into())).is_err());
    }

    /// Among so many ports that the system chooses, some would be the same.
    #[test]
    fn no_address_is_returned_twice() {
        let addresses = (0..500).flat_map(|_| unused_addresses::<2>().unwrap());
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 1000);
    }
}

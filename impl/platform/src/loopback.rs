//! Addresses for servers that a benchmark or a test starts on this machine.
//!
//! A port that the system has chosen is free again as soon as its listener closes. Another cluster may get it before the
//! server starts, or while the server is down. So each process has a loopback host of its own, and uses no port twice.
//! Where 127.0.0.1 is the only one, as on macOS, processes share it, and each claims blocks of its ports.

use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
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
    static PORTS: Mutex<UnusedPorts> = Mutex::new(UnusedPorts::ALL);
    // A process id has at most 22 bits.
    let host = Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 0).to_bits() + process::id());
    let host = UdpSocket::bind((host, 0)).map_or(Ipv4Addr::LOCALHOST, |_| host);
    PORTS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .next_free_address(host)
}

/// The ports that a process has not used yet.
struct UnusedPorts {
    left: Range<u16>,
    /// Sockets that claim blocks: a UDP socket at a block's first port tells other processes that it is
    /// taken.
    claims: Vec<UdpSocket>,
}

impl UnusedPorts {
    /// All usable ports. Linux chooses its ephemeral ports above this range.
    const ALL: UnusedPorts = UnusedPorts {
        left: 10_240..32_768,
        claims: Vec::new(),
    };

    fn next_free_address(&mut self, host: Ipv4Addr) -> io::Result<SocketAddr> {
        while let Some(port) = self.left.next() {
            if port.is_multiple_of(BLOCK) {
                let Some(claim) = none_if_in_use(UdpSocket::bind((host, port)))? else {
                    self.left.start = port + BLOCK;
                    continue;
                };
                self.claims.push(claim);
            }
            // The probe only binds, and must not listen. A child process that another thread starts inherits
            // the socket for a moment, and would keep the server from binding.
            let probe = Socket::new(Domain::IPV4, Type::STREAM, None)?;
            let address = SocketAddr::from((host, port));
            probe.set_reuse_address(true)?;
            if none_if_in_use(probe.bind(&address.into()))?.is_some() {
                return Ok(address);
            }
        }
        Err(io::Error::other(format!("no port is left at {host}")))
    }
}

fn none_if_in_use<T>(bound: io::Result<T>) -> io::Result<Option<T>> {
    match bound {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
        bound => bound.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    #[test]
    fn processes_that_share_a_host_get_different_ports() {
        let mut processes = [UnusedPorts::ALL; 2];
        let addresses = (0..600).map(|turn| {
            processes[turn % 2]
                .next_free_address(Ipv4Addr::LOCALHOST)
                .unwrap()
        });
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 600);
        assert!(none_if_in_use::<()>(Err(io::ErrorKind::AddrNotAvailable.into())).is_err());
    }

    #[test]
    fn a_port_at_which_somebody_listens_is_left_out() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = listener.local_addr().unwrap().port();
        let mut ports = UnusedPorts {
            left: taken..taken + 1,
            ..UnusedPorts::ALL
        };
        assert!(ports.next_free_address(Ipv4Addr::LOCALHOST).is_err());
    }

    /// A child has every socket of its parent until its program starts.
    #[test]
    fn an_address_is_free_at_once_although_children_are_started_meanwhile() {
        let children = std::thread::spawn(|| {
            for _ in 0..200 {
                process::Command::new("true").status().unwrap();
            }
        });
        for _ in (0..15_000).take_while(|_| !children.is_finished()) {
            let [address] = unused_addresses().unwrap();
            TcpListener::bind(address).unwrap();
        }
    }

    /// Among so many ports that the system chooses, some would be the same.
    #[test]
    fn no_address_is_returned_twice() {
        let addresses = (0..500).flat_map(|_| unused_addresses::<2>().unwrap());
        assert_eq!(addresses.collect::<BTreeSet<_>>().len(), 1000);
    }
}

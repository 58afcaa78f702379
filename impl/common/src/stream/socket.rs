//! A connection as the operating system gives it: over TCP, or through a Unix socket.

use super::lookup::Lookup;
use super::{ReadHalf, WriteHalf};
use crate::Address;
use katakv_platform as platform;
use katakv_platform::tcp::{Duplex, TcpStream};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::timeout;

pub enum Socket {
    Tcp(Box<dyn TcpStream>),
    Unix(UnixStream),
}

impl Socket {
    /// Connects to a server. A host name is resolved now, by `lookup`, which belongs to `address`. Its addresses are
    /// tried in order. The lookup and each attempt may take as long as `within`.
    pub async fn connect(address: &Address, lookup: &Lookup, within: Duration) -> io::Result<Socket> {
        let addresses = match address {
            Address::Ip(address) => vec![*address],
            Address::Name(name, port) => {
                let server = (name.clone(), *port);
                let look_up = move || server.to_socket_addrs().map(Vec::from_iter);
                timeout(within, lookup.addresses(look_up)).await??
            }
            Address::Unix(path) => {
                let connected = timeout(within, UnixStream::connect(path)).await??;
                return Ok(Socket::Unix(connected));
            }
        };
        let connected =
            first_reachable(addresses, within, |address| platform::current().connect(address)).await?;
        Ok(Socket::Tcp(connected))
    }

    /// How the ends of a Unix socket are called where an IP address is needed.
    pub fn this_machine() -> SocketAddr {
        (Ipv4Addr::LOCALHOST, 0).into()
    }

    /// The address of this end.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Socket::Tcp(stream) => stream.local_addr(),
            Socket::Unix(_) => Ok(Socket::this_machine()),
        }
    }

    pub(super) fn into_split(self) -> io::Result<(ReadHalf, WriteHalf)> {
        Ok(match self {
            Socket::Tcp(stream) => {
                stream.prepare()?;
                stream.into_halves()
            }
            Socket::Unix(stream) => {
                let (reader, writer) = stream.into_split();
                (Box::new(reader), Box::new(writer))
            }
        })
    }

    pub(super) fn into_duplex(self) -> io::Result<Box<dyn Duplex>> {
        Ok(match self {
            Socket::Tcp(stream) => {
                stream.prepare()?;
                stream.into_duplex()
            }
            Socket::Unix(stream) => Box::new(stream),
        })
    }
}

/// Connects to the first address that can be reached. Each attempt may take as long as `within`.
async fn first_reachable<T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<SocketAddr>,
    within: Duration,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    let mut result = Err(io::Error::other("the host name has no address"));
    for address in addresses {
        result = timeout(within, connect(address))
            .await
            .map_err(io::Error::from)
            .flatten();
        if result.is_ok() {
            break;
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;

    /// The first one is often of IPv6, and a network may drop that.
    #[tokio::test(start_paused = true)]
    async fn an_address_that_does_not_answer_leaves_time_for_the_next_one() {
        let [silent, closed, open] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let connect = |address: SocketAddr| async move {
            match address {
                address if address == silent => pending().await,
                address if address == closed => Err(io::Error::from(io::ErrorKind::ConnectionRefused)),
                address => Ok(address),
            }
        };
        let within = Duration::from_secs(1);
        let reached = first_reachable(vec![silent, closed, open], within, connect).await;
        assert_eq!(reached.unwrap(), open);
        let error = first_reachable(vec![closed, silent], within, connect)
            .await
            .unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}

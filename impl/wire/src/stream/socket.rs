//! A connection before any encryption: over TCP, through a Unix socket, or within this process.

use super::{ReadHalf, WriteHalf, lookup};
use crate::Address;
use crate::side_by_side::first_success;
use crate::timeout::Timeout;
use katakv_platform as platform;
use katakv_platform::tcp::{Duplex, TcpStream};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::net::UnixStream;
use tokio::time::timeout;

/// An attempt to connect is restarted after this long without an answer. The operating system would retry
/// less and less often, and so notice late that the network is back.
const CONNECT_AGAIN_AFTER: Duration = Duration::from_secs(2);

pub enum Socket {
    Tcp(Box<dyn TcpStream>),
    Unix(UnixStream),
    InProcess(DuplexStream),
}

/// The payload of an error of [`Socket::connect`] if the host name was not resolved.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) struct Unresolved(io::Error);

impl Socket {
    /// Connects to a server. A host name is resolved now, and its addresses are tried side by side.
    pub async fn connect(address: &Address, within: Timeout) -> io::Result<Socket> {
        let connecting = || format!("connecting to {address}");
        let addresses = match address {
            Address::Ip(address) => vec![*address],
            Address::Name(name, port) => {
                let found = lookup::addresses(name, *port);
                let found = within.stage(|| format!("the lookup of {name}"), found).await;
                found.map_err(|why| io::Error::new(why.kind(), Unresolved(why)))?
            }
            Address::Unix(path) => {
                let connected = within.stage(connecting, UnixStream::connect(path)).await;
                return connected.map(Socket::Unix);
            }
        };
        let connected = within.stage(connecting, first_reachable(addresses)).await;
        connected.map(Socket::Tcp)
    }

    /// The placeholder for either end of a Unix socket, where an IP address is needed.
    pub fn this_machine() -> SocketAddr {
        (Ipv4Addr::LOCALHOST, 0).into()
    }

    /// The address of this end.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Socket::Tcp(stream) => stream.local_addr(),
            Socket::Unix(_) | Socket::InProcess(_) => Ok(Socket::this_machine()),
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
            Socket::InProcess(stream) => {
                let (reader, writer) = tokio::io::split(stream);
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
            Socket::InProcess(stream) => Box::new(stream),
        })
    }
}

/// Connects to the first address that answers. Returns an error only if all addresses fail.
async fn first_reachable(addresses: Vec<SocketAddr>) -> io::Result<Box<dyn TcpStream>> {
    let connect = |address| async move {
        loop {
            if let Ok(result) = timeout(CONNECT_AGAIN_AFTER, platform::current().connect(address)).await {
                return result;
            }
        }
    };
    let connected = first_success(addresses.into_iter().map(connect)).await;
    let no_address = || io::Error::other("the host name has no address");
    connected.map_err(|mut errors| errors.pop().unwrap_or_else(no_address))
}

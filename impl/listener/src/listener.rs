//! Where a server accepts connections: a port, a Unix socket, or within its own process.

use katakv_platform as platform;
use katakv_platform::tcp::TcpListener;
use katakv_wire::Address;
use katakv_wire::stream::{Socket, in_process};
use std::net::SocketAddr;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::{fs, io};
use tokio::net::{ToSocketAddrs, UnixListener, UnixStream, lookup_host};

#[derive(Debug)]
pub enum Listener {
    Tcp(Box<dyn TcpListener>),
    Unix(UnixListener, SocketFile),
    InProcess(in_process::Acceptor),
}

/// The file of a Unix socket. Dropping it removes the file.
#[derive(Debug)]
pub struct SocketFile(PathBuf);

/// An address at which a server cannot listen. Free it, or choose another one.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen at {address}: {why}. {}", advice(why))]
pub struct ListenError {
    /// The address.
    pub address: Address,
    /// The operating system's error.
    #[source]
    pub why: io::Error,
}

/// Tells the operator what to do about the error `why`.
fn advice(why: &io::Error) -> &'static str {
    match why.kind() {
        io::ErrorKind::AddrNotAvailable => {
            "This machine has no such address. Name one that it has: --listen may differ from the node's address in \
             the list"
        }
        io::ErrorKind::PermissionDenied => "Choose another address: this user may not listen there",
        _ => "Is another server there? Stop it, or choose another address",
    }
}

impl Listener {
    /// Listens at each address.
    pub async fn bind_all(
        addresses: impl IntoIterator<Item = &Address>,
    ) -> Result<Vec<Listener>, ListenError> {
        let mut listeners = Vec::new();
        for address in addresses {
            let bound = match address {
                Address::Ip(address) => bind_tcp(*address).await,
                Address::Name(name, port) => bind_tcp((name.as_str(), *port)).await,
                Address::Unix(path) => bind_unix(path).await,
            };
            let failed = |why| ListenError {
                address: address.clone(),
                why,
            };
            listeners.push(bound.map_err(failed)?);
        }
        Ok(listeners)
    }

    /// The listener's address, with the port that the system has chosen.
    pub fn address(&self) -> io::Result<Address> {
        match self {
            Listener::Tcp(listener) => listener.local_addr().map(Address::Ip),
            Listener::Unix(_, file) => Ok(Address::Unix(file.0.clone())),
            Listener::InProcess(_) => Err(io::ErrorKind::AddrNotAvailable.into()),
        }
    }

    /// The next connection, and the address of its other end.
    pub(super) async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, address) = listener.accept().await?;
                Ok((Socket::Tcp(stream), address))
            }
            Listener::Unix(listener, _) => {
                let (stream, _) = listener.accept().await?;
                Ok((Socket::Unix(stream), Socket::this_machine()))
            }
            Listener::InProcess(acceptor) => Ok((acceptor.accept().await, Socket::this_machine())),
        }
    }
}

async fn bind_tcp(address: impl ToSocketAddrs) -> io::Result<Listener> {
    let addresses = lookup_host(address).await?.collect();
    platform::current().bind(addresses).await.map(Listener::Tcp)
}

async fn bind_unix(path: &Path) -> io::Result<Listener> {
    let bound = match UnixListener::bind(path) {
        // A killed process leaves the file behind.
        Err(error)
            if error.kind() == io::ErrorKind::AddrInUse
                && fs::symlink_metadata(path)?.file_type().is_socket()
                && UnixStream::connect(path).await.is_err() =>
        {
            fs::remove_file(path)?;
            UnixListener::bind(path)
        }
        bound => bound,
    };
    Ok(Listener::Unix(bound?, SocketFile(path.to_owned())))
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        // Ignore the error: the file may be gone already.
        let _ = fs::remove_file(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_of_another_machine_is_not_said_to_be_in_use() {
        let message = |why: io::ErrorKind| {
            let (address, why) = (Address::Unix("socket".into()), why.into());
            ListenError { address, why }.to_string()
        };
        assert!(message(io::ErrorKind::AddrInUse).contains("another server"));
        assert!(message(io::ErrorKind::AddrNotAvailable).contains("--listen"));
        assert!(message(io::ErrorKind::PermissionDenied).contains("this user may not"));
    }

    #[tokio::test]
    async fn only_a_socket_that_a_dead_process_has_left_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        let running = bind_unix(&path).await.unwrap();
        assert!(bind_unix(&path).await.is_err(), "somebody listens there");
        let Listener::Unix(socket, file) = running else {
            panic!("{running:?}")
        };
        drop(socket);
        std::mem::forget(file);
        drop(bind_unix(&path).await.unwrap());
        fs::write(&path, "notes").unwrap();
        assert!(bind_unix(&path).await.is_err(), "it is no socket");
        assert_eq!(fs::read_to_string(&path).unwrap(), "notes");
    }
}

//! Connections from a process to its own server, through memory.
//!
//! A node is also a client of its cluster: for its probes, its Redis port, and upgrades. It may be unable to
//! reach its own published address, as in a container without hairpin NAT, so it connects to itself here.
//! Everything above the socket, TLS included, is the same as for any other connection.

use super::Socket;
use std::io;
use tokio::io::{DuplexStream, duplex};
use tokio::sync::{Mutex, mpsc};

/// How many connections may wait to be accepted. Further ones are refused.
const BACKLOG: usize = 128;
/// How many unread bytes each direction of a connection holds.
const BUFFER_BYTES: usize = 256 << 10;

/// The client's side, which opens in-memory connections to the server.
#[derive(Clone, Debug)]
pub struct Connector(mpsc::Sender<DuplexStream>);

/// The server's side. Once it is dropped, connections are refused.
#[derive(Debug)]
pub struct Acceptor(Mutex<mpsc::Receiver<DuplexStream>>);

pub fn pair() -> (Connector, Acceptor) {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    (Connector(sender), Acceptor(Mutex::new(receiver)))
}

impl Connector {
    pub fn connect(&self) -> io::Result<Socket> {
        let (client, server) = duplex(BUFFER_BYTES);
        let queued = self.0.try_send(server);
        queued.map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(Socket::InProcess(client))
    }
}

impl Acceptor {
    /// Waits for the next connection.
    pub async fn accept(&self) -> Socket {
        match self.0.lock().await.recv().await {
            Some(stream) => Socket::InProcess(stream),
            None => std::future::pending().await,
        }
    }
}

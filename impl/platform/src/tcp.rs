//! Connections and listeners of any platform.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use tokio::io::{AsyncRead, AsyncWrite};

pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The reading half of a connection.
pub type ReadHalf = Box<dyn AsyncRead + Send + Unpin>;
/// The writing half. The connection closes when both halves are dropped. A shutdown may wait until the other
/// end has room for all that was written, so its caller needs a deadline.
pub type WriteHalf = Box<dyn AsyncWrite + Send + Unpin>;

/// A connection that can be both read and written.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

pub trait TcpStream: Send {
    /// The address of this end.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Sets `TCP_NODELAY`, so that small frames leave at once, and enables keepalive, so that the connection
    /// ends when the other end vanishes.
    fn prepare(&self) -> io::Result<()>;

    fn into_halves(self: Box<Self>) -> (ReadHalf, WriteHalf);

    fn into_duplex(self: Box<Self>) -> Box<dyn Duplex>;
}

pub trait TcpListener: Debug + Send + Sync {
    /// The next connection, and the address of its other end.
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn TcpStream>, SocketAddr)>>;

    fn local_addr(&self) -> io::Result<SocketAddr>;
}

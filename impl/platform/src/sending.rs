//! Lets a server wait until the system has sent all bytes that the server has written to a socket.
//!
//! The system keeps bytes for as long as the other end has no room for them. If the socket is closed by then,
//! and the other end sends anything, the system resets the connection and drops those bytes.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// A connection, or its writing half. On Linux its shutdown ends only when the system has sent every byte.
pub(crate) struct DrainOnShutdown<S> {
    pub(crate) stream: S,
    pub(crate) socket: fn(&S) -> &TcpStream,
}

impl<S: AsyncRead + Unpin> AsyncRead for DrainOnShutdown<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for DrainOnShutdown<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // This comes first, because a socket that is shut down always counts as writable.
        if let Err(error) = ready!(poll_sent((self.socket)(&self.stream), cx)) {
            tracing::debug!(%error, "cannot wait until a connection has sent everything");
        }
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Ready when no byte waits to be sent, or the connection has broken.
#[cfg(target_os = "linux")]
fn poll_sent(socket: &TcpStream, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    // From now on the socket is writable only without unsent bytes.
    socket2::SockRef::from(socket).set_tcp_notsent_lowat(1)?;
    // Tokio remembers that the socket was writable, so the system has to confirm that.
    let confirm = || {
        let sockets = &mut [PollFd::new(socket, PollFlags::OUT)];
        match rustix::io::retry_on_intr(|| poll(sockets, Some(&Timespec::default())))? {
            0 => Err(io::ErrorKind::WouldBlock.into()),
            _ => Ok(()),
        }
    };
    loop {
        ready!(socket.poll_write_ready(cx))?;
        match socket.try_io(tokio::io::Interest::WRITABLE, confirm) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            confirmed => return Poll::Ready(confirmed),
        }
    }
}

#[cfg(not(target_os = "linux"))]
fn poll_sent(_: &TcpStream, _: &mut Context<'_>) -> Poll<io::Result<()>> {
    Poll::Ready(Ok(()))
}

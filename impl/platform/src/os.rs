//! The operating system, real time and real randomness.

use super::sending::DrainOnShutdown;
use super::tcp::{BoxFuture, Duplex, ReadHalf, TcpListener, TcpStream, WriteHalf};
use super::{DiskWork, Platform, Sizes, keepalive};
use rand::Rng;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net;

pub(super) struct Os;

impl Platform for Os {
    fn with_rng(&self, draw: &mut dyn FnMut(&mut dyn Rng)) {
        draw(&mut rand::rng());
    }

    fn unix_time(&self) -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn TcpStream>>> {
        Box::pin(async move { Ok(Box::new(net::TcpStream::connect(address).await?) as _) })
    }

    fn bind(&self, addresses: Vec<SocketAddr>) -> BoxFuture<'static, io::Result<Box<dyn TcpListener>>> {
        Box::pin(async move { Ok(Box::new(net::TcpListener::bind(&addresses[..]).await?) as _) })
    }

    fn has_threads(&self) -> bool {
        true
    }

    fn disk_latency(&self, _: DiskWork) -> Option<Duration> {
        None
    }

    fn sizes(&self) -> &'static Sizes {
        &Sizes::REAL
    }
}

impl TcpStream for net::TcpStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.local_addr()
    }

    fn prepare(&self) -> io::Result<()> {
        keepalive::enable(self);
        self.set_nodelay(true)
    }

    fn into_halves(self: Box<Self>) -> (ReadHalf, WriteHalf) {
        let (reader, stream) = self.into_split();
        let writer = DrainOnShutdown {
            stream,
            socket: AsRef::as_ref,
        };
        (Box::new(reader), Box::new(writer))
    }

    fn into_duplex(self: Box<Self>) -> Box<dyn Duplex> {
        Box::new(DrainOnShutdown {
            stream: *self,
            socket: |stream| stream,
        })
    }
}

impl TcpListener for net::TcpListener {
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn TcpStream>, SocketAddr)>> {
        Box::pin(async {
            let (stream, address) = self.accept().await?;
            Ok((Box::new(stream) as _, address))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.local_addr()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::pin::Pin;
    use std::task::Poll;
    use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

    #[tokio::test]
    async fn a_shutdown_ends_only_when_the_system_has_sent_everything() {
        for is_split in [true, false] {
            let listener = net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let client = net::TcpSocket::new_v4().unwrap();
            client.set_recv_buffer_size(4 << 10).unwrap();
            let mut client = client.connect(listener.local_addr().unwrap()).await.unwrap();
            let server = Box::new(listener.accept().await.unwrap().0);
            // The server's buffer takes all bytes, and the client's does not.
            let bytes = [7; 32 << 10];
            let socket = socket2::SockRef::from(&*server);
            socket.set_send_buffer_size(4 * bytes.len()).unwrap();
            let mut writer: WriteHalf = match is_split {
                true => server.into_halves().1,
                false => Box::new(server.into_duplex()),
            };
            writer.write_all(&bytes).await.unwrap();
            let first = poll_fn(|cx| Poll::Ready(Pin::new(&mut writer).poll_shutdown(cx))).await;
            assert!(first.is_pending(), "{first:?}");
            let mut received = Vec::new();
            tokio::try_join!(writer.shutdown(), client.read_to_end(&mut received)).unwrap();
            assert_eq!(received, bytes);
        }
    }
}

//! The operating system, real time and real randomness.

use super::tcp::{BoxFuture, Duplex, ReadHalf, TcpListener, TcpStream, WriteHalf};
use super::{DiskWork, Platform, Sizes, keepalive};
use rand::RngCore;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net;

pub(super) struct Os;

impl Platform for Os {
    fn with_rng(&self, draw: &mut dyn FnMut(&mut dyn RngCore)) {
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
        let (reader, writer) = self.into_split();
        (Box::new(reader), Box::new(writer))
    }

    fn into_duplex(self: Box<Self>) -> Box<dyn Duplex> {
        self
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

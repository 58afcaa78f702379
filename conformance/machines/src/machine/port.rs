//! Translates the ports of servers.
//!
//! A killed process leaves connections behind that hold its port for a while. Linux still gives the port to
//! the next process, but the simulated network does not. So each process of a machine listens on its own
//! ports, and the network readdresses packets. The connections of an earlier process then get no answer.

use super::told::FrameChecker;
use crate::machine::with_current_state;
use katakv_platform::tcp::{BoxFuture, Duplex, ReadHalf, TcpListener, TcpStream, WriteHalf};
use std::io;
use std::net::SocketAddr;
use turmoil_net::shim::tokio::net;

/// The public ports of servers are below this number.
const SERVER_PORTS_END: u16 = 10;
/// The lowest port of a client.
pub(crate) const CLIENT_PORTS_START: u16 = 49_152;

/// Translates the public `port` to the port on which the machine's process `number` really listens.
pub(crate) fn process_port(port: u16, number: u16) -> u16 {
    let ranges = CLIENT_PORTS_START / SERVER_PORTS_END - 1;
    match port < SERVER_PORTS_END {
        true => port + SERVER_PORTS_END * (1 + number % ranges),
        false => port,
    }
}

/// Translates a process's own `port` to the public port that other machines use.
pub(crate) fn public_port(port: u16) -> u16 {
    match port < CLIENT_PORTS_START {
        true => port % SERVER_PORTS_END,
        false => port,
    }
}

#[derive(Debug)]
pub(crate) struct Listener(net::TcpListener);

impl Listener {
    pub(crate) async fn bind(mut address: SocketAddr) -> io::Result<Listener> {
        address.set_port(with_current_state(|machine| {
            process_port(address.port(), machine.processes)
        }));
        net::TcpListener::bind(address).await.map(Listener)
    }
}

/// Accepts connections and closes them at once, as a port forwarder does while its server is down.
pub async fn accept_and_close(address: SocketAddr) {
    let listener = Listener::bind(address).await.expect("the server is down");
    loop {
        drop(listener.accept().await);
    }
}

impl TcpListener for Listener {
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn TcpStream>, SocketAddr)>> {
        Box::pin(async {
            let (stream, address) = self.0.accept().await?;
            Ok((Box::new(Stream(stream)) as _, address))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        let mut address = self.0.local_addr()?;
        address.set_port(public_port(address.port()));
        Ok(address)
    }
}

/// A connection of the simulated network.
pub(crate) struct Stream(pub(super) net::TcpStream);

impl TcpStream for Stream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    fn prepare(&self) -> io::Result<()> {
        self.0.set_nodelay(true)
    }

    fn into_halves(self: Box<Self>) -> (ReadHalf, WriteHalf) {
        let addresses = (self.0.local_addr(), self.0.peer_addr());
        let (reader, writer) = self.0.into_split();
        let mut writer: WriteHalf = Box::new(writer);
        if let Some(intercept) = with_current_state(|machine| machine.interceptor.clone())
            && let (Ok(mut local), Ok(remote)) = addresses
        {
            local.set_port(public_port(local.port()));
            writer = intercept(writer, local, remote);
        }
        (Box::new(reader), Box::new(FrameChecker::new(writer)))
    }

    fn into_duplex(self: Box<Self>) -> Box<dyn Duplex> {
        Box::new(self.0)
    }
}

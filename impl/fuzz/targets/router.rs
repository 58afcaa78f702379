//! A router between a client and nodes that send anything.

use katakv::Address;
use katakv::client::ClientOptions;
use katakv::security::SecuritySettings;
use katakv_server::router::{ConnectionBounds, Router, RouterConfig};
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::time::timeout;

/// The nodes never answer most inputs. So the router gives up soon, and nobody waits for it much longer.
const ROUTER_TIMEOUT: Duration = Duration::from_millis(5);
const CLIENT_TIMEOUT: Duration = Duration::from_millis(20);

/// The first two bytes, little-endian, say how many of the others the client sends. A node sends the rest to
/// each client that connects.
pub fn router(input: &[u8]) {
    serve(input, |router| router.addresses().expect("it listens").remove(0));
}

/// The same with a client of Redis.
pub fn redis(input: &[u8]) {
    let address_of = |router: &Router| {
        router
            .redis_address()
            .expect("it listens")
            .expect("it is configured")
    };
    serve(input, address_of);
}

fn serve(input: &[u8], address_of: fn(&Router) -> Address) {
    let Some((length, rest)) = input.split_first_chunk() else {
        return;
    };
    let length = usize::from(u16::from_le_bytes(*length)).min(rest.len());
    let (request, reply) = rest.split_at(length);
    let runtime = Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let listen = Address::from(SocketAddr::from(([127, 0, 0, 1], 0)));
        let node = TcpListener::bind("0.0.0.0:0").await.expect("a free port");
        let port = node.local_addr().expect("it is bound").port();
        // It is each of the three nodes.
        let nodes = [1, 2, 3].map(|last| SocketAddr::from(([127, 0, 0, last], port)));
        let options = ClientOptions {
            timeout: ROUTER_TIMEOUT,
            ..ClientOptions::default()
        };
        let router = Router::bind(RouterConfig {
            listen: vec![listen.clone()],
            redis: Some(listen),
            http: None,
            nodes: nodes.into(),
            options,
            security: SecuritySettings::default(),
            connections: ConnectionBounds::default(),
        })
        .await
        .expect("a free port");
        let router_address = address_of(&router).to_string();
        let routing = tokio::spawn(router.run(pending()));
        let reply = reply.to_vec();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = node.accept().await {
                let reply = reply.clone();
                tokio::spawn(async move {
                    // The router may close the connection at any time.
                    let _ = stream.write_all(&reply).await;
                    let _ = stream.read_to_end(&mut Vec::new()).await;
                });
            }
        });
        let mut client = TcpStream::connect(&router_address)
            .await
            .expect("the router listens");
        let _ = client.write_all(request).await;
        let _ = timeout(CLIENT_TIMEOUT, client.read_to_end(&mut Vec::new())).await;
        TcpStream::connect(&router_address)
            .await
            .expect("the router still listens");
        assert!(!routing.is_finished(), "the router has ended");
    });
}

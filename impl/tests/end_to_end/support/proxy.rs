//! A proxy between clients and a node.

use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Starts a proxy for the node at `node`. It ends when `tasks` is dropped. `pass_on` gets each client's
/// connection and one to the node.
pub async fn proxy<F>(
    node: SocketAddr,
    tasks: &mut JoinSet<()>,
    pass_on: impl Fn(TcpStream, TcpStream) -> F + Send + Sync + 'static,
) -> SocketAddr
where
    F: Future<Output = ()> + Send + 'static,
{
    let pass_on = Arc::new(pass_on);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = listener.accept().await {
            let pass_on = Arc::clone(&pass_on);
            connections.spawn(async move {
                // If the node is down, the client's connection closes, too.
                if let Ok(server) = TcpStream::connect(node).await {
                    pass_on(client, server).await;
                }
            });
        }
    });
    address
}

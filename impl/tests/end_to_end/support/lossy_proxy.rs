//! A proxy that drops acknowledgements. To a client it looks like a node that crashed right after it applied
//! the write.

use crate::support::proxy::proxy;
use katakv_core::Reply;
use katakv_wire::wire::{ClientReply, Response, ServerFrame, frame};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// How many acknowledgements will be dropped, and how many were.
#[derive(Debug, Default)]
pub struct DroppedReplies {
    pub due: AtomicUsize,
    pub lost: AtomicUsize,
}

/// Starts a proxy for the node at `node`. It ends when `tasks` is dropped.
pub async fn lossy_proxy(
    node: SocketAddr,
    dropped: Arc<DroppedReplies>,
    tasks: &mut JoinSet<()>,
) -> SocketAddr {
    proxy(node, tasks, move |client, server| {
        let dropped = dropped.clone();
        async move { pass_on(client, server, &dropped).await }
    })
    .await
}

/// Passes everything on until either end closes. Closes the connection instead of passing on an
/// acknowledgement that is due.
async fn pass_on(client: TcpStream, server: TcpStream, dropped: &DroppedReplies) {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = server.into_split();
    let replies = async {
        while let Ok(Some(reply)) = frame::read::<ServerFrame>(&mut from_server).await {
            if let ClientReply::Partition(Response {
                reply: Reply::Written { .. },
                ..
            }) = reply.reply
                && dropped
                    .due
                    .try_update(SeqCst, SeqCst, |due| due.checked_sub(1))
                    .is_ok()
            {
                dropped.lost.fetch_add(1, SeqCst);
                return;
            }
            let mut bytes = Vec::new();
            frame::encode(&mut bytes, &reply);
            if to_client.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        _ = tokio::io::copy(&mut from_client, &mut to_server) => {}
        () = replies => {}
    }
}

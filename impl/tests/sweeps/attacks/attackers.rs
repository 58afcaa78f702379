//! What attackers do. Each function returns their connections; dropping them ends the attack.

use katakv_core::RequestBody;
use katakv_wire::wire::{ClientFrame, ClientRequest, Hello, frame};
use std::net::SocketAddr;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};

/// Where they connect from.
const ADDRESS: &str = "127.0.0.66:0";

/// How many requests each connection sends at once.
const REQUESTS: u64 = 1024;

/// The length of the requests that are announced.
const ANNOUNCED_BYTES: u32 = 2_000_000;

async fn connect(address: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(ADDRESS.parse().unwrap()).unwrap();
    socket.connect(address).await.unwrap()
}

/// Opens `count` connections, and sends `bytes` on each. The server may refuse them, and close.
async fn send(address: SocketAddr, count: usize, bytes: &[u8]) -> Vec<TcpStream> {
    let mut streams = Vec::new();
    for _ in 0..count {
        let mut stream = connect(address).await;
        let _ = stream.write_all(bytes).await;
        streams.push(stream);
    }
    streams
}

fn hello() -> Vec<u8> {
    let mut bytes = Vec::new();
    frame::encode(&mut bytes, &Hello::Client);
    bytes
}

/// Asks for `key` again and again, and reads no reply. Every other connection reads linearizably.
pub async fn leave_replies_unread(address: SocketAddr, key: &str, count: usize) -> Vec<TcpStream> {
    let requests = |body: RequestBody| {
        let mut bytes = hello();
        for id in 0..REQUESTS {
            let request = ClientRequest::for_key(key.as_bytes(), body.clone());
            frame::encode(
                &mut bytes,
                &ClientFrame {
                    id,
                    cluster: None,
                    token: None,
                    request,
                    span: None,
                },
            );
        }
        bytes
    };
    let stale = requests(RequestBody::StaleRead { key: key.into() });
    let linearizable = requests(RequestBody::LinearizableRead { key: key.into() });
    let mut streams = send(address, count.div_ceil(2), &stale).await;
    streams.extend(send(address, count / 2, &linearizable).await);
    streams
}

/// Begins a large request, and sends no more than its first bytes.
pub async fn announce_requests(address: SocketAddr, count: usize) -> Vec<TcpStream> {
    let begun = [&hello()[..], &ANNOUNCED_BYTES.to_le_bytes(), &[frame::VERSION, 0]].concat();
    send(address, count, &begun).await
}

/// Says hello, and nothing else.
pub async fn connect_and_stay(address: SocketAddr, count: usize) -> Vec<TcpStream> {
    send(address, count, &hello()).await
}

/// Does not even say hello.
pub async fn send_nothing(address: SocketAddr, count: usize) -> Vec<TcpStream> {
    send(address, count, &[]).await
}

//! A client that sends and receives frames, and the requests and replies of most tests.

use super::{CLUSTER, guarded};
use katakv_core::{AckLevel, EntryId, Op, Partition, Reply, RequestBody};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, Hello, Response, ServerFrame, Status, Wait, frame,
};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

pub(super) struct Client {
    pub(super) stream: BufReader<TcpStream>,
    last_id: u64,
}

impl Client {
    pub(super) async fn connect(addr: SocketAddr) -> Client {
        let mut client = Client {
            stream: connect(addr).await,
            last_id: 0,
        };
        client.send(&Hello::Client).await;
        client
    }

    pub(super) async fn send<T: serde::Serialize>(&mut self, value: &T) {
        self.stream.get_mut().write_all(&framed(value)).await.unwrap();
    }

    pub(super) async fn receive(&mut self) -> ServerFrame {
        let received = guarded(frame::read(&mut self.stream)).await;
        received.unwrap().expect("a reply")
    }

    pub(super) async fn send_request(&mut self, id: u64, request: ClientRequest) {
        let cluster = Some(CLUSTER);
        self.send(&ClientFrame {
            id,
            cluster,
            token: None,
            request,
            span: None,
        })
        .await;
    }

    pub(super) async fn ask(&mut self, request: ClientRequest) -> ClientReply {
        self.last_id += 1;
        let id = self.last_id;
        self.send_request(id, request).await;
        let ServerFrame { id: answered, reply } = self.receive().await;
        assert_eq!(answered, id);
        reply
    }

    pub(super) async fn status(&mut self) -> Status {
        match self.ask(ClientRequest::Status).await {
            ClientReply::Status(status) => status,
            other => panic!("{other:?}"),
        }
    }

    pub(super) async fn protocol(&mut self, request: ClientRequest) -> Reply {
        protocol(self.ask(request).await)
    }

    pub(super) async fn put(&mut self, key: &str, value: &str, level: AckLevel) -> Reply {
        self.protocol(write(put(key, value), level)).await
    }

    pub(super) async fn get(&mut self, key: &str, seen: EntryId, wait_ms: u32) -> Reply {
        self.protocol(read(key, seen, wait_ms)).await
    }
}

pub(super) fn put(key: &str, value: &str) -> Op {
    let (key, value) = (key.into(), value.into());
    Op::Put { key, value }
}

pub(super) fn delete(key: &str) -> Op {
    Op::Delete { key: key.into() }
}

pub(super) fn write(op: Op, level: AckLevel) -> ClientRequest {
    let key = op.key().clone();
    ClientRequest::for_key(&key, RequestBody::Write { op, level })
}

pub(super) fn read(key: &str, seen: EntryId, wait_ms: u32) -> ClientRequest {
    let (partition, key) = (Partition::of_key(key.as_bytes()), key.into());
    ClientRequest::Partition {
        partition,
        body: RequestBody::Read { key, seen },
        wait: Wait::UpTo(wait_ms),
    }
}

/// The protocol's reply.
pub(super) fn protocol(reply: ClientReply) -> Reply {
    match reply {
        ClientReply::Partition(Response {
            cluster: CLUSTER,
            bootstrap: None,
            reply,
            ..
        }) => reply,
        other => panic!("{other:?}"),
    }
}

pub(super) fn written(reply: Reply) -> (EntryId, u8) {
    match reply {
        Reply::Written { at, copies, .. } => (at, copies),
        other => panic!("{other:?}"),
    }
}

pub(super) fn value(reply: Reply) -> Option<String> {
    match reply {
        Reply::Value { value, .. } => value.map(|value| value.to_string()),
        other => panic!("{other:?}"),
    }
}

pub(super) fn framed<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    frame::encode(&mut bytes, value);
    bytes
}

pub(super) async fn connect(addr: SocketAddr) -> BufReader<TcpStream> {
    BufReader::new(TcpStream::connect(addr).await.unwrap())
}

/// Resolves when the node has closed the connection, whatever it sends before.
pub(super) async fn closed(stream: &mut BufReader<TcpStream>) {
    // A reset closes it, too.
    let _ = guarded(stream.read_to_end(&mut Vec::new())).await;
}

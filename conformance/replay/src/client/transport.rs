//! An in-memory network with a real router on it. A request to any node arrives at the harness.

use katakv_client::client::{Client, ClientOptions};
use katakv_core::{EntryId, Epoch, Index, NodeId, Outcome, Partition, Reply, RequestBody};
use katakv_platform::tcp::{BoxFuture, Duplex, ReadHalf, TcpListener, TcpStream, WriteHalf};
use katakv_platform::{DiskWork, Platform, Sizes};
use katakv_server::router::{Router, RouterConfig};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, ClusterId, Error, Hello, Response, ServerFrame, frame,
};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::Mutex;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

const CLUSTER: ClusterId = ClusterId(1);

/// The deadline of a client operation, in simulated time. It is long enough for several attempts at every
/// replica to time out.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(300);

/// A request that the router has sent to a node. The node stays silent unless the harness answers.
pub(super) struct Attempt {
    pub node: NodeId,
    pub partition: Partition,
    /// The request, in the form that the model's client uses.
    pub body: RequestBody,
    id: u64,
    connection: UnboundedSender<ServerFrame>,
}

impl Attempt {
    pub fn reply(&self, reply: Reply) {
        self.send(ClientReply::Partition(Response {
            cluster: CLUSTER,
            bootstrap: None,
            node: self.node,
            reply,
        }));
    }

    /// Answers with an error after which neither router nor client tries again.
    pub fn reject(&self) {
        self.send(ClientReply::Failed(Error::Invalid("cancelled".to_owned())));
    }

    fn send(&self, reply: ClientReply) {
        // Sending fails if the router has closed the connection. Ignore that error: the router's next action
        // is compared with the model's anyway.
        let _ = self.connection.send(ServerFrame { id: self.id, reply });
    }
}

/// Runs `work` on the in-memory network. The clock advances only when every task waits.
pub(super) fn run<T>(work: impl Future<Output = T>) -> T {
    RNG.set(SmallRng::seed_from_u64(0));
    katakv_platform::enter(&InMemory, || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build();
        runtime
            .expect("a runtime without IO needs no resources")
            .block_on(work)
    })
}

/// Starts a router. Returns a client of it, and the requests that the router sends to nodes.
pub(super) async fn start() -> (Client, UnboundedReceiver<Attempt>) {
    let [router, nodes @ ..] = [1, 2, 3, 4].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let (to_harness, attempts) = unbounded_channel();
    for (node, address) in (0..).map(NodeId).zip(nodes) {
        let listener = Listener::bind(address);
        let to_harness = to_harness.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(node, stream, to_harness.clone()));
            }
        });
    }
    let options = ClientOptions {
        timeout: OPERATION_TIMEOUT,
        ..ClientOptions::default()
    };
    let config = RouterConfig {
        listen: vec![router.into()],
        redis: None,
        http: None,
        nodes: nodes.into(),
        options,
        connections: Default::default(),
        security: Default::default(),
    };
    let bound = Router::bind(config).await.expect("the configuration is valid");
    tokio::spawn(bound.with_cluster_id(CLUSTER).run(pending()));
    let client = Client::with_router(router.into(), options);
    (client.with_cluster_id(CLUSTER), attempts)
}

/// Serves one of the router's connections to `node`.
async fn serve(node: NodeId, stream: Box<dyn TcpStream>, to_harness: UnboundedSender<Attempt>) {
    let (mut reader, mut writer) = stream.into_halves();
    let Ok(Some(Hello::Client)) = frame::read(&mut reader).await else {
        return;
    };
    let (connection, mut replies) = unbounded_channel::<ServerFrame>();
    tokio::spawn(async move {
        while let Some(reply) = replies.recv().await {
            let mut bytes = Vec::new();
            frame::encode(&mut bytes, &reply);
            writer.write_all(&bytes).await?;
        }
        io::Result::Ok(())
    });
    while let Ok(Some(ClientFrame { id, request, .. })) = frame::read(&mut reader).await {
        // The router's questions about elections and health stay unanswered: it must work without them.
        let ClientRequest::Partition { partition, body, .. } = request else {
            continue;
        };
        let attempt = Attempt {
            node,
            partition,
            body: without_write_id(body),
            id,
            connection: connection.clone(),
        };
        if attempt.body == RequestBody::Register {
            attempt.reply(Reply::Written {
                at: EntryId::new(Epoch(1), Index(1)),
                copies: 2,
                outcome: Outcome::Done,
            });
        } else if to_harness.send(attempt).is_err() {
            return;
        }
    }
}

/// Strips the write id from a request, so that only a write's operation and level are compared. The real
/// client numbers its writes to retry them safely. The model's client actor does not: separate scopes check
/// retries.
fn without_write_id(body: RequestBody) -> RequestBody {
    if let Some(transaction) = body.transaction()
        && let Some(level) = body.write_level()
        && let ([], [op]) = (&transaction.conditions[..], &transaction.ops[..])
    {
        return RequestBody::Write {
            op: op.clone(),
            level,
        };
    }
    body
}

thread_local! {
    /// Where the connections to each address go. Each thread has its own network.
    static LISTENERS: RefCell<BTreeMap<SocketAddr, UnboundedSender<Stream>>> = RefCell::default();
    static RNG: RefCell<SmallRng> = RefCell::new(SmallRng::seed_from_u64(0));
}

struct InMemory;

impl Platform for InMemory {
    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn TcpStream>>> {
        let (near, far) = tokio::io::duplex(1 << 16);
        let sent =
            LISTENERS.with_borrow(|listeners| listeners.get(&address)?.send(Stream(far, address)).ok());
        Box::pin(ready(match sent {
            Some(()) => Ok(Box::new(Stream(near, SocketAddr::new(address.ip(), 0))) as _),
            None => Err(io::ErrorKind::ConnectionRefused.into()),
        }))
    }

    fn bind(&self, addresses: Vec<SocketAddr>) -> BoxFuture<'static, io::Result<Box<dyn TcpListener>>> {
        Box::pin(ready(Ok(Box::new(Listener::bind(addresses[0])) as _)))
    }

    fn with_rng(&self, draw: &mut dyn FnMut(&mut dyn Rng)) {
        RNG.with_borrow_mut(|rng| draw(rng));
    }

    fn unix_time(&self) -> Duration {
        Duration::ZERO
    }

    fn has_threads(&self) -> bool {
        false
    }

    fn disk_latency(&self, _: DiskWork) -> Option<Duration> {
        None
    }

    fn sizes(&self) -> &'static Sizes {
        &Sizes::REAL
    }
}

#[derive(Debug)]
struct Listener(Mutex<UnboundedReceiver<Stream>>, SocketAddr);

impl Listener {
    fn bind(address: SocketAddr) -> Listener {
        let (sender, connections) = unbounded_channel();
        LISTENERS.with_borrow_mut(|listeners| listeners.insert(address, sender));
        Listener(Mutex::new(connections), address)
    }
}

impl TcpListener for Listener {
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn TcpStream>, SocketAddr)>> {
        Box::pin(async {
            let stream = self.0.lock().await.recv().await;
            Ok((Box::new(stream.ok_or(io::ErrorKind::NotConnected)?) as _, self.1))
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.1)
    }
}

/// One end of a connection, and its address.
struct Stream(DuplexStream, SocketAddr);

impl TcpStream for Stream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.1)
    }

    fn prepare(&self) -> io::Result<()> {
        Ok(())
    }

    fn into_halves(self: Box<Self>) -> (ReadHalf, WriteHalf) {
        let (reader, writer) = tokio::io::split(self.0);
        (Box::new(reader), Box::new(writer))
    }

    fn into_duplex(self: Box<Self>) -> Box<dyn Duplex> {
        Box::new(self.0)
    }
}

//! One TCP connection to a node or a router, with many requests in flight. Replies are matched by number.
//!
//! Each [`CallError`] says whether the request can have reached the other end. A request whose bytes were
//! never written to the socket was certainly not executed. The outcome of any other failed request is
//! unknown.

pub mod attempts;
pub mod backoff;
pub mod calls;
pub mod endpoint;
pub mod versions;

use crate::Address;
use crate::connection::calls::{Call, CallError, PendingCalls};
use crate::security::{Credentials, Holder};
use crate::span::Span;
use crate::stream::{self, ReadHalf, Socket, WriteHalf};
use crate::timeout::Timeout;
use crate::wire::frame::{self, FRAME_BYTES_MAX, FrameError};
use crate::wire::{AccessToken, ClientFrame, ClientReply, ClientRequest, ClusterId, Hello, ServerFrame};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::task::AbortHandle;

/// How many requests one connection has in flight. Further ones wait.
pub const IN_FLIGHT_MAX: usize = 128;

/// How long [`Connection::open`] may take to look up a name, and then to connect.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// The size of the buffer for reading replies.
const READ_BYTES: usize = 16 << 10;

/// Once a write has this many bytes, further requests wait for the next write.
const WRITE_BYTES: usize = 64 << 10;

/// A connection. Dropping it closes it; calls that wait for an answer then fail as [`CallError::Broken`].
#[derive(Debug)]
pub struct Connection {
    calls: Arc<PendingCalls>,
    tasks: [AbortHandle; 2],
}

impl Connection {
    /// Connects to `address`, without encryption.
    pub async fn open(address: impl Into<Address>) -> Result<Connection, CallError> {
        let within = Timeout::of(2 * CONNECT_TIMEOUT).or_silence(CONNECT_TIMEOUT);
        let socket = Socket::connect(&address.into(), within).await;
        Ok(Connection::from_stream(
            establish_stream(socket, None, within).await?,
            0,
        ))
    }

    /// Starts a connection over an open stream. Its first request has the id `first_id`.
    fn from_stream((from, to): (ReadHalf, WriteHalf), first_id: u64) -> Connection {
        let mut hello = Vec::new();
        frame::encode(&mut hello, &Hello::Client);
        let calls = Arc::new(PendingCalls::beginning_at(first_id));
        let writer = tokio::spawn(write_requests(to, hello, calls.clone())).abort_handle();
        let reader = tokio::spawn({
            let calls = calls.clone();
            let writer = writer.clone();
            async move {
                read_replies(from, calls).await;
                // No reply can arrive any more, so this end closes, too.
                writer.abort();
            }
        });
        let reader = reader.abort_handle();
        Connection {
            calls,
            tasks: [reader, writer],
        }
    }

    /// Sends `request`, and waits at most `within` for the reply. `cluster` is the cluster that the request
    /// is for, if known.
    pub async fn call(
        &self,
        cluster: Option<ClusterId>,
        request: ClientRequest,
        within: Duration,
    ) -> Result<ClientReply, CallError> {
        send(self.calls.begin(), (cluster, None), request, Timeout::of(within)).await
    }

    /// Whether the connection can still be used.
    pub fn is_open(&self) -> bool {
        self.calls.is_open()
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // Abort the writer, too: the other end may be alive and never read, and then a write to it never
        // ends.
        self.tasks.iter().for_each(AbortHandle::abort);
        self.calls.fail("closed by this end");
    }
}

/// Turns the result of a connection attempt into a stream, without sending a request. With `security`,
/// performs the TLS handshake, and checks that the peer's certificate is that of the given `Holder`.
async fn establish_stream(
    socket: io::Result<Socket>,
    security: Option<&(Credentials, Holder)>,
    within: Timeout,
) -> Result<(ReadHalf, WriteHalf), CallError> {
    let unreachable = |why: io::Error| match why.downcast::<stream::Unresolved>() {
        Ok(why) => CallError::Unresolved(why.to_string()),
        Err(why) => CallError::Unreachable(why.to_string()),
    };
    stream::connect(socket.map_err(unreachable)?, security, within)
        .await
        .map_err(unreachable)
}

/// Sends `request` with `call`, for a cluster and with an access token. Waits for the reply.
async fn send(
    call: Call,
    (cluster, token): (Option<ClusterId>, Option<AccessToken>),
    request: ClientRequest,
    within: Timeout,
) -> Result<ClientReply, CallError> {
    let span = match request {
        ClientRequest::Partition { .. } => Span::here("request"),
        _ => Span::default(),
    };
    let mut frame = Vec::new();
    frame::encode(
        &mut frame,
        &ClientFrame {
            id: call.id,
            cluster,
            token,
            request,
            span: span.as_parent(),
        },
    );
    match frame.len() - size_of::<u32>() {
        bytes if bytes > FRAME_BYTES_MAX => Err(CallError::TooLarge { bytes }),
        _ => call.send(frame, within).await,
    }
}

async fn read_replies(from: ReadHalf, calls: Arc<PendingCalls>) {
    // One system call reads several replies.
    let mut from = BufReader::with_capacity(READ_BYTES, calls.inflow.watch(from));
    loop {
        let read = match calls.inflow.next_frame(&mut from).await {
            Ok(true) => frame::read_buffered::<ServerFrame>(&mut from).await,
            ended => ended.map(|_| None).map_err(FrameError::Io),
        };
        let why = match read {
            Ok(Some(ServerFrame {
                reply: ClientReply::GoAway,
                ..
            })) => return calls.reject_all("the other end is stopping"),
            Ok(Some(frame)) => match calls.deliver_reply(frame) {
                Ok(()) => continue,
                Err(why) => why,
            },
            Ok(None) => "closed by the other end".to_owned(),
            Err(FrameError::Io(error)) if stream::is_certificate_rejected(&error) => {
                return calls.reject_all(&format!(
                    "the other end does not accept this certificate: {error}"
                ));
            }
            Err(error @ FrameError::Tls) => return calls.reject_all(&error.to_string()),
            Err(FrameError::Io(error)) => error.to_string(),
            Err(error) => format!("it carried something else than answers: {error}"),
        };
        return calls.fail(&why);
    }
}

async fn write_requests(mut to: WriteHalf, hello: Vec<u8>, calls: Arc<PendingCalls>) {
    let mut frames = hello;
    loop {
        if let Err(error) = to.write_all(&frames).await {
            return calls.fail(&error.to_string());
        }
        drop(frames);
        if calls.wait_for_request().await {
            // Other tasks use this connection, too. Those that are ready go first, and their requests share this write.
            tokio::task::yield_now().await;
        }
        frames = calls.take_frames(WRITE_BYTES);
    }
}

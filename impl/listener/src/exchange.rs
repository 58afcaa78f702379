//! Serves a client's connection to a node or a router, after the hello. Requests come in and replies go out,
//! in any order.

use super::bounds;
use super::capacity::budget::Share;
use super::capacity::{Capacity, Place};
use super::handle::ConnectionHandle;
use super::replies::{self, Permits, ProgressSender, Replies, ReplyPermit};
use crate::error::ConnectionError;
use katakv_codec as codec;
use katakv_platform::wait::{self, seldom};
use katakv_wire::stream::{ReadHalf, WriteHalf};
use katakv_wire::wire::frame::{self, FrameError};
use katakv_wire::wire::{ClientFrame, ClientReply, ServerFrame, progress};
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// The reading half of a connection.
pub type Reader = BufReader<ReadHalf>;

/// The size of the read buffer.
pub const READ_BYTES: usize = 64 << 10;
/// Queued replies are gathered into one write until it has this many bytes. The rest wait for the next write.
pub const WRITE_BYTES: usize = 256 << 10;
/// How often a busy connection says that it makes progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Answers the requests of a client.
pub trait Service: Sync {
    /// How many requests of one connection may be in flight, with the replies that are not sent yet. Further
    /// ones are not read.
    const IN_FLIGHT_MAX: usize;

    /// Starts to answer a request. `memory` is a large request's share of the memory budget. Slow work is
    /// spawned into `tasks`, which end with the connection.
    fn handle(&self, frame: ClientFrame, memory: Vec<Share>, reply: ReplyPermit, tasks: &mut JoinSet<()>);

    /// Resolves when connections have to end.
    fn closing(&self) -> impl Future<Output = ()> + Send;

    /// Resolves when all requests that wait for their replies have made progress.
    fn progress(&self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }
}

/// Serves a client until it closes the connection, or sends something that ends it.
pub async fn serve<S: Service>(
    (mut reader, writer): (Reader, WriteHalf),
    connection: &Arc<ConnectionHandle>,
    place: Place,
    capacity: &Capacity,
    service: &S,
) -> Result<(), ConnectionError> {
    let place = match place {
        Place::Taken(place) => place,
        // No slot is free. The requests that the client sent together with its hello are not executed.
        Place::Arriving(share) => {
            // Free the arrival slot, so that other connections can arrive while this one leaves.
            let leaving = capacity.places.last_reply_permit();
            drop(share);
            if leaving.is_some() {
                send_go_away(reader, writer, service).await?;
            }
            return Err(ConnectionError::TooManyConnections);
        }
    };
    let (permits, replies) = replies::queue(S::IN_FLIGHT_MAX, connection, &capacity.unread_replies);
    let mut tasks = JoinSet::new();
    let writing = write(writer, replies, service);
    tokio::pin!(writing);
    let mut leaving = None;
    let signs = permits.progress_sender();
    let sends_go_away = tokio::select! {
        biased;
        read = read(&mut reader, permits, (connection, &place), capacity, service, &mut tasks) => {
            read.map(|()| false)?
        }
        // A partly read request is not executed.
        () = seldom(service.closing()) => true,
        closed = seldom(connection.closing()) => {
            leaving = capacity.places.last_reply_permit();
            if !matches!(closed, ConnectionError::Idle) || leaving.is_none() {
                return Err(closed);
            }
            true
        }
        never = seldom(send_progress_signs(signs, connection, service)) => match never {},
        written = &mut writing => return written.map(drop),
    };
    // No more requests are read. Replies may still be due.
    let written = tokio::select! {
        biased;
        written = timeout(bounds::REPLY_TIMEOUT, writing) => written,
        closed = connection.closing(), if leaving.is_none() => return Err(closed),
        stalled = connection.stalled() => return Err(stalled),
    };
    let ended = match written {
        Ok(Ok(writer)) if sends_go_away => send_go_away(reader, writer, service).await,
        Ok(written) => written.map(drop),
        Err(_) => Ok(()),
    };
    drop(leaving);
    ended
}

/// Tells the client whenever its requests make progress: while they arrive slowly, and when the service says so.
async fn send_progress_signs(
    signs: ProgressSender,
    connection: &ConnectionHandle,
    service: &impl Service,
) -> Infallible {
    loop {
        tokio::select! {
            biased;
            () = connection.inflow.backlog() => signs.send(),
            () = service.progress() => signs.send_if_awaited(),
        }
    }
}

/// Sends `GoAway` once every request is answered. So the client knows that nothing else was executed, and
/// asks another node, or connects again.
async fn send_go_away(
    mut reader: Reader,
    mut writer: WriteHalf,
    service: &impl Service,
) -> Result<(), ConnectionError> {
    let mut buffer = Vec::new();
    let reply = ClientReply::GoAway;
    frame::encode(&mut buffer, &ServerFrame { id: 0, reply });
    // The client closes the connection when it has read the `GoAway`. If this end closed first, while the
    // client still sends, the system would reset the connection, and the `GoAway` might be lost.
    let said = async {
        writer.write_all(&buffer).await?;
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
    };
    match wait_for_client(bounds::GO_AWAY_TIMEOUT, service, said).await {
        Some(said) => Ok(said.map(drop)?),
        None => Ok(()),
    }
}

/// Waits for `done`, which only the client can hold up. Returns `None` after `most`, or after a short wait
/// once the server stops.
async fn wait_for_client<T>(
    most: Duration,
    service: &impl Service,
    done: impl Future<Output = T>,
) -> Option<T> {
    let patience = async {
        service.closing().await;
        sleep(bounds::STOP_PATIENCE).await;
    };
    let done = pin!(done);
    tokio::select! {
        biased;
        done = wait::timeout(most, done) => done.ok(),
        () = patience => None,
    }
}

async fn read(
    reader: &mut Reader,
    mut permits: Permits,
    (connection, place): (&Arc<ConnectionHandle>, &Share),
    capacity: &Capacity,
    service: &impl Service,
    tasks: &mut JoinSet<()>,
) -> Result<(), ConnectionError> {
    let mut last_progress = Instant::now();
    // Resetting one timer costs less than creating one for each request.
    let mut idle = pin!(sleep(capacity.idle_timeout));
    loop {
        permits.wait_for_room().await;
        if reader.buffer().is_empty() {
            idle.as_mut().reset(Instant::now() + capacity.idle_timeout);
            tokio::select! {
                biased;
                arrived = connection.inflow.next_frame(reader) => arrived?,
                () = &mut idle => return Err(ConnectionError::Idle),
            };
        }
        let Some((frame, memory)) = read_request(reader, &mut permits, connection, capacity).await? else {
            return Ok(());
        };
        if last_progress.elapsed() >= PROGRESS_INTERVAL {
            place.progress();
            last_progress = Instant::now();
        }
        while !tasks.is_empty() && tasks.try_join_next().is_some() {}
        let reply = permits.take(frame.id);
        service.handle(frame, memory, reply, tasks);
    }
}

/// The bytes of a request. They take memory from the budget as they arrive.
#[derive(Default)]
pub struct Incoming {
    pub bytes: Vec<u8>,
    pub memory: Vec<Share>,
}

impl Incoming {
    /// Reads `length` more bytes.
    pub async fn read(
        &mut self,
        reader: &mut Reader,
        length: usize,
        connection: &Arc<ConnectionHandle>,
        capacity: &Capacity,
    ) -> Result<(), ConnectionError> {
        let end = self.bytes.len() + length;
        while self.bytes.len() < end {
            let until_next_part = bounds::FRAME_PART_BYTES - self.bytes.len() % bounds::FRAME_PART_BYTES;
            let part = until_next_part.min(end - self.bytes.len());
            if self.bytes.len() + part > bounds::FRAME_PART_BYTES {
                self.take(part, connection, capacity).await;
            }
            frame::read_part(reader, &mut self.bytes, part).await?;
            if let Some(share) = self.memory.last() {
                share.progress();
            }
        }
        Ok(())
    }

    /// Waits until the budget has room for `bytes`, and takes them.
    pub async fn take(&mut self, bytes: usize, connection: &Arc<ConnectionHandle>, capacity: &Capacity) {
        loop {
            if let Some(share) = capacity.incomplete_requests.take(connection, bytes) {
                return self.memory.push(share);
            }
            tokio::time::sleep(bounds::ROOM_CHECK_INTERVAL).await;
        }
    }
}

/// Reads the next request, and takes the memory for it.
async fn read_request(
    reader: &mut Reader,
    permits: &mut Permits,
    connection: &Arc<ConnectionHandle>,
    capacity: &Capacity,
) -> Result<Option<(ClientFrame, Vec<Share>)>, ConnectionError> {
    // Most requests have arrived as a whole, and are too small to take memory from the budget.
    if let Some(frame) = frame::decode_buffered(reader, bounds::FRAME_PART_BYTES) {
        return Ok(Some((frame.map_err(FrameError::Decode)?, Vec::new())));
    }
    let request = async {
        let length = frame::read_length(reader, bounds::CLIENT_FRAME_BYTES_MAX).await?;
        let Some(length) = length else { return Ok(None) };
        let mut incoming = Incoming::default();
        // Read the id first: it says whether the client wants signs of progress while the rest arrives.
        let id_bytes = progress::ID_BYTES.min(length);
        incoming.read(reader, id_bytes, connection, capacity).await?;
        if let Ok(id) = codec::decode(&incoming.bytes) {
            permits.note_id(id);
        }
        incoming
            .read(reader, length - id_bytes, connection, capacity)
            .await?;
        let frame = codec::decode(&incoming.bytes).map_err(FrameError::Decode)?;
        Ok::<_, ConnectionError>(Some((frame, incoming.memory)))
    };
    let request = timeout(bounds::FRAME_TIMEOUT, request).await;
    request.map_err(|_| ConnectionError::IncompleteFrame)?
}

/// Sends the replies. Returns the writer when every request has been answered, and no more can come.
async fn write(
    mut writer: WriteHalf,
    mut replies: Replies,
    service: &impl Service,
) -> Result<WriteHalf, ConnectionError> {
    let mut buffer = Vec::new();
    let mut memory = Vec::new();
    while let Some(first) = replies.next().await {
        // Send all replies that are already queued in the same write.
        let mut next = Some(first);
        while let Some(reply) = next {
            frame::encode(&mut buffer, &reply.frame);
            memory.extend(reply.memory);
            next = (buffer.len() < WRITE_BYTES).then(|| replies.try_next()).flatten();
        }
        wait_for_client(bounds::WRITE_TIMEOUT, service, writer.write_all(&buffer))
            .await
            .ok_or(ConnectionError::WriteTimeout)??;
        memory.iter().for_each(Share::progress);
        memory.clear();
        frame::clear(&mut buffer);
    }
    Ok(writer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::ConnectionBounds;
    use crate::capacity::counters::BoundCounters;
    use katakv_wire::wire::ClientRequest;
    use std::io::Cursor;

    #[tokio::test]
    async fn a_large_request_takes_memory_from_the_budget_and_a_small_one_does_not() {
        let connection = Arc::new(ConnectionHandle::new(([10, 0, 0, 1], 1).into()));
        let capacity = Capacity::new(ConnectionBounds::default(), BoundCounters::default());
        for (length, is_large) in [
            (bounds::FRAME_PART_BYTES, false),
            (bounds::FRAME_PART_BYTES + 1, true),
        ] {
            let mut reader = Reader::new(Box::new(Cursor::new(vec![7; length])));
            let mut incoming = Incoming::default();
            incoming
                .read(&mut reader, length, &connection, &capacity)
                .await
                .unwrap();
            assert_eq!(
                (incoming.bytes.len(), !incoming.memory.is_empty()),
                (length, is_large)
            );
        }
    }

    /// Answers nothing, on a task of its own, as a router does.
    struct Spawns;

    impl Service for Spawns {
        const IN_FLIGHT_MAX: usize = 1;

        fn handle(&self, _: ClientFrame, _: Vec<Share>, reply: ReplyPermit, tasks: &mut JoinSet<()>) {
            tasks.spawn(async move { drop(reply) });
        }

        fn closing(&self) -> impl Future<Output = ()> + Send {
            std::future::pending()
        }
    }

    fn request(id: u64) -> Vec<u8> {
        let (mut bytes, request) = (Vec::new(), ClientRequest::Status);
        let frame = ClientFrame {
            id,
            cluster: None,
            token: None,
            request,
            span: None,
        };
        frame::encode(&mut bytes, &frame);
        bytes
    }

    fn from_host(host: u8) -> Arc<ConnectionHandle> {
        Arc::new(ConnectionHandle::new(([10, 0, 0, host], 1).into()))
    }

    /// Room for one client, who has it.
    fn one_place(connection: &Arc<ConnectionHandle>) -> (Capacity, Share) {
        let connections = ConnectionBounds {
            max: 1,
            ..ConnectionBounds::default()
        };
        let capacity = Capacity::new(connections, BoundCounters::default());
        match capacity.places.enter(connection) {
            Some(Place::Taken(place)) => (capacity, place),
            _ => panic!("there is a place"),
        }
    }

    #[tokio::test]
    async fn answered_requests_take_no_memory() {
        let connection = from_host(1);
        let (capacity, place) = one_place(&connection);
        let bytes: Vec<u8> = (0..100).flat_map(request).collect();
        let mut reader = Reader::new(Box::new(Cursor::new(bytes)));
        let (permits, _replies) = replies::queue(1, &connection, &capacity.unread_replies);
        let mut tasks = JoinSet::new();
        let holder = (&connection, &place);
        read(&mut reader, permits, holder, &capacity, &Spawns, &mut tasks)
            .await
            .unwrap();
        assert!(tasks.len() <= 2, "{}", tasks.len());
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_works_keeps_its_place() {
        let connection = from_host(1);
        let (capacity, place) = one_place(&connection);
        let (mut client, server) = tokio::io::duplex(1 << 10);
        let mut reader = Reader::new(Box::new(server));
        let (permits, _replies) = replies::queue(1, &connection, &capacity.unread_replies);
        let mut tasks = JoinSet::new();
        let working = async {
            for id in 0..100 {
                client.write_all(&request(id)).await.unwrap();
                tokio::time::sleep(PROGRESS_INTERVAL / 2).await;
            }
        };
        tokio::select! {
            _ = read(&mut reader, permits, (&connection, &place), &capacity, &Spawns, &mut tasks) => panic!(),
            () = working => {}
        }
        let newcomer = capacity.places.enter(&from_host(2));
        assert!(!matches!(newcomer, Some(Place::Taken(_))));
    }
}

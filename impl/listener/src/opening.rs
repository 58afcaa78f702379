//! The first frames of an accepted connection, at a node or a router: which version it has, and what it is for.

use super::bounds;
use super::exchange::{READ_BYTES, Reader};
use super::handle::ConnectionHandle;
use crate::error::ConnectionError;
use katakv_core::NodeId;
use katakv_wire::placement::WholeLayout;
use katakv_wire::security::{Credentials, Holder};
use katakv_wire::stream::{self, Socket, WriteHalf};
use katakv_wire::wire::frame::{self, FrameError};
use katakv_wire::wire::greeting::{FIRST, Greeting, OPENING_BYTES_MAX, REQUEST_BYTES_MAX, SPOKEN, UPGRADES};
use katakv_wire::wire::{ClusterId, Hello, UpgradeFrame, UpgradeReply};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::time::timeout;

/// An accepted connection whose first frames have been read.
pub struct Opened {
    pub reader: Reader,
    pub writer: WriteHalf,
    /// Whose certificate the other end has shown. `None` without credentials.
    pub holder: Option<Holder>,
    pub purpose: Purpose,
}

pub enum Purpose {
    /// A client's requests follow.
    Client,
    /// The messages of the node `from` follow, which are meant for the node `to`.
    Peer {
        greeting: Greeting,
        cluster: ClusterId,
        from: NodeId,
        to: NodeId,
    },
    /// The connection carries only this request about upgrades.
    Upgrade(UpgradeFrame),
}

/// Accepts a connection and reads its first frames. `None` if the connection ends before they arrive.
pub async fn open(
    socket: Socket,
    credentials: Option<&Credentials>,
    connection: &ConnectionHandle,
) -> Result<Option<Opened>, ConnectionError> {
    let open = async {
        let Some((reader, mut writer, holder)) = stream::accept(socket, credentials).await? else {
            return Ok(None);
        };
        let mut reader = BufReader::with_capacity(READ_BYTES, connection.inflow.watch(reader));
        let read = read(&mut reader, &mut writer).await?;
        Ok(read.map(|purpose| Opened {
            reader,
            writer,
            holder,
            purpose,
        }))
    };
    tokio::select! {
        biased;
        opened = timeout(bounds::HELLO_TIMEOUT, open) => opened.map_err(|_| ConnectionError::HelloTimeout)?,
        closed = connection.closing() => Err(closed),
    }
}

async fn read(reader: &mut Reader, writer: &mut WriteHalf) -> Result<Option<Purpose>, ConnectionError> {
    let Some(first) = frame::read_any(reader, OPENING_BYTES_MAX).await? else {
        return Ok(None);
    };
    if first.version == FIRST {
        return match first.decode_as(FIRST)? {
            Hello::Client => Ok(Some(Purpose::Client)),
            Hello::Peer { .. } => Err(FrameError::NoGreeting.into()),
        };
    }
    // Greet even a program that cannot read the greeting: the frame's version tells it why the connection
    // ends.
    Greeting::OWN.send(writer).await?;
    let greeting: Greeting = match first.decode_as(UPGRADES) {
        Err(error @ FrameError::UnknownVersion { .. }) => {
            // Closing with unread bytes would reset the connection, and the greeting might be lost.
            let _ = timeout(
                bounds::LAST_WORDS_TIMEOUT,
                tokio::io::copy(reader, &mut tokio::io::sink()),
            )
            .await;
            return Err(error.into());
        }
        decoded => decoded?,
    };
    if let Err(mismatch) = Greeting::OWN.agree(greeting) {
        // A release that is too old may still share a wire version, and so keep sending. If it sends an
        // upgrade request, the reply says why it is refused.
        if SPOKEN.agree(greeting.speaks).is_some()
            && let Ok(Some(second)) = frame::read_any(reader, REQUEST_BYTES_MAX).await
            && second.version == UPGRADES
        {
            send(writer, UpgradeReply::Failed(mismatch.into())).await?;
        }
        return Err(mismatch.into());
    }
    let Some(second) = frame::read_any(reader, REQUEST_BYTES_MAX).await? else {
        return Ok(None);
    };
    if second.version != FIRST {
        return Ok(Some(Purpose::Upgrade(second.decode_as(UPGRADES)?)));
    }
    Ok(Some(match second.decode_as(FIRST)? {
        Hello::Client => Purpose::Client,
        Hello::Peer { cluster, from, to } => Purpose::Peer {
            greeting,
            cluster,
            from,
            to,
        },
    }))
}

/// Sends the reply to a request about upgrades, unless the connection is closed first to make room for
/// others.
pub async fn answer(
    mut writer: WriteHalf,
    connection: &ConnectionHandle,
    reply: impl Future<Output = UpgradeReply>,
) -> Result<(), ConnectionError> {
    tokio::select! {
        biased;
        sent = async { send(&mut writer, reply.await).await } => sent,
        closed = connection.closing() => Err(closed),
    }
}

async fn send(writer: &mut WriteHalf, reply: UpgradeReply) -> Result<(), ConnectionError> {
    let reply = match reply {
        UpgradeReply::Layout(cluster, layout) => UpgradeReply::WholeLayout(cluster, WholeLayout::of(&layout)),
        reply => reply,
    };
    let mut bytes = Vec::new();
    frame::encode_as(UPGRADES, &mut bytes, &reply);
    let written = timeout(bounds::WRITE_TIMEOUT, writer.write_all(&bytes)).await;
    Ok(written.map_err(|_| ConnectionError::WriteTimeout)??)
}

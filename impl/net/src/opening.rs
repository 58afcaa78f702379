//! The first frames of an accepted connection, at a node or a router: which version it has, and what it is for.

use super::bounds;
use super::exchange::{READ_BYTES, Reader};
use super::handle::ConnectionHandle;
use crate::error::ConnectionError;
use katakv_common::placement::WholeLayout;
use katakv_common::security::{Credentials, Holder};
use katakv_common::stream::{self, Socket, WriteHalf};
use katakv_common::wire::frame::{self, FrameError};
use katakv_common::wire::greeting::{
    FIRST, FOUNDINGS, Greeting, OPENING_BYTES_MAX, REQUEST_BYTES_MAX, UPGRADES,
};
use katakv_common::wire::{Hello, UpgradeFrame, UpgradeReply};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::time::timeout;

/// An accepted connection whose first frames have been read.
pub struct Opened {
    pub reader: Reader,
    pub writer: WriteHalf,
    /// Whose certificate the other end has shown. `None` without credentials.
    pub holder: Option<Holder>,
    /// What the other end speaks on this connection.
    pub greeting: Greeting,
    pub purpose: Purpose,
}

pub enum Purpose {
    /// A peer's messages follow, or a client's requests.
    Hello(Hello),
    /// This one request.
    Upgrade(UpgradeFrame),
}

/// Accepts a connection and reads its first frames. `None` if it ends before.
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
        Ok(read.map(|(greeting, purpose)| Opened {
            reader,
            writer,
            holder,
            greeting,
            purpose,
        }))
    };
    tokio::select! {
        biased;
        opened = timeout(bounds::HELLO_TIMEOUT, open) => opened.map_err(|_| ConnectionError::HelloTimeout)?,
        closed = connection.closing() => Err(closed),
    }
}

async fn read(
    reader: &mut Reader,
    writer: &mut WriteHalf,
) -> Result<Option<(Greeting, Purpose)>, ConnectionError> {
    let Some(first) = frame::read_any(reader, OPENING_BYTES_MAX).await? else {
        return Ok(None);
    };
    if first.version == FIRST {
        return Ok(Some((Greeting::SILENT, Purpose::Hello(first.decode_as(FIRST)?))));
    }
    // Also to a program that cannot read it: the frame's version tells it why the connection ends.
    Greeting::OWN.send(writer).await?;
    let greeting: Greeting = match first.decode_as(UPGRADES) {
        Err(error @ FrameError::UnknownVersion { .. }) => {
            // To close with unread bytes would reset the connection, and the greeting might be lost.
            let _ = timeout(
                bounds::LAST_WORDS_TIMEOUT,
                tokio::io::copy(reader, &mut tokio::io::sink()),
            )
            .await;
            return Err(error.into());
        }
        decoded => decoded?,
    };
    Greeting::OWN.agree(greeting)?;
    let Some(second) = frame::read_any(reader, REQUEST_BYTES_MAX).await? else {
        return Ok(None);
    };
    let purpose = match second.version {
        FIRST => Purpose::Hello(second.decode_as(FIRST)?),
        _ => Purpose::Upgrade(second.decode_as(UPGRADES)?),
    };
    Ok(Some((greeting, purpose)))
}

/// Sends the reply to a request about upgrades, unless the connection is closed for the sake of others before.
pub async fn answer(
    (mut writer, other): (WriteHalf, Greeting),
    connection: &ConnectionHandle,
    reply: impl Future<Output = UpgradeReply>,
) -> Result<(), ConnectionError> {
    let send = async {
        let mut bytes = Vec::new();
        let reply = match reply.await {
            UpgradeReply::Layout(cluster, layout) if other.speaks.newest >= FOUNDINGS => {
                UpgradeReply::WholeLayout(cluster, WholeLayout::of(&layout))
            }
            reply => reply,
        };
        frame::encode_as(UPGRADES, &mut bytes, &reply);
        let written = timeout(bounds::WRITE_TIMEOUT, writer.write_all(&bytes)).await;
        Ok(written.map_err(|_| ConnectionError::WriteTimeout)??)
    };
    tokio::select! {
        biased;
        sent = send => sent,
        closed = connection.closing() => Err(closed),
    }
}

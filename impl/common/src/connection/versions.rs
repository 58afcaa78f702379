//! Connections that are about versions: one for a request about upgrades, and one that finds out why another was closed.

use super::calls::CallError;
use crate::stream::{ReadHalf, WriteHalf};
use crate::wire::frame::{self, FRAME_BYTES_MAX, FrameError};
use crate::wire::greeting::{Greeting, SPOKEN, UPGRADES, VersionMismatch};
use crate::wire::{UpgradeFrame, UpgradeReply};
use katakv_core::{WireVersion, WireVersions};
use tokio::io::AsyncWriteExt;

/// What the other end has made of a request about upgrades.
#[derive(Debug)]
pub enum Answer {
    Reply(Greeting, UpgradeReply),
    /// It has closed the connection instead of greeting. It may be 0.1.0.
    Silence,
}

/// What is offered on a connection for a request about upgrades.
pub const NEEDED: Greeting = Greeting {
    speaks: WireVersions {
        oldest: UPGRADES,
        ..SPOKEN
    },
    ..Greeting::OWN
};

/// The oldest version that a release speaks, and in it a client's hello and a request for the status.
const OLDEST_RELEASED: WireVersion = WireVersion(3);
const ITS_FIRST_FRAMES: [(u8, u8); 2] = [(1, 0), (0, 2)];

/// Sends a request about upgrades on a new connection.
pub(super) async fn ask(
    (mut from, mut to): (ReadHalf, WriteHalf),
    request: &UpgradeFrame,
) -> Result<Answer, CallError> {
    let broken = |sent| {
        move |error: FrameError| CallError::Broken {
            sent,
            why: error.to_string(),
        }
    };
    let Some(other) = NEEDED.exchange(&mut from, &mut to).await.map_err(broken(false))? else {
        return Ok(Answer::Silence);
    };
    if let Err(mismatch) = NEEDED.agree(other) {
        return Ok(Answer::Reply(other, UpgradeReply::Failed(mismatch.into())));
    }
    let reply = async {
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, request);
        to.write_all(&bytes).await?;
        let reply = frame::read_any(&mut from, FRAME_BYTES_MAX).await?;
        let closed = || FrameError::Io(std::io::ErrorKind::UnexpectedEof.into());
        reply.ok_or_else(closed)?.decode_as(UPGRADES)
    };
    let reply = match reply.await.map_err(broken(true))? {
        UpgradeReply::WholeLayout(cluster, whole) => {
            UpgradeReply::Layout(cluster, whole.into_layout().into())
        }
        reply => reply,
    };
    Ok(Answer::Reply(other, reply))
}

/// Finds out on a new connection whether the other end speaks no version of this program. It asks in the oldest
/// version: the program of that version answers in it, and those after 0.1.0 answer with their greeting.
pub(super) async fn probe((mut from, mut to): (ReadHalf, WriteHalf)) -> Option<VersionMismatch> {
    let mut bytes = Vec::new();
    for value in ITS_FIRST_FRAMES {
        frame::encode_as(OLDEST_RELEASED, &mut bytes, &value);
    }
    to.write_all(&bytes).await.ok()?;
    let answer = frame::read_any(&mut from, FRAME_BYTES_MAX).await.ok()??;
    match answer.version {
        OLDEST_RELEASED => Some(VersionMismatch {
            own: SPOKEN,
            other: WireVersions::only(OLDEST_RELEASED),
            release: None,
        }),
        _ => Greeting::OWN.agree(answer.decode_as(UPGRADES).ok()?).err(),
    }
}

//! Connections that begin with an exchange of versions: one kind sends a request about upgrades, and the
//! other finds out why an earlier connection was closed.

use super::calls::CallError;
use crate::stream::{ReadHalf, WriteHalf};
use crate::wire::frame::{self, FRAME_BYTES_MAX, FrameError};
use crate::wire::greeting::{Greeting, SPOKEN, UPGRADES, VersionMismatch};
use crate::wire::{UpgradeFrame, UpgradeReply};
use tokio::io::AsyncWriteExt;

/// Sends a request about upgrades on a new connection.
pub(super) async fn send_upgrade_request(
    (mut from, mut to): (ReadHalf, WriteHalf),
    request: &UpgradeFrame,
) -> Result<UpgradeReply, CallError> {
    let broken = |sent| {
        move |error: FrameError| CallError::Broken {
            sent,
            why: error.to_string(),
        }
    };
    let other = Greeting::OWN
        .exchange(&mut from, &mut to)
        .await
        .map_err(broken(false))?;
    if let Err(mismatch) = Greeting::OWN.agree(other) {
        return Ok(UpgradeReply::Failed(mismatch.into()));
    }
    let reply = async {
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, request);
        to.write_all(&bytes).await?;
        let reply = frame::read_any(&mut from, FRAME_BYTES_MAX).await?;
        let closed = || FrameError::Io(std::io::ErrorKind::UnexpectedEof.into());
        reply.ok_or_else(closed)?.decode_as(UPGRADES)
    };
    Ok(match reply.await.map_err(broken(true))? {
        UpgradeReply::WholeLayout(cluster, whole) => {
            UpgradeReply::Layout(cluster, whole.into_layout().into())
        }
        UpgradeReply::Cluster(mut versions) => {
            versions.router = Some(other);
            UpgradeReply::Cluster(versions)
        }
        reply => reply,
    })
}

/// Finds out on a new connection whether the other end speaks only later versions than this program. An older end is not
/// reported: it reads a client's frames, so it may have executed the request.
pub(super) async fn probe((mut from, mut to): (ReadHalf, WriteHalf)) -> Option<VersionMismatch> {
    let other = Greeting::OWN.exchange(&mut from, &mut to).await.ok()?;
    let is_later = other.speaks.oldest > SPOKEN.newest;
    Greeting::OWN.agree(other).err().filter(|_| is_later)
}

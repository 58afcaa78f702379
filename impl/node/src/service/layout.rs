//! Answers requests about the layout.

use super::connection::Shared;
use super::from_peer::FromPeer;
use katakv_core::Refusal;
use katakv_listener::bounds::{HELLO_TIMEOUT, LAST_WORDS_TIMEOUT};
use katakv_listener::exchange::Reader;
use katakv_wire::stream::WriteHalf;
use katakv_wire::wire::greeting::UPGRADES;
use katakv_wire::wire::{Error, LAYOUT_FOLLOWS, LAYOUT_WAIT, LayoutChange, UpgradeReply, frame};
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

/// Replies with the layout. Waits briefly for one whose version is `later_than` the given one.
pub(super) async fn layout(shared: &Shared, later_than: Option<u64>) -> UpgradeReply {
    let news = shared
        .cluster
        .known
        .until(|layout| later_than < Some(layout.version()));
    tokio::select! {
        biased;
        _ = timeout(LAYOUT_WAIT, news) => {}
        () = shared.closing.begun() => {}
    }
    // A layout does not name its bootstrap, so the caller could not tell this one from that of its cluster.
    if shared.health.bootstrap.is_outnumbered() {
        let why = "its peers have another history, so its layout may not be theirs";
        return UpgradeReply::Failed(Error::unanswered(why, false));
    }
    UpgradeReply::Layout(shared.config.cluster, shared.cluster.known.now().clone().into())
}

/// Asks the partition's worker to make `change`, which only a leader does.
pub(super) async fn change(shared: &Shared, change: LayoutChange) -> Result<UpgradeReply, Error> {
    Ok(
        match shared.inbox.change_layout(change.partition()?, change).await {
            Ok(Ok(())) => layout(shared, None).await,
            Ok(Err(reply)) => reply,
            // The node is stopping.
            Err(_) => UpgradeReply::Refused(Refusal::Busy),
        },
    )
}

/// Tells a peer that it was removed, since it has no other way to find out. A node of another bootstrap is
/// not told: it only shares the removed node's id, but would believe the news.
pub(super) async fn notify_removed((mut reader, mut writer): (Reader, WriteHalf), shared: &Shared) {
    let Ok(Ok(Some(first))) = timeout(HELLO_TIMEOUT, FromPeer::read(&mut reader)).await else {
        return;
    };
    if let FromPeer::Introduction(theirs) = &first
        && shared.health.bootstrap.conflicts_with(&theirs.origin)
    {
        return;
    }
    let mut bytes = vec![LAYOUT_FOLLOWS];
    frame::encode_as(UPGRADES, &mut bytes, &*shared.cluster.known.now());
    let tell = async {
        writer.write_all(&bytes).await?;
        // Closing with unread bytes would reset the connection, and the layout might be lost.
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
    };
    // If sending fails, the peer connects again.
    let _ = timeout(LAST_WORDS_TIMEOUT, tell).await;
}

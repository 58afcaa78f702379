//! What a node tells its peers about its bootstrap and its version must already be on its disk. Otherwise a
//! power failure could make the node forget what a peer relies on. The model checks that order only for the
//! log.
//!
//! To check this, each sync of the data directory records what the bootstrap and version files hold, and each
//! connection to a peer is decoded as that peer would decode it.

use crate::machine::with_current_state;
use katakv_codec::decode;
use katakv_node::driver::{bootstrap_file, version_file};
use katakv_platform::tcp::WriteHalf;
use katakv_policy::bootstrap::Origin;
use katakv_policy::upgrade::WireVersion;
use katakv_wire::wire::greeting::{BOOTSTRAPS, FIRST, Greeting, UPGRADES};
use katakv_wire::wire::{Hello, Introduction, PeerNews, frame};
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::AsyncWrite;
use turmoil_fs::FsContext;

/// What the bootstrap and version files of a disk have held durably.
#[derive(Default)]
pub(crate) struct SyncedMetadata {
    /// Every origin that was synced. Earlier ones count too, because an introduction may wait in a queue
    /// while the next origin is written.
    origins: Vec<Origin>,
    version: Option<WireVersion>,
    /// Describes what the node has told a peer although the disk lacked it.
    pub(crate) told_too_early: Option<String>,
    last_told: Option<Origin>,
    /// Whether the node has sent an origin that differs from the one it sent before.
    pub(crate) has_told_news: bool,
}

impl SyncedMetadata {
    fn check_origin(&mut self, told: &Origin) {
        self.has_told_news |= self.last_told.replace(told.clone()).as_ref() != Some(told);
        // The file has the form of version 14 until the directory takes part in a bootstrap.
        let is_bound = matches!(told, Origin::Pending(pending) if pending.is_bound());
        let former = told.in_version_14().filter(|_| !is_bound);
        let says_it =
            |stored: &Origin| stored == told || former.is_some() && stored.in_version_14() == former;
        if !self.origins.iter().any(says_it) {
            self.told_too_early = Some(format!(
                "it has told a peer an origin that its disk lacks: {told:?}"
            ));
        }
    }

    fn check_version(&mut self, told: WireVersion) {
        if told > self.version.unwrap_or(FIRST) {
            self.told_too_early = Some(format!(
                "it has told a peer a version that its disk lacks: {told}"
            ));
        }
    }
}

/// Records what the bootstrap and version files hold, after the running process has synced its data directory
/// `dir`.
pub(crate) fn note_sync(dir: &Path) {
    // Read without injected faults, which apply only to the machine's own process.
    let failures = FsContext::current(|context| std::mem::take(&mut context.fs.io_error_probability));
    let origin = bootstrap_file::read(dir).ok().flatten();
    let upgrade = version_file::read(dir).ok();
    FsContext::current(|context| context.fs.io_error_probability = failures);
    with_current_state(|machine| {
        let stored = &mut machine.stored;
        let origin = origin.filter(|origin| !stored.origins.contains(origin));
        stored.origins.extend(origin);
        stored.version = upgrade.map(|state| state.active);
    });
}

/// How far the handshake of a connection has progressed.
#[derive(Clone, Copy)]
enum HandshakeStage {
    Opened,
    /// The sender has said that it uses this version.
    Greeted(WireVersion),
    ToPeer,
    /// The connection goes to no peer.
    Other,
}

/// The writing half of a connection. It checks the frames that pass through it.
pub(crate) struct FrameChecker {
    writer: WriteHalf,
    stage: HandshakeStage,
    /// The beginning of the next frame.
    unread: Vec<u8>,
}

impl FrameChecker {
    pub(crate) fn new(writer: WriteHalf) -> FrameChecker {
        FrameChecker {
            writer,
            stage: HandshakeStage::Opened,
            unread: Vec::new(),
        }
    }

    fn read_frames(&mut self) {
        let unread = std::mem::take(&mut self.unread);
        let mut rest = &unread[..];
        while let Some((length, after)) = rest.split_first_chunk() {
            let length = u32::from_le_bytes(*length) as usize;
            if !(1..=frame::FRAME_BYTES_MAX).contains(&length) {
                self.stage = HandshakeStage::Other;
                return;
            }
            let Some((frame, after)) = after.split_at_checked(length) else {
                break;
            };
            self.stage =
                read_frame(self.stage, WireVersion(frame[0]), &frame[1..]).unwrap_or(HandshakeStage::Other);
            rest = after;
        }
        self.unread = rest.to_vec();
    }
}

/// Checks one frame, and returns the next stage. `None` if the connection goes to no peer.
fn read_frame(stage: HandshakeStage, version: WireVersion, value: &[u8]) -> Option<HandshakeStage> {
    let introduction: Introduction = match (stage, version) {
        (HandshakeStage::Opened, UPGRADES) => {
            let greeting: Greeting = decode(value).ok()?;
            return Some(HandshakeStage::Greeted(greeting.speaks.oldest));
        }
        (HandshakeStage::Greeted(uses), FIRST) if matches!(decode(value), Ok(Hello::Peer { .. })) => {
            with_current_state(|machine| machine.stored.check_version(uses));
            return Some(HandshakeStage::ToPeer);
        }
        (HandshakeStage::ToPeer, BOOTSTRAPS) => match decode(value).expect("version 15 has only news") {
            PeerNews::Introduction(introduction) => introduction,
            PeerNews::Starts(_) => return Some(stage),
        },
        (HandshakeStage::ToPeer, _) => return Some(stage),
        _ => return None,
    };
    with_current_state(|machine| machine.stored.check_origin(&introduction.origin));
    Some(stage)
}

impl AsyncWrite for FrameChecker {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.writer).poll_write(context, bytes))?;
        if !matches!(self.stage, HandshakeStage::Other) {
            self.unread.extend(&bytes[..written]);
            self.read_frames();
        }
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(context)
    }
}

//! The frames that a peer sends, whatever their tag.

use katakv_listener::error::ConnectionError;
use katakv_listener::exchange::Reader;
use katakv_wire::placement::Layout;
use katakv_wire::wire::greeting::{BOOTSTRAPS, FIRST, UPGRADES};
use katakv_wire::wire::health::HealthQuestion;
use katakv_wire::wire::{Introduction, NodeFrame, PeerNews, PeerNote, Starts, frame};

/// One frame after the hello.
pub(super) enum FromPeer {
    /// A message of the protocol, or a part of a snapshot.
    Node(NodeFrame),
    Introduction(Introduction),
    Starts(Starts),
    Health(HealthQuestion),
    Layout(Box<Layout>),
}

impl FromPeer {
    /// The next frame. `None` if the connection has ended.
    pub(super) async fn read(reader: &mut Reader) -> Result<Option<FromPeer>, ConnectionError> {
        if let Some(frame) = frame::decode_buffered(reader, frame::FRAME_BYTES_MAX) {
            return Ok(Some(FromPeer::Node(frame.map_err(frame::FrameError::from)?)));
        }
        let Some(frame) = frame::read_any(reader, frame::FRAME_BYTES_MAX).await? else {
            return Ok(None);
        };
        Ok(Some(match frame.version {
            UPGRADES => match frame.decode_as(UPGRADES)? {
                PeerNote::Health(question) => FromPeer::Health(question),
                PeerNote::Layout(whole) => FromPeer::Layout(Box::new(whole.into_layout())),
            },
            version if version >= BOOTSTRAPS => match frame.decode_as(BOOTSTRAPS)? {
                PeerNews::Introduction(introduction) => FromPeer::Introduction(introduction),
                PeerNews::Starts(starts) => FromPeer::Starts(starts),
            },
            _ => FromPeer::Node(frame.decode_as(FIRST)?),
        }))
    }
}

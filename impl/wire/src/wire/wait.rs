//! How long a replica may keep a request, and what it does instead of waiting.

use katakv_core::NodeId;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How a replica treats a request that it cannot answer at once. The times are in milliseconds.
///
/// On the wire this is one `u32`, whose highest bits tell the variant: see `specs/formats.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub enum Wait {
    /// The replica waits up to this long before it answers `NotCaughtUp` or `NotYet`.
    UpTo(u32),
    /// Like `UpTo`, but a replica that may be far behind refuses a read as `Busy`, because the client can ask
    /// another one.
    IfCurrent(u32),
    /// The node passes the request on to a leader that the client cannot reach. If it cannot, its own replica answers.
    AtLeader {
        /// The leader.
        leader: NodeId,
        /// How long the replica that answers waits.
        ms: u16,
    },
}

const IF_CURRENT_BIT: u32 = 1 << 31;
const AT_LEADER_BYTE: u8 = 0x46;
/// The longest time that `UpTo` can encode, about 13 days. A longer time would look like another variant.
const UP_TO_MS_MAX: u32 = u32::from_be_bytes([AT_LEADER_BYTE, 0, 0, 0]) - 1;

impl Wait {
    /// The replica answers at once.
    pub const NONE: Wait = Wait::UpTo(0);

    /// How long the replica may wait, in milliseconds.
    pub fn ms(self) -> u32 {
        match self {
            Wait::UpTo(ms) | Wait::IfCurrent(ms) => ms,
            Wait::AtLeader { ms, .. } => ms.into(),
        }
    }

    /// How long the replica may wait.
    pub fn duration(self) -> Duration {
        Duration::from_millis(self.ms().into())
    }
}

impl From<Wait> for u32 {
    fn from(wait: Wait) -> u32 {
        match wait {
            Wait::UpTo(ms) => ms.min(UP_TO_MS_MAX),
            Wait::IfCurrent(ms) => IF_CURRENT_BIT | ms.min(!IF_CURRENT_BIT),
            Wait::AtLeader { leader, ms } => {
                let [high, low] = ms.to_be_bytes();
                u32::from_be_bytes([AT_LEADER_BYTE, leader.0, high, low])
            }
        }
    }
}

impl From<u32> for Wait {
    fn from(packed: u32) -> Wait {
        match packed.to_be_bytes() {
            [AT_LEADER_BYTE, leader, high, low] => Wait::AtLeader {
                leader: NodeId(leader),
                ms: u16::from_be_bytes([high, low]),
            },
            _ if packed & IF_CURRENT_BIT != 0 => Wait::IfCurrent(packed & !IF_CURRENT_BIT),
            _ => Wait::UpTo(packed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_codec as codec;

    #[test]
    fn the_bytes_of_a_wait_never_change() {
        let leader = NodeId(7);
        for (wait, packed) in [
            (Wait::UpTo(200), 200_u32),
            (Wait::IfCurrent(200), 0x8000_00c8),
            (Wait::AtLeader { leader, ms: 200 }, 0x4607_00c8),
        ] {
            assert_eq!(codec::encode(&wait), codec::encode(&packed));
            assert_eq!(codec::decode::<Wait>(&codec::encode(&packed)).unwrap(), wait);
        }
    }

    #[test]
    fn no_time_is_so_long_that_it_arrives_as_another_variant() {
        let received = |wait: Wait| Wait::from(u32::from(wait));
        for ms in [0x4607_00c8, u32::MAX] {
            assert_eq!(received(Wait::UpTo(ms)), Wait::UpTo(UP_TO_MS_MAX));
        }
    }
}

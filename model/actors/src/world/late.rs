//! How late a message is, counted in restarts.
//!
//! A server identifies each start of a node by a random number. The model counts back from the current start
//! instead, so that two states are equal if they differ only in how often a node has restarted.

use katakv_policy::incarnation::{Envelope, Incarnation};

/// The restarts that a message has outlived. The default means that neither end has restarted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Late {
    /// How often the sender has restarted since it sent the message.
    pub(crate) restarts: u8,
    /// Whether the message answers the rollback check of an earlier start of its receiver. For other
    /// messages, no rule reads which start they are for.
    pub(crate) is_for_earlier_start: bool,
}

impl Late {
    /// The incarnation of a node's current start.
    pub(crate) const CURRENT_INCARNATION: Incarnation = Incarnation(0);

    /// What the receiving node knows about the connection and the incarnations of a message that is this
    /// late.
    pub(crate) fn envelope(self) -> Envelope {
        Envelope {
            connection: u64::from(u8::MAX - self.restarts),
            from: Some(Incarnation(self.restarts.into())),
            to: Some(Incarnation(self.is_for_earlier_start.into())),
        }
    }

    /// Packs both fields into one number, which is 0 for the default.
    pub(crate) fn code(self) -> u16 {
        2 * u16::from(self.restarts) + u16::from(self.is_for_earlier_start)
    }
}

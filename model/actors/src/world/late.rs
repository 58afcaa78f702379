//! How late a message is, counted in restarts.
//!
//! A server names each start by a random number. The model counts back from the present starts instead, so that two states
//! are equal if they differ only in how often a node has restarted.

use katakv_policy::incarnation::{Envelope, Incarnation};

/// The default is a message between two starts that still run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Late {
    /// How often the sender has restarted since it sent the message.
    pub(crate) restarts: u8,
    /// Whether the message is an answer to an earlier start of its receiver. No rule reads this of other messages.
    pub(crate) is_for_earlier_start: bool,
}

impl Late {
    /// The name of the start of a node that runs now.
    pub(crate) const PRESENT: Incarnation = Incarnation(0);

    /// What the receiver's node knows about such a message.
    pub(crate) fn envelope(self) -> Envelope {
        Envelope {
            connection: u64::from(u8::MAX - self.restarts),
            from: Some(Incarnation(self.restarts.into())),
            to: Some(Incarnation(self.is_for_earlier_start.into())),
        }
    }

    /// The same as one number, which is 0 for the default.
    pub(crate) fn code(self) -> u16 {
        2 * u16::from(self.restarts) + u16::from(self.is_for_earlier_start)
    }
}

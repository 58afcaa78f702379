//! The frames with which nodes ask each other about their health.
//!
//! The question goes with the messages to a peer. The answer comes back on the same connection, after the byte
//! [`ANSWER_FOLLOWS`].

use katakv_policy::health::{HealthFault, Vitals};
use serde::{Deserialize, Serialize};

/// The byte that precedes a [`HealthAnswer`] on the way back of a peer's connection. Other bytes in that
/// direction say whether the peer's disk is nearly full.
pub const ANSWER_FOLLOWS: u8 = 2;

/// The maximum size of the frame of a question or an answer.
pub const BYTES_MAX: usize = 256;

/// A node asks a peer for its health and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthQuestion {
    /// When the question was sent, by the steady clock of the node that asks.
    pub asked_ms: u64,
}

/// The peer's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthAnswer {
    /// The question, repeated.
    pub question: HealthQuestion,
    /// The time on the peer's machine, in milliseconds since the Unix epoch.
    pub unix_ms: u64,
    /// How the peer's disk is doing.
    pub vitals: Vitals,
    /// Why the peer counts as sick, if it does.
    pub health_fault: Option<HealthFault>,
}

//! How nodes tell each other whether they are fit.
//!
//! The question goes with the messages to a peer. The answer comes back on the same connection, after the byte
//! [`ANSWER_FOLLOWS`].

use katakv_policy::health::{HealthFault, Vitals};
use serde::{Deserialize, Serialize};

/// See the module. The other bytes on the way back say whether the peer's disk is nearly full.
pub const ANSWER_FOLLOWS: u8 = 2;

/// How long either frame may be.
pub const BYTES_MAX: usize = 256;

/// A node asks a peer for its health and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthQuestion {
    /// By the steady clock of the node that asks.
    pub asked_ms: u64,
}

/// The peer's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthAnswer {
    /// The question, repeated.
    pub question: HealthQuestion,
    /// What the machine's clock shows.
    pub unix_ms: u64,
    /// How the peer's disk is doing.
    pub vitals: Vitals,
    /// Why the peer counts as sick, if it does.
    pub health_fault: Option<HealthFault>,
}

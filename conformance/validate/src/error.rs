//! What can be wrong with a recorded event.

use crate::property_list::BrokenProperty;
use katakv_core::{RecoverError, Timer, Violation};
use katakv_node::event_log::EventLogError;
use katakv_wire::wire::limits::LimitError;

#[derive(Debug, thiserror::Error)]
pub enum EventError {
    #[error(transparent)]
    EventLog(#[from] EventLogError),
    /// A replica has installed a snapshot of unknown content. Its events are skipped until it restarts.
    #[error("the replica cannot be followed")]
    Untracked,
    #[error("out of place: {0}")]
    OutOfPlace(&'static str),
    /// A replica restarted with a state that its records do not lead to.
    #[error("it restarted with a state that its disk did not hold: {0}")]
    BadRestart(String),
    #[error("its records contradict each other: {0}")]
    Records(#[from] RecoverError),
    #[error("it accepted a message that it must refuse: {0}")]
    Violation(#[from] Violation),
    #[error("it accepted a message that it must refuse: {0}")]
    Limit(#[from] LimitError),
    #[error("it refused a valid message")]
    Refused,
    #[error("{fired:?} fired, but the armed timer was {armed:?}")]
    NotArmed { fired: Timer, armed: Option<Timer> },
    #[error("{synced} records are reported as synced, but {in_flight} are in flight")]
    NotInFlight { synced: u32, in_flight: usize },
    #[error("the protocol fails an assertion: the input cannot follow what came before it")]
    Assertion,
    /// The node executed an effect that the protocol did not ask for, or that differs from the one it asked
    /// for.
    #[error("it {did}; expected was {}", expected.as_deref().unwrap_or("nothing of this kind"))]
    Unexpected { did: String, expected: Option<String> },
    #[error("it did not execute {0}")]
    Undone(String),
    #[error(
        "it received a message that its peer never sent. If the peer has started once more, that event log is missing"
    )]
    NeverSent,
    /// The peer sent the message only after events that depend on its receipt.
    #[error("it received a message that its peer sent only later")]
    SentLater,
    #[error(transparent)]
    BrokenProperty(#[from] BrokenProperty),
}

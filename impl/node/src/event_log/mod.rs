//! The event log records what a node got as input, in order, and what it really did then.
//!
//! `katakv-conformance validate` replays the inputs through the protocol's `step` and compares the effects.
//! So it need not trust the node. Inputs are recorded whole. Of an effect there is only a checksum, because
//! the replay knows what it should have been.
//!
//! # What is recorded
//! ```text
//!   messages, timers, requests, sync reports             WAL, peer connections, replies, timers
//!                 |                                                       ^
//!                 |  Input                     Appended, Sent, Replied, Armed
//!                 v                                                       |
//!             +-----------------------------------------------------------------+
//!             |                a partition worker, around its driver            |
//!             +-----------------------------------------------------------------+
//! ```
//! The events are taken where effects leave the worker, not where the driver returns them. So the log also
//! shows mistakes of the worker: records in the wrong order, a second reply to a request, a timer that is not
//! armed.
//!
//! # Costs and bounds
//! Each worker encodes the events of an iteration, and adds them to the node's log as a whole before its
//! messages leave. The file gets them in blocks, when these are large or 10 ms old. So it has the
//! iterations of all workers in one order, and a killed process loses at most the events of that time: its
//! file then has no [`Event::Ended`]. Recording ends when the files together reach their limit. That is the
//! last event, and the node continues.
//!
//! # Where things are
//! `event.rs` has the events and `file.rs` the files. `recorder.rs` belongs to one worker, `shared.rs` to all
//! of a node.

mod event;
mod file;
mod recorder;
pub(crate) mod shared;
#[cfg(test)]
mod tests;

pub use event::{Checksum, End, Event};
pub use file::{EventLogError, EventLogReader, EventLogWriter, files};
pub use recorder::{EventLogConfig, Recorder};

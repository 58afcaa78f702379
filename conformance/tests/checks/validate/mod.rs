//! Validation: what correct nodes record is accepted, and a tampered recording is rejected at the tampered
//! event.

// A test that cannot go on fails.
#![allow(clippy::unwrap_used)]

mod accepted;
mod event_logs;
mod five_nodes;
mod mutants;
mod shown;
mod tampered;
mod tampered_events;
mod tampered_restarts;
mod tampered_snapshots;

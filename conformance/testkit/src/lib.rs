//! Clusters for the tests of `katakv` and of the crates above it.
//!
//! - `nodes`: real node processes that a test can kill, pause and restart
//! - `fake_node`: a node that gives the replies that a test wants
//! - `cli`: runs `katakv` commands; `redis_client` speaks the Redis protocol
//! - `samples`: what a release has stored, and nodes in this process that serve it

#![allow(missing_docs, clippy::unwrap_used, reason = "only tests use it")]

pub mod cli;
pub mod fake_node;
pub mod nodes;
pub mod redis_client;
pub mod samples;

use std::time::Duration;

/// Ends a test that hangs.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(120);

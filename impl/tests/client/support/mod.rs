//! What the tests need.
//!
//! - `cli`: runs `katakv` commands
//! - `nodes`: real node processes that a test can kill, pause and restart
//! - `browser`: drives a browser; the tests of the model's pages have the same file
//! - `fake_node`: a node that gives the replies that a test wants
//! - `proxy`, `lossy_proxy`: stand between clients and a node
//! - `collector`: gets the spans that processes report
//! - `redis_client`: speaks the Redis protocol

#[path = "../../../../model/cli/tests/browser/driver.rs"]
#[allow(dead_code, reason = "the model's pages need more of it")]
pub(crate) mod browser;
pub(crate) mod cli;
pub(crate) mod collector;
pub(crate) mod fake_node;
pub(crate) mod lossy_proxy;
pub(crate) mod nodes;
pub(crate) mod proxy;
pub(crate) mod redis_client;

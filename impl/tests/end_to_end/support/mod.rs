//! What the tests need besides `katakv_testkit`.
//!
//! - `cluster`: a cluster that has settled
//! - `browser`: drives a browser; the tests of the model's pages have the same file
//! - `proxy`, `lossy_proxy`: stand between clients and a node
//! - `collector`: gets the spans that processes report

#[path = "../../../../model/cli/tests/browser/driver.rs"]
#[allow(dead_code, reason = "the model's pages need more of it")]
pub(crate) mod browser;
pub(crate) mod cluster;
pub(crate) mod collector;
pub(crate) mod lossy_proxy;
pub(crate) mod proxy;

//! The long tests of the server: the damage matrix, and overload.

#![allow(clippy::unwrap_used)]

/// These files stay where the releases have them, so that `conformance/releases/client-tests` can compare them.
#[path = "../client/attacks/mod.rs"]
mod attacks;
mod damage;

use katakv::client::ClientOptions;
use katakv_testkit::{self as support, TEST_TIMEOUT};
use std::time::Duration;

/// Long enough on any machine.
fn long_timeout() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(60),
        catch_up_timeout: Duration::from_millis(20),
        ..ClientOptions::default()
    }
}

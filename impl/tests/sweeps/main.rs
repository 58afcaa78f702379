//! The long tests of the server: the damage matrix, and overload.

#![allow(clippy::unwrap_used)]

mod attacks;
mod damage;

use katakv::client::ClientOptions;
use katakv_testkit::TEST_TIMEOUT;
use std::time::Duration;

/// Long enough on any machine.
fn long_timeout() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(60),
        catch_up_timeout: Duration::from_millis(20),
        ..ClientOptions::default()
    }
}

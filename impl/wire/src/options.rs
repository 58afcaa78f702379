//! The options that a caller sets for its requests.

use crate::read_preference::ReadPreference;
use std::time::Duration;

/// How long operations may take, and which replica reads go to first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientOptions {
    /// How long an operation may take, with all its attempts, before it fails. The default is 5 s.
    pub timeout: Duration,
    /// How long a replica may wait to catch up with a session before the next one is asked.
    /// The default is 200 ms.
    pub catch_up_timeout: Duration,
    /// Which replica is asked first for reads. The default is a follower.
    pub prefer: ReadPreference,
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        ClientOptions {
            timeout: Duration::from_secs(5),
            catch_up_timeout: Duration::from_millis(200),
            prefer: ReadPreference::Follower,
        }
    }
}

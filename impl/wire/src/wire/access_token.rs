//! A secret that gives a client its role, at a node and through a router.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A client's secret: 32 random bytes. A node knows only their SHA-256, and which role the token gives. There
/// is no `Display`, and `Debug` hides the bytes, so that no log and no error has them.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken(pub(crate) [u8; 32]);

impl fmt::Debug for AccessToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessToken(..)")
    }
}

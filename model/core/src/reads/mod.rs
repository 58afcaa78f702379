//! Reads, and questions about earlier writes.
//!
//! - `fate.rs`: whether a write is committed or truncated
//! - `session.rs`: reads that include what their session has seen, at any replica
//! - `keys.rs`: the same for several named keys; `scan.rs`: for the keys with a prefix, page by page
//! - `linearizable.rs`: reads at the leader, which confirms that it still leads
//! - `stale.rs`: reads at any replica, in any state
//! - `level_status.rs`: whether an acknowledged write has reached a higher level

pub(crate) mod fate;
pub(crate) mod keys;
pub(crate) mod level_status;
pub(crate) mod linearizable;
pub(crate) mod scan;
pub(crate) mod session;
pub(crate) mod stale;

pub use self::fate::{Fate, fate};
pub use self::keys::Found;
pub use self::level_status::level_status;
pub use self::linearizable::{Reads, WaitingRead};
pub use self::scan::{Scan, ScanPage};
pub use self::session::{SessionRead, session_read};
pub use self::stale::stale_read;

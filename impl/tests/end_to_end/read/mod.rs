//! Reads: under a session, linearizable, stale, from the nearest replica; scans; the fate of a write.

mod confirm;
mod fates;
mod linearizable;
mod nearest;
mod scans;
mod session_reads;
pub(crate) mod sessions;
mod stale_reads;

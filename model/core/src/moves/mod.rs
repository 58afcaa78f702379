//! How one replica of a partition is replaced by another, while the partition serves (Raft §6).
//! `specs/membership.md` says why it is safe.
//!
//! ```text
//!   n0 n1 n2  -->  n0 n1 n2, n3 catches up  -->  n0 n1 n2 with n0 n1 n3  -->  n0 n1 n3
//!       ^                    |                             |
//!       +------------------ undo --------------------------+
//! ```
//!
//! Each arrow is an entry.
//!
//! - `members.rs`: the members, according to a replica's log
//! - `stages.rs`: when a leader appends the next of these entries
//! - `removal.rs`: a replica that is no member any more finds out, and removes its data

pub(crate) mod members;
pub(crate) mod removal;
pub(crate) mod stages;

pub use self::stages::MembershipChange;

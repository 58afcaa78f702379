//! Leader election and leadership transfer.
//!
//! - `pre_vote.rs`: a replica asks whether it would be elected, before it campaigns
//! - `campaign.rs`: votes, the new leader's first entry, and stepping down
//! - `transfer.rs`: a leader transfers its leadership before it stops
//! - `pending.rs`: whether an election may be under way
//! - `directory.rs`: clients and routers learn who was elected

pub(crate) mod campaign;
pub(crate) mod directory;
mod pending;
pub(crate) mod pre_vote;
pub(crate) mod transfer;

pub use self::directory::{Directory, Elected};
pub use self::transfer::Transfer;

//! Mistakes in replacing a replica.

pub(super) mod quorums;
pub(super) mod removals;
pub(super) mod stages;

//! Mistakes in replacing a replica.

pub(super) mod dismissals;
pub(super) mod quorums;
pub(super) mod stages;

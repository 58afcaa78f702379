//! Mutants in moves, which replace a replica by another node.

pub(super) mod quorums;
pub(super) mod removals;
pub(super) mod stages;

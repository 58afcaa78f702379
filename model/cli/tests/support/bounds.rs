//! Scopes that differ from a small one in a few bounds.

/// The scope that each case changes.
const START: &str = "start=leading disks=immediate";

/// The bounds of a cell, with its abbreviations written out.
pub fn bounds(cell: &str) -> Vec<String> {
    let cell = cell.replace("CLIENT", "client={writes=[quorum],reads=0}");
    let cell = cell.replace("MOVE", "moves=1 symmetry=false network=ordered");
    cell.split_whitespace()
        .filter(|word| *word != "-")
        .map(str::to_owned)
        .collect()
}

pub fn key(bound: &str) -> &str {
    bound.split('=').next().unwrap_or_default()
}

pub fn scope(cell: &str) -> String {
    let mut all = bounds(cell);
    let mut start = bounds(START);
    start.retain(|bound| all.iter().all(|other| key(other) != key(bound)));
    all.extend(start);
    format!("base with {}", all.join(","))
}

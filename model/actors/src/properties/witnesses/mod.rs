//! Witnesses: events that a search must see at least once, so that no property holds only because nothing
//! happens.
//!
//! Each witness belongs to a property, and each scope names the witnesses that it must show. Each file holds
//! the witnesses of one part of the protocol.

mod acknowledgements;
mod clients;
mod compaction;
mod elections;
mod expiry;
mod logs;
mod lost;
mod moves;
mod reads;
mod rebuilds;
mod retries;
mod sessions;
mod transactions;
mod transfers;

use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use std::sync::LazyLock;

/// Something that a state or a step can show.
pub struct Witness {
    /// The witness's name.
    pub name: &'static str,
    /// The property that holds vacuously if the witness never occurs.
    pub of: &'static str,
    /// Recognises the state or step in which the witness occurs.
    pub seen: Seen,
}

/// How to recognise a witness: in a state or in a step.
#[derive(Clone, Copy)]
pub enum Seen {
    /// In one state.
    InState(Condition),
    /// In one transition.
    InStep(fn(&Step<'_>) -> bool),
}

/// A condition on a state.
type Condition = fn(&Cluster, &State) -> bool;

impl Witness {
    const fn in_state(name: &'static str, of: &'static str, seen: Condition) -> Witness {
        let seen = Seen::InState(seen);
        Witness { name, of, seen }
    }

    const fn in_step(name: &'static str, of: &'static str, seen: fn(&Step<'_>) -> bool) -> Witness {
        let seen = Seen::InStep(seen);
        Witness { name, of, seen }
    }
}

/// The witnesses of each file, with their theme on the start page of the Explorer.
pub const THEMES: &[(&str, &[Witness])] = &[
    ("Elections", elections::WITNESSES),
    ("Replication", logs::WITNESSES),
    ("Durability", acknowledgements::WITNESSES),
    ("Reads and sessions", sessions::WITNESSES),
    ("Reads and sessions", clients::WITNESSES),
    ("Reads and sessions", reads::WITNESSES),
    ("Compaction and snapshots", compaction::WITNESSES),
    ("Transactions and retries", transactions::WITNESSES),
    ("Transactions and retries", retries::WITNESSES),
    ("Leadership", transfers::WITNESSES),
    ("The fate of a write", lost::WITNESSES),
    ("Lost and old disks", rebuilds::WITNESSES),
    ("Expiry", expiry::WITNESSES),
    ("Moves", moves::WITNESSES),
];

const _: () = {
    let mut count = 0;
    let mut themes = THEMES;
    while let [(_, witnesses), rest @ ..] = themes {
        count += witnesses.len();
        themes = rest;
    }
    assert!(count <= 128, "sets of witnesses are a `u128`");
};

/// Every witness, in the order of their bits.
static ALL: LazyLock<Vec<&'static Witness>> =
    LazyLock::new(|| THEMES.iter().flat_map(|(_, witnesses)| *witnesses).collect());

/// Every witness.
pub fn all() -> impl Iterator<Item = &'static Witness> {
    ALL.iter().copied()
}

/// The index of a witness's bit.
pub(crate) fn place(name: &str) -> Option<usize> {
    all().position(|witness| witness.name == name)
}

/// The names of the witnesses whose bits are set.
pub fn names(bits: u128) -> Vec<&'static str> {
    let is_set = |(place, _): &(usize, &Witness)| bits >> place & 1 == 1;
    all()
        .enumerate()
        .filter(is_set)
        .map(|(_, witness)| witness.name)
        .collect()
}

/// The bits of the witnesses with these names.
pub fn bits<'a>(names: impl Iterator<Item = &'a str>) -> u128 {
    names.filter_map(place).fold(0, |bits, place| bits | 1 << place)
}

/// Records the witnesses that `state` shows, among those that are wanted and not seen yet.
pub(crate) fn observe_state(cluster: &Cluster, state: &State) {
    observe(
        cluster,
        |seen| matches!(seen, Seen::InState(seen) if seen(cluster, state)),
    );
}

/// Records the witnesses that a step shows, among those that are wanted and not seen yet.
pub fn observe_step(cluster: &Cluster, step: &Step<'_>) {
    observe(cluster, |seen| matches!(seen, Seen::InStep(seen) if seen(step)));
}

fn observe(cluster: &Cluster, is_seen: impl Fn(Seen) -> bool) {
    let witnessed = &cluster.observed.witnessed;
    witnessed.set_where(cluster.wanted_witnesses, |place| is_seen(ALL[place].seen));
    super::subjects::observe(cluster, is_seen);
}

//! Each step of a replica is some actions of the proved protocol.

use super::{Property, State, System};
use katakv_model_proof::refinement;

/// Only a system [with refinement](System::with_refinement) can violate it.
pub const PROPERTY: Property = Property {
    name: refinement::NAME,
    description: "Each step of a replica is some actions of the protocol that `katakv-model prove` proves, or none. \
        Only the loss of a disk is outside of it.",
    source: "Abadi and Lamport, The Existence of Refinement Mappings, 1991",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    state
        .replicas
        .iter()
        .find_map(|replica| replica.departure().map(str::to_owned))
}

//! Refinement: each step of a replica corresponds to zero or more actions of the proved protocol.

use super::{Cluster, Property, State};
use katakv_model_proof::refinement;

/// The refinement property. Only a cluster [with refinement](Cluster::with_refinement) can violate it.
pub const PROPERTY: Property = Property {
    name: refinement::NAME,
    description: "Each step of a replica is some actions of the protocol that `katakv-model prove` proves, or none. \
        A scope with a step that the proof does not cover, such as a disk that goes back, does not count as refined.",
    source: "Abadi and Lamport, The Existence of Refinement Mappings, 1991",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    state
        .all()
        .find_map(|replica| replica.departure().map(str::to_owned))
}

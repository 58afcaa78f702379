//! Which properties the Explorer lists by name.

use katakv_model_actors::properties::{self, witnesses};
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_actors::{Cluster, State};

/// The most properties that the Explorer lists by name.
const NAMED_MAX: usize = 6;

/// Chooses the properties to list by name: first those violated in `last`, the final state of the opened
/// path, then those of the scope's guarantees, then those that the scope is meant to exercise.
pub(super) fn properties_to_list(cluster: &Cluster, last: &State) -> Vec<&'static str> {
    let mut names = Vec::new();
    let name = cluster.scope.root_name();
    let guarantees = GUARANTEES.iter().filter(|it| it.scopes.contains(&name));
    let guaranteed = guarantees.flat_map(|it| it.properties).copied();
    let violated = properties::names(properties::violated(cluster, last));
    let shown = witnesses::all().filter(|witness| cluster.scope.shows.contains(&witness.name));
    for name in violated
        .into_iter()
        .chain(guaranteed)
        .chain(shown.map(|witness| witness.of))
    {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names.truncate(NAMED_MAX);
    names
}

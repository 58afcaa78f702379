//! Which properties the Explorer lists by name.

use katakv_model_lib::properties::{self, witnesses};
use katakv_model_lib::scopes::Guarantee;
use katakv_model_lib::{State, System};

/// For each possible action and each property, Stateright replays the paths of everything that its search has
/// found. So a list of all properties would be slow.
pub(super) const NAMED_MAX: usize = 6;

/// The properties of the scope's guarantee, those that the `last` state of the opened path violates, and those
/// whose witnesses the scope shows.
pub(super) fn properties_of(system: &System, last: &State) -> Vec<&'static str> {
    let mut names = Guarantee::of(&system.scope).map_or(Vec::new(), |it| it.properties.to_vec());
    let violated = properties::names(properties::violated(system, last));
    let shown = witnesses::all().filter(|witness| system.scope.shows.contains(&witness.name));
    for name in violated.into_iter().chain(shown.map(|witness| witness.of)) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names.truncate(NAMED_MAX);
    names
}

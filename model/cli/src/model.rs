//! Builds the model for a user of the library.

use katakv_core::{Correct, Rules};
use katakv_model_actors::{Cluster, Scope, Start, scopes};
use std::any::TypeId;

/// Builds the Stateright `Model` of `scope` under `rules`. The built-in rules are [`Correct`]. With any
/// others, [`Reduction::Symmetry`](crate::Reduction::Symmetry) is off until you ask for it.
///
/// # Errors
/// If the scope contradicts itself, or it begins with a leader and the rules elect none.
pub fn model<R: Rules + Send + Sync + 'static>(scope: Scope, rules: R) -> Result<Cluster, String> {
    let scope = scopes::of_program(scope).map_err(|error| error.to_string())?;
    let mut cluster = Cluster::new(scope, Box::leak(Box::new(rules)));
    if TypeId::of::<R>() != TypeId::of::<Correct>() {
        cluster = cluster.with_own_rules();
    }
    // Without a leader, hardly anything could happen in this scope, so every invariant would hold.
    if scope.start != Start::Fresh && !cluster.initial().all().any(|it| it.node().serving()) {
        return Err(format!(
            "the scope {} begins with a leader, but under these rules none serves. To see why, use `start=fresh`",
            scope.name
        ));
    }
    // `initial` has built the actors. Drop them, so that they are built again once the user's settings are
    // final.
    Ok(cluster.fresh())
}

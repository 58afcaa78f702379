//! The long tests of the model: every mutant, scope or key in turn, comparisons of whole searches, and the small
//! models beside the main one.

mod actors;
mod bootstrap;
mod caches;
mod games;
mod guarantees;
mod keys;
mod mix;
mod mutants;
mod node_list;
mod proof;
mod raised;
mod reached;
mod recoverability;
mod reductions;
mod reference;
mod renaming;
mod salvage;
mod scopes;
mod serving;
mod shared_scopes;
mod upgrade;

#[path = "../support/bounds.rs"]
mod bounds;
#[path = "../support/explorer.rs"]
mod explorer;
#[path = "../support/mixing.rs"]
mod mixing;
#[allow(dead_code, reason = "the questions and the sweeps each use a part")]
#[path = "../support/phrases/mod.rs"]
mod phrases;
#[path = "../support/playing.rs"]
mod playing;
#[path = "../support/program.rs"]
mod program;

use katakv_allocator as _;
use katakv_model_actors::Scope;

fn scope(name: &str) -> Scope {
    katakv_model_actors::scopes::chosen(name, "").expect("it is a scope")
}

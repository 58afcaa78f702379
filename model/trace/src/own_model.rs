//! Lets a trace name a model that a user of the library has made, with rules and a history of their own.
//!
//! Traces and Explorer addresses name their rules by a mutant's name. Such a model gets a name of that kind, which means something
//! only within its process.

use katakv_model_actors::Cluster;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PREFIX: &str = "your-model-";

fn registered() -> MutexGuard<'static, Vec<Arc<Cluster>>> {
    static REGISTERED: Mutex<Vec<Arc<Cluster>>> = Mutex::new(Vec::new());
    REGISTERED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the name by which traces can refer to `cluster`.
pub fn register(cluster: Cluster) -> String {
    let mut registered = registered();
    registered.push(Arc::new(cluster));
    format!("{PREFIX}{}", registered.len())
}

pub(crate) fn find(name: &str) -> Option<Arc<Cluster>> {
    let number: usize = name.strip_prefix(PREFIX)?.parse().ok()?;
    registered().get(number.checked_sub(1)?).cloned()
}

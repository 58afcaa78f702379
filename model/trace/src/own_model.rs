//! Lets a trace name a model that a user of the library has made, with rules and a history of their own.
//!
//! Traces and Explorer addresses name their rules by a mutant's name. Such a model gets a name of that kind, which means something
//! only within its process.

use katakv_model_actors::System;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PREFIX: &str = "your-model-";

fn registered() -> MutexGuard<'static, Vec<Arc<System>>> {
    static REGISTERED: Mutex<Vec<Arc<System>>> = Mutex::new(Vec::new());
    REGISTERED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the name by which traces can refer to `system`.
pub fn register(system: System) -> String {
    let mut registered = registered();
    registered.push(Arc::new(system));
    format!("{PREFIX}{}", registered.len())
}

pub(crate) fn find(name: &str) -> Option<Arc<System>> {
    let number: usize = name.strip_prefix(PREFIX)?.parse().ok()?;
    registered().get(number.checked_sub(1)?).cloned()
}

//! Runs one task for each key of a changing set.

use std::collections::BTreeMap;
use tokio::task::{AbortHandle, JoinSet};

/// A set of tasks, one for each key. Dropping the set aborts them.
pub struct Tasks<K> {
    all: JoinSet<()>,
    running: BTreeMap<K, AbortHandle>,
}

impl<K> Default for Tasks<K> {
    fn default() -> Tasks<K> {
        let (all, running) = Default::default();
        Tasks { all, running }
    }
}

impl<K: Ord> Tasks<K> {
    /// Starts the task of `key`, unless it has one.
    pub fn ensure<F: Future<Output = ()> + Send + 'static>(&mut self, key: K, task: impl FnOnce() -> F) {
        self.running.entry(key).or_insert_with(|| self.all.spawn(task()));
    }

    /// Aborts the tasks whose keys are not `wanted`, and returns those keys.
    pub fn keep_only(&mut self, wanted: &[K]) -> Vec<K> {
        let others = self.running.extract_if(.., |key, _| !wanted.contains(key));
        others
            .inspect(|(_, task)| task.abort())
            .map(|(key, _)| key)
            .collect()
    }

    /// Waits for `change`. If a task panics meanwhile, this function resumes the panic.
    pub async fn run_until(&mut self, change: impl Future) {
        let mut change = std::pin::pin!(change);
        loop {
            tokio::select! {
                biased;
                _ = &mut change => return,
                Some(ended) = self.all.join_next() => {
                    if let Some(panic) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                        std::panic::resume_unwind(panic);
                    }
                }
            }
        }
    }
}

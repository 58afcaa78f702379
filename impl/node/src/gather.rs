//! Gathers the state of a node's partitions from all workers. The last worker that adds its part calls back with
//! the whole.
//!
//! So there is only an answer if all workers run. Each part is the state of its worker at another moment.

use katakv_common::wire::PartitionStatus;
use parking_lot::Mutex;
use std::mem;

pub struct Gather(Mutex<Parts>);

struct Parts {
    found: Vec<PartitionStatus>,
    /// How many workers have not added their part.
    missing: usize,
    callback: Option<Callback>,
}

pub(crate) type Callback = Box<dyn FnOnce(Vec<PartitionStatus>) + Send>;

impl Gather {
    /// Waits for so many workers.
    pub(crate) fn new(workers: usize, callback: Callback) -> Gather {
        Gather(Mutex::new(Parts {
            found: Vec::new(),
            missing: workers,
            callback: Some(callback),
        }))
    }

    /// Adds the part of one worker. The callback gets all parts in the order of their partitions.
    pub(crate) fn add(&self, part: Vec<PartitionStatus>) {
        let mut parts = self.0.lock();
        parts.found.extend(part);
        parts.missing -= 1;
        if parts.missing == 0
            && let Some(callback) = parts.callback.take()
        {
            let mut found = mem::take(&mut parts.found);
            drop(parts);
            found.sort_by_key(|status| status.partition);
            callback(found);
        }
    }
}

//! Gathers the state of a node's partitions from all workers. The last worker to add its part passes all
//! parts to a callback.
//!
//! So there is only an answer if all workers run. Each part is the state of its worker at another moment.

use katakv_core::NodeId;
use katakv_policy::takeover::TransferBlocker;
use katakv_wire::wire::PartitionStatus;
use parking_lot::Mutex;
use std::mem;

/// What a worker reports of one replica.
#[derive(Debug)]
pub struct Report {
    pub status: PartitionStatus,
    /// Whether the replica has caught up since its start or its last outage.
    pub has_caught_up: bool,
    /// If the replica serves: the followers that cannot take over.
    pub unfit_followers: Option<Vec<(NodeId, TransferBlocker)>>,
}

pub struct Gather(Mutex<PartialReports>);

struct PartialReports {
    found: Vec<Report>,
    /// How many workers have not added their part.
    missing: usize,
    callback: Option<Callback>,
}

pub(crate) type Callback = Box<dyn FnOnce(Vec<Report>) + Send>;

impl Gather {
    /// Creates a collection that calls `callback` once all `workers` have added their parts.
    pub(crate) fn new(workers: usize, callback: Callback) -> Gather {
        Gather(Mutex::new(PartialReports {
            found: Vec::new(),
            missing: workers,
            callback: Some(callback),
        }))
    }

    /// Adds the part of one worker. The callback gets all parts in the order of their partitions.
    pub(crate) fn add(&self, part: Vec<Report>) {
        let mut parts = self.0.lock();
        parts.found.extend(part);
        parts.missing -= 1;
        if parts.missing == 0
            && let Some(callback) = parts.callback.take()
        {
            let mut found = mem::take(&mut parts.found);
            drop(parts);
            found.sort_by_key(|report| report.status.partition);
            callback(found);
        }
    }
}

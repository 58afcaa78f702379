//! Sorts the records of a node's log by partition, and gives each to the core's recovery.

use super::RecordError;
use super::checkpoint::decode_tag;
use super::replica_log::ReplicaLog;
use katakv_codec as codec;
use katakv_core::{PARTITIONS, Partition, Record, Recovery};
use katakv_storage::wal::Lsn;
use std::collections::BTreeSet;

/// The state of each partition, as recovered from the log records that were replayed so far.
#[derive(Debug)]
pub(super) struct LogReplay {
    /// The recovery of each partition, indexed by partition.
    pub(super) recoveries: Vec<Recovery<ReplicaLog>>,
    /// The partitions of which the log has a record.
    pub(super) recorded: BTreeSet<Partition>,
    /// Whether the log's first records are missing, and no checkpoint has been replayed yet. A purge always
    /// leaves a checkpoint, so if this is still set at the end of the log, records were lost.
    pub(super) lacks_beginning: bool,
    quarantine: bool,
}

impl LogReplay {
    /// `quarantine` says whether truncated entries are kept, as in [`Limits`](katakv_core::Limits).
    pub(super) fn new(quarantine: bool) -> LogReplay {
        let recovery = |_| Recovery::new(ReplicaLog::default(), quarantine);
        LogReplay {
            recoveries: (0..PARTITIONS).map(recovery).collect(),
            recorded: BTreeSet::new(),
            lacks_beginning: false,
            quarantine,
        }
    }

    /// Replays the next record of the log.
    pub(super) fn replay(&mut self, lsn: Lsn, tag: u8, payload: &[u8]) -> Result<(), RecordError> {
        let is_first = self.recorded.is_empty();
        if is_first && lsn != Lsn(1) {
            self.lacks_beginning = true;
            self.recoveries
                .fill_with(|| Recovery::after_purge(ReplicaLog::default(), self.quarantine));
        }
        let (partition, is_checkpoint) = decode_tag(tag);
        let recovery = self.recoveries.get_mut(usize::from(partition));
        let recovery = recovery.ok_or(RecordError::NoSuchPartition)?;
        self.recorded.insert(Partition(partition));
        let record: Record = codec::decode(payload)?;
        if is_checkpoint {
            self.lacks_beginning = false;
            recovery.push_checkpoint(record)?;
        } else {
            recovery.push(record)?;
        }
        Ok(())
    }
}

//! Recovery from a checkpoint.
//!
//! A server may write a checkpoint between any two steps, and then purge the records before it. That must
//! change nothing, so the model has no action for it. Instead, each crash also recovers from a checkpoint of
//! that moment, and compares the result with a recovery from all records.

use crate::world::disk::Disk;
use crate::world::mutation::MemNode;
use katakv_core::{Entry, Log, MemLog, Record, Recovery};

/// Fails, with the reason, if a checkpoint of `node` cannot replace the records on `disk`.
pub(super) fn check(node: &MemNode, disk: &Disk) -> Result<(), String> {
    let mut disk = disk.clone();
    let expected = disk.crash(disk.unsynced().len());
    // Other properties catch a replica that does not persist its state.
    if disk.damaged() || expected.state() != (node.hard(), node.log()) {
        return Ok(());
    }
    let one_entry = node.log().all().iter().map(Entry::bytes).max().unwrap_or(0);
    let mut checkpoints = [one_entry, usize::MAX]
        .into_iter()
        .filter_map(|bytes_max| node.checkpoint(bytes_max));
    checkpoints.try_for_each(|records| compare(&records, &expected))
}

fn compare(checkpoint: &[Record], expected: &Recovery<MemLog>) -> Result<(), String> {
    let read = |mut recovery: Recovery<MemLog>, records: &[Record]| {
        let result = records
            .iter()
            .try_for_each(|record| recovery.push_checkpoint(record.clone()));
        result.map(|()| recovery).map_err(|why| why.to_string())
    };
    // Recovery may find the earlier records before the checkpoint, or they may be purged. It may also find an
    // earlier checkpoint that a crash has cut off.
    let mut beginnings = vec![expected.clone()];
    let last = expected.state().1.last();
    for kept in 0..checkpoint.len() {
        let cut_off = read(
            Recovery::after_purge(MemLog::default(), false),
            &checkpoint[..kept],
        )?;
        if cut_off.agrees_with(cut_off.state().1.last()).is_ok() {
            return Err("recovery accepts a checkpoint without its end".to_owned());
        }
        beginnings.push(cut_off);
    }
    for beginning in beginnings {
        let found = read(beginning, checkpoint)?;
        if found.state() != expected.state() {
            return Err(
                "the checkpoint has another epoch, vote or log than the records that it replaces".to_owned(),
            );
        }
        found.agrees_with(last).map_err(|why| why.to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Cluster, scopes};
    use katakv_core::Correct;

    #[test]
    fn a_checkpoint_that_lacks_any_record_is_noticed() {
        let state = Cluster::new(scopes::find("server").unwrap(), &Correct).initial();
        let (node, disk) = (state.replicas()[0].node(), state.replicas()[0].disk());
        assert_eq!(disk.synced().state(), (node.hard(), node.log()));
        assert_eq!(check(node, disk), Ok(()));
        for missing in 0..3 {
            let mut records = node.checkpoint(usize::MAX).unwrap();
            records.remove(missing);
            assert!(compare(&records, disk.synced()).is_err(), "{missing}");
        }
    }
}

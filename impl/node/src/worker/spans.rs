//! Which requests the records and messages of a partition belong to, for their [spans](katakv_wire::span).

use super::Worker;
use crate::driver::Output;
use katakv_core::{Message, PARTITIONS, Partition};
use katakv_wire::span::{PARENTS_MAX, ParentSpan, Span};
use std::mem;

#[derive(Debug, Default)]
pub(super) struct LogSpans([PartitionSpans; PARTITIONS as usize]);

#[derive(Debug, Default)]
struct PartitionSpans {
    /// The spans of the writes that join the next batch.
    next_batch: Vec<ParentSpan>,
    /// For each unsynced batch: how many records must still be synced, and the spans that end then.
    unsynced: Vec<(u32, Vec<Span>)>,
}

impl LogSpans {
    fn partition_mut(&mut self, partition: Partition) -> &mut PartitionSpans {
        &mut self.0[usize::from(partition.0)]
    }

    /// A write joins the partition's next batch.
    pub(super) fn push(&mut self, partition: Partition, parent: Option<ParentSpan>) {
        let next_batch = &mut self.partition_mut(partition).next_batch;
        if next_batch.len() < PARENTS_MAX {
            next_batch.extend(parent);
        }
    }

    pub(super) fn take_batch(&mut self, partition: Partition) -> Vec<ParentSpan> {
        mem::take(&mut self.partition_mut(partition).next_batch)
    }

    /// Notes that `records` more records are synced, and ends the spans that have waited for them.
    pub(super) fn synced(&mut self, partition: Partition, records: u32) {
        self.partition_mut(partition).unsynced.retain_mut(|(left, _)| {
            *left = left.saturating_sub(records);
            *left > 0
        });
    }
}

impl Worker {
    /// Links the outputs from `first` on to `parents`, the spans of the requests that caused them.
    pub(super) fn begin_log_spans(&mut self, partition: Partition, parents: Vec<ParentSpan>, first: usize) {
        if parents.is_empty() {
            return;
        }
        let mut appends = false;
        for output in &mut self.outputs[first..] {
            match output {
                Output::Append { .. } => appends = true,
                Output::Send { frame, .. } => {
                    if matches!(&frame.message, Message::Append { entries, .. } if !entries.is_empty()) {
                        frame.spans.clone_from(&parents);
                    }
                }
                _ => {}
            }
        }
        if appends {
            let node = self.driver.node(partition);
            let spans = parents.into_iter().map(|parent| {
                let span = Span::below("log", Some(parent));
                span.set_attribute("node", node.id());
                span
            });
            let unsynced = (node.records_in_flight(), spans.collect());
            self.log_spans.partition_mut(partition).unsynced.push(unsynced);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_codec as codec;

    #[test]
    fn the_spans_of_a_batch_end_when_all_records_up_to_its_own_are_synced() {
        let (mut spans, partition) = (LogSpans::default(), Partition(3));
        let unsynced = |spans: &mut LogSpans| spans.partition_mut(partition).unsynced.len();
        spans.partition_mut(partition).unsynced = vec![(1, Vec::new()), (3, Vec::new())];
        for (records, left) in [(1, 1), (1, 1), (1, 0)] {
            spans.synced(partition, records);
            assert_eq!(unsynced(&mut spans), left);
        }
    }

    #[test]
    fn a_few_writes_of_a_batch_are_shown() {
        let (mut spans, partition) = (LogSpans::default(), Partition(3));
        let parent: ParentSpan = codec::decode(&[7; 24]).unwrap();
        spans.push(partition, None);
        for _ in 0..=PARENTS_MAX {
            spans.push(partition, Some(parent));
        }
        assert_eq!(spans.take_batch(Partition(4)), []);
        assert_eq!(spans.take_batch(partition), [parent; PARENTS_MAX]);
        assert_eq!(spans.take_batch(partition), []);
    }
}

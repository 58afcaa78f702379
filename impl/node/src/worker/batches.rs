//! Requests on their way into the driver: a few batches per partition and iteration, within the bounds of a
//! record.
//!
//! All writes of an iteration share a batch, so that they share a sync. Reads have batches of their own,
//! which are short: all replies of a batch are in memory at the same time. Scans wait here until earlier ones are read.

use crate::bounds::READS_PER_STEP_MAX;
use katakv_core::{PARTITIONS, Partition, Request, RequestBody};
use katakv_wire::wire::limits::{BATCH_BYTES_MAX, BATCH_REQUESTS_MAX};
use std::collections::VecDeque;

/// The requests that no step has taken yet, by partition.
#[derive(Debug, Default)]
pub(crate) struct Batches([Queues; PARTITIONS as usize]);

/// The requests of a partition, each kind in the order of arrival.
#[derive(Debug, Default)]
struct Queues {
    linearizable_reads: VecDeque<Request>,
    scans: VecDeque<Request>,
    other_reads: VecDeque<Request>,
    others: VecDeque<Request>,
}

impl Batches {
    pub(crate) fn push(&mut self, partition: Partition, request: Request) {
        let queues = &mut self.0[usize::from(partition.0)];
        let queue = match request.body {
            RequestBody::LinearizableRead { .. } => &mut queues.linearizable_reads,
            RequestBody::Scan { .. } => &mut queues.scans,
            // The fate of a lost write comes with the value that it had.
            RequestBody::Read { .. }
            | RequestBody::ReadKeys { .. }
            | RequestBody::StaleRead { .. }
            | RequestBody::Fate { .. } => &mut queues.other_reads,
            _ => &mut queues.others,
        };
        queue.push_back(request);
    }

    pub(crate) fn is_empty(&self, partition: Partition) -> bool {
        let Queues {
            linearizable_reads,
            scans,
            other_reads,
            others,
        } = &self.0[usize::from(partition.0)];
        [linearizable_reads, scans, other_reads, others]
            .into_iter()
            .all(VecDeque::is_empty)
    }

    /// The partition's next batch; `None` if no requests are left but linearizable reads above
    /// `linearizable_reads_max` and scans above `scans_max`.
    pub(crate) fn pop(
        &mut self,
        partition: Partition,
        linearizable_reads_max: usize,
        scans_max: usize,
    ) -> Option<Vec<Request>> {
        let queues = &mut self.0[usize::from(partition.0)];
        let others = next_batch(&mut queues.others, BATCH_REQUESTS_MAX);
        others
            .or_else(|| next_batch(&mut queues.linearizable_reads, linearizable_reads_max))
            .or_else(|| next_batch(&mut queues.scans, scans_max))
            .or_else(|| next_batch(&mut queues.other_reads, READS_PER_STEP_MAX))
    }
}

fn next_batch(queue: &mut VecDeque<Request>, count_max: usize) -> Option<Vec<Request>> {
    let mut bytes = 0;
    let fits = |request: &&Request| {
        bytes += request.body.bytes();
        bytes <= BATCH_BYTES_MAX
    };
    let count = queue.iter().take(count_max).take_while(fits).count();
    assert!(
        count > 0 || queue.is_empty() || count_max == 0,
        "each request alone fits a batch"
    );
    (count > 0).then(|| queue.drain(..count).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
    use katakv_core::{AckLevel, EntryId, Op, RequestBody, RequestId, Scan};

    fn put(id: u64, value_bytes: usize) -> Request {
        let (key, value) = (vec![0; KEY_BYTES_MAX].into(), vec![0; value_bytes].into());
        let (op, level) = (Op::Put { key, value }, AckLevel::Quorum);
        Request {
            id: RequestId(id),
            body: RequestBody::Write { op, level },
        }
    }

    #[test]
    fn a_batch_is_bounded_in_count_and_in_bytes() {
        let mut batches = Batches::default();
        let mut sizes = |count, value_bytes| -> Vec<usize> {
            (0..count).for_each(|id| batches.push(Partition(3), put(id, value_bytes)));
            std::iter::from_fn(|| batches.pop(Partition(3), 0, 0).map(|batch| batch.len())).collect()
        };
        assert_eq!(sizes(BATCH_REQUESTS_MAX as u64 + 2, 0), [BATCH_REQUESTS_MAX, 2]);
        assert_eq!(sizes(3, VALUE_BYTES_MAX), [1, 1, 1]);
        assert_eq!(batches.pop(Partition(4), 0, 0), None);
        assert!(batches.is_empty(Partition(3)));
    }

    #[test]
    fn reads_do_not_wait_for_linearizable_ones_and_their_batches_are_short() {
        let mut batches = Batches::default();
        let (linearizable, stale) = (
            |key| RequestBody::LinearizableRead { key },
            |key| RequestBody::StaleRead { key },
        );
        for id in 0..40 {
            let (body, other) = (linearizable("k".into()), stale("k".into()));
            let (first, second) = (RequestId(2 * id), RequestId(2 * id + 1));
            batches.push(Partition(3), Request { id: first, body });
            batches.push(
                Partition(3),
                Request {
                    id: second,
                    body: other,
                },
            );
        }
        let mut sizes = |room: usize| batches.pop(Partition(3), room, 0).map(|batch| batch.len());
        assert_eq!(
            [5, 0, 0, 0].map(&mut sizes),
            [Some(5), Some(READS_PER_STEP_MAX), Some(8), None]
        );
        assert_eq!([100, 100].map(sizes), [Some(35), None]);
    }

    #[test]
    fn few_scans_and_few_fates_are_answered_at_a_time() {
        let (mut batches, at) = (Batches::default(), EntryId::ZERO);
        for id in 0..40 {
            let scan = Scan {
                prefix: "".into(),
                after: None,
                keys_max: 1,
                bytes_max: 1,
            };
            for body in [RequestBody::Scan { scan, seen: at }, RequestBody::Fate { at }] {
                let id = RequestId(id);
                batches.push(Partition(3), Request { id, body });
            }
        }
        let mut sizes = |scans_max: usize| batches.pop(Partition(3), 0, scans_max).map(|batch| batch.len());
        assert_eq!(
            [3, 0, 0, 0].map(&mut sizes),
            [Some(3), Some(READS_PER_STEP_MAX), Some(8), None]
        );
        assert_eq!([100, 100].map(sizes), [Some(37), None]);
    }
}

//! Checks linearizability without a search: each write has an index in the committed log, and each
//! linearizable read has the index at which it has read.
//!
//! The event logs have no common clock. But they are replayed in an order in which everything could have
//! happened, since no node is ahead of what it has received. The protocol uses no clock either, so its
//! guarantee must hold in that order, too: an operation comes after everything that had ended before it
//! began.
//!
//! A node that has received a message from a gap may be replayed later than it really acted. Operations that
//! begin there are not checked until the node is in a later epoch than any leader so far.

use crate::by_node::ByNode;
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use katakv_core::{Epoch, Index, NodeId};

#[derive(Default)]
pub struct RealTimeOrder {
    /// The highest log index of any operation that has ended.
    ended: Index,
    /// The epoch up to which each replica may be replayed too late.
    late_until: ByNode<Option<Epoch>>,
}

impl RealTimeOrder {
    pub fn note_late_replay(&mut self, node: NodeId, last_led: Epoch) {
        self.late_until[node] = Some(last_led);
    }

    /// The log index that an operation must come after if it begins now at this replica. `None` if the
    /// replica may be replayed too late to tell.
    pub fn index_lower_bound(&self, node: NodeId, epoch: Epoch) -> Option<Index> {
        let is_on_time = self.late_until[node].is_none_or(|last_led| epoch > last_led);
        is_on_time.then_some(self.ended)
    }

    /// Checks the order of a linearizable read at `at` that has just ended.
    pub fn check_read(
        &mut self,
        after: Option<Index>,
        at: Index,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        self.check_order(after, at, after.is_none_or(|after| at >= after), checks)
    }

    /// Checks the order of a write at `at` that has just been acknowledged at level `quorum` or `all`.
    pub fn check_write(
        &mut self,
        after: Option<Index>,
        at: Index,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        self.check_order(after, at, after.is_none_or(|after| at > after), checks)
    }

    fn check_order(
        &mut self,
        after: Option<Index>,
        at: Index,
        is_in_order: bool,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        if let Some(after) = after {
            checks.require(Property::Linearizable, is_in_order, || {
                format!("an operation is at {at}, and one that had ended before it began is at {after}")
            })?;
        }
        self.ended = self.ended.max(at);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_comes_after_what_had_ended_before_it_began() {
        let (mut order, checks) = (RealTimeOrder::default(), &mut CheckCounts::default());
        let early = order.index_lower_bound(NodeId(0), Epoch(1));
        order.check_write(early, Index(5), checks).unwrap();
        let late = order.index_lower_bound(NodeId(0), Epoch(1));
        order
            .check_read(early, Index(3), checks)
            .expect("it began before the write ended");
        order.check_read(late, Index(5), checks).unwrap();
        assert!(order.check_read(late, Index(4), checks).is_err(), "a stale read");
        assert!(
            order.check_write(late, Index(5), checks).is_err(),
            "a write in the past"
        );
    }

    #[test]
    fn a_late_replica_is_not_checked_until_a_later_epoch() {
        let mut order = RealTimeOrder::default();
        order.note_late_replay(NodeId(0), Epoch(3));
        assert_eq!(order.index_lower_bound(NodeId(0), Epoch(3)), None);
        assert_eq!(order.index_lower_bound(NodeId(1), Epoch(3)), Some(Index::ZERO));
        assert_eq!(order.index_lower_bound(NodeId(0), Epoch(4)), Some(Index::ZERO));
    }
}

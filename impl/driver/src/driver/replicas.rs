//! A driver's replicas, by partition.

use super::Replica;
use katakv_core::{PARTITIONS, Partition};

/// The node's replicas, indexed by partition. An array is faster than a map, and a worker looks up each
/// replica a dozen times in every iteration.
#[derive(Debug, Default)]
pub(super) struct Replicas([Option<Box<Replica>>; PARTITIONS as usize]);

impl Replicas {
    /// Returns the node's replica of `partition`, if any. A peer may send an out-of-range partition number,
    /// which also gives `None`.
    #[inline]
    pub(super) fn get(&self, partition: Partition) -> Option<&Replica> {
        self.0.get(usize::from(partition.0))?.as_deref()
    }

    pub(super) fn get_mut(&mut self, partition: Partition) -> Option<&mut Replica> {
        self.0.get_mut(usize::from(partition.0))?.as_deref_mut()
    }

    pub(super) fn insert(&mut self, partition: Partition, replica: Replica) {
        self.0[usize::from(partition.0)] = Some(Box::new(replica));
    }

    /// The partitions that have a replica, in order. The iterator borrows nothing.
    #[inline]
    pub(super) fn partitions(&self) -> impl Iterator<Item = Partition> + use<> {
        let is_held = self.0.each_ref().map(Option::is_some);
        Partition::all().filter(move |partition| is_held[usize::from(partition.0)])
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Partition, &Replica)> {
        Partition::all().filter_map(|partition| Some((partition, self.get(partition)?)))
    }

    pub(super) fn into_iter(self) -> impl Iterator<Item = (Partition, Replica)> {
        let slots = Partition::all().zip(self.0);
        slots.filter_map(|(partition, slot)| Some((partition, *slot?)))
    }
}

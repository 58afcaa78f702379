//! A value for each node.

use katakv_core::NodeId;
use std::ops::{Index, IndexMut};

/// A map from node to value that grows on demand, because the nodes of a partition become known only as the
/// recording goes on. A node that has no value yet has the default.
#[derive(Debug, Default)]
pub struct ByNode<T> {
    values: Vec<T>,
    default: T,
}

impl<T> ByNode<T> {
    /// Every node that may have another value than the default.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &T)> {
        (0..=u8::MAX).map(NodeId).zip(&self.values)
    }

    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.values.iter()
    }
}

impl<T> Index<NodeId> for ByNode<T> {
    type Output = T;

    fn index(&self, node: NodeId) -> &T {
        self.values.get(usize::from(node.0)).unwrap_or(&self.default)
    }
}

impl<T: Default> IndexMut<NodeId> for ByNode<T> {
    fn index_mut(&mut self, node: NodeId) -> &mut T {
        let place = usize::from(node.0);
        self.values
            .resize_with(self.values.len().max(place + 1), T::default);
        &mut self.values[place]
    }
}

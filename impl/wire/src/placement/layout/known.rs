//! The layout as one process knows it, from its own replicas and from the copies of other processes.

use super::{Held, Layout};
use crate::Address;
use crate::placement::{LISTING, Nodes, notes};
use katakv_core::{Group, Index, Members, PARTITIONS, Partition};
use katakv_platform::Watched;
use katakv_policy::node_list::NodeList;
use parking_lot::{Mutex, RecursiveRwLockReadGuard};
use std::sync::Arc;

/// The latest layout of which a process knows. Clones share it.
#[derive(Clone, Debug)]
pub struct KnownLayout {
    layout: Arc<Watched<Layout>>,
    disputed: Arc<Mutex<Disputed>>,
}

/// The latest versions at which two copies of the layout have disagreed. One of those two copies is damaged.
#[derive(Clone, Copy, Debug, Default)]
pub struct Disputed {
    pub list: Option<u64>,
    pub partitions: [Option<Index>; PARTITIONS as usize],
}

impl Disputed {
    fn compare_lists(&mut self, one: &NodeList<Address>, other: &NodeList<Address>) {
        self.list = self.list.max(one.contradicts(other).then_some(one.version));
    }

    fn compare_members(&mut self, place: usize, one: Held, other: Held) {
        let contradict = one.at == other.at && one.at > Index::ZERO && one.members() != other.members();
        self.partitions[place] = self.partitions[place].max(contradict.then_some(one.at));
    }
}

impl KnownLayout {
    /// Starts with the layout that the configured `nodes` describe.
    pub fn new(nodes: &Nodes) -> KnownLayout {
        KnownLayout {
            layout: Arc::new(Watched::new(Layout::of(nodes))),
            disputed: Arc::default(),
        }
    }

    /// The versions on which two copies of the layout have disagreed.
    pub fn disputed(&self) -> Disputed {
        *self.disputed.lock()
    }

    /// Returns the current layout. Nobody can change it while the guard is held.
    pub fn now(&self) -> RecursiveRwLockReadGuard<'_, Layout> {
        self.layout.now()
    }

    /// Resolves when `holds` is true of the layout.
    pub async fn until(&self, holds: impl FnMut(&Layout) -> bool) {
        self.layout.until(holds).await;
    }

    /// Adopts the parts of `other` that are newer, and records where the two copies disagree.
    pub fn merge(&self, other: &Layout) {
        self.layout.change(|own| {
            let mut disputed = self.disputed.lock();
            disputed.compare_lists(&own.list, &other.list);
            for (place, held) in other.partitions.into_iter().enumerate() {
                disputed.compare_members(place, own.partitions[place], held);
            }
            own.merge(other)
        });
    }

    /// Updates the layout after a replica of `partition` has committed `group`.
    pub fn committed(&self, partition: Partition, group: &Group) {
        let Members { replicas, moving } = group.members;
        let list = (partition == LISTING).then(|| notes::list_of(group)).flatten();
        let noted = notes::marks_of(partition, Some(group)).version;
        self.layout.change(|own| {
            let place = usize::from(partition.0);
            let at = group.at;
            let (held, mut disputed) = (Held { at, replicas, moving }, self.disputed.lock());
            disputed.compare_members(place, own.partitions[place], held);
            list.iter()
                .for_each(|list| disputed.compare_lists(&own.list, list));
            let is_news = own.merge_partition(place, held, noted);
            list.is_some_and(|list| own.list.merge(&list)) || is_news
        });
    }
}

//! The last known leader of each partition. It is a cache, and may be wrong or lost at any time. The
//! node that is asked decides, so a wrong entry costs a redirect.
//!
//! The cache has two sources: the elections that nodes publish, and their replies. The core's [`Directory`]
//! decides which one counts.

use katakv_core::{Directory, Elected, NodeId, PARTITIONS, Partition, REPLICAS, Refusal};
use katakv_wire::placement::KnownLayout;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

#[derive(Debug)]
pub struct LeaderCache {
    layout: KnownLayout,
    directories: [Mutex<Directory>; PARTITIONS as usize],
    elected_at: Mutex<[Option<Instant>; PARTITIONS as usize]>,
}

impl LeaderCache {
    pub(crate) fn new(layout: KnownLayout) -> LeaderCache {
        LeaderCache {
            layout,
            directories: Default::default(),
            elected_at: Mutex::default(),
        }
    }

    pub fn get(&self, partition: Partition) -> Option<NodeId> {
        self.directory(partition).leader()
    }

    /// Records the leader that a reply has named, or `None` if the leader is not known. Replies are outside
    /// input, so a node that does not hold the partition counts as `None`.
    pub fn set(&self, partition: Partition, leader: Option<NodeId>) {
        let leader = leader.filter(|leader| self.layout.now().holds(*leader, partition));
        self.directory(partition).correct(leader);
    }

    /// Records an election that a node has published. An election of an older epoch than the known one
    /// changes nothing.
    pub fn record_election(&self, partition: Partition, result: Elected) {
        if self.directory(partition).hear(result) {
            self.elected_at.lock()[usize::from(partition.0)] = Some(Instant::now());
        }
    }

    /// When this process has heard of the partition's latest election.
    pub fn elected_at(&self, partition: Partition) -> Option<Instant> {
        self.elected_at.lock()[usize::from(partition.0)]
    }

    fn directory(&self, partition: Partition) -> MutexGuard<'_, Directory> {
        self.directories[usize::from(partition.0)].lock()
    }
}

/// The search for a partition's leader: the best hint first, then the replicas that were not asked in this
/// round.
#[derive(Debug)]
pub(crate) struct LeaderSearch {
    /// The partition's three replicas, and the joining replica during a move.
    replicas: Vec<NodeId>,
    asked: [bool; REPLICAS + 1],
    hint: Option<NodeId>,
    /// The leader that has refused a write because of a nearly full disk.
    full: Option<NodeId>,
}

impl LeaderSearch {
    pub(crate) fn new(replicas: impl Into<Vec<NodeId>>, hint: Option<NodeId>) -> LeaderSearch {
        LeaderSearch {
            replicas: replicas.into(),
            asked: [false; REPLICAS + 1],
            hint,
            full: None,
        }
    }

    /// Whether the probable leader has refused a write because its disk is nearly full.
    pub(crate) fn is_leader_disk_full(&self) -> bool {
        self.full.is_some() && self.full == self.hint
    }

    /// The node to ask next; `None` at the end of a round.
    pub(crate) fn next(&mut self) -> Option<NodeId> {
        let place_of = |hint| self.replicas.iter().position(|replica| *replica == hint);
        let hinted = self.hint.and_then(place_of);
        let place = hinted
            .filter(|place| !self.asked[*place])
            .or_else(|| (0..self.replicas.len()).find(|place| !self.asked[*place]))?;
        self.asked[place] = true;
        Some(self.replicas[place])
    }

    fn set_hint(&mut self, leader: Option<NodeId>) {
        self.hint = leader.or(self.hint);
    }

    /// Ends the round, and starts the next one at `node`. Call this when `node` leads but cannot accept the
    /// write yet, since no other replica can accept it either.
    pub(crate) fn restart_round_at(&mut self, node: NodeId) {
        self.hint = Some(node);
        self.asked = [true; REPLICAS + 1];
    }

    /// Updates the search with a refusal from `node`. Returns `None` if the refusal says nothing about the
    /// leader. Otherwise returns the leader that it names, which is `Some(None)` if `node` knows none.
    pub(crate) fn note_refusal(&mut self, node: NodeId, refusal: &Refusal) -> Option<Option<NodeId>> {
        let leader = match refusal {
            Refusal::NotLeader { leader } => *leader,
            Refusal::TransferringLeadership { to } => Some(*to),
            Refusal::NotServing => {
                self.restart_round_at(node);
                return None;
            }
            Refusal::DiskFull if self.hint == Some(node) => {
                self.full = self.hint;
                return None;
            }
            // Any replica may give these refusals, not only the leader, so go on and ask the others.
            _ => return None,
        };
        self.set_hint(leader);
        Some(leader)
    }

    /// Continues the round among `replicas`, if the partition's replicas have changed. No replica is asked
    /// twice in a round, because a silent one would hold up the operation again.
    pub(crate) fn update_replicas(&mut self, replicas: Vec<NodeId>) {
        if replicas.len() != self.replicas.len() || !replicas.iter().all(|node| self.replicas.contains(node))
        {
            let before = std::mem::replace(&mut self.replicas, replicas);
            let was_asked = |node: &NodeId| before.iter().zip(self.asked).any(|each| each == (node, true));
            self.asked = std::array::from_fn(|place| self.replicas.get(place).is_some_and(was_asked));
        }
    }

    /// Lets `node` be asked once more in this round, because there is another way to it now.
    pub(crate) fn ask_again(&mut self, node: NodeId) {
        if let Some(place) = self.replicas.iter().position(|replica| *replica == node) {
            self.asked[place] = false;
        }
    }

    /// Begins a new round.
    pub(crate) fn next_round(&mut self) {
        self.asked = [false; REPLICAS + 1];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_three_nodes() -> LeaderCache {
        let anywhere = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
        LeaderCache::new(KnownLayout::new(&[anywhere; REPLICAS].into()))
    }

    const REPLICAS_OF_IT: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

    fn search(hint: Option<NodeId>) -> LeaderSearch {
        LeaderSearch::new(REPLICAS_OF_IT, hint)
    }

    #[test]
    fn a_replica_that_stays_after_a_move_is_not_asked_again_in_that_round() {
        let mut search = search(Some(NodeId(1)));
        assert_eq!([search.next(), search.next()], [1, 0].map(|id| Some(NodeId(id))));
        search.update_replicas([1, 2, 3].map(NodeId).into());
        let asked = Vec::from_iter(std::iter::from_fn(|| search.next()));
        assert_eq!(asked, [2, 3].map(NodeId));
    }

    #[test]
    fn follows_hints_and_asks_each_node_once_per_round() {
        let mut search = search(Some(NodeId(1)));
        assert_eq!(search.next(), Some(NodeId(1)));
        search.set_hint(Some(NodeId(2)));
        assert_eq!(search.next(), Some(NodeId(2)));
        // Two nodes that point at each other end the round; they do not make a loop.
        search.set_hint(Some(NodeId(1)));
        assert_eq!(search.next(), Some(NodeId(0)));
        assert_eq!(search.next(), None);
        search.next_round();
        assert_eq!(search.next(), Some(NodeId(1)));
    }

    #[test]
    fn a_leader_that_needs_time_is_asked_again_after_the_pause() {
        let mut search = search(None);
        assert_eq!(search.next(), Some(NodeId(0)));
        search.restart_round_at(NodeId(0));
        assert_eq!(search.next(), None);
        search.next_round();
        assert_eq!(search.next(), Some(NodeId(0)));
    }

    #[test]
    fn a_refusal_says_whom_to_ask_next() {
        for (refusal, told, next) in [
            (Refusal::NotLeader { leader: None }, Some(None), Some(NodeId(0))),
            (
                Refusal::TransferringLeadership { to: NodeId(2) },
                Some(Some(NodeId(2))),
                Some(NodeId(2)),
            ),
            (Refusal::Busy, None, Some(NodeId(0))),
            (Refusal::NotServing, None, None),
        ] {
            let mut search = search(Some(NodeId(1)));
            search.next();
            assert_eq!(search.note_refusal(NodeId(1), &refusal), told, "{refusal}");
            assert_eq!(search.next(), next, "{refusal}");
        }
    }

    /// A follower without room says nothing about the leader, and a former leader nothing about the next one.
    #[test]
    fn there_is_no_room_if_the_leader_has_none() {
        let mut search = search(Some(NodeId(1)));
        search.note_refusal(NodeId(0), &Refusal::DiskFull);
        assert!(!search.is_leader_disk_full());
        search.note_refusal(NodeId(1), &Refusal::DiskFull);
        assert!(search.is_leader_disk_full());
        search.note_refusal(NodeId(2), &Refusal::NotServing);
        assert!(!search.is_leader_disk_full());
    }

    #[test]
    fn an_older_result_changes_nothing_and_an_answer_corrects_at_once() {
        let (leaders, partition) = (of_three_nodes(), Partition(3));
        let elected = |epoch: u64, leader: u8| Elected {
            epoch: katakv_core::Epoch(epoch),
            leader: NodeId(leader),
        };
        leaders.record_election(partition, elected(5, 2));
        leaders.record_election(partition, elected(4, 1));
        assert_eq!(leaders.get(partition), Some(NodeId(2)));
        leaders.set(partition, Some(NodeId(0)));
        leaders.record_election(partition, elected(5, 2));
        assert_eq!(leaders.get(partition), Some(NodeId(0)));
        leaders.record_election(partition, elected(6, 1));
        assert_eq!(leaders.get(partition), Some(NodeId(1)));
    }

    #[test]
    fn a_hint_at_a_node_that_does_not_exist_is_ignored() {
        let mut search = search(Some(NodeId(200)));
        assert_eq!(search.next(), Some(NodeId(0)));
        let leaders = of_three_nodes();
        leaders.set(Partition(3), Some(NodeId(200)));
        assert_eq!(leaders.get(Partition(3)), None);
    }
}

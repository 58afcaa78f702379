//! A model of the bootstrap. Nodes hear each other, time out, restart and lose their disks, in any order and at any time. The
//! decisions are those of [`Bootstrap`]. A replica is reduced to the history that it has, if any.

use katakv_core::{Joined, NodeId, Partition};
use katakv_policy::bootstrap::{Bootstrap, Origin, Participant, Pending};
use katakv_policy::faults::{FaultClass, survives};
use stateright::{Model, Property};
use std::sync::Arc;

pub const ONCE: &str = "within the fault model there is one bootstrap, and no node is a stranger";
pub const NO_EMPTY_VOTER: &str =
    "within the fault model no directory is a bootstrap member after an earlier one of its node has had data";
pub const PROGRESS: &str =
    "within the fault model, once all nodes run, they commit a bootstrap with a quorum of members";
pub const LISTENERS: &str =
    "if every node accepts connections, there is one bootstrap for as long as one node has it";
pub const QUORUM_GOES_ON: &str = "one node stops no other";
pub const ONE_BACKUP: &str = "a node serves only with the backup that its cluster began with";
pub const NEVER_MIX: &str = "no node admits a peer that has another history";
pub const REFILLED: &str = "a node that has lost its disk has the history again";
pub const TWICE: &str = "beyond the fault model, a second bootstrap is begun and refused";

pub type Group = [u8; 3];
pub const THREE: &[Group] = &[[0, 1, 2]];
/// n0 and n1 are a quorum of some partitions, and n2 and n3 of another.
pub const FOUR: &[Group] = &[[0, 1, 2], [0, 2, 3], [0, 1, 3]];
pub const FIVE: &[Group] = &[[0, 1, 2], [1, 2, 3], [2, 3, 4], [0, 3, 4], [0, 1, 4]];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Mistake {
    /// As in 0.3.0: any two new nodes of a partition bootstrap a cluster.
    QuorumOfOnePartition,
    /// As in 0.3.0: with `--wait-for-all`, a partition begins only if all its replicas are bootstrap members.
    MembersWaitForAll,
    /// As in 0.3.0: a node believes any bootstrap after a connection was closed during its greeting.
    AnyBootstrapIsAdmitted,
    DirectoriesByName,
    /// A word from a lost disk counts although the next directory has spoken.
    ConnectionsAreNotOrdered,
    /// As in 0.4.0: the bootstrap times out although the missing node accepts connections.
    ListenersAreIgnored,
    /// All backups look alike.
    BackupsAreNotCompared,
}

#[derive(Clone, Copy)]
pub struct Cluster {
    pub groups: &'static [Group],
    pub waits_for_all: bool,
    /// Whether each node finds that all others accept connections, even if it hears nothing from them.
    pub all_listen: bool,
    /// Whether the nodes are restored from a backup. A lost disk then gets that one again, or another one, or none.
    pub is_restored: bool,
    pub losses_max: u8,
    /// How many restarts and broken connections there may be.
    pub upsets_max: u8,
    pub mistake: Option<Mistake>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    bootstrap: Bootstrap,
    /// The bootstrap under which its replicas have data.
    history: Option<Arc<Origin>>,
    /// Which backup its directory was restored from, counted from 1, or 0.
    backup: u32,
    /// Numbers its directories, and so its connections.
    directory: u8,
    /// The last origin of its previous directory, which may still be on its way to anybody.
    last_word: Option<Origin>,
    /// The number of the loss that has ended that directory, among those of all nodes.
    lost_at: u8,
    /// How many losses there had been when the node last started.
    started_after: u8,
    /// Whether it has lost a disk, and is no voter again.
    is_lacking: bool,
    has_had_data: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    nodes: Vec<Arc<Node>>,
    losses: u8,
    upsets: u8,
    /// Whether some partition has had two replicas that were lost or missed the bootstrap, at the same time.
    is_beyond: bool,
    has_mixed: bool,
    /// Whether a node was restored from the other backup. It waits for its operator, and before a bootstrap
    /// so do the others.
    has_wrong_backup: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Action {
    /// The second node hears the origin of the first, and its data if it admits that.
    Tell(u8, u8),
    TellLate(u8, u8),
    Disconnect(u8, u8),
    TimeOut(u8),
    Restart(u8),
    /// Two bootstrap members of a partition elect a leader.
    Begin(u8, u8),
    Lose {
        node: u8,
        is_rebuilt: bool,
        backup: u32,
    },
}

/// An origin without what differs between the nodes of one bootstrap.
fn bootstrap_of(node: &Node) -> Option<Origin> {
    match node.bootstrap.origin().clone() {
        Origin::Committed { bootstrap, .. } => Some(Origin::Committed {
            bootstrap,
            is_bootstrap_member: true,
        }),
        _ => None,
    }
}

impl Node {
    fn is_bootstrap_member(&self) -> bool {
        self.bootstrap.joined() == Joined::AsBootstrapMember
    }
}

impl State {
    fn node(&mut self, node: u8) -> &mut Node {
        Arc::make_mut(&mut self.nodes[usize::from(node)])
    }

    fn has_strangers(&self) -> bool {
        self.nodes
            .iter()
            .any(|node| node.bootstrap.strangers().next().is_some())
    }

    /// Whether the node is a voter, or would be one if it heard of `bootstrap`.
    fn counts(&self, node: u8, bootstrap: &Origin) -> bool {
        let own = &self.nodes[usize::from(node)];
        let mut informed = own.bootstrap.clone();
        informed.hear(NodeId(u8::MAX), 0, bootstrap.clone());
        own.history.is_some() || informed.joined() == Joined::AsBootstrapMember
    }
}

impl Cluster {
    pub const fn of(groups: &'static [Group], waits_for_all: bool) -> Cluster {
        Cluster {
            groups,
            waits_for_all,
            all_listen: false,
            is_restored: false,
            losses_max: 3,
            upsets_max: 4,
            mistake: None,
        }
    }

    pub fn ids(&self) -> impl Iterator<Item = u8> + Clone + use<> {
        0..=*self.groups.as_flattened().iter().max().unwrap()
    }

    pub fn pairs(&self) -> impl Iterator<Item = (u8, u8)> + use<> {
        let ids = self.ids();
        let all = self
            .ids()
            .flat_map(move |one| ids.clone().map(move |other| (one, other)));
        all.filter(|(one, other)| one != other)
    }

    /// `faults` makes the ids of proposals differ from those of every earlier start.
    fn start(&self, node: u8, origin: Origin, faults: u8) -> Bootstrap {
        let mut groups = self.groups.to_vec();
        if self.mistake == Some(Mistake::QuorumOfOnePartition) {
            groups = Vec::from_iter(
                groups
                    .into_iter()
                    .find(|group| group.contains(&node) && (node < 2) == group.contains(&1)),
            );
        }
        let groups = groups.into_iter().map(|group| group.map(NodeId));
        let random = 1000 * (10 * u64::from(faults) + u64::from(node));
        let participant = Participant::new(NodeId(node), groups, 0, self.waits_for_all, random);
        let mut bootstrap = Bootstrap::new(origin, participant);
        if self.all_listen && self.mistake != Some(Mistake::ListenersAreIgnored) {
            self.ids().for_each(|peer| bootstrap.dial(NodeId(peer), true));
        }
        bootstrap
    }

    fn made(&self, node: u8, directory: u8, is_rebuilt: bool, backup: u32) -> Origin {
        let basis = if self.mistake == Some(Mistake::BackupsAreNotCompared) {
            backup.min(1)
        } else {
            backup
        };
        let directory = if self.mistake == Some(Mistake::DirectoriesByName) {
            0
        } else {
            directory
        };
        Origin::Pending(Pending::new(u64::from(10 * directory + node), basis, is_rebuilt))
    }

    fn connection(&self, directory: u8) -> u64 {
        if self.mistake == Some(Mistake::ConnectionsAreNotOrdered) {
            0
        } else {
            directory.into()
        }
    }

    fn tell(&self, state: &mut State, from: u8, to: u8) {
        let sender = Arc::clone(&state.nodes[usize::from(from)]);
        let receiver = state.node(to);
        let origin = sender.bootstrap.origin().clone();
        receiver
            .bootstrap
            .hear(NodeId(from), self.connection(sender.directory), origin);
        let is_admitted = receiver.bootstrap.admits(NodeId(from))
            || (self.mistake == Some(Mistake::AnyBootstrapIsAdmitted)
                && receiver.bootstrap.origin().is_decided());
        if let Some(history) = sender.history.as_ref().filter(|_| is_admitted) {
            let has_mixed = receiver.history.get_or_insert_with(|| Arc::clone(history)) != history;
            receiver.has_had_data = true;
            receiver.is_lacking = false;
            state.has_mixed |= has_mixed;
        }
    }

    fn may_begin(&self, state: &State, one: u8, other: u8) -> bool {
        let node = |id: u8| &state.nodes[usize::from(id)];
        let is_bootstrap_member =
            |id: u8| node(id).is_bootstrap_member() && bootstrap_of(node(id)) == bootstrap_of(node(one));
        let waits = self.waits_for_all && self.mistake == Some(Mistake::MembersWaitForAll);
        let mut shared = self
            .groups
            .iter()
            .filter(|group| group.contains(&one) && group.contains(&other));
        is_bootstrap_member(one)
            && is_bootstrap_member(other)
            && shared.any(|group| !waits || group.iter().all(|id| is_bootstrap_member(*id)))
    }

    /// Whether a replica has lost its disk while another one of its partition has, too, or has missed the bootstrap.
    fn is_beyond(&self, state: &State) -> bool {
        let words = state
            .nodes
            .iter()
            .flat_map(|node| [Some(node.bootstrap.origin()), node.last_word.as_ref()]);
        let committed = Vec::from_iter(words.flatten().filter(|origin| origin.is_decided()));
        let has_lost = |node: &u8| state.nodes[usize::from(*node)].is_lacking;
        let has_missed = |node: &u8| committed.first().is_some_and(|first| !state.counts(*node, first));
        // That two replicas of a partition miss the bootstrap is no fault. The protocol has to prevent it.
        self.groups.iter().any(|group| {
            let lacking = Vec::from_iter(group.iter().filter(|node| has_lost(node) || has_missed(node)));
            let overlap = |lost: &u8, other: &u8| {
                !survives(
                    (NodeId(*lost), FaultClass::LostDisk),
                    (NodeId(*other), FaultClass::LostDisk),
                )
            };
            group
                .iter()
                .filter(|node| has_lost(node))
                .any(|lost| lacking.iter().any(|other| overlap(lost, other)))
        })
    }

    /// All nodes run and are connected, and time passes.
    fn makes_progress(&self, state: &State) -> bool {
        let mut state = state.clone();
        for _ in 0..6 {
            self.pairs()
                .for_each(|(from, to)| self.tell(&mut state, from, to));
            if state
                .nodes
                .iter()
                .all(|node| node.bootstrap.origin().is_decided())
            {
                break;
            }
        }
        let has_data = |id: &u8| state.nodes[usize::from(*id)].history.is_some();
        let can_all_serve = self.groups.iter().all(|group| {
            let mut pairs = self
                .pairs()
                .filter(|(one, other)| group.contains(one) && group.contains(other));
            group.iter().filter(|id| has_data(id)).count() > 1
                || pairs.any(|(one, other)| self.may_begin(&state, one, other))
        });
        // Only the commit shows who has missed the bootstrap, and it may be among these steps.
        can_all_serve || self.is_beyond(&state)
    }
}

impl Model for Cluster {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let new = |node| Node {
            bootstrap: self.start(node, self.made(node, 0, false, self.is_restored.into()), 0),
            backup: self.is_restored.into(),
            history: None,
            directory: 0,
            last_word: None,
            lost_at: 0,
            started_after: 0,
            is_lacking: false,
            has_had_data: false,
        };
        vec![State {
            nodes: self.ids().map(new).map(Arc::new).collect(),
            losses: 0,
            upsets: 0,
            is_beyond: false,
            has_mixed: false,
            has_wrong_backup: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let may_upset = state.upsets < self.upsets_max;
        for (one, other) in self.pairs() {
            let first = &state.nodes[usize::from(one)];
            actions.push(Action::Tell(one, other));
            // A connection ends with the start that has accepted it, and a lost directory cannot open another one.
            let is_in_flight = first.lost_at > state.nodes[usize::from(other)].started_after;
            actions.extend(is_in_flight.then_some(Action::TellLate(one, other)));
            actions.extend(may_upset.then_some(Action::Disconnect(one, other)));
            let begins = one < other && first.history.is_none() && self.may_begin(state, one, other);
            actions.extend(begins.then_some(Action::Begin(one, other)));
        }
        for node in self.ids() {
            let is_pending = !state.nodes[usize::from(node)].bootstrap.origin().is_decided();
            actions.extend((is_pending && !self.waits_for_all).then_some(Action::TimeOut(node)));
            actions.extend(may_upset.then_some(Action::Restart(node)));
            if state.losses < self.losses_max {
                let makings = [(false, 0), (true, 0), (false, 1), (false, 2)];
                let makings = makings
                    .into_iter()
                    .filter(|(_, backup)| self.is_restored || *backup == 0);
                actions.extend(makings.map(|(is_rebuilt, backup)| Action::Lose {
                    node,
                    is_rebuilt,
                    backup,
                }));
            }
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        let faults = state.losses + state.upsets + 1;
        match action {
            Action::Tell(from, to) => self.tell(&mut state, from, to),
            Action::TellLate(from, to) => {
                let sender = &before.nodes[usize::from(from)];
                let connection = self.connection(sender.directory - 1);
                state.node(to).bootstrap.hear(
                    NodeId(from),
                    connection,
                    sender.last_word.clone().expect("only a last word comes late"),
                );
            }
            Action::Disconnect(from, to) => {
                let connection = self.connection(before.nodes[usize::from(from)].directory);
                state.node(to).bootstrap.disconnect(NodeId(from), connection);
                (state != *before).then_some(())?;
                state.upsets += 1;
            }
            Action::TimeOut(node) => state.node(node).bootstrap.wait(u64::MAX),
            Action::Restart(node) => {
                let origin = state.node(node).bootstrap.origin().clone();
                state.node(node).bootstrap = self.start(node, origin, faults);
                state.node(node).started_after = state.losses;
                state.upsets += 1;
            }
            Action::Begin(one, other) => {
                let history = bootstrap_of(state.node(one)).map(Arc::new);
                for id in [one, other] {
                    let node = state.node(id);
                    node.history = history.clone();
                    node.has_had_data = true;
                    node.is_lacking = false;
                }
            }
            Action::Lose {
                node,
                is_rebuilt,
                backup,
            } => {
                let lost = state.node(node);
                let last_word = lost.bootstrap.origin().clone();
                let is_bound = !matches!(&last_word, Origin::Pending(pending) if !pending.is_bound());
                lost.is_lacking |= is_bound || is_rebuilt || backup != u32::from(self.is_restored);
                lost.backup = backup;
                lost.directory += 1;
                lost.bootstrap =
                    self.start(node, self.made(node, lost.directory, is_rebuilt, backup), faults);
                lost.last_word = Some(last_word);
                lost.history = None;
                lost.lost_at = before.losses + 1;
                lost.started_after = lost.lost_at;
                state.losses += 1;
                state.has_wrong_backup |= backup > 1;
            }
        }
        state.is_beyond = state.is_beyond || self.is_beyond(&state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn bootstraps(state: &State) -> usize {
            let mut all = Vec::from_iter(state.nodes.iter().filter_map(|node| bootstrap_of(node)));
            all.dedup();
            all.len()
        }
        vec![
            Property::always(ONCE, |_, state: &State| {
                state.is_beyond
                    || (bootstraps(state) <= 1 && (!state.has_strangers() || state.has_wrong_backup))
            }),
            Property::always(LISTENERS, |cluster: &Cluster, state: &State| {
                !cluster.all_listen || bootstraps(state) <= 1
            }),
            Property::always(QUORUM_GOES_ON, |_, state: &State| {
                let is_stopped_by_one = |node: &Arc<Node>| {
                    let stops = node.bootstrap.stops(Partition(0));
                    node.bootstrap.origin().is_decided() && stops && node.bootstrap.strangers().count() == 1
                };
                !state.nodes.iter().any(is_stopped_by_one)
            }),
            Property::always(ONE_BACKUP, |_, state: &State| {
                let fits = |node: &Node, member: &Node| {
                    let is_its_member =
                        member.is_bootstrap_member() && bootstrap_of(node) == bootstrap_of(member);
                    let may_be_empty = !node.is_bootstrap_member() && node.backup == 0;
                    !is_its_member || node.backup == member.backup || may_be_empty
                };
                state
                    .nodes
                    .iter()
                    .all(|node| state.nodes.iter().all(|member| fits(node, member)))
            }),
            Property::always(NO_EMPTY_VOTER, |_, state: &State| {
                let is_empty_voter = |node: &Arc<Node>| {
                    node.has_had_data && node.history.is_none() && node.is_bootstrap_member()
                };
                state.is_beyond || !state.nodes.iter().any(is_empty_voter)
            }),
            Property::always(PROGRESS, |cluster: &Cluster, state: &State| {
                state.is_beyond || state.has_wrong_backup || cluster.makes_progress(state)
            }),
            Property::always(NEVER_MIX, |_, state: &State| !state.has_mixed),
            Property::sometimes(REFILLED, |_, state: &State| {
                !state.is_beyond && state.losses > 0 && state.nodes.iter().all(|node| node.history.is_some())
            }),
            Property::sometimes(TWICE, |_, state: &State| {
                bootstraps(state) > 1 && state.has_strangers()
            }),
        ]
    }
}

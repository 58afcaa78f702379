//! Every order in which three nodes meet, lose patience, begin a partition and lose their disks. The decisions are those of
//! [`Founding`]. A replica is reduced to the history that it has, if any.

use katakv_core::{Arrival, Founding, NodeId, Origin, Partition};
use stateright::{Checker, Model, Property};

const NEVER_MIX: &str = "no node takes a message of another history";
const ONCE: &str = "if both peers knew the founding at each loss, there is one history, and no node stops";
const TWICE: &str = "a second history is begun and stopped";
const REFILLED: &str = "a node that has lost its disk has the history again";

/// What a mutant may break.
#[derive(Clone, Copy)]
struct Cluster {
    /// The id of a node's next directory, by the number of losses so far.
    directory: fn(u8, u8) -> u64,
    admits: fn(&Founding, NodeId) -> bool,
    /// Whether an empty replica may begin without one of its peers.
    goes_on: fn(&Founding) -> bool,
}

const SOUND: Cluster = Cluster {
    directory: |node, losses| u64::from(losses * 3 + node),
    admits: Founding::admits,
    goes_on: Founding::lets_new_replicas_go_on,
};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    nodes: [Founding; 3],
    history: [Option<u8>; 3],
    histories: u8,
    losses: u8,
    has_lost_too_early: bool,
    has_mixed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    /// The introduction of a connection, and then what the sender has.
    Connect(usize, usize),
    Wait(usize),
    /// The others begin, with this node if it is empty, too.
    Begin(usize),
    Init(usize),
    Rebuild(usize),
}

fn id(node: usize) -> NodeId {
    NodeId(node as u8)
}

fn peers(node: usize) -> [usize; 2] {
    [(node + 1) % 3, (node + 2) % 3]
}

impl Cluster {
    fn start(&self, node: usize, losses: u8, is_rebuilt: bool) -> Founding {
        let new = Origin::New {
            directory: (self.directory)(id(node).0, losses),
            placement: 0,
        };
        let origin = if is_rebuilt { Origin::Joining } else { new };
        Founding::new(id(node), origin, peers(node).map(id), false)
    }

    /// Whether `to` takes what `from` sends after its introduction.
    fn connect(&self, state: &mut State, from: usize, to: usize) -> bool {
        let origin = state.nodes[from].origin().clone();
        state.nodes[to].hear(id(from), Some(origin), false);
        (self.admits)(&state.nodes[to], id(from))
    }

    fn begin(&self, state: &mut State, third: usize) -> Option<()> {
        let [one, other] = peers(third);
        let may_begin = |state: &mut State, node: usize, peer: usize| {
            let is_empty = state.history[node].is_none() && state.history[peer].is_none();
            // The question, and the answer.
            let is_answered = self.connect(state, node, peer) && self.connect(state, peer, node);
            let is_learner = |node: usize| state.nodes[node].arrival() == Some(Arrival::Successor);
            is_empty && is_answered && !is_learner(node) && !is_learner(peer)
        };
        for (node, peer) in [(one, other), (other, one)] {
            let has_quorum = may_begin(state, node, peer);
            (has_quorum && ((self.goes_on)(&state.nodes[node]) || may_begin(state, node, third)))
                .then_some(())?;
        }
        state.histories += 1;
        (state.history[one], state.history[other]) = (Some(state.histories), Some(state.histories));
        Some(())
    }
}

impl Model for Cluster {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: [0, 1, 2].map(|node| self.start(node, 0, false)),
            history: [None; 3],
            histories: 0,
            losses: 0,
            has_lost_too_early: false,
            has_mixed: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for node in 0..3 {
            actions.extend(peers(node).map(|to| Action::Connect(node, to)));
            actions.extend([Action::Wait(node), Action::Begin(node)]);
            // The nodes are alike, and a loss before the first entry loses nothing.
            if state.histories > 0 && state.losses < 2 && node <= usize::from(state.losses) {
                actions.extend([Action::Init(node), Action::Rebuild(node)]);
            }
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Connect(from, to) => {
                if self.connect(&mut state, from, to)
                    && let Some(sent) = state.history[from]
                {
                    state.has_mixed |= *state.history[to].get_or_insert(sent) != sent;
                }
            }
            Action::Wait(node) => state.nodes[node].wait(u64::MAX),
            Action::Begin(third) => self.begin(&mut state, third)?,
            Action::Init(node) | Action::Rebuild(node) => {
                let knows = |peer: usize| state.nodes[peer].arrival().is_some();
                state.has_lost_too_early |= !peers(node).into_iter().all(knows);
                state.losses += 1;
                state.nodes[node] = self.start(node, state.losses, action == Action::Rebuild(node));
                state.history[node] = None;
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn is_stopped(state: &State) -> bool {
            (state.nodes.iter()).any(|node| node.stopped_by(Partition(0)).is_some())
        }
        vec![
            Property::always(NEVER_MIX, |_, state: &State| !state.has_mixed),
            Property::always(ONCE, |_, state: &State| {
                let has_copy = state.history.iter().any(Option::is_some);
                state.has_lost_too_early || !has_copy || (state.histories <= 1 && !is_stopped(state))
            }),
            Property::sometimes(TWICE, |_, state: &State| {
                state.histories == 2 && is_stopped(state)
            }),
            Property::sometimes(REFILLED, |_, state: &State| {
                state.losses == 2 && state.history == [Some(1); 3]
            }),
        ]
    }
}

#[test]
fn a_cluster_is_founded_once_and_two_foundings_never_mix() {
    let checker = SOUND.checker().threads(2).spawn_dfs().join();
    checker.assert_properties();
}

#[test]
fn each_shortcut_is_caught() {
    let directories_by_name = Cluster {
        directory: |node, _| node.into(),
        ..SOUND
    };
    let one_cluster_id_is_enough = Cluster {
        admits: |node, _| node.arrival().is_some(),
        ..SOUND
    };
    let latecomers_lose_patience = Cluster {
        goes_on: |_| true,
        ..SOUND
    };
    for (mutant, broken) in [
        (directories_by_name, ONCE),
        (one_cluster_id_is_enough, NEVER_MIX),
        (latecomers_lose_patience, ONCE),
    ] {
        let checker = mutant
            .checker()
            .finish_when(stateright::HasDiscoveries::AnyOf([broken].into()));
        checker.spawn_bfs().join().assert_any_discovery(broken);
    }
}

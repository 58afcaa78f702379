//! Every order of the steps of an upgrade: three nodes change their programs and lose their disks, while an operator
//! finishes the upgrade, and nodes ask each other. The decisions are those of [`UpgradeState`].

use katakv_policy::upgrade::{UpgradeState, WireVersion, WireVersions};
use stateright::{Checker, Model, Property};

const OLD: WireVersion = WireVersion(1);
const NEW: WireVersion = WireVersion(2);
const OLD_PROGRAM: WireVersions = WireVersions::only(OLD);
const NEW_PROGRAM: WireVersions = WireVersions {
    oldest: OLD,
    newest: NEW,
};

const NOBODY_IS_LEFT_OUT: &str = "nodes that have kept their disks can talk";
const FINISHED: &str = "every node uses the new version";
const WENT_BACK: &str = "a node runs the old program after the operator has seen the new one";

/// The decisions that a mutant may break.
#[derive(Clone, Copy)]
struct Upgrade {
    promise: fn(UpgradeState, WireVersion) -> UpgradeState,
    hear: fn(UpgradeState, &[Option<UpgradeState>]) -> UpgradeState,
    can_run: fn(UpgradeState, WireVersions) -> bool,
}

const CORRECT: Upgrade = Upgrade {
    promise: UpgradeState::promise,
    hear: UpgradeState::hear,
    can_run: |state, program| state.for_peers(program).is_some(),
};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    program: WireVersions,
    disk: UpgradeState,
    has_lost_disk: bool,
    /// The answers so far, while it asks one node after the other.
    heard: Vec<Option<UpgradeState>>,
}

impl Node {
    fn offers(&self) -> WireVersions {
        WireVersions {
            oldest: self.disk.active,
            ..self.program
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    nodes: [Node; 3],
    /// How many nodes the operator has seen with the new program, one after the other.
    seen: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Restart(usize, WireVersions),
    LoseDisk(usize),
    See,
    Promise(usize),
    Ask { node: usize, is_answered: bool },
    Greet { from: usize, to: usize },
}

impl Model for Upgrade {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let nodes = [(); 3].map(|()| Node {
            program: OLD_PROGRAM,
            disk: UpgradeState::at(OLD),
            has_lost_disk: false,
            heard: Vec::new(),
        });
        vec![State { nodes, seen: 0 }]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.push(Action::See);
        for node in 0..3 {
            actions.extend([OLD_PROGRAM, NEW_PROGRAM].map(|program| Action::Restart(node, program)));
            actions.extend([true, false].map(|is_answered| Action::Ask { node, is_answered }));
            actions.extend([Action::LoseDisk(node), Action::Promise(node)]);
            actions.extend((0..3).map(|to| Action::Greet { from: node, to }));
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        let is_new = |node: usize| {
            before
                .nodes
                .get(node)
                .is_some_and(|node| node.program == NEW_PROGRAM)
        };
        match action {
            Action::Restart(node, program) if (self.can_run)(before.nodes[node].disk, program) => {
                state.nodes[node].program = program;
                state.nodes[node].heard.clear();
            }
            Action::LoseDisk(node) if before.nodes.iter().all(|node| !node.has_lost_disk) => {
                let node = &mut state.nodes[node];
                (node.disk, node.has_lost_disk, node.heard) = (UpgradeState::at(OLD), true, Vec::new());
            }
            Action::See if is_new(before.seen) => state.seen += 1,
            Action::Promise(node) if before.seen == 3 && is_new(node) => {
                state.nodes[node].disk = (self.promise)(before.nodes[node].disk, NEW);
            }
            Action::Ask { node, is_answered }
                if before.nodes[node].disk.promised > before.nodes[node].disk.active =>
            {
                let node = &mut state.nodes[node];
                node.heard
                    .push(is_answered.then_some(before.nodes[node.heard.len()].disk));
                if node.heard.len() == 3 {
                    node.disk = (self.hear)(node.disk, &std::mem::take(&mut node.heard));
                }
            }
            Action::Greet { from, to } => {
                let offered = before.nodes[from].offers();
                offered.agree(before.nodes[to].offers())?;
                state.nodes[to].disk = before.nodes[to].disk.adopt(offered.oldest);
            }
            _ => return None,
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NOBODY_IS_LEFT_OUT, |_, state: &State| {
                let kept = || state.nodes.iter().filter(|node| !node.has_lost_disk);
                kept().all(|one| kept().all(|other| one.offers().agree(other.offers()).is_some()))
            }),
            Property::sometimes(FINISHED, |_, state: &State| {
                let nodes = &state.nodes;
                nodes[0].has_lost_disk && nodes.iter().all(|node| node.disk.active == NEW)
            }),
            Property::sometimes(WENT_BACK, |_, state: &State| {
                state.seen == 3 && state.nodes[0].program == OLD_PROGRAM
            }),
        ]
    }
}

#[test]
fn an_upgrade_leaves_no_node_out() {
    let checker = CORRECT.checker().spawn_bfs().join();
    checker.assert_properties();
}

#[test]
fn each_shortcut_leaves_a_node_out() {
    let in_one_step = Upgrade {
        promise: UpgradeState::adopt,
        ..CORRECT
    };
    let without_the_silent = Upgrade {
        hear: |state, nodes| state.hear(&nodes.iter().copied().filter(Option::is_some).collect::<Vec<_>>()),
        ..CORRECT
    };
    let back_despite_a_promise = Upgrade {
        can_run: |state, program| state.active <= program.newest,
        ..CORRECT
    };
    for mutant in [in_one_step, without_the_silent, back_despite_a_promise] {
        mutant
            .checker()
            .spawn_bfs()
            .join()
            .assert_any_discovery(NOBODY_IS_LEFT_OUT);
    }
}

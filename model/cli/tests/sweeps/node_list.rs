//! Every order in which operators remove a node, change their minds, and move replicas to it and away again. Each leader may know
//! any earlier state of the other logs. The decisions are those of [`NodeList`] and [`Marks`].

use katakv_core::{Members, NodeId};
use katakv_policy::node_list::{ListedNode, Marks, NodeList, Noted};
use stateright::{Checker, Model, Property};

const NODE: NodeId = NodeId(3);
const OPERATIONS_MAX: usize = 6;

const NOT_STRANDED: &str = "no removed node holds a replica";
const REMOVED: &str = "a node is removed after its mark was taken back, and a replica has come and gone";

type List = NodeList<u8>;

/// The decisions that a mutant may break.
#[derive(Clone, Copy)]
struct Removal {
    remove: fn(&mut List, NodeId, &[Noted]) -> Result<(), String>,
    admit: fn(&Marks, &Marks, NodeId) -> bool,
    is_behind: fn(&Marks, &Marks) -> bool,
}

const CORRECT: Removal = Removal {
    remove: List::remove,
    admit: Marks::admit,
    is_behind: Marks::is_behind,
};

/// All that is committed in the log of the list, and in those of two partitions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    lists: Vec<List>,
    partitions: [Vec<(Members, Marks)>; 2],
    operations: usize,
}

/// `heard` is the entry of another log that the leader knows.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Mark,
    Keep,
    Remove { heard: [usize; 2] },
    Note { partition: usize, heard: usize },
    Move { partition: usize, heard: usize },
}

fn members(has_node: bool) -> Members {
    Members::new([NodeId(0), NodeId(1), if has_node { NODE } else { NodeId(2) }])
}

impl State {
    fn is_removed(&self) -> bool {
        self.lists.last().is_some_and(|list| list.is_removed(NODE))
    }
}

impl Model for Removal {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let nodes = (0..=NODE.0)
            .map(Some)
            .map(|address| ListedNode { address, redis: None });
        vec![State {
            lists: vec![List {
                version: 0,
                nodes: nodes.collect(),
                remarks: Default::default(),
            }],
            partitions: [(); 2].map(|()| vec![(members(false), Marks::default())]),
            operations: 0,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Mark, Action::Keep]);
        for one in 0..state.partitions[0].len() {
            actions
                .extend((0..state.partitions[1].len()).map(|other| Action::Remove { heard: [one, other] }));
        }
        for (partition, heard) in (0..state.lists.len()).flat_map(|heard| [(0, heard), (1, heard)]) {
            actions.extend([
                Action::Note { partition, heard },
                Action::Move { partition, heard },
            ]);
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let (mut state, list) = (before.clone(), before.lists.last()?);
        state.operations += usize::from(!matches!(action, Action::Note { .. }));
        match action {
            Action::Mark => state.lists.push(list.next(|list| list.mark(NODE)).ok()??),
            Action::Keep => state.lists.push(list.next(|list| list.add(NODE.0, None)).ok()??),
            Action::Remove { heard } => {
                let known = [0, 1].map(|of| &before.partitions[of][heard[of]]);
                let known = known.map(|(members, marks)| (*members, marks.version));
                state
                    .lists
                    .push(list.next(|list| (self.remove)(list, NODE, &known)).ok()??);
            }
            Action::Note { partition, heard } => {
                let ((members, noted), heard) = (
                    before.partitions[partition].last()?,
                    &before.lists[heard].remarks.marks,
                );
                state.partitions[partition]
                    .push((self.is_behind)(noted, heard).then(|| (*members, heard.clone()))?);
            }
            Action::Move { partition, heard } => {
                let ((now, noted), heard) = (
                    before.partitions[partition].last()?,
                    &before.lists[heard].remarks.marks,
                );
                let is_allowed = now.contains(NODE) || (self.admit)(noted, heard, NODE);
                state.partitions[partition]
                    .push(is_allowed.then(|| (members(!now.contains(NODE)), noted.clone()))?);
            }
        }
        (state.operations <= OPERATIONS_MAX).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NOT_STRANDED, |_, state: &State| {
                let mut groups = state.partitions.iter().filter_map(|log| log.last());
                !state.is_removed() || groups.all(|(members, _)| !members.contains(NODE))
            }),
            Property::sometimes(REMOVED, |_, state: &State| {
                let was_held =
                    |(members, marks): &(Members, Marks)| members.contains(NODE) && marks.version == 2;
                state.is_removed() && state.partitions[0].iter().any(was_held)
            }),
        ]
    }
}

#[test]
fn no_removed_node_holds_a_replica() {
    CORRECT.checker().spawn_bfs().join().assert_properties();
}

#[test]
fn each_shortcut_strands_a_replica() {
    let without_marks = Removal {
        remove: List::remove_unmarked,
        ..CORRECT
    };
    let any_note_counts = Removal {
        remove: |list, node, known| {
            let latest =
                |(members, noted): &Noted| (*members, list.remarks.marks.version * u64::from(*noted > 0));
            let known = Vec::from_iter(known.iter().map(latest));
            list.remove(node, &known)
        },
        ..CORRECT
    };
    let note_is_not_read = Removal {
        admit: |_, heard, node| !heard.nodes.contains(&node),
        ..CORRECT
    };
    let note_goes_back = Removal {
        is_behind: |noted, heard| noted != heard,
        ..CORRECT
    };
    for mutant in [without_marks, any_note_counts, note_is_not_read, note_goes_back] {
        let checker = mutant
            .checker()
            .finish_when(stateright::HasDiscoveries::AnyFailures);
        checker.spawn_bfs().join().assert_any_discovery(NOT_STRANDED);
    }
}

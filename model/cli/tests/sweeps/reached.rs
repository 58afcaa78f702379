//! Every scope reaches the bounds that it prints.

use katakv_core::Correct;
use katakv_model_actors::{Cluster, ScopeSet, State, scopes};
use katakv_model_search::reached::bounds;
use stateright::Model;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

/// After so many states, a bound counts as not reached.
const STATES_MAX: usize = 60_000;

/// `check` says that these scopes stay in the first epoch. Three of them allow a second epoch only so that a replica
/// may time out: an election would multiply their states by more than twenty. The other two were released with that
/// epoch, and command lines such as `quorum-disks --with transfers=1` reach it.
const WITHOUT_ELECTION: [&str; 5] = [
    "quorum-disks: epochs 1 of 2",
    "move-back: epochs 1 of 2",
    "move-unsynced: epochs 1 of 2",
    "move-production: epochs 1 of 2",
    "small-move-production: epochs 1 of 2",
];

/// `state` after its messages have arrived, and its disks have synced.
fn drained(cluster: &Cluster, state: State) -> State {
    let states = std::iter::successors(Some(state), |state| Some(cluster.next_drain_step(state)?.1));
    states.take(200).last().expect("there is the first state")
}

/// The most that a path uses of the bound at `index`. The search prefers the states that have used the most of this
/// bound and the least of the others, and so needs few states even in the largest scopes.
fn reached(cluster: &Cluster, index: usize) -> u8 {
    let rank = |state: &State| {
        let used = bounds(&cluster.scope, state).map(|(.., used)| used);
        (used[index], Reverse(used.map(u32::from).iter().sum::<u32>()))
    };
    let first = cluster.initial();
    let (_, bound, mut most) = bounds(&cluster.scope, &first)[index];
    let mut seen = HashSet::new();
    let mut open = BTreeMap::from([((rank(&first), 0), first)]);
    while most < bound
        && seen.len() < STATES_MAX
        && let Some((_, state)) = open.pop_last()
    {
        for next in cluster.next_states(&state) {
            // A deep scope has too many orders of messages to try them all.
            let next = if cluster.scope.set == ScopeSet::Deep {
                drained(cluster, next)
            } else {
                next
            };
            if seen.insert(next.digest()) {
                most = most.max(rank(&next).0);
                open.insert((rank(&next), seen.len()), next);
            }
        }
    }
    most
}

/// With `--nocapture`, this prints the declared and the reached bounds.
#[test]
#[allow(clippy::print_stdout, reason = "the test harness captures the table")]
fn every_built_in_scope_reaches_each_of_its_bounds() {
    let mut missed = Vec::new();
    for scope in scopes::all() {
        let cluster = Cluster::new(scope, &Correct);
        let mut line = scope.name.to_owned();
        let declared = bounds(&scope, &cluster.empty()).into_iter().enumerate();
        for (index, (key, bound, _)) in declared.filter(|(_, (_, bound, _))| *bound > 0) {
            let most = reached(&cluster, index);
            line += &format!(", {key} {most} of {bound}");
            if most < bound {
                missed.push(format!("{}: {key} {most} of {bound}", scope.name));
            }
        }
        println!("{line}");
    }
    assert_eq!(
        missed, WITHOUT_ELECTION,
        "lower these bounds, or raise what they need"
    );
}

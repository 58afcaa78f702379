//! Searches every short life of one data directory. The real `init`, `rebuild` and `restore`, and the real start of a node, run in
//! every order with the loss of the disk or of a file, and with the return of an earlier directory. Each command is also killed at
//! each operation of the disk, with and without what it has not synced. After every step a node tries to start, and reads
//! every key back. One file stands for the store here; the damage matrix in `impl/tests/sweeps/damage` has the real one.
//!
//! - `steps.rs`: what can happen; `node.rs`: the node, and its scripted peers
//!
//! `LONG=1` searches further, for some minutes. It then prints its numbers.

mod node;
mod steps;

use katakv_core::NodeId;
use katakv_machines::branching::BirthTimes;
use katakv_policy::bootstrap::Origin;
use node::{ADDED, BOOTSTRAP_MEMBER};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::Write;
use steps::{End, Operator, State};

const FORGETFUL_VOTER: &str = "a directory that lacks a promise never starts as a voter";
const NOTHING_LOST: &str = "a directory that starts has its epochs, votes, logs and keys";
const NEVER_STUCK: &str =
    "after a crash of `init` or `restore`, the node starts or the command can be repeated";
const WHOLE_STARTS: &str = "a whole directory always starts";
const VOTER_STAYS: &str = "a whole directory that was a voter stays one";
const NO_OLD_BOOTSTRAP: &str = "no directory of today takes itself for one of an older release";

/// What is wrong with the way in which a node starts in `state`, if anything is.
fn check(operator: &Operator, state: &State) -> Option<&'static str> {
    let counts = state.is_whole && state.cluster.counts_on_directory;
    let started = operator.try_start(state, |node| {
        let replicas = node.replicas();
        let is_kept = |(partition, earlier)| replicas.get(partition).is_some_and(|now| now.includes(earlier));
        match node.votes_with() {
            Some(last) if last < state.cluster.promised => Some(FORGETFUL_VOTER),
            _ if !state.acknowledged.iter().all(is_kept) => Some(NOTHING_LOST),
            _ if matches!(node.origin(), Origin::Known(..)) => Some(NO_OLD_BOOTSTRAP),
            None if counts => Some(VOTER_STAYS),
            _ => None,
        }
    });
    match started {
        Ok(broken) => broken,
        Err(_) if state.is_half_made && !operator.is_unused(state) => Some(NEVER_STUCK),
        Err(_) => state.is_whole.then_some(WHOLE_STARTS),
    }
}

#[derive(Debug, Default)]
struct Searched {
    /// How many sequences of steps were run. Sequences that reach the same state are continued only once.
    sequences: usize,
    crash_points: usize,
    states: usize,
    /// The first sequence that breaks each property, for each kind of last step.
    broken: BTreeMap<(&'static str, String), String>,
}

/// Every sequence of up to `steps`, of which up to `crashes` are commands that crash.
fn search(id: NodeId, birth_times: BirthTimes, steps: usize, crashes: usize) -> Searched {
    let (operator, mut searched) = (Operator::new(), Searched::default());
    let mut open = vec![(operator.first_state(id, birth_times), crashes, String::new())];
    let (mut checked, mut crashes_left_at) = (HashSet::new(), HashMap::new());
    for steps_left in (0..steps).rev() {
        for (state, crashes_left, path) in std::mem::take(&mut open) {
            for step in state.steps() {
                for (end, next) in operator.take(&state, &step, crashes_left > 0) {
                    let has_crashed = usize::from(end != End::Done);
                    searched.sequences += 1;
                    searched.crash_points += has_crashed;
                    let path = || format!("{path}\n  {step:?}: {end:?}");
                    let present = next.digest_of_present();
                    if checked.insert(present)
                        && let Some(property) = check(&operator, &next)
                    {
                        searched
                            .broken
                            .entry((property, format!("{step:?}")))
                            .or_insert_with(path);
                    }
                    if steps_left > 0 {
                        let left = Some((crashes_left - has_crashed).min(steps_left));
                        let best = crashes_left_at
                            .entry((present, next.digest_of_past()))
                            .or_default();
                        if left > *best {
                            *best = left;
                            open.push((next, crashes_left - has_crashed, path()));
                        }
                    }
                }
            }
        }
    }
    searched.states = checked.len();
    searched
}

fn assert_holds(id: NodeId, birth_times: BirthTimes, bounds: &[(usize, usize)]) {
    for (steps, crashes) in bounds {
        let Searched {
            sequences,
            crash_points,
            states,
            broken,
        } = search(id, birth_times, *steps, *crashes);
        let mut report = format!(
            "{id}, {birth_times:?}, {steps} steps, {crashes} crashes: \
             {sequences} sequences, {crash_points} crash points, {states} states\n"
        );
        report.extend(
            broken
                .iter()
                .map(|((property, _), path)| format!("broken: {property}{path}\n")),
        );
        if is_long() {
            std::io::stderr().write_all(report.as_bytes()).unwrap();
        }
        assert!(broken.is_empty(), "{report}");
    }
}

fn is_long() -> bool {
    std::env::var_os("LONG").is_some()
}

#[test]
fn a_directory_that_lacks_a_promise_never_starts_as_a_voter_and_a_whole_one_always_starts() {
    let bounds: &[_] = if is_long() {
        &[(6, 0), (4, 4)]
    } else {
        &[(5, 0), (3, 1)]
    };
    assert_holds(BOOTSTRAP_MEMBER, BirthTimes::Kept, bounds);
}

#[test]
fn that_also_holds_for_an_added_node() {
    let bounds: &[_] = if is_long() {
        &[(5, 0), (3, 3)]
    } else {
        &[(4, 0), (2, 2)]
    };
    assert_holds(ADDED, BirthTimes::Kept, bounds);
}

#[test]
fn that_also_holds_where_files_have_no_time_of_creation_or_lose_it() {
    for birth_times in [BirthTimes::Unknown, BirthTimes::LostWithPower] {
        let bounds: &[_] = if is_long() {
            &[(5, 0), (3, 1), (2, 2)]
        } else {
            &[(4, 0), (2, 1)]
        };
        assert_holds(BOOTSTRAP_MEMBER, birth_times, bounds);
    }
}

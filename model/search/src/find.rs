//! The shortest path to a state or step that the caller recognises, within the limits of a scope.

use crate::liveness::BuiltIn;
use crate::progress::{POLL_INTERVAL, Progress, Stage};
use crate::recoverability;
use crate::scenarios::{self, Scenario};
use crate::shortest::{self, Visit};
use katakv_core::Correct;
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::properties::witnesses::{self, Seen, Witness};
use katakv_model_actors::properties::{Property, steps_refine};
use katakv_model_actors::{Action, Cluster, State, properties, scopes};
use katakv_model_process::memory;
use katakv_model_trace::Trace;
use std::cell::RefCell;
use std::collections::HashSet;
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use web_time::Instant;

/// What a search has found.
pub enum Answer {
    /// The shortest path to the goal.
    Found(Vec<Action>),
    /// The search has visited every state of the scope without reaching the goal. Holds the number of states.
    Unreachable(usize),
    /// A limit has ended the search, with this progress.
    NotExhausted(Progress),
}

/// Looks for a witness.
pub fn witness(cluster: &Cluster, witness: &Witness, progress: impl FnMut(&Progress)) -> Answer {
    let is_it = |met: &Visit<'_>| Ok::<_, Infallible>(met.state.is_flagged() || met.shows(cluster, witness));
    let Ok(answer) = find_first(cluster, is_it, progress);
    answer
}

/// Looks for a path that passes every milestone of a scenario.
pub(crate) fn find_scenario(cluster: Cluster, scenario: &'static Scenario) -> Answer {
    let goal = Goal::Scenario(scenario);
    until_stopped(&goal.prepare(cluster), &goal, &mut |_| true)
}

/// The shortest run of a scenario in its own scope. `None` if the protocol has no such run.
pub fn trace_of(wanted: &'static Scenario) -> Option<Trace> {
    match find_scenario(Cluster::new(scopes::find(wanted.scope)?, &Correct), wanted) {
        Answer::Found(steps) => Some(Trace::new(wanted.scope, None, steps)),
        Answer::Unreachable(_) | Answer::NotExhausted(_) => None,
    }
}

/// Looks for a state for which `is_it` holds. `is_it` gets only one of the states that have the same
/// [facts](katakv_model_trace::facts).
pub fn by_facts<E>(
    cluster: &Cluster,
    mut is_it: impl FnMut(&State) -> Result<bool, E>,
    progress: impl FnMut(&Progress),
) -> Result<Answer, E> {
    // Most states differ from an earlier one only in what is in flight.
    let mut asked = HashSet::new();
    let is_it = |met: &Visit<'_>| {
        let is_new = met.is_new && asked.insert((met.state.property_digest, met.state.history.spent()));
        Ok(met.state.is_flagged() || (is_new && is_it(met.state)?))
    };
    find_first(cluster, is_it, progress)
}

/// What a search looks for. Whatever the goal, a search also stops at a *flagged* state: one that a user's
/// expression has marked as a match or a violation.
#[derive(Clone, Copy)]
pub enum Goal {
    /// Only a flagged state.
    Flagged,
    /// A state or a step that shows the witness.
    Witness(&'static Witness),
    /// The last milestone of a scenario.
    Scenario(&'static Scenario),
    /// A state that violates any property.
    Violation,
    /// A state that violates this property.
    ViolationOf(&'static Property),
}

impl Goal {
    /// The names of all witnesses, scenarios and safety properties.
    pub fn names() -> Vec<&'static str> {
        let properties = properties::ALL.iter().map(|property| property.name);
        witnesses::all()
            .map(|witness| witness.name)
            .chain(scenarios::every().map(|scenario| scenario.name))
            .chain(properties)
            .collect()
    }

    /// The goal that one of [`Goal::names`] stands for.
    pub fn named(text: &str) -> Option<Goal> {
        let is_meant = |name: &str| name.eq_ignore_ascii_case(text.trim());
        let witness = witnesses::all().find(|witness| is_meant(witness.name));
        let property = properties::ALL.iter().find(|property| is_meant(property.name));
        witness
            .map(Goal::Witness)
            .or(property.map(Goal::ViolationOf))
            .or(scenarios::named(text).map(Goal::Scenario))
    }

    /// Parses a user's query. The name of a witness, a scenario or a safety property gives that goal. Any other text is
    /// taken as an expression, and gives `Goal::Flagged`.
    ///
    /// # Errors
    /// If `text` names a liveness property or recoverability. The message says which command checks it.
    pub fn asked(text: &str) -> Result<Goal, String> {
        let command = if let Some(property) = BuiltIn::find(text.trim()) {
            format!("--eventually '{}'", property.name)
        } else if recoverability::NAME.eq_ignore_ascii_case(text.trim()) {
            "--with recoverability=true".to_owned()
        } else {
            return Ok(Goal::named(text).unwrap_or(Goal::Flagged));
        };
        Err(format!(
            "“{text}” is no safety property: run `katakv-model check SCOPE {command}`"
        ))
    }

    /// Whether the goal can be detected only with the refinement check, which compares each step with the
    /// proved protocol.
    pub fn needs_refinement(self) -> bool {
        matches!(self, Goal::ViolationOf(property) if property.name == steps_refine::PROPERTY.name)
    }

    /// Adds to `cluster` what a search needs to detect the goal.
    pub fn prepare(self, mut cluster: Cluster) -> Cluster {
        if let Goal::Scenario(scenario) = self {
            // Symmetry would be unsound, because milestones name replicas.
            cluster.scope.symmetry = false;
            cluster.watchers.push(Box::new(scenario));
        }
        if self.needs_refinement() {
            cluster.with_refinement()
        } else {
            cluster
        }
    }

    /// Whether the goal is reached in `state`, or by the `step` that has led there.
    pub(crate) fn is_reached(self, cluster: &Cluster, state: &State, step: Option<&Step<'_>>) -> bool {
        match self {
            _ if state.is_flagged() => true,
            Goal::Flagged | Goal::Scenario(_) => false,
            Goal::Witness(witness) => match witness.seen {
                Seen::InState(seen) => seen(cluster, state),
                Seen::InStep(seen) => step.is_some_and(seen),
            },
            Goal::Violation => properties::violated(cluster, state) != 0,
            Goal::ViolationOf(property) => !property.holds(cluster, state),
        }
    }

    /// As [`Goal::is_reached`], but does not evaluate properties again in a state that the search has seen
    /// before.
    pub(crate) fn is_met(self, cluster: &Cluster, met: &Visit<'_>) -> bool {
        match self {
            _ if met.state.is_flagged() => true,
            Goal::Witness(witness) => met.shows(cluster, witness),
            _ => met.is_new && self.is_reached(cluster, met.state, None),
        }
    }
}

/// Looks for `goal`, until `goes_on` returns false.
pub fn until_stopped(cluster: &Cluster, goal: &Goal, goes_on: &mut dyn FnMut(&Progress) -> bool) -> Answer {
    let is_it = |met: &Visit<'_>| Ok::<_, Infallible>(goal.is_met(cluster, met));
    let Ok(answer) = find_first(cluster, is_it, |so_far| {
        cluster
            .observed
            .has_gaps
            .fetch_or(!goes_on(so_far), Ordering::Relaxed);
    });
    answer
}

/// The shortest path to a state for which `is_it` holds, once another search has shown that there is one.
/// Returns `None` after `unique_max` states, after Ctrl-C, or at the scope's limit of memory or time. The
/// time counts from this call.
pub(crate) fn shortest_path_to(
    cluster: &mut Cluster,
    unique_max: usize,
    is_it: impl Fn(&Cluster, &State) -> bool,
    mut progress: impl FnMut(Stage),
) -> Option<Vec<Action>> {
    let stop = &mut cluster.scope.stop;
    stop.states_max = unique_max;
    stop.seconds_max = stop.seconds_max.max(1);
    let is_it = |met: &Visit<'_>| Ok::<_, Infallible>(met.is_new && is_it(cluster, met.state));
    let report = |so_far: &Progress| progress(Stage::Search(Progress { ..*so_far }));
    match find_first(cluster, is_it, report) {
        Ok(Answer::Found(steps)) => Some(steps),
        _ => None,
    }
}

/// The progress of a search, counted as Stateright's checker counts it.
#[derive(Default)]
pub struct Tally {
    /// The visited states, repetitions included.
    pub states: usize,
    /// The unique states.
    pub unique: usize,
    /// The steps from the beginning of the search to its farthest state.
    pub depth: usize,
    /// The path to a recently visited state.
    pub recent: Vec<Action>,
    /// The index, in breadth-first order, of the first state at `depth`.
    deepest_from: usize,
}

impl Tally {
    fn count(&mut self, met: &Visit<'_>) {
        self.states += 1;
        self.unique += usize::from(met.is_new);
        if met.is_new && matches!(met.step, Some((from, _)) if from >= self.deepest_from) {
            self.depth += 1;
            self.deepest_from = met.place;
            self.recent = met.path();
        }
    }
}

/// As [`until_stopped`], for at most `states_max` states, repetitions included. `goes_on` also gets the final tally.
pub fn tallied(
    cluster: &Cluster,
    goal: &Goal,
    states_max: usize,
    goes_on: &mut dyn FnMut(&Tally) -> bool,
) -> Answer {
    let tally = RefCell::new(Tally::default());
    let stop_unless = |goes_on: bool| {
        cluster.observed.has_gaps.fetch_or(!goes_on, Ordering::Relaxed);
    };
    let is_it = |met: &Visit<'_>| {
        tally.borrow_mut().count(met);
        stop_unless(tally.borrow().states < states_max);
        Ok::<_, Infallible>(goal.is_met(cluster, met))
    };
    let Ok(answer) = find_first(cluster, is_it, |_| stop_unless(goes_on(&tally.borrow())));
    goes_on(&tally.into_inner());
    answer
}

/// Searches breadth-first, until `is_it` returns true or fails, or a limit of the scope is reached.
pub(crate) fn find_first<E>(
    cluster: &Cluster,
    mut is_it: impl FnMut(&Visit<'_>) -> Result<bool, E>,
    mut progress: impl FnMut(&Progress),
) -> Result<Answer, E> {
    let scope = &cluster.scope;
    let started = Instant::now();
    let mut polled = Instant::now();
    let mut states = 0;
    let mut unique = 0;
    let mut depth = 0;
    let mut answer = None;
    let so_far = |unique, states, queue, depth| Progress {
        unique,
        states,
        queue,
        depth,
        seconds: started.elapsed().as_secs_f64(),
        seconds_max: scope.stop.seconds_max,
        memory_mib: memory::resident_mib(),
    };
    let has_gaps = || cluster.observed.has_gaps.load(Ordering::Relaxed);
    let reached = shortest::breadth_first(cluster, |met| {
        if has_gaps() {
            return ControlFlow::Break(());
        }
        states += 1;
        unique += usize::from(met.is_new);
        answer = is_it(&met)
            .map(|is_it| is_it.then(|| Answer::Found(met.path())))
            .transpose();
        if answer.is_none()
            && (unique > scope.stop.states_max || states % 64 == 0 && polled.elapsed() >= POLL_INTERVAL)
        {
            polled = Instant::now();
            let so_far = so_far(
                unique,
                states,
                met.step.as_ref().map(|(from, _)| unique - from),
                met.path().len(),
            );
            depth = so_far.depth;
            progress(&so_far);
            answer = so_far
                .exceeds(&scope.stop)
                .then_some(Ok(Answer::NotExhausted(so_far)));
        }
        match answer {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        }
    });
    answer.unwrap_or(Ok(match reached.exhaustive {
        Some(all) => Answer::Unreachable(all.states()),
        None => Answer::NotExhausted(so_far(unique, states, None, depth)),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Once;
    use std::time::Duration;

    #[test]
    fn the_search_for_a_shorter_path_reports_its_progress_and_keeps_the_time_limit() {
        let search = |seconds_max, pause| {
            let mut cluster = Cluster::new(scopes::find("tiny").unwrap(), &Correct);
            cluster.scope.stop.seconds_max = seconds_max;
            let first_state = Once::new();
            let is_acknowledged = |_: &Cluster, state: &State| {
                first_state.call_once(|| std::thread::sleep(pause));
                !state.history.acks.is_empty()
            };
            let mut has_reported = false;
            let path = shortest_path_to(&mut cluster, usize::MAX, is_acknowledged, |_| has_reported = true);
            (path, has_reported)
        };
        assert!(search(u64::MAX, Duration::ZERO).0.is_some());
        // The pause alone exceeds the limit, however fast the machine is.
        assert_eq!(search(1, Duration::from_millis(1001)), (None, true));
    }
}

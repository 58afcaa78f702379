//! Replays the steps of a mutant's counterexample under the correct rules.

use super::mistakes::{
    FAIR_STEPS_MAX, Harm, MutantPositions, ReplayedStep, Trial, enabled_actions, step_if_enabled,
};
use super::{Explained, Explainer};
use katakv_model_actors::{Action, State, scopes};
use katakv_model_process::text::{clauses, listed};
use katakv_model_search::liveness::{Liveness, Point};
use katakv_model_search::outline::outline;
use katakv_model_trace::{Claimed, FairRun, Trace};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The run of the correct protocol that corresponds to a mutant's path.
pub struct CorrectFuture {
    /// A path of the correct protocol, with the question of the mutant's path.
    pub claimed: Claimed,
    /// For each step of the mutant, the numbers of the corresponding correct steps, or why there is none. All
    /// but the last step of a range are syncs, for which the correct protocol waits. If the mutant's path
    /// ends in a cycle, the correct path goes on beyond these steps.
    pub counterparts: Vec<Result<RangeInclusive<usize>, String>>,
    /// A sentence that says that the violation is gone. `None` if it remains.
    pub ending: Option<String>,
}

/// Explains why the correct protocol, after the steps `so_far`, has no step that corresponds to `taken`.
fn explain_missing_step(trial: &Trial<'_>, taken: &ReplayedStep, so_far: &[ReplayedStep]) -> String {
    let correct = &trial.correct.faulty;
    let first = correct.initial();
    let state = so_far.last().map_or(&first, |last| &last.transition.state);
    let is_ignored =
        |it: &Action| outline(it) == outline(&taken.action) && step_if_enabled(correct, state, it).is_none();
    let is_in_flight = |state: &State| {
        let mut envelopes = state.network().envelopes();
        envelopes.any(|it| {
            let from = it.from;
            let to = it.to;
            let msg = it.msg.clone();
            Action::Deliver { from, to, msg } == taken.action
        })
    };
    let was_dropped = || {
        !is_in_flight(state)
            && so_far.iter().any(|it| is_in_flight(&it.before))
            && so_far.iter().all(|it| it.action != taken.action)
    };
    match taken.action {
        Action::Sync { node } => format!("{node} has nothing to sync."),
        Action::Deliver { .. } if enabled_actions(correct, state).iter().any(is_ignored) => {
            "The message arrives, and changes nothing.".to_owned()
        }
        Action::Deliver { to, .. } if was_dropped() => {
            format!("The message was sent, but {to} no longer accepts it.")
        }
        _ => "This step is not possible in this run.".to_owned(),
    }
}

/// Says how the steps that the correct protocol has `taken` differ from the mutant's `steps`.
fn describe_step_difference(steps: &[Action], taken: &[ReplayedStep]) -> Option<String> {
    let mut missing = Vec::new();
    let mut other_messages = Vec::new();
    let mut other_steps = Vec::new();
    for (number, step) in (1..).zip(steps) {
        match taken.iter().find(|it| it.place == Some(number)) {
            None => missing.push(number),
            Some(same) if same.action == *step => {}
            Some(_) if matches!(step, Action::Deliver { .. }) => other_messages.push(number),
            Some(other) => other_steps.push(format!("has “{}” as step {number}", other.action)),
        }
    }
    let numbered = |words, numbers: &[usize]| match numbers {
        [] => None,
        [one] => Some(format!("{words} step {one}")),
        _ => Some(format!("{words} steps {}", listed(numbers))),
    };
    let added = taken.iter().filter(|it| it.place.is_none());
    let syncing = listed(BTreeSet::from_iter(added.map(|it| it.action.node())));
    let mut phrases = Vec::from_iter((!syncing.is_empty()).then(|| format!("waits for a sync at {syncing}")));
    phrases.extend(numbered(
        "delivers its own version of the message in",
        &other_messages,
    ));
    phrases.extend(other_steps);
    phrases.extend(numbered("cannot take", &missing));
    (!phrases.is_empty()).then(|| format!("On the initial path, the correct protocol {}.", clauses(phrases)))
}

/// Finds a fair run of the correct protocol that begins like `taken`. Returns how many of those steps it
/// keeps, and its further steps up to the goal of `property`.
fn fair_run_to_goal(
    trial: &Trial<'_>,
    property: &Liveness,
    run: FairRun,
    taken: &[ReplayedStep],
) -> Option<(usize, Vec<Action>)> {
    let runs = trial.correct;
    let (faulty, fair) = taken.split_at(run.faulty_steps);
    let end = match faulty.last() {
        Some(last) => Point::faulty(last.transition.state.clone(), Some((&last.before, &last.action))),
        None => Point::faulty(runs.faulty.initial(), None),
    };
    let mut point = runs.end_faults(&end, run.away);
    let mut kept = faulty.len();
    for ReplayedStep { action, .. } in fair {
        let mut possible = runs.steps(&point).into_iter();
        let Some(next) = possible.find(|next| next.step() == Some(action)) else {
            break;
        };
        (point, kept) = (next, kept + 1);
    }
    let mut further = Vec::new();
    while further.len() < FAIR_STEPS_MAX {
        if property.eventually.is_true(&point.moment(&runs.faulty)).ok()? {
            return Some((kept, further));
        }
        point = runs.steps(&point).into_iter().next()?;
        further.push(point.step()?.clone());
    }
    None
}

/// Makes a trace of the `steps` of a fair run, on an unordered network if necessary. The end of the faults
/// loses messages, which an ordered network would have to deliver first.
fn replayable_trace(trial: &Trial<'_>, steps: Vec<Action>) -> Option<Trace> {
    let scope = trial.correct.faulty.scope;
    let scopes = [scope]
        .into_iter()
        .chain(scopes::with(scope, "network=Unordered"));
    let mut traces = scopes.map(|scope| Trace::new(scope.name, None, steps.clone()));
    traces.find(|trace| {
        trace
            .cluster()
            .is_ok_and(|cluster| trace.replay(&cluster).is_ok())
    })
}

impl Explainer {
    /// The steps of the trace, as nearly as the correct protocol can take them, and a sentence on what
    /// differs. `states` are those along the trace.
    pub(crate) fn correct_steps(&self, states: &[State]) -> (Vec<Action>, Option<String>) {
        let steps = &self.claimed.trace.steps;
        // This `Trial` only replays the steps, so its `harm` is an unused placeholder.
        let trial = Trial {
            mutant: &self.runs,
            correct: &self.correct,
            steps,
            states,
            harm: Harm::Stuck,
        };
        let taken = trial.replay_prefix(steps.len(), &MutantPositions::new());
        let difference = describe_step_difference(steps, &taken);
        (taken.into_iter().map(|taken| taken.action).collect(), difference)
    }

    /// Replays the path under the correct rules. Returns `None` unless `explained` is a counterexample of a
    /// mutant.
    pub fn correct_future(&self, explained: &Explained) -> Option<CorrectFuture> {
        let Claimed { trace, claim } = &explained.claimed;
        let trial = Trial {
            mutant: &self.runs,
            correct: &self.correct,
            steps: &trace.steps,
            states: &explained.states,
            harm: self.harm(explained)?,
        };
        let nowhere = MutantPositions::new();
        let everywhere = MutantPositions::from_iter(0..trial.end_position());
        let correct = trial.replay_prefix(trace.steps.len(), &nowhere);
        let mut counterparts = Vec::new();
        // How many steps the correct protocol has taken after each step of the mutant.
        let mut counts = vec![0];
        for taken in trial.replay_prefix(trace.steps.len(), &everywhere) {
            let before = counts[counterparts.len()];
            let same = correct.iter().position(|other| other.place == taken.place);
            counts.push(same.map_or(before, |index| index + 1));
            let numbers = same.map(|index| before + 1..=index + 1);
            counterparts
                .push(numbers.ok_or_else(|| explain_missing_step(&trial, &taken, &correct[..before])));
        }
        let mut claim = claim.clone();
        if let Some(run) = &mut claim.run {
            run.faulty_steps = counts[run.faulty_steps];
            run.cycle_from = None;
        }
        let steps = correct.iter().map(|taken| taken.action.clone());
        let mut path = Trace::new(&trace.scope, None, steps.collect());
        let mut ending = match trial.harm {
            Harm::Violates(property) => format!("“{}” holds in every state of this run.", property.name),
            Harm::Is(condition, value) => format!("`{}` is never {value} in this run.", condition.text()),
            Harm::Stuck => "From here the replicas can recover.".to_owned(),
            Harm::Misses(..) => {
                "After the same faults, the fair run nearest to these steps ends in no such cycle.".to_owned()
            }
        };
        // The steps of a cycle never deliver what only the correct protocol sends, so they end where it still
        // looks stuck. Continue the run up to its goal.
        if let (Harm::Misses(property, _), Some(run)) = (trial.harm, claim.run)
            && let Some((kept, further)) = fair_run_to_goal(&trial, property, run, &correct)
            && let Some(whole) = replayable_trace(&trial, [&path.steps[..kept], &further].concat())
        {
            // From here on the two runs have nothing in common, and each row has the next step of both.
            let parting = counterparts
                .iter()
                .rposition(|it| it.as_ref().is_ok_and(|it| *it.end() <= kept));
            let later = counterparts.iter_mut().skip(parting.map_or(0, |last| last + 1));
            for (number, counterpart) in (kept + 1..).zip(later) {
                *counterpart = (number <= whole.steps.len())
                    .then_some(number..=number)
                    .ok_or(String::new());
            }
            ending = format!(
                "After the same faults, this run reaches the goal of “{}”.",
                property.name
            );
            path = whole;
        }
        Some(CorrectFuture {
            claimed: Claimed { trace: path, claim },
            counterparts,
            ending: (!trial.does_harm(&nowhere)).then_some(ending),
        })
    }
}

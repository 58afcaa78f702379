//! The other future of a counterexample: its steps under the sound rules.

use super::mistakes::{Harm, Taken, Trial, Wrong, attempt, enabled};
use super::{Explained, Explainer};
use katakv_model_lib::process::text::{clauses, listed};
use katakv_model_lib::{Action, State};
use katakv_model_search::outline::outline;
use katakv_model_trace::{Claimed, Trace};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// What the sound protocol makes of a mutant's path.
pub struct SoundFuture {
    /// A path of the sound protocol, with the question of the mutant's path.
    pub claimed: Claimed,
    /// For each step of the mutant: the numbers of the steps in its place, or why there is none. All but the
    /// last of them are syncs, for which the sound protocol waits.
    pub counterparts: Vec<Result<RangeInclusive<usize>, String>>,
    /// A sentence on the violation that is gone, if it is.
    pub ending: Option<String>,
}

/// Why the sound protocol, after the steps `so_far`, has no step in the place of `taken`.
fn why_not(trial: &Trial<'_>, taken: &Taken, so_far: &[Taken]) -> String {
    let sound = &trial.sound.faulty;
    let first = sound.initial();
    let state = so_far.last().map_or(&first, |last| &last.transition.state);
    let is_ignored =
        |it: &Action| outline(it) == outline(&taken.action) && attempt(sound, state, it).is_none();
    let is_in_flight = |state: &State| {
        let mut envelopes = state.network.envelopes();
        envelopes.any(|it| {
            let (from, to, msg) = (it.from, it.to, it.msg.clone());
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
        Action::Deliver { .. } if enabled(sound, state).iter().any(is_ignored) => {
            "The message arrives, and changes nothing.".to_owned()
        }
        Action::Deliver { to, .. } if was_dropped() => {
            format!("The message was sent, but {to} no longer accepts it.")
        }
        _ => "This step is not possible in this run.".to_owned(),
    }
}

/// Says how the steps that the sound protocol has `taken` differ from the mutant's `steps`.
fn difference(steps: &[Action], taken: &[Taken]) -> Option<String> {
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

impl Explainer {
    /// The steps of the trace, as nearly as the sound protocol can take them, and a sentence on what differs.
    /// `states` are those along the trace.
    pub(crate) fn sound_steps(&self, states: &[State]) -> (Vec<Action>, Option<String>) {
        let steps = &self.claimed.trace.steps;
        // This `Trial` only replays the steps, so its `harm` is an unused placeholder.
        let trial = Trial {
            mutant: &self.runs,
            sound: &self.sound,
            steps,
            states,
            harm: Harm::Stuck,
        };
        let taken = trial.take_again(steps.len(), &Wrong::new());
        let difference = difference(steps, &taken);
        (taken.into_iter().map(|taken| taken.action).collect(), difference)
    }

    /// `None` unless `explained` is a counterexample of a mutant.
    pub fn sound_future(&self, explained: &Explained) -> Option<SoundFuture> {
        let Claimed { trace, claim } = &explained.claimed;
        let trial = Trial {
            mutant: &self.runs,
            sound: &self.sound,
            steps: &trace.steps,
            states: &explained.states,
            harm: self.mutant.and(self.harm(explained))?,
        };
        let nowhere = Wrong::new();
        let everywhere = Wrong::from_iter(0..trial.afterwards());
        let sound = trial.take_again(trace.steps.len(), &nowhere);
        let mut counterparts = Vec::new();
        // After each step of the mutant, how many the sound protocol has taken.
        let mut counts = vec![0];
        for taken in trial.take_again(trace.steps.len(), &everywhere) {
            let before = counts[counterparts.len()];
            let same = sound.iter().position(|other| other.place == taken.place);
            counts.push(same.map_or(before, |index| index + 1));
            let numbers = same.map(|index| before + 1..=index + 1);
            counterparts.push(numbers.ok_or_else(|| why_not(&trial, &taken, &sound[..before])));
        }
        let mut claim = claim.clone();
        if let Some(run) = &mut claim.run {
            run.faulty_steps = counts[run.faulty_steps];
            run.cycle_from = None;
        }
        let ending = match trial.harm {
            Harm::Violates(property) => format!("“{}” holds in every state of this run.", property.name),
            Harm::Is(condition, value) => format!("`{}` is never {value} in this run.", condition.text()),
            Harm::Stuck => "From here the replicas can recover.".to_owned(),
            Harm::Misses(..) => {
                "After the same faults, the fair run nearest to these steps ends in no such cycle.".to_owned()
            }
        };
        let steps = sound.into_iter().map(|taken| taken.action).collect();
        Some(SoundFuture {
            claimed: Claimed {
                trace: Trace::new(&trace.scope, None, steps),
                claim,
            },
            counterparts,
            ending: (!trial.does_harm(&nowhere)).then_some(ending),
        })
    }
}

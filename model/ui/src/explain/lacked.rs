//! Explains a mutant that a missing witness catches: the correct path to that witness, and where the mutant
//! leaves that path.

use super::mistakes::{Harm, Trial};
use super::{Explainer, Mistake};
use katakv_core::Correct;
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant};
use katakv_model_search::shortest;
use katakv_model_trace::Trace;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

/// The path to a witness that a mutant never reaches.
pub(crate) struct MissedWitnessPath {
    pub(crate) mutant: &'static Mutant,
    /// The correct protocol's shortest path to the witness.
    pub(crate) correct: Trace,
    /// The mutant's steps along that path, up to its mistake.
    pub(crate) departure: Trace,
    pub(crate) mistake: Mistake,
}

impl MissedWitnessPath {
    /// Finds the path that `mutant` lacks. Returns `None` if the mutant has a counterexample. The result is
    /// cached, because each page of the mutant needs it.
    pub(crate) fn of(mutant: &'static Mutant) -> Option<&'static MissedWitnessPath> {
        static FOUND: LazyLock<BTreeMap<&str, OnceLock<Option<MissedWitnessPath>>>> =
            LazyLock::new(|| mutants::ALL.iter().map(|it| (it.name, OnceLock::new())).collect());
        FOUND
            .get(mutant.name)?
            .get_or_init(|| MissedWitnessPath::search(mutant))
            .as_ref()
    }

    fn search(mutant: &'static Mutant) -> Option<MissedWitnessPath> {
        let witness = witnesses::all().find(|witness| mutant.caught_by == CaughtBy::Witness(witness.name))?;
        let cluster = Cluster::new(scopes::find(mutant.scope)?, &Correct);
        let steps = shortest::paths_to_witnesses(&cluster, shortest::UNIQUE_MAX, &[witness]).pop()??;
        let correct = Trace::new(mutant.scope, None, steps);
        let steps = &correct.steps;
        let states = correct.replay(&cluster).ok()?;
        let explainer = Explainer::of(&Trace::new(mutant.scope, Some(mutant.name), Vec::new())).ok()?;
        let trial = Trial {
            mutant: &explainer.runs,
            correct: &explainer.correct,
            steps,
            states: &states,
            harm: Harm::Stuck,
        };
        // A mutant that cannot elect the scope's first leader has left the path before its first step.
        let number = if trial.mutant.faulty.initial().all().eq(states[0].all()) {
            (1..=steps.len()).find(|it| trial.departs(&states[it - 1], &steps[it - 1]))?
        } else {
            0
        };
        let departure = Trace::new(mutant.scope, Some(mutant.name), steps[..number].to_vec());
        departure.replay(&trial.mutant.faulty).ok()?;
        let mut mistake = trial.describe_mistake(number, false);
        mistake.consequence = format!("With the mistake, “{}” never happens.", witness.name);
        Some(MissedWitnessPath {
            mutant,
            correct,
            departure,
            mistake,
        })
    }
}

/// The correct protocol's shortest path to the witness of `mutant`, and where the mutant first leaves it.
pub fn lacked_path(mutant: &Mutant) -> Option<String> {
    let MissedWitnessPath { correct, mistake, .. } = MissedWitnessPath::of(mutants::find(mutant.name)?)?;
    Some(format!(
        "The correct protocol gets there like this:\n{}{}",
        correct.with_violations().ok()?,
        mistake.text()
    ))
}

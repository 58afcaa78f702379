//! The path that a mutant lacks, if a missing witness catches it, and where the mutant leaves that path.

use super::Explainer;
use super::mistakes::{Harm, Trial};
use katakv_core::Sound;
use katakv_model_lib::properties::witnesses;
use katakv_model_lib::{System, scopes};
use katakv_model_mutants::{Killer, Mutant};
use katakv_model_search::shortest;
use katakv_model_trace::Trace;

/// The sound protocol's shortest path to the witness of `mutant`, and the first step that the mutant takes
/// otherwise.
pub fn lacked_path(mutant: &Mutant) -> Option<String> {
    let witness = witnesses::all().find(|witness| mutant.killed_by == Killer::Witness(witness.name))?;
    let sound = System::new(scopes::find(mutant.scope)?, &Sound);
    let steps = shortest::paths_to_witnesses(&sound, shortest::UNIQUE_MAX, &[witness]).pop()??;
    let path = Trace::new(mutant.scope, None, steps);
    let states = path.replay(&sound).ok()?;
    let explainer = Explainer::of(&Trace::new(mutant.scope, Some(mutant.name), Vec::new())).ok()?;
    let trial = Trial {
        mutant: &explainer.runs,
        sound: &explainer.sound,
        steps: &path.steps,
        states: &states,
        harm: Harm::Stuck,
    };
    let mut text = format!(
        "The correct protocol gets there like this:\n{}",
        path.with_violations().ok()?
    );
    let mut steps = (1..).zip(states.iter().zip(&path.steps));
    if let Some((number, (before, action))) =
        steps.find(|(_, (before, action))| trial.departs(before, action))
    {
        let ([wrong, correct], effect) = trial.in_step(before, action);
        text += &format!("The mutant first goes otherwise in step {number}: {wrong} {correct}\n");
        text.extend(effect);
    }
    Some(text.trim_end().to_owned())
}

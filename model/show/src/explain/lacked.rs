//! The path that a mutant lacks, if a missing witness catches it, and where the mutant leaves that path.

use super::mistakes::{Harm, Trial};
use super::{Explainer, Mistake};
use katakv_core::Sound;
use katakv_model_lib::properties::witnesses;
use katakv_model_lib::{System, scopes};
use katakv_model_mutants::{self as mutants, Killer, Mutant};
use katakv_model_search::shortest;
use katakv_model_trace::Trace;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

/// What a mutant lacks.
pub(crate) struct Lacked {
    pub(crate) mutant: &'static Mutant,
    /// The sound protocol's shortest path to the witness.
    pub(crate) correct: Trace,
    /// The mutant's steps along that path, up to its mistake.
    pub(crate) departure: Trace,
    pub(crate) mistake: Mistake,
}

impl Lacked {
    /// `None` if the mutant has a counterexample. Each page of the mutant asks, so the search's result is kept.
    pub(crate) fn of(mutant: &'static Mutant) -> Option<&'static Lacked> {
        static FOUND: LazyLock<BTreeMap<&str, OnceLock<Option<Lacked>>>> =
            LazyLock::new(|| mutants::ALL.iter().map(|it| (it.name, OnceLock::new())).collect());
        let search = || {
            along_correct_path(mutant, |correct, trial, number| {
                Lacked::at(mutant, correct, trial, number?)
            })
        };
        FOUND.get(mutant.name)?.get_or_init(search).as_ref()
    }

    fn at(mutant: &'static Mutant, correct: &Trace, trial: &Trial<'_>, number: usize) -> Option<Lacked> {
        // A mutant that cannot elect the scope's first leader has left the path before its first step.
        let first = trial.mutant.faulty.initial();
        let number = if first.all().eq(trial.states[0].all()) {
            number
        } else {
            0
        };
        let departure = Trace::new(mutant.scope, Some(mutant.name), correct.steps[..number].to_vec());
        departure.replay(&trial.mutant.faulty).ok()?;
        let mut mistake = trial.tell(number);
        mistake.consequence = format!("With the mistake, “{}” never happens.", mutant.killed_by.name());
        Some(Lacked {
            mutant,
            correct: correct.clone(),
            departure,
            mistake,
        })
    }
}

/// Gives `tell` the sound protocol's shortest path to the witness of `mutant`, both protocols on that path, and the
/// number of the first step that the mutant takes otherwise.
fn along_correct_path<T>(
    mutant: &Mutant,
    tell: impl Fn(&Trace, &Trial<'_>, Option<usize>) -> Option<T>,
) -> Option<T> {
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
    let number = (1..=path.steps.len()).find(|it| trial.departs(&states[it - 1], &path.steps[it - 1]));
    tell(&path, &trial, number)
}

/// The sound protocol's shortest path to the witness of `mutant`, and the first step that the mutant takes
/// otherwise.
pub fn lacked_path(mutant: &Mutant) -> Option<String> {
    along_correct_path(mutant, |path, trial, number| {
        let mut text = format!(
            "The correct protocol gets there like this:\n{}",
            path.with_violations().ok()?
        );
        if let Some(number) = number {
            let ([wrong, correct], effect) =
                trial.in_step(&trial.states[number - 1], &path.steps[number - 1]);
            text += &format!("The mutant first goes otherwise in step {number}: {wrong} {correct}\n");
            text.extend(effect);
        }
        Some(text.trim_end().to_owned())
    })
}

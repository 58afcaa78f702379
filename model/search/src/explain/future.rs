//! The other future of a counterexample: its steps under the sound rules.

use super::mistakes::{Harm, Taken, Trial, Wrong};
use super::telling::ignores;
use super::{Explained, Explainer};
use katakv_model_lib::Action;
use katakv_model_trace::{Claimed, Trace};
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
    match taken.action {
        Action::Sync { node } => format!("{node} has nothing to sync."),
        Action::Deliver { .. } if ignores(sound, state, &taken.action) => {
            "The message arrives, and changes nothing.".to_owned()
        }
        _ => trial.left_out(taken, so_far, &Wrong::new()).unwrap_or_default(),
    }
}

impl Explainer {
    /// The steps of the trace, as nearly as the sound protocol can take them.
    pub(crate) fn sound_steps(&self) -> Vec<Action> {
        let steps = &self.claimed.trace.steps;
        // This `Trial` only replays the steps, so its `states` and `harm` are unused placeholders.
        let trial = Trial {
            mutant: &self.runs,
            sound: &self.sound,
            steps,
            states: &[],
            harm: Harm::Stuck,
        };
        let taken = trial.take_again(steps.len(), &Wrong::new());
        taken.into_iter().map(|taken| taken.action).collect()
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

//! Paths of the correct model, for a replay on the real Redis port. They are the same in every run.

use super::application::SCRIPTS;
use super::properties::ModelState;
use super::{Choice, Command, MUTANTS, Msg, Process, model};
use crate::Mutant;
use katakv_core::Correct;
use katakv_policy::connection::ConnectionRules;
use stateright::actor::{ActorModel, ActorModelAction};
use stateright::{Checker, Model};
use std::collections::BTreeSet;
use std::iter::repeat_n;

/// How many pseudo-random walks a selection takes. Equal walks give only one trace.
const WALKS_OF_SCRIPT: u64 = 120;
const WALKS_OF_MUTANT: u64 = 5;

type Action = ActorModelAction<Msg, (), Choice>;

/// The messages of one path, in the order of their delivery.
pub type Trace = Vec<Msg>;

/// A named set of traces.
#[derive(Clone, Copy)]
pub enum Selection {
    /// Walks that follow this script.
    Script(&'static [Command]),
    /// Walks that follow the mutant's counterexample until the correct port sends something else. A port with that bug
    /// cannot replay them.
    Mutant(&'static Mutant<dyn ConnectionRules + Sync>),
}

impl Selection {
    /// One selection for each script and each mutant.
    pub fn all() -> impl Iterator<Item = Selection> {
        let scripts = SCRIPTS.into_iter().map(Selection::Script);
        scripts.chain(MUTANTS.iter().map(Selection::Mutant))
    }

    /// The kind of the selection, and its name.
    pub fn name(self) -> [String; 2] {
        match self {
            Selection::Script(script) => ["script".to_owned(), format!("{script:?}")],
            Selection::Mutant(mutant) => ["mutant".to_owned(), mutant.name.to_owned()],
        }
    }

    /// Generates the selection's traces. A mutant without a counterexample has none.
    pub fn traces(self) -> BTreeSet<Trace> {
        let correct = model(&Correct);
        match self {
            Selection::Script(script) => (0..WALKS_OF_SCRIPT)
                .map(|seed| walk(&correct, &[], script, seed))
                .collect(),
            Selection::Mutant(mutant) => {
                let mut wrong = model(mutant.rules);
                wrong
                    .properties
                    .retain(|property| property.name == mutant.violates);
                let Some(path) = wrong.checker().spawn_bfs().join().discovery(mutant.violates) else {
                    return BTreeSet::new();
                };
                let guide = path.into_actions();
                (0..WALKS_OF_MUTANT)
                    .map(|seed| walk(&correct, &guide, &[], seed))
                    .collect()
            }
        }
    }
}

/// Follows `guide` for as long as the model can, and then walks on to the end of a script that begins as `script` does.
fn walk(model: &ActorModel<Process>, mut guide: &[Action], script: &[Command], mut seed: u64) -> Trace {
    // A pipeline of n commands has up to 2^n forms. These weights make every length about as likely.
    let weight = |action: &Action| match action {
        Action::SelectRandom {
            random: Choice::Send(pipeline),
            ..
        } => {
            let mut commands = pipeline
                .calls
                .iter()
                .zip(script.iter().skip(pipeline.calls[0].number - 1));
            if commands.all(|(call, wanted)| call.command == *wanted) {
                32 >> pipeline.calls.len()
            } else {
                0
            }
        }
        _ => 1,
    };
    let mut trace = Vec::new();
    let mut state: Option<ModelState> = model.init_states().pop();
    while let Some(before) = state {
        let mut enabled = Vec::new();
        model.actions(&before, &mut enabled);
        match guide.split_off_first() {
            Some(next) if enabled.contains(next) => enabled = vec![next.clone()],
            _ => guide = &[],
        }
        let lots = Vec::from_iter(enabled.iter().flat_map(|action| repeat_n(action, weight(action))));
        // Knuth's linear congruential generator, whose high bits are the random ones.
        seed = seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let action = ((seed >> 33) as usize)
            .checked_rem(lots.len())
            .map(|place| lots[place]);
        if let Some(Action::Deliver { msg, .. }) = action {
            trace.push(msg.clone());
        }
        state = action.and_then(|action| model.next_state(&before, action.clone()));
    }
    trace
}

//! Traces: a scope, perhaps a mutant, and the actions from the initial state on.
//!
//! | file | what it holds |
//! |---|---|
//! | `claim.rs`, `claim_text.rs` | the question that a trace answers |
//! | `difference.rs`, `divergence.rs` | how two outcomes of a step differ; one line for each side |
//! | `file.rs`, `unreadable.rs` | reads traces in any form, within limits |
//! | `facts.rs` | a state as plain values, for questions and other tools |
//! | `itf.rs` | a trace for the tools of Quint and Apalache |
//! | `text.rs` | a trace as text that can be replayed |
//! | `description.rs` | a step in words, made of `wording.rs`, `outcome.rs`, `decision.rs` and `denial.rs` |
//! | `earlier.rs`, `grid.rs` | further comments: a step's causes, and the logs |
//! | `json.rs` | a trace as JSON, also of an older release |
//! | `own_model.rs` | a name for the model of a user of the library |
//!
//! As JSON, traces are what the conformance suite replays, and what a counterexample is saved as.

mod claim;
mod claim_text;
mod decision;
mod denial;
mod description;
pub mod difference;
pub mod divergence;
mod earlier;
pub mod facts;
pub mod file;
mod grid;
mod itf;
mod json;
mod outcome;
pub mod own_model;
mod text;
mod unreadable;
mod wording;

pub use claim::{Claim, Claimed, FairRun, Question};
pub use description::Description;
pub use text::comment;
pub use wording::short_text;

use katakv_core::Correct;
use katakv_model_actors::{Action, Cluster, Loss, State, properties, scopes};
use katakv_model_mutants as mutants;
use serde::{Deserialize, Serialize};

/// A path through a scope, by its actions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// The name of the scope.
    pub scope: String,
    /// The name of the mutant; `None` for the correct rules.
    pub mutant: Option<String>,
    /// What happens, in order.
    pub steps: Vec<Action>,
}

/// Why a trace cannot be replayed. It may be from another version of the model.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The scope does not exist.
    #[error("unknown scope {0:?}")]
    UnknownScope(String),
    /// The mutant does not exist.
    #[error("unknown mutant {0:?}")]
    UnknownMutant(String),
    /// The action at this step, counted from 1, is not possible there.
    #[error("step {0} is not possible")]
    Impossible(usize),
    /// The sentence of this step, counted from 1, describes none or several of the possible actions.
    #[error("step {0} describes no possible action: {1}")]
    NoMatchingAction(usize, String),
    /// The text is not a trace, because it names no scope.
    #[error("the text names no scope")]
    NoTrace,
}

impl Trace {
    /// The steps from the initial state of `scope` on, under the rules of `mutant` or the correct ones.
    pub fn new(scope: &str, mutant: Option<&str>, steps: Vec<Action>) -> Trace {
        Trace {
            scope: scope.to_owned(),
            mutant: mutant.map(str::to_owned),
            steps,
        }
    }

    /// The cluster in which the trace runs. If the trace is possible only in the model of an earlier release,
    /// the cluster uses that model.
    pub fn cluster(&self) -> Result<Cluster, ReplayError> {
        let scope = scopes::find(&self.scope).ok_or_else(|| ReplayError::UnknownScope(self.scope.clone()))?;
        if let Some(own) = self.mutant.as_deref().and_then(own_model::find) {
            return Ok(own
                .alike(scope, own.rules)
                .with_refinement_if(own.checks_refinement()));
        }
        let find =
            |name: &String| mutants::find(name).ok_or_else(|| ReplayError::UnknownMutant(name.clone()));
        let mutant = self.mutant.as_ref().map(find).transpose()?;
        let today = || match mutant {
            Some(mutant) => Cluster::new(scope, mutant.rules),
            None => Cluster::new(scope, &Correct),
        };
        let releases = release_adapters(mutant.is_some());
        let is_possible =
            |of: &&fn(Cluster) -> Cluster| self.steps.is_empty() || self.replay(&of(today())).is_ok();
        let cluster = releases
            .iter()
            .find(is_possible)
            .map_or_else(today, |of| of(today()));
        Ok(if mutant.is_some() {
            cluster
        } else {
            cluster.with_refinement()
        })
    }

    /// The states along the trace: the initial one, and one after each step.
    pub fn replay(&self, cluster: &Cluster) -> Result<Vec<State>, ReplayError> {
        let mut states = vec![cluster.initial()];
        for (place, action) in self.steps.iter().enumerate() {
            let mut enabled = Vec::new();
            cluster.enabled(&states[place], &mut enabled);
            let transition = enabled
                .contains(action)
                .then(|| cluster.perform(&states[place], action));
            let transition = transition.flatten().ok_or(ReplayError::Impossible(place + 1))?;
            states.push(transition.state);
        }
        Ok(states)
    }

    /// Why properties are violated after the last step, one sentence for each. If a step is outside the fault
    /// model, the last sentence also names the assumption that it breaks.
    pub fn violations(&self, cluster: &Cluster) -> Result<Vec<String>, ReplayError> {
        let states = self.replay(cluster)?;
        let last = states.last().expect("there is the initial state");
        let mut reasons = properties::reasons(cluster, last, properties::violated(cluster, last));
        if let (Some(reason), Some(beyond)) = (reasons.last_mut(), self.fault_model_remark(cluster, &states))
        {
            *reason += &format!(" {beyond}");
        }
        Ok(reasons)
    }

    /// A sentence about the first step that is outside the fault model, if there is one.
    fn fault_model_remark(&self, cluster: &Cluster, states: &[State]) -> Option<String> {
        let mut steps = (1..).zip(self.steps.iter().zip(states));
        steps.find_map(|(number, (action, before))| {
            let assumption = match action {
                Action::Lose {
                    loss: Loss::Latest(_),
                    ..
                } if cluster.scope.trusts_old_disks() => {
                    "with recall_attempts=0, no disk goes back, and every lost one is rebuilt"
                }
                _ => cluster.beyond(before, action)?,
            };
            Some(format!(
                "Step {number} is beyond the assumption that {assumption}."
            ))
        })
    }

    /// The steps as numbered sentences, one a line.
    pub fn describe(&self, cluster: &Cluster) -> Result<String, ReplayError> {
        let states = self.replay(cluster)?;
        let steps = (1..).zip(self.steps.iter().zip(&states));
        Ok(steps
            .map(|(number, (action, before))| {
                format!(
                    "{number:>4}. {}\n",
                    Description::of(cluster, before, action).event
                )
            })
            .collect())
    }
}

/// The releases whose model a trace may need, the newest first. Each is a function that adapts a cluster.
/// 0.3.0 is listed only for a trace with a mutant, because its nodes are not correct.
fn release_adapters(has_mutant: bool) -> &'static [fn(Cluster) -> Cluster] {
    static NEWEST_FIRST: [fn(Cluster) -> Cluster; 5] = {
        let [today, of_0_4_0, of_0_3_0, of_0_6_0, of_0_7_0] = Cluster::RELEASES;
        [today, of_0_7_0, of_0_6_0, of_0_4_0, of_0_3_0]
    };
    let [correct @ .., _] = &NEWEST_FIRST;
    if has_mutant { &NEWEST_FIRST } else { correct }
}

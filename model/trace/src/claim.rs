//! What a trace is meant to show. A claim is only text and numbers: whoever calls it violated has to evaluate it first.

use crate::Trace;
use katakv_core::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A trace with its claim. As JSON it is the trace with one more key, which older releases pass over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Claimed {
    /// The path.
    #[serde(flatten)]
    pub trace: Trace,
    /// What the path is meant to show.
    #[serde(skip_serializing_if = "Claim::is_empty")]
    pub claim: Claim,
}

/// What a trace is meant to show. The built-in safety properties need no claim: every reader evaluates all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Claim {
    /// The question that the trace answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub question: Option<Question>,
    /// With a question of liveness: how the steps are a fair run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<FairRun>,
    /// Expressions whose values are shown at every step.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shown: Vec<String>,
    /// The original values of the bounds that `--from` has raised in the scope, such as `writes=1`. A search
    /// from the end of this trace gets these budgets again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budgets: Option<String>,
}

/// Each text is an expression, or the name of something that is built in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// This must be true in every state, and is false after the last step.
    Always(String),
    /// This was looked for, and is true after the last step.
    Find(String),
    /// The goal must become true in every fair run, and does not in this one.
    Eventually {
        /// Without it, the goal must become true once, from the start.
        whenever: Option<String>,
        /// What must become true.
        goal: String,
    },
}

/// The parts of a run that liveness is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FairRun {
    /// How many steps come before the faults end.
    pub faulty_steps: usize,
    /// The node that takes no step after that.
    pub away: Option<NodeId>,
    /// The step, counted from 1, that can follow the last one again.
    pub cycle_from: Option<usize>,
}

impl Claim {
    fn is_empty(&self) -> bool {
        *self == Claim::default()
    }
}

impl Claimed {
    /// `trace` as the answer to `question`.
    pub fn new(trace: Trace, question: Question) -> Claimed {
        let claim = Claim {
            question: Some(question),
            ..Claim::default()
        };
        Claimed { trace, claim }
    }

    /// Why the claim does not fit the steps, if it does not.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let (run, steps) = (self.claim.run?, self.trace.steps.len());
        if !matches!(self.claim.question, Some(Question::Eventually { .. })) {
            return Some("only a trace that says `eventually` has a fair run");
        }
        let is_inside = |first: usize| run.faulty_steps < first && first <= steps;
        let fits = run.faulty_steps <= steps && run.cycle_from.is_none_or(is_inside);
        (!fits).then_some("the faults end within the trace, and a cycle has a step after that")
    }
}

/// The trace without a claim.
impl From<Trace> for Claimed {
    fn from(trace: Trace) -> Claimed {
        let claim = Claim::default();
        Claimed { trace, claim }
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Question::Always(property) => write!(f, "always `{property}`"),
            Question::Find(wanted) => write!(f, "find `{wanted}`"),
            Question::Eventually { whenever, goal } => {
                whenever
                    .iter()
                    .try_for_each(|it| write!(f, "whenever `{it}`, "))?;
                write!(f, "eventually `{goal}`")
            }
        }
    }
}

impl FairRun {
    /// What is said before the step with this number.
    pub fn before(&self, step: usize) -> Vec<String> {
        let mut sentences = Vec::new();
        if step == self.faulty_steps + 1 {
            let away = String::from_iter(self.away.map(|node| format!(", and {node} stays away")));
            sentences.push(format!(
                "The faults end before step {step}: what is in flight is lost{away}."
            ));
        }
        if self.cycle_from == Some(step) {
            sentences.push(format!("The cycle begins with step {step}."));
        }
        sentences
    }
}

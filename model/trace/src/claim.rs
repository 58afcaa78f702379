//! Claims: what a trace is meant to show. A claim is only text and numbers, so a caller must evaluate it
//! before reporting a violation.

use crate::Trace;
use katakv_core::NodeId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A trace with its claim. In JSON, the claim is one more key of the trace, which older releases ignore.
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
    /// For a question of liveness: where the faults end, and where the cycle begins.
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

/// The question that a trace answers. Each text is an expression, or a built-in name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// An invariant, which is false after the last step.
    Always(String),
    /// The goal of a search, which is true after the last step.
    Find(String),
    /// The goal must become true in every fair run, and does not in this one.
    Eventually {
        /// The condition after which the goal must become true. With `None`, the goal must become true once,
        /// from the start.
        whenever: Option<String>,
        /// What must become true.
        goal: String,
    },
}

/// How the steps of a trace form a fair run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FairRun {
    /// How many steps come before the faults end.
    pub faulty_steps: usize,
    /// The node that takes no step after the faults end.
    pub away: Option<NodeId>,
    /// The first step of the cycle, counted from 1. That step can follow the last one again.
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
        let run = self.claim.run?;
        let steps = self.trace.steps.len();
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
    /// The sentences that a text trace has before the step with this number.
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

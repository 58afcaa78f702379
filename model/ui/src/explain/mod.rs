//! Checks whether a trace shows what it claims, and explains why.
//!
//! Nothing in a trace is trusted. Its claim is evaluated again, and its cycle is replayed as a fair run.
//!
//! | file | what it holds |
//! |---|---|
//! | `claim` | whether the claim is violated, and by which values |
//! | `mistakes` | which of a mutant's departures from the correct protocol the violation needs |
//! | `telling` | what such a step does, what it should have done, and what follows on the path |
//! | `answers` | a mistake that is in no step: a wrong answer to a question |
//! | `lacked` | for a mutant without a counterexample: the path to the witness that it lacks |
//! | `future` | the steps of a counterexample under the correct rules |
//! | `contrast` | two outcomes of a step as sentences |

mod answers;
mod claim;
mod contrast;
mod future;
mod lacked;
mod mistakes;
mod telling;

pub use future::CorrectFuture;
pub(crate) use lacked::MissedWitnessPath;
pub use lacked::lacked_path;

use katakv_core::{Correct, NodeId};
use katakv_model_actors::properties::Property;
use katakv_model_actors::{Action, Cluster, State};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant};
use katakv_model_search::find::Goal;
use katakv_model_search::liveness::{BuiltIn, Liveness, Runs};
use katakv_model_search::own::{Condition, Language, Moment, Shown, Trouble};
use katakv_model_search::recoverability;
use katakv_model_search::scenarios::Scenario;
use katakv_model_trace::{Claim, Claimed, Question, ReplayError, Trace};
use std::sync::Arc;

/// Explains a trace, and other paths through its scope.
pub struct Explainer {
    claimed: Claimed,
    test: ClaimCheck,
    /// Whether the trace has no claim, and `test` is what should catch its mutant.
    is_guessed: bool,
    shown: Vec<Shown>,
    mutant: Option<&'static Mutant>,
    /// The model under the rules of the trace.
    runs: Runs,
    /// The model under the correct rules.
    correct: Runs,
}

/// How a claim is evaluated.
enum ClaimCheck {
    /// The built-in safety properties, as for every trace.
    Nothing,
    Always(Arc<dyn Condition>),
    Find(Arc<dyn Condition>),
    /// The violation of this property was looked for.
    Violates(&'static Property),
    Scenario(&'static Scenario),
    Recovers,
    Eventually(Liveness),
}

/// A path, with its states and the explanation of its violation.
pub struct Explained {
    /// The path. Its claim has a cycle only if that is a fair one, on which the goal is never reached.
    pub claimed: Claimed,
    /// The first state, and the one after each step.
    pub states: Vec<State>,
    /// For each state, why the claim is violated there, if it is.
    pub failures: Vec<Option<String>>,
    /// What else is known about the end of the path. None of it is a violation.
    pub remarks: Vec<String>,
    /// The departures from the correct protocol that the violation at the end needs.
    pub mistakes: Vec<Mistake>,
    /// If the path is a fair run so far, the steps by which it can go on as one.
    pub fair_next: Option<Vec<Action>>,
    /// For each state, the values that the user has asked to see, and the milestones of a scenario.
    pub values: Vec<Vec<String>>,
}

/// A step in which a mutant departs from the correct protocol, and without which the violation does not
/// happen.
#[derive(Clone, Debug)]
pub struct Mistake {
    /// The step's number. A mistake in an answer, or in what would come next, has the number of the step
    /// before it.
    pub step: usize,
    /// Whether the mistake is in that step itself.
    pub is_in_step: bool,
    /// Where the mistake is, and what the mutant decides or does there.
    pub wrong: String,
    /// What the correct protocol decides or does in the same state.
    pub correct: String,
    /// What follows on the mutant's path.
    pub consequence: String,
    /// What the mutant visibly does or would answer there, and what the correct protocol does instead.
    pub outputs: [String; 2],
}

impl Mistake {
    /// A line for both decisions, and one for the consequence.
    pub fn text(&self) -> String {
        format!("{} {}\n{}", self.wrong, self.correct, self.consequence)
    }
}

impl Explainer {
    /// Creates an explainer, and compiles the expressions of the claim. The error says what is wrong with an
    /// expression, or that the trace names no scope.
    pub fn new(claimed: Claimed, language: &dyn Language) -> Result<Explainer, String> {
        let mut cluster = claimed.trace.cluster().map_err(|error| error.to_string())?;
        let test = match &claimed.claim.question {
            None => ClaimCheck::Nothing,
            Some(Question::Always(name)) if name == recoverability::NAME => ClaimCheck::Recovers,
            Some(Question::Always(text)) => ClaimCheck::Always(language.condition(text, &[])?),
            Some(Question::Find(text)) => match Goal::named(text) {
                Some(goal @ Goal::ViolationOf(property)) => {
                    if goal.needs_refinement() {
                        cluster = cluster.with_refinement();
                    }
                    ClaimCheck::Violates(property)
                }
                Some(Goal::Scenario(scenario)) => ClaimCheck::Scenario(scenario),
                Some(_) => ClaimCheck::Nothing,
                None => ClaimCheck::Find(language.condition(text, &[])?),
            },
            Some(Question::Eventually { whenever, goal }) => {
                ClaimCheck::Eventually(Liveness::new(whenever.as_deref(), goal, language)?)
            }
        };
        let shown = claimed.claim.shown.iter().map(|text| language.value(text));
        let shown = shown.collect::<Result<_, _>>()?;
        Ok(Explainer::from_parts(claimed, &cluster, test, shown))
    }

    /// Creates an explainer for a trace without a claim.
    pub fn of(trace: &Trace) -> Result<Explainer, ReplayError> {
        let cluster = trace.cluster()?;
        Ok(Explainer::from_parts(
            trace.clone().into(),
            &cluster,
            ClaimCheck::Nothing,
            Vec::new(),
        ))
    }

    /// Creates an explainer that checks `trace` against a user's `property`.
    pub fn against(trace: &Trace, property: &Arc<dyn Condition>) -> Result<Explainer, ReplayError> {
        let claimed = Claimed::new(trace.clone(), Question::Always(property.text().to_owned()));
        let test = ClaimCheck::Always(Arc::clone(property));
        Ok(Explainer::from_parts(
            claimed,
            &trace.cluster()?,
            test,
            Vec::new(),
        ))
    }

    fn from_parts(
        mut claimed: Claimed,
        cluster: &Cluster,
        mut test: ClaimCheck,
        shown: Vec<Shown>,
    ) -> Explainer {
        let mutant = claimed.trace.mutant.as_deref().and_then(mutants::find);
        let guessed = mutant
            .filter(|_| claimed.claim.question.is_none())
            .and_then(catching_claim);
        let is_guessed = guessed.is_some();
        if let Some((question, catching)) = guessed {
            (claimed.claim.question, test) = (Some(question), catching);
        }
        let conditions = match &test {
            ClaimCheck::Eventually(property) => property.conditions(),
            _ => Vec::new(),
        };
        // Switch symmetry off, so that replicas keep their names whatever an expression says about them.
        let runs = |rules| {
            let named = cluster.alike(cluster.scope.without_symmetry(), rules);
            Runs::new(
                named.with_refinement_if(cluster.checks_refinement()),
                false,
                conditions.clone(),
            )
        };
        Explainer {
            claimed,
            test,
            is_guessed,
            shown,
            mutant,
            runs: runs(cluster.rules),
            correct: runs(&Correct),
        }
    }

    /// The cluster of the trace.
    pub fn cluster(&self) -> &Cluster {
        &self.runs.faulty
    }

    /// Explains the trace itself. The error names a step that is not possible.
    pub fn explain(&self) -> Result<Explained, ReplayError> {
        self.along(&self.claimed.trace.steps)
    }

    /// Explains other `steps`, with the same question.
    pub fn along(&self, steps: &[Action]) -> Result<Explained, ReplayError> {
        let Claimed { trace, claim } = &self.claimed;
        let path = Trace::new(&trace.scope, trace.mutant.as_deref(), steps.to_vec());
        let states = path.replay(self.cluster())?;
        // A path that leaves the trace before its faults end has not begun the fair part of the run.
        let run = claim
            .run
            .filter(|run| steps.starts_with(&trace.steps[..run.faulty_steps]));
        let claimed = Claimed {
            trace: path,
            claim: Claim { run, ..claim.clone() },
        };
        let mut explained = Explained::new(claimed, states);
        if let Err(trouble) = self.check_claim(&mut explained) {
            explained
                .remarks
                .push(format!("Nothing is known about the claim: {trouble}."));
        }
        if self.is_guessed && explained.failure().is_none() {
            (explained.claimed.claim.question, explained.claimed.claim.run) = (None, None);
            (explained.remarks, explained.fair_next) = (Vec::new(), None);
        }
        self.find_mistakes(&mut explained);
        explained.values = self.values(&explained);
        Ok(explained)
    }

    /// What an expression sees after the first `steps` of the path.
    fn moment<'a>(&'a self, explained: &'a Explained, steps: usize) -> Moment<'a> {
        let arrival = explained.states[..steps]
            .last()
            .zip(explained.claimed.trace.steps[..steps].last());
        Moment {
            away: explained.away_after(steps),
            ..Moment::new(self.cluster(), &explained.states[steps], arrival)
        }
    }

    fn values(&self, explained: &Explained) -> Vec<Vec<String>> {
        let mut values = vec![Vec::new(); explained.states.len()];
        if let ClaimCheck::Scenario(scenario) = self.test {
            for (step, sentence) in scenario.passed_by(self.cluster(), &explained.claimed.trace.steps) {
                values[step].push(format!("Milestone: {sentence}."));
            }
        }
        for (text, shown) in self.claimed.claim.shown.iter().zip(&self.shown) {
            for (steps, lines) in values.iter_mut().enumerate() {
                let value = shown(&self.moment(explained, steps));
                let is_late = matches!(value, Err(Trouble::Time));
                lines.push(value.map_or_else(|trouble| trouble.to_string(), |it| format!("{text} = {it}")));
                if is_late {
                    break;
                }
            }
        }
        values
    }
}

/// The claim of a mutant's counterexample, unless a safety property catches the mutant.
fn catching_claim(mutant: &Mutant) -> Option<(Question, ClaimCheck)> {
    if mutant.caught_by == CaughtBy::Stuck {
        return Some((
            Question::Always(recoverability::NAME.to_owned()),
            ClaimCheck::Recovers,
        ));
    }
    let property = BuiltIn::catching(mutant)?;
    Some((property.question(), ClaimCheck::Eventually(property.property())))
}

impl Explained {
    /// Wraps a path and its states, with no failures or remarks yet.
    pub fn new(claimed: Claimed, states: Vec<State>) -> Explained {
        Explained {
            claimed,
            failures: vec![None; states.len()],
            values: vec![Vec::new(); states.len()],
            states,
            remarks: Vec::new(),
            mistakes: Vec::new(),
            fair_next: None,
        }
    }

    /// Why the claim is violated at the end of the path, if it is.
    pub fn failure(&self) -> Option<&str> {
        self.failures.last()?.as_deref()
    }

    /// The node that is down for good after the first `steps` of the path, if there is one.
    pub fn away_after(&self, steps: usize) -> Option<NodeId> {
        self.claimed
            .claim
            .run
            .filter(|run| run.faulty_steps < steps)?
            .away
    }

    /// Prints the trace with its explanations, in a form that every command can read back.
    pub fn text(&self) -> String {
        let mut remarks = Vec::from_iter(self.failure());
        remarks.extend(self.remarks.iter().map(String::as_str));
        let mistakes = Vec::from_iter(self.mistakes.iter().map(Mistake::text));
        remarks.extend(mistakes.iter().map(String::as_str));
        let text = self.claimed.printed(&self.values, &remarks);
        text.expect("the steps have been replayed")
    }
}

/// The words of a property's sentence. An entry id such as `e1:2` is one word.
pub(crate) fn sentence_words(sentence: &str) -> impl Iterator<Item = &str> {
    let is_border = |letter: char| !letter.is_alphanumeric() && letter != ':';
    sentence.split(is_border).map(|word| word.trim_end_matches(':'))
}

/// The sentence of a correct decision, without the name of its `Rules` method.
pub(crate) fn strip_method_name(correct: &str) -> String {
    correct
        .split_once(" (`")
        .map_or(correct.to_owned(), |(answer, _)| format!("{answer}."))
}

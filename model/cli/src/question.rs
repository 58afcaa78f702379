//! A user's reachability query. The query names a witness (a predefined situation to reach), names a property
//! to violate, or is a [CEL](https://cel.dev) expression over a state and its last step.

use super::expression::{Cel, Expression};
use katakv_model_actors::{Cluster, DynRules, Scope};
use katakv_model_search::distinct::{self, Paths};
use katakv_model_search::find::Goal;
use katakv_model_search::own::{Language, Own};
use katakv_model_search::{check::Progress, find};
use katakv_model_trace::Trace;
use std::time::Duration;

#[doc(inline)]
pub use find::Answer;

/// An error that says what is wrong with a question, and how to correct it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct QuestionError(String);

/// A query for a state that a search should reach.
pub struct Question {
    asks: QuestionKind,
}

enum QuestionKind {
    Named(Goal),
    Expression { text: String, wanted: bool },
}

impl Question {
    /// Asks where `text` is true, or where the property of that name is violated.
    pub fn new(text: &str) -> Result<Question, QuestionError> {
        match Goal::asked(text).map_err(QuestionError)? {
            Goal::Flagged => Question::of_expression(text, true),
            named => Ok(Question {
                asks: QuestionKind::Named(named),
            }),
        }
    }

    /// Asks where the expression is false: for a counterexample to a user's own property.
    pub fn against(property: &str) -> Result<Question, QuestionError> {
        Question::of_expression(property, false)
    }

    fn of_expression(text: &str, wanted: bool) -> Result<Question, QuestionError> {
        Expression::new(text, &[], &Goal::names()).map_err(QuestionError)?;
        Ok(Question {
            asks: QuestionKind::Expression {
                text: text.to_owned(),
                wanted,
            },
        })
    }

    /// Searches `scope` breadth-first, until one of its limits. For an expression about messages, the search and its path keep
    /// [dead messages](Scope::with_dead_messages) and [deliveries without effect](Scope::with_no_op_deliveries).
    pub fn ask(
        &self,
        scope: Scope,
        rules: &'static DynRules,
        progress: impl FnMut(&Progress),
    ) -> Result<Answer, QuestionError> {
        let (found, _) =
            self.ask_within(Cluster::new(scope, rules), None, &mut Own::default(), 1, progress)?;
        Ok(found.paths.into_iter().next().map_or(found.end, Answer::Found))
    }

    /// Like [`Question::ask`], but searches for `count` paths within the constraints of `own`. An expression
    /// is added to `own` as a property. Also returns the scope as it was searched.
    pub fn ask_within(
        &self,
        cluster: Cluster,
        mutant: Option<&str>,
        own: &mut Own,
        count: usize,
        progress: impl FnMut(&Progress),
    ) -> Result<(Paths, Scope), QuestionError> {
        if let QuestionKind::Expression { text, wanted } = &self.asks {
            // A search stops where an invariant is false. So to find where the expression is true, check its
            // negation as an invariant.
            let read = if *wanted { Cel::negation } else { Cel::condition };
            let scopes = [cluster.scope];
            own.always
                .push(read(&Cel(&scopes), text, &[]).map_err(QuestionError)?);
        }
        let time = Duration::from_secs(cluster.scope.stop.seconds_max);
        let goal = match self.asks {
            QuestionKind::Named(goal) => goal,
            QuestionKind::Expression { .. } => Goal::Flagged,
        };
        let cluster = goal.prepare(own.watch(cluster, Some(time)).map_err(QuestionError)?);
        let found = distinct::paths(&cluster, goal, count, progress);
        for steps in &found.paths {
            own.violated(&cluster, &Trace::new(cluster.scope.name, mutant, steps.clone()))
                .map_err(QuestionError)?;
        }
        Ok((found, cluster.scope))
    }
}

//! The page behind "Take the correct rule": a mutant's path beside that of the correct protocol.

use super::address::Setting;
use super::banner::{Banner, mistakes_markup};
use super::view::paragraphs;
use crate::diagram::figure::{Detail, Fault, Figure};
use crate::diagram::{self, TraceSteps, escape};
use crate::explain::{Explained, Explainer};
use katakv_model_actors::{Action, Cluster};
use katakv_model_search::own::Language;

fn render_final_nodes(cluster: &Cluster, explained: &Explained, violations: &[String]) -> String {
    let end = explained.claimed.trace.steps.len();
    let mut figure = Figure::of(cluster, &explained.states[end]);
    figure.faults = Fault::on_path(explained, end);
    figure.details = &[Detail::Vote];
    figure.violations = violations;
    figure.nodes()
}

impl Banner {
    /// Renders the mutant's run beside the correct one. Uses the whole path, or its first `now` steps if the
    /// whole path shows no mistake.
    pub(super) fn futures(&self, now: usize, language: &dyn Language) -> Result<String, String> {
        let whole = &self.opened.claimed.trace.steps;
        let with_mistake = |steps: &[Action]| {
            self.explainers.iter().find_map(|explainer| {
                let wrong = explainer.along(steps).ok().filter(|it| !it.mistakes.is_empty())?;
                Some((explainer.correct_future(&wrong)?, wrong))
            })
        };
        let found = with_mistake(whole).or_else(|| with_mistake(whole.get(..now)?));
        let (future, wrong) = found.ok_or("no mistake of a mutant leads to a violation on this path")?;
        let explainer = Explainer::new(future.claimed.clone(), language)?;
        let correct = explainer
            .explain()
            .map_err(|error| format!("under today's correct protocol, {error}"))?;
        let (wrong_ending, violations) = self.verdict(self.cluster(), &wrong, &[], None);
        let (correct_ending, remaining) = self.verdict(explainer.cluster(), &correct, &[], None);
        let (rows, first) = diagram::side_by_side(
            &TraceSteps::drawn(self.cluster(), &wrong, false),
            &TraceSteps::drawn(explainer.cluster(), &correct, false),
            &future,
        );
        let mistake = &wrong.mistakes[0];
        let difference = match first {
            None => "the steps are the same, and the first difference comes after them.".to_owned(),
            // A cycle only repeats what was a mistake the first time, too.
            Some(first)
                if wrong.claimed.claim.run.is_none() && mistake.is_in_step && first < mistake.step =>
            {
                format!(
                    "the first difference is in step {first}, and the first that the violation needs in step {}.",
                    mistake.step
                )
            }
            Some(first) => format!("the first difference is in step {first}."),
        };
        Ok(format!(
            include_str!("futures.html"),
            title = escape(&self.title),
            difference = difference,
            mistakes = mistakes_markup(&wrong.mistakes),
            address = escape(&Setting::default().trace_address(&future.claimed, language)?),
            wrong_ending = wrong_ending,
            correct_ending = paragraphs("holds", future.ending.as_deref()) + &correct_ending,
            wrong_grid = render_final_nodes(self.cluster(), &wrong, &violations),
            correct_grid = render_final_nodes(explainer.cluster(), &correct, &remaining),
            rows = rows,
        ))
    }
}

//! Searches the model of the server's own rules that belongs to a guarantee.

use super::part::number;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_policy::{Finding, Outcome, Subject};
use katakv_model_process::terminal::Progress;
use katakv_model_search::check::Verdict;
use serde_json::{Value, json};

/// The result of searching one model of the server's rules.
pub struct SearchResult {
    pub subject: Subject,
    pub outcome: Outcome,
}

/// Searches every state of the guarantee's model, if it has one.
pub fn search(guarantee: &Guarantee) -> Option<SearchResult> {
    let subject = Subject::ALL
        .into_iter()
        .find(|it| it.guarantee() == guarantee.name)?;
    let mut progress = Progress::new();
    let outcome = subject.check(None, &mut |states| {
        progress.show(|| format!("{}: {} states", subject.description(), number(states)));
    });
    progress.clear();
    Some(SearchResult { subject, outcome })
}

impl SearchResult {
    pub fn verdict(&self) -> Verdict {
        self.outcome
            .finding
            .holds()
            .map_or(Verdict::NotExhausted, Verdict::of)
    }

    /// Whether the search has found a violation: of liveness if `liveness` is true, and of safety otherwise.
    pub fn violates(&self, liveness: bool) -> bool {
        match &self.outcome.finding {
            Finding::Violated(found) => self.subject.liveness().contains(&found.property) == liveness,
            finding => matches!(finding, Finding::Panicked) && !liveness,
        }
    }

    pub fn summary(&self) -> String {
        let about = self.subject.description();
        let Outcome { states, finding, .. } = &self.outcome;
        format!(
            "In the model of {about} ({} states), {finding}.\n",
            number(*states)
        )
    }

    /// The counterexample, if there is one, and the summary.
    pub fn text(&self) -> String {
        let Finding::Violated(found) = &self.outcome.finding else {
            return self.summary();
        };
        let open = format!(
            "To open it: katakv-model serving {} --explore",
            self.subject.name()
        );
        format!("\n{}{}{open}\n", self.subject.tell(found), self.summary())
    }

    pub fn json(&self) -> Value {
        json!({
            "model": self.subject.name(),
            "states": self.outcome.states,
            "properties": self.outcome.properties,
            "holds": self.verdict() == Verdict::Holds,
            "result": self.outcome.finding.to_string(),
        })
    }
}

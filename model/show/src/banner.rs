//! What Stateright's Explorer shows of a state: what is violated and why, the grid of the logs, and the steps so far.
//!
//! The Explorer's own marks are easily misread. "Safety holds" beside a state means that the *search* has
//! found no violation, not that the property was evaluated in this state; and the search begins only with
//! "Run to completion". So the banner says what holds in the state itself. `explorer.js` adds how far the
//! search is: Stateright writes "Done" and "Safety holds" even if the search was cut off.

use crate::diagram::{self, Grid, TraceSteps, escape};
use crate::state_panel;
use katakv_model_lib::process::text::grouped;
use katakv_model_lib::{Action, properties};
use katakv_model_search::explain::{Explained, Explainer};
use katakv_model_search::own::Own;

/// So many mistakes are told above the grid. The others fold away.
const MISTAKES_IN_SIGHT: usize = 2;

/// What a person who explores a system should know about it.
pub(crate) struct Banner {
    /// The mutant, or the scope.
    pub(crate) title: String,
    /// What is wrong with the mutant, or what the scope is for.
    pub(crate) about: String,
    /// What else there is to say about them.
    pub(crate) background: String,
    /// The part of an address that names the scope and the mutant.
    pub(crate) query: String,
    /// One for the claim of the trace, and then one for each further property of the user.
    pub(crate) explainers: Vec<Explainer>,
    /// The trace on which the Explorer opens.
    pub(crate) opened: Explained,
    pub(crate) own: Own,
    /// A search in the Explorer ends after so many states.
    pub(crate) states_max: usize,
}

/// `text` as a part of an address.
pub(crate) fn percent_encoded(text: &str) -> String {
    let encoded = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encoded).collect()
}

fn paragraphs<'a>(class: &str, texts: impl IntoIterator<Item = &'a str>) -> String {
    texts
        .into_iter()
        .map(|text| format!("<p class=\"{class}\">{}</p>", escape(text)))
        .collect()
}

/// The texts around the picture of a state, for any model.
pub struct View<'a> {
    /// What is explored.
    pub title: &'a str,
    /// What there is to say about that, in a sentence.
    pub about: &'a str,
    /// What else there is to say.
    pub background: &'a str,
    /// The part of an address that names the model.
    pub query: &'a str,
    /// What was judged in this state.
    pub kept: &'a str,
    /// The name of the file in which the path is saved.
    pub file: &'a str,
    /// The text of that file.
    pub saved: &'a str,
    /// The command that replays that file.
    pub replay: &'a str,
    /// A search in the Explorer ends after so many states.
    pub states_max: usize,
}

impl View<'_> {
    /// The markup for the state after `steps` of a program whose state is unknown.
    pub fn of_opaque(&self, steps: &TraceSteps, violation: Option<&str>) -> String {
        self.markup(steps, &paragraphs("broken", violation), "", None, "")
    }

    /// `verdict` and `grid` are markup. `fair` are the next steps of a fair run, and `only` is what restricts
    /// the search.
    fn markup(
        &self,
        steps: &TraceSteps,
        verdict: &str,
        grid: &str,
        fair: Option<Vec<String>>,
        only: &str,
    ) -> String {
        let [picture, heads] = diagram::compact(steps);
        // A browser ignores a script that is inserted into a page, but runs the handler of the style.
        format!(
            include_str!("explorer.html"),
            on_load = escape(include_str!("explorer.js")),
            style = [include_str!("explorer.css"), diagram::GRID_STYLE].concat(),
            query = escape(self.query),
            fair = escape(&serde_json::json!(fair).to_string()),
            title = escape(self.title),
            about = escape(self.about),
            verdict = verdict,
            grid = grid,
            heads = heads,
            picture = picture,
            state = state_panel::of(steps),
            background = escape(self.background),
            kept = escape(self.kept),
            file = escape(self.file),
            saved = percent_encoded(self.saved),
            replay = escape(self.replay),
            only = escape(only),
            states_max = self.states_max,
            states = grouped(self.states_max),
        )
    }
}

impl Banner {
    /// The markup for the state to which `actions` lead.
    pub(crate) fn page(&self, actions: &[Action]) -> Option<String> {
        let all = self
            .explainers
            .iter()
            .map(|explainer| explainer.along(actions).ok());
        let mut all = all.collect::<Option<Vec<_>>>()?;
        // The first that is violated is drawn and saved.
        let place = all
            .iter()
            .position(|it| it.failure().is_some())
            .unwrap_or_default();
        let mut explained = all.remove(place);
        let saved = explained.text();
        if explained.mistakes.is_empty() && self.opened.claimed.trace.steps.starts_with(actions) {
            let so_far = self
                .opened
                .mistakes
                .iter()
                .filter(|mistake| mistake.step <= actions.len());
            explained.mistakes = so_far.cloned().collect();
        }
        let (verdict, violations) = self.verdict(&explained, &all);
        let mistakes = Vec::from_iter(explained.mistakes.iter().map(|mistake| mistake.text.as_str()));
        let (in_sight, folded) = mistakes.split_at(mistakes.len().min(MISTAKES_IN_SIGHT));
        let more = match folded.len() {
            0 => String::new(),
            count => format!(
                "<details><summary>{count} more</summary>{}</details>",
                paragraphs("mistake", folded.iter().copied())
            ),
        };
        let grid = Grid {
            state: explained.states.last()?,
            stepped: actions.last().map(Action::node),
            away: explained.away_after(actions.len()),
            violations: &violations,
        };
        let steps = TraceSteps::drawn(self.explainers[0].system(), &explained, false);
        let fair = explained
            .fair_next
            .as_ref()
            .map(|next| Vec::from_iter(next.iter().map(Action::to_string)));
        let which = if violations.is_empty() { "No" } else { "No other" };
        let view = View {
            title: &self.title,
            about: &self.about,
            background: &self.background,
            query: &self.query,
            kept: &format!("{which} safety property is violated in this state: all were evaluated here."),
            file: "path.trace",
            saved: &saved,
            replay: "katakv-conformance replay --traces path.trace",
            states_max: self.states_max,
        };
        let verdict = verdict + &paragraphs("mistake", in_sight.iter().copied()) + &more;
        Some(view.markup(&steps, &verdict, &grid.html(), fair, &self.own.restriction()))
    }

    /// What is violated in the last state and what else is known there, as markup; and the violations as sentences.
    fn verdict(&self, explained: &Explained, others: &[Explained]) -> (String, Vec<String>) {
        let (system, steps) = (self.explainers[0].system(), &explained.claimed.trace.steps);
        let (last, mut markup, mut violations) = (&explained.states[steps.len()], String::new(), Vec::new());
        for property in properties::ALL {
            if let Some(why) = (property.why)(system, last) {
                let name = escape(property.name);
                markup += &format!(
                    "<p class=\"broken\"><b>{name}</b> does not hold: {}.</p>",
                    escape(&why)
                );
                violations.push(why);
            }
        }
        for each in [explained].into_iter().chain(others) {
            let is_cycle = each.claimed.claim.run.is_some_and(|run| run.cycle_from.is_some());
            markup += &paragraphs(if is_cycle { "cycle" } else { "broken" }, each.failure());
            violations.extend(each.failure().map(str::to_owned));
        }
        let excluded = self
            .own
            .constraints()
            .violated_in(system, last, steps.last())
            .err();
        // What is remarked on another violation would read as if it were about the one that is drawn.
        let holding = others.iter().filter(|each| each.failure().is_none());
        let remarks = [explained]
            .into_iter()
            .chain(holding)
            .flat_map(|each| &each.remarks);
        let remarks = Vec::from_iter(remarks.chain(&excluded).map(String::as_str)).join(" ");
        markup += &paragraphs("remark", Some(&*remarks).filter(|it| !it.is_empty()));
        (markup, violations)
    }
}

//! What Stateright's Explorer shows of a state: what is violated and why, the grid of the logs, and the steps so far.
//!
//! The Explorer's own marks are easily misread. "Safety holds" beside a state means that the *search* has
//! found no violation, not that the property was evaluated in this state; and the search begins only with
//! "Run to completion". So the banner says what holds in the state itself. `page/search.js` adds how far the
//! search is: Stateright writes "Done" and "Safety holds" even if the search was cut off.

use super::address::{Setting, World, percent_encoded};
use super::{listed, state_panel, terms};
use crate::diagram::{self, Grid, Sight, TraceSteps, escape};
use crate::explain::{Explained, Explainer, Mistake};
use katakv_model_lib::{Action, System, properties};
use katakv_model_mutants as mutants;
use katakv_model_search::own::{Language, Own};
use katakv_model_search::{mutant_search, recoverability};
use katakv_model_trace::{Claimed, Question, short_text};

const FUTURES_BUTTON: &str = "<button class=\"toggle-futures\">Take the correct rule</button>";
const HARM_BUTTON: &str = "<button class=\"run-on\">Run on to the harm</button>";

/// So many mistakes are told above the grid. The others fold away.
const MISTAKES_IN_SIGHT: usize = 2;

/// What a person who explores a system should know about it.
pub(super) struct Banner {
    /// The mutant, or the scope.
    title: String,
    /// What is wrong with the mutant, or what the scope is for.
    about: String,
    /// What else there is to say about them.
    background: String,
    /// One for the claim of the trace, and then one for each further property of the user.
    explainers: Vec<Explainer>,
    /// The whole path.
    pub(super) opened: Explained,
    own: Own,
    /// Whether real code has differed from the model on this path.
    diverges: bool,
}

pub(super) fn paragraphs<'a>(class: &str, texts: impl IntoIterator<Item = &'a str>) -> String {
    texts
        .into_iter()
        .map(|text| format!("<p class=\"{class}\">{}</p>", escape(text)))
        .collect()
}

/// Renders each mistake as a paragraph with a line for each part, without the name of its `Rules` method.
pub(super) fn told(mistakes: &[Mistake]) -> String {
    String::from_iter(mistakes.iter().map(|mistake| {
        let plain = mistake
            .correct
            .split_once(" (`")
            .map(|(answer, _)| format!("{answer}."));
        let correct = plain.as_ref().unwrap_or(&mistake.correct);
        let lines = [&mistake.wrong, correct, &mistake.consequence].map(|part| escape(part));
        format!("<p class=\"mistake\">{}</p>", lines.join("<br>\n"))
    }))
}

/// Whether the path violates liveness or recoverability, which are no safety properties.
fn fails_to_progress(explained: &Explained) -> bool {
    match &explained.claimed.claim.question {
        _ if explained.failure().is_none() => false,
        Some(Question::Always(name)) => name == recoverability::NAME,
        question => matches!(question, Some(Question::Eventually { .. })),
    }
}

fn last_grid(explained: &Explained, violations: &[String]) -> String {
    let steps = &explained.claimed.trace.steps;
    let grid = Grid {
        state: &explained.states[steps.len()],
        stepped: steps.last().map(Action::node),
        away: explained.away_after(steps.len()),
        violations,
    };
    grid.html()
}

/// The texts around the picture of a state, for any model.
pub struct View<'a> {
    /// What is explored.
    pub title: &'a str,
    /// What there is to say about that, in a sentence.
    pub about: &'a str,
    /// What else there is to say.
    pub background: &'a str,
    /// What was judged in this state.
    pub kept: &'a str,
    /// The name of the file in which the path is saved.
    pub file: &'a str,
    /// The text of that file.
    pub saved: &'a str,
    /// The command that replays that file.
    pub replay: &'a str,
    /// A text for each step that can follow. That of a delivery is `n0 → n1: ` and the message in full.
    pub next: &'a [String],
}

impl View<'_> {
    /// The markup for the state after `steps` of a program whose state is unknown.
    pub fn of_opaque(&self, steps: &TraceSteps, violation: Option<&str>) -> String {
        self.markup(
            steps,
            &paragraphs("broken", violation),
            "",
            None,
            &Sight::at_end(steps, self.next),
        )
    }

    /// `verdict` and `grid` are markup. `fair` are the next steps of a fair run.
    fn markup(
        &self,
        steps: &TraceSteps,
        verdict: &str,
        grid: &str,
        fair: Option<Vec<String>>,
        sight: &Sight<'_>,
    ) -> String {
        let [picture, heads] = diagram::compact(steps, sight);
        format!(
            include_str!("view.html"),
            fair = escape(&serde_json::json!(fair).to_string()),
            title = escape(self.title),
            about = escape(self.about),
            verdict = verdict,
            grid = grid,
            heads = heads,
            picture = picture,
            state = state_panel::of(steps, sight.now),
            background = escape(self.background),
            kept = escape(self.kept),
            file = escape(self.file),
            saved = percent_encoded(self.saved),
            replay = escape(self.replay),
        )
    }
}

impl Banner {
    pub(super) fn new(world: &World<'_>, path: &[usize]) -> Result<Banner, String> {
        let explainer = Explainer::new(world.claimed(path)?, world.language)?;
        let opened = explainer.explain().map_err(|error| error.to_string())?;
        let scope = world.plain.scope;
        let Claimed { trace, claim } = &opened.claimed;
        let (title, about, background) = match trace.mutant.as_deref().and_then(mutants::find) {
            Some(mutant) => {
                let no_counterexample = mutant_search::without_counterexample(mutant).unwrap_or_default();
                let background = format!(
                    "Source of the right way: {}. The mutant should be caught by: {}. The scope is {}.",
                    mutant.source,
                    mutant.killed_by.name(),
                    scope.name
                );
                (
                    format!("{}, wrong on purpose", mutant.name),
                    format!("{}. {no_counterexample}", mutant.description),
                    background,
                )
            }
            None => {
                let question = claim.question.as_ref().map(Question::to_string);
                (
                    format!("The sound protocol in {}", scope.root_name()),
                    question.unwrap_or_else(|| crate::guarantee::bounds(&scope, None)),
                    format!("The scope is {}. {}", scope.name, scope.description),
                )
            }
        };
        let is_claimed = |text: &str| claim.question == Some(Question::Always(text.to_owned()));
        let mut explainers = vec![explainer];
        for property in world
            .own
            .always
            .iter()
            .filter(|property| !is_claimed(property.text()))
        {
            explainers.push(Explainer::against(trace, property).map_err(|error| error.to_string())?);
        }
        Ok(Banner {
            title,
            about,
            background,
            explainers,
            opened,
            own: world.own.clone(),
            diverges: world.setting.divergence.as_ref().is_some_and(|it| it.is_on(path)),
        })
    }

    pub(super) fn system(&self) -> &System {
        self.explainers[0].system()
    }

    /// The markup for the state to which `actions` lead. Of the `next` steps, `None` is one that the model
    /// ignores.
    pub(super) fn page(&self, actions: &[Action], next: &[Option<Action>], width: i32) -> Option<String> {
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
        all[place].values = all[0].values.clone();
        let mut explained = all.remove(place);
        let saved = explained.text();
        let later = self.opened.claimed.trace.steps.strip_prefix(actions);
        let goes_on = later.is_some_and(|later| !later.is_empty());
        if explained.mistakes.is_empty() && later.is_some() {
            let so_far = self
                .opened
                .mistakes
                .iter()
                .filter(|mistake| mistake.step <= actions.len());
            explained.mistakes = so_far.cloned().collect();
        }
        let (verdict, violations) = self.verdict(self.system(), &explained, &all);
        let mistakes = &explained.mistakes;
        let (in_sight, folded) = mistakes.split_at(mistakes.len().min(MISTAKES_IN_SIGHT));
        let more = match folded.len() {
            0 => String::new(),
            count => format!(
                "<details><summary>{count} more</summary>{}</details>",
                told(folded)
            ),
        };
        let steps = TraceSteps::drawn(
            self.system(),
            if goes_on { &self.opened } else { &explained },
            false,
        );
        // The end of the faults has lost some messages that the model still offers.
        let is_fair = |action: &&Action| {
            explained
                .fair_next
                .as_ref()
                .is_none_or(|fair| fair.contains(action))
        };
        let next = next
            .iter()
            .map(|it| it.as_ref().filter(is_fair).and_then(diagram::delivery_text));
        let next = Vec::from_iter(next.map(Option::unwrap_or_default));
        let listed = |action| short_text(self.system(), &explained.states[actions.len()], action);
        let fair = explained
            .fair_next
            .as_ref()
            .map(|next| Vec::from_iter(next.iter().map(listed)));
        let unsafe_count = violations.len() - usize::from(fails_to_progress(&explained));
        let kept = match unsafe_count {
            // The properties judge the model's state, and say nothing about the real code.
            _ if self.diverges => "",
            0 => "No safety property is violated in this state: all were evaluated here.",
            _ => "No other safety property is violated in this state: all were evaluated here.",
        };
        let view = View {
            title: &self.title,
            about: &self.about,
            background: &self.background,
            kept,
            file: "path.trace",
            saved: &saved,
            replay: "katakv-conformance replay --traces path.trace",
            next: &next,
        };
        let button = if mistakes.is_empty() { "" } else { FUTURES_BUTTON };
        let run_on = if violations.is_empty() { "" } else { HARM_BUTTON };
        let unfolded = verdict.split("<details>").next().unwrap_or_default();
        let terms = terms::explained(&[&self.title, &self.about, unfolded, &told(in_sight)].concat());
        let verdict = run_on.to_owned()
            + &verdict
            + button
            + &told(in_sight)
            + &more
            + &paragraphs("terms", terms.as_deref())
            + &self.property_list(&explained);
        let sight = Sight {
            now: actions.len(),
            next: &next,
            width,
        };
        Some(view.markup(
            &steps,
            &verdict,
            &last_grid(&explained, &violations),
            fair,
            &sight,
        ))
    }

    /// Data for the list in `page/search.js`: the properties to name, and those that the shown state violates.
    fn property_list(&self, shown: &Explained) -> String {
        let [opened, shown] = [&self.opened, shown].map(|path| &path.states[path.claimed.trace.steps.len()]);
        let list = serde_json::json!({
            "named": listed::properties_of(self.system(), opened),
            "violated": properties::names(properties::violated(self.system(), shown)),
        });
        format!(
            "<data class=\"properties\" value=\"{}\"></data>",
            escape(&list.to_string())
        )
    }

    /// The markup of both futures: of the whole path, or else of its first steps up to `now`.
    pub(super) fn futures(&self, now: usize, language: &dyn Language) -> Result<String, String> {
        let whole = &self.opened.claimed.trace.steps;
        let with_mistake = |steps: &[Action]| {
            self.explainers.iter().find_map(|explainer| {
                let wrong = explainer.along(steps).ok().filter(|it| !it.mistakes.is_empty())?;
                Some((explainer.sound_future(&wrong)?, wrong))
            })
        };
        let found = with_mistake(whole).or_else(|| with_mistake(whole.get(..now)?));
        let (future, wrong) = found.ok_or("no mistake of a mutant leads to a violation on this path")?;
        let explainer = Explainer::new(future.claimed.clone(), language)?;
        let sound = explainer
            .explain()
            .map_err(|error| format!("under today's sound rules, {error}"))?;
        let (wrong_ending, violations) = self.verdict(self.system(), &wrong, &[]);
        let (sound_ending, remaining) = self.verdict(explainer.system(), &sound, &[]);
        let (rows, first) = diagram::side_by_side(
            &TraceSteps::drawn(self.system(), &wrong, false),
            &TraceSteps::drawn(explainer.system(), &sound, false),
            &future,
        );
        let mistake = &wrong.mistakes[0];
        let difference = match first {
            None => "the steps are the same, and the first difference comes after them.".to_owned(),
            Some(first) if mistake.is_in_step && first < mistake.step => format!(
                "the first difference is in step {first}, and the first that the violation needs in step {}.",
                mistake.step
            ),
            Some(first) => format!("the first difference is in step {first}."),
        };
        Ok(format!(
            include_str!("futures.html"),
            title = escape(&self.title),
            difference = difference,
            mistakes = told(&wrong.mistakes),
            address = escape(&Setting::default().address_of(&future.claimed, language)?),
            wrong_ending = wrong_ending,
            sound_ending = paragraphs("holds", future.ending.as_deref()) + &sound_ending,
            wrong_grid = last_grid(&wrong, &violations),
            sound_grid = last_grid(&sound, &remaining),
            rows = rows,
        ))
    }

    /// What is violated in the last state and what else is known there, as markup; and the violations as sentences.
    fn verdict(&self, system: &System, explained: &Explained, others: &[Explained]) -> (String, Vec<String>) {
        let steps = &explained.claimed.trace.steps;
        let (last, mut markup, mut violations) = (&explained.states[steps.len()], String::new(), Vec::new());
        // A mistake is explained for one property. The others that it violates fold away.
        let foremost = self.explainers[0]
            .violated(explained)
            .filter(|_| !explained.mistakes.is_empty());
        let mut folded = Vec::new();
        for property in properties::ALL {
            if let Some(why) = (property.why)(system, last) {
                let name = escape(property.name);
                let line = format!(
                    "<p class=\"broken\"><b>{name}</b> does not hold: {}.</p>",
                    escape(&why)
                );
                if foremost.is_none_or(|it| it.name == property.name) {
                    markup += &line;
                } else {
                    folded.push(line);
                }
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
            .violated_in(
                system,
                last,
                explained.states[..steps.len()].last().zip(steps.last()),
            )
            .err();
        // What is remarked on another violation would read as if it were about the one that is drawn.
        let holding = others.iter().filter(|each| each.failure().is_none());
        let remarks = [explained]
            .into_iter()
            .chain(holding)
            .flat_map(|each| &each.remarks);
        let remarks = Vec::from_iter(remarks.chain(&excluded).map(String::as_str)).join(" ");
        markup += &paragraphs("remark", Some(&*remarks).filter(|it| !it.is_empty()));
        if let count @ 1.. = folded.len() {
            let noun = if count == 1 { "property" } else { "properties" };
            markup += &format!(
                "<details><summary>{count} more violated {noun}</summary>{}</details>",
                folded.concat()
            );
        }
        (markup, violations)
    }
}

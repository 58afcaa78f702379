//! What Stateright's Explorer shows of a state: the story of the path, the stage, and the timeline.
//!
//! The Explorer's own marks are easily misread. "Safety holds" beside a state means that the *search* has
//! found no violation, not that the property was evaluated in this state; and the search begins only with
//! "Run to completion". So the banner says what holds in the state itself. `page/search.js` adds how far the
//! search is: Stateright writes "Done" and "Safety holds" even if the search was cut off.

use super::address::{Setting, World};
use super::listed;
use super::story::{self, Story};
use super::view::{Parts, View, paragraphs};
use crate::diagram::figure;
use crate::diagram::{self, Stage, Viewport, escape};
use crate::explain::{Explained, Explainer, MissedWitnessPath, Mistake, strip_method_name};
use katakv_model_actors::{Action, Cluster, properties};
use katakv_model_mutants as mutants;
use katakv_model_search::own::Own;
use katakv_model_search::{mutant_search, recoverability};
use katakv_model_trace::{Claimed, Question, short_text};

const FUTURES_BUTTON: &str = "<button class=\"toggle-futures\">Take the correct rule</button>";
const HARM_BUTTON: &str = "<button class=\"run-on\">Run on to the harm</button>";

const VIOLATION_LEGEND: &str = " Red: what the broken promise is about.";

/// From this width on, the timeline stands beside the stage. `page.css` has the same figure.
const SIDE_BY_SIDE_WIDTH_MIN: i32 = 880;
const TIMELINE_WIDTH: i32 = 390;

/// The header of the Explorer's page for a path, with all that is needed to render each of its states.
pub(super) struct Banner {
    /// The mutant, or the scope.
    pub(super) title: String,
    /// What is wrong with the mutant, or what the scope is for.
    about: String,
    /// Further details about the mutant or the scope.
    background: String,
    /// One explainer for the claim of the trace, and then one for each further property of the user.
    pub(super) explainers: Vec<Explainer>,
    /// The whole path.
    pub(super) opened: Explained,
    /// The path that the mutant lacks, and the address of the correct path. Set only if no property catches
    /// the mutant, and nothing else is asked.
    lacked: Option<(&'static MissedWitnessPath, String)>,
    own: Own,
    /// Whether real code has differed from the model on this path.
    diverges: bool,
}

/// Renders each mistake as a paragraph with a line for each part, without the name of its `Rules` method.
pub(super) fn mistakes_markup(mistakes: &[Mistake]) -> String {
    String::from_iter(mistakes.iter().map(|mistake| {
        let correct = &strip_method_name(&mistake.correct);
        let lines = [&mistake.wrong, correct, &mistake.consequence].map(|part| escape(part));
        format!("<p class=\"mistake\">{}</p>", lines.join("<br>\n"))
    }))
}

/// Whether the path violates liveness or recoverability, which are not safety properties.
fn fails_to_progress(explained: &Explained) -> bool {
    match &explained.claimed.claim.question {
        _ if explained.failure().is_none() => false,
        Some(Question::Always(name)) => name == recoverability::NAME,
        question => matches!(question, Some(Question::Eventually { .. })),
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
                    mutant.caught_by.name(),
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
                let has_own_rules = world.plain.additions.has_own_rules;
                let protocol = if has_own_rules {
                    "Your rules"
                } else {
                    "The protocol"
                };
                (
                    format!("{protocol} in the scope {}", scope.root_name()),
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
        let is_unasked = claim.question.is_none() && explainers.len() == 1;
        let mutant = trace.mutant.as_deref().and_then(mutants::find);
        let lacked = mutant
            .filter(|it| is_unasked && it.scope == trace.scope)
            .and_then(MissedWitnessPath::of);
        let lacked = lacked.and_then(|it| {
            let correct = Claimed::new(
                it.correct.clone(),
                Question::Find(it.mutant.caught_by.name().to_owned()),
            );
            Some((
                it,
                Setting::default().trace_address(&correct, world.language).ok()?,
            ))
        });
        Ok(Banner {
            lacked,
            title,
            about,
            background,
            explainers,
            opened,
            own: world.own.clone(),
            diverges: world
                .setting
                .divergence
                .as_ref()
                .is_some_and(|it| it.is_on_path(path)),
        })
    }

    pub(super) fn cluster(&self) -> &Cluster {
        self.explainers[0].cluster()
    }

    /// Explains `steps` with each explainer. The first explanation with a violation moves to the front, and
    /// is the one that is drawn and saved.
    fn along(&self, steps: &[Action]) -> Option<Vec<Explained>> {
        let all = self
            .explainers
            .iter()
            .map(|explainer| explainer.along(steps).ok());
        let mut all = all.collect::<Option<Vec<_>>>()?;
        let first = all
            .iter()
            .position(|it| it.failure().is_some())
            .unwrap_or_default();
        all[first].values = all[0].values.clone();
        all[..=first].rotate_right(1);
        if let Some((lacked, _)) = &self.lacked
            && steps.starts_with(&lacked.departure.steps)
        {
            all[0].mistakes = vec![lacked.mistake.clone()];
        }
        for output in all[0].mistakes.iter_mut().flat_map(|it| &mut it.outputs) {
            *output = story::plain_output(output);
        }
        Some(all)
    }

    fn story(&self, path: &Explained) -> Option<Story> {
        let end = path.states.last()?;
        let any = || properties::ALL.iter().find(|it| !it.holds(self.cluster(), end));
        Story::of(
            self.cluster(),
            path,
            self.explainers[0].violated_property(path).or_else(any),
        )
    }

    /// Renders the state to which `actions` lead. In `next`, `None` stands for a step that the model ignores.
    pub(super) fn page(&self, actions: &[Action], next: &[Option<Action>], width: i32) -> Option<String> {
        let cluster = self.cluster();
        let now = actions.len();
        let opened = &self.opened.claimed.trace.steps;
        let so_far = self.along(actions)?;
        let (shown, others) = so_far.split_first()?;
        let goes_on = opened.len() > now && opened.starts_with(actions);
        let whole = if goes_on {
            Some(self.along(opened)?.remove(0))
        } else {
            None
        };
        let path = whole.as_ref().unwrap_or(shown);
        let story = self.story(path);
        let stage = Stage::new(cluster, path, story.as_ref().map(|it| (it.step, &it.why[..])));
        let (verdict, violations) = self.verdict(cluster, shown, others, story.as_ref());

        // The end of the faults has lost some messages that the model still offers.
        let is_fair = |action: &&Action| shown.fair_next.as_ref().is_none_or(|fair| fair.contains(action));
        let next = Vec::from_iter(next.iter().map(|it| it.as_ref().filter(is_fair)));
        let listed = |action| short_text(cluster, &shown.states[now], action);
        let has_ending = story.is_some() || self.lacked.is_some() && !path.mistakes.is_empty();
        let choices = next.iter().enumerate().filter(|_| !has_ending && !goes_on);
        let choices = choices.filter_map(|(choice, action)| {
            Some(format!(
                "<button data-choice=\"{choice}\">{}</button>",
                escape(&listed((*action)?))
            ))
        });
        let choices = String::from_iter(choices);
        let next = Vec::from_iter(
            next.iter()
                .map(|it| it.and_then(diagram::delivery_text).unwrap_or_default()),
        );

        let lacked = self
            .lacked
            .as_ref()
            .map(|(it, correct)| story::missed_witness_story(it, path, correct));
        let told_story = story
            .as_ref()
            .map(|it| &*it.markup)
            .or(lacked.as_deref())
            .unwrap_or_default();
        let about = if lacked.is_some() || story.is_some() && !path.mistakes.is_empty() {
            ""
        } else {
            &self.about
        };
        let (above, below) = if !told_story.is_empty() {
            (told_story, &*verdict)
        } else {
            (&*verdict, "")
        };
        let outputs = Vec::from_iter(path.mistakes.iter().map(|it| it.outputs.concat())).concat();
        let drawn = stage.markup(now, &next, told_story);
        let cells = ["<b>+n", "<b>snap", "you promised", "keys due at"]
            .into_iter()
            .filter(|it| drawn.contains(it));
        let terms = story::term_definitions(&String::from_iter(cells.chain([about, above, &outputs])))
            .unwrap_or_default();
        let marks = story.as_ref().map_or("", |_| VIOLATION_LEGEND);
        let mut parts = Parts {
            buttons: String::from_iter([
                if violations.is_empty() && story.is_none() {
                    ""
                } else {
                    HARM_BUTTON
                },
                if path.mistakes.is_empty() || lacked.is_some() {
                    ""
                } else {
                    FUTURES_BUTTON
                },
            ]),
            above: above.to_owned() + &self.property_list(shown, others),
            stage: drawn,
            choices,
            below: format!(
                "<p class=\"key\">{} A pale message is in flight. Click a message for its fields.{marks} {}</p>{below}",
                figure::LEGEND,
                escape(&terms)
            ),
            fair: shown
                .fair_next
                .as_ref()
                .map(|next| next.iter().map(listed).collect()),
        };
        if !path.mistakes.is_empty() {
            let mistakes = mistakes_markup(&path.mistakes);
            parts.below += &format!(
                "<details class=\"decision\"><summary>The wrong decision</summary>{mistakes}</details>"
            );
        }
        let view = View {
            title: &self.title,
            about,
            background: &self.background,
            kept: match violations.len() - usize::from(fails_to_progress(shown)) {
                // The properties check the model's state, and say nothing about the real code.
                _ if self.diverges => "",
                0 => "No safety property is violated in this state.",
                1 => "No other safety property is violated in this state.",
                _ => "",
            },
            file: "path.trace",
            saved: &path.text(),
            replay: "katakv-conformance replay --traces path.trace",
            next: &next,
        };
        let viewport = Viewport {
            now,
            next: &next,
            width: if width < SIDE_BY_SIDE_WIDTH_MIN {
                width
            } else {
                TIMELINE_WIDTH
            },
        };
        Some(view.markup(&stage.steps, &parts, &viewport))
    }

    /// Data for the list in `page/search.js`: the properties to name, and those that the shown state violates.
    fn property_list(&self, shown: &Explained, others: &[Explained]) -> String {
        let [opened, state] = [&self.opened, shown].map(|path| &path.states[path.claimed.trace.steps.len()]);
        let mut violated = properties::names(properties::violated(self.cluster(), state));
        let fails_own = |it: &Explained| {
            let is_own = matches!(it.claimed.claim.question, Some(Question::Always(_)));
            is_own && it.failure().is_some() && !fails_to_progress(it)
        };
        violated.extend(
            others
                .iter()
                .chain([shown])
                .any(fails_own)
                .then_some("your own properties"),
        );
        let list = serde_json::json!({"named": listed::properties_to_list(self.cluster(), opened), "violated": violated});
        format!(
            "<data class=\"properties\" value=\"{}\"></data>",
            escape(&list.to_string())
        )
    }

    /// Renders the violations and remarks of the last state, except for what the `story` already says. Also
    /// returns all violations as sentences.
    pub(super) fn verdict(
        &self,
        cluster: &Cluster,
        explained: &Explained,
        others: &[Explained],
        story: Option<&Story>,
    ) -> (String, Vec<String>) {
        let steps = &explained.claimed.trace.steps;
        let last = &explained.states[steps.len()];
        let mut markup = String::new();
        let mut violations = Vec::new();
        // A mistake is explained for only one property. The other violated properties go into a collapsed
        // section.
        let foremost = self.explainers[0]
            .violated_property(explained)
            .filter(|_| !explained.mistakes.is_empty());
        let mut folded = Vec::new();
        for property in properties::ALL {
            if let Some(why) = (property.why)(cluster, last) {
                let name = escape(property.name);
                let line = format!(
                    "<p class=\"broken\"><b>{name}</b> does not hold: {}.</p>",
                    escape(&why)
                );
                match story {
                    Some(story) if story.property == property.name => {}
                    None if foremost.is_none_or(|it| it.name == property.name) => markup += &line,
                    _ => folded.push(line),
                }
                violations.push(why);
            }
        }
        for each in [explained].into_iter().chain(others) {
            let is_cycle = each.claimed.claim.run.is_some_and(|run| run.cycle_from.is_some());
            let untold = each
                .failure()
                .filter(|why| story.is_none_or(|story| story.why[0] != *why));
            markup += &paragraphs(if is_cycle { "cycle" } else { "broken" }, untold);
            violations.extend(each.failure().map(str::to_owned));
        }
        let excluded = self
            .own
            .constraints()
            .violated_in(
                cluster,
                last,
                explained.states[..steps.len()].last().zip(steps.last()),
            )
            .err();
        // Leave out the remarks on another violation. They would read as if they were about the one that is
        // drawn.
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
                "<details class=\"more\"><summary>{count} more violated {noun}</summary>{}</details>",
                folded.concat()
            );
        }
        (markup, violations)
    }
}

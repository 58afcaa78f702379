//! A counterexample in three sentences: what was promised, what went wrong, and what a client would notice.
//!
//! `stories.toml` has the words that do not depend on the path.

use super::address::link_by_name;
use crate::diagram::escape;
use crate::diagram::figure::{name_writes_by_operation, put_value};
use crate::explain::{Explained, MissedWitnessPath};
use katakv_core::{EntryId, Payload};
use katakv_model_actors::properties::Property;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::{Cluster, State};
use katakv_model_mutants::{self as mutants, Mutant};
use katakv_model_process::text::listed;
use katakv_model_trace::Question;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

#[derive(Deserialize)]
struct Words {
    /// The promise, and what a client would notice.
    properties: BTreeMap<String, [String; 2]>,
    mutants: BTreeMap<String, OfMutant>,
    phrases: BTreeMap<String, String>,
    outputs: BTreeMap<String, String>,
    terms: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OfMutant {
    promise: Option<String>,
    notice: Option<String>,
}

static STORY_TEXTS: LazyLock<Words> =
    LazyLock::new(|| toml::from_str(include_str!("stories.toml")).expect("stories.toml is valid"));

/// The noun that replaces a quoted message in a violation, by the message's first word.
const MESSAGE_NOUNS: [(&str, &str); 6] = [
    ("Append ", "an append"),
    ("Appended ", "an acknowledgement"),
    ("Vote ", "a vote"),
    ("RequestVote ", "a vote request"),
    ("Confirmed ", "a confirmation of the leader"),
    ("get ", "a read"),
];

/// What the property called `name` promises.
pub(super) fn promise(name: &str) -> Option<&'static str> {
    Some(&STORY_TEXTS.properties.get(name)?[0])
}

/// The texts that `stories.toml` has for `mutant`, if `property` is the one that catches it.
fn mutant_texts(property: &str, mutant: Option<&Mutant>) -> Option<&'static OfMutant> {
    STORY_TEXTS
        .mutants
        .get(mutant.filter(|it| it.caught_by.name() == property)?.name)
}

/// What a client would notice if the property is violated, by the mistake of `mutant` if there is one.
pub(super) fn client_symptom(property: &str, mutant: Option<&Mutant>) -> Option<&'static str> {
    let own = mutant_texts(property, mutant).and_then(|it| it.notice.as_deref());
    own.or_else(|| Some(&STORY_TEXTS.properties.get(property)?[1]))
}

/// Rewrites the output of a mistake, or of the correct protocol in its place, in plainer words.
pub(super) fn plain_output(text: &str) -> String {
    reworded(text.to_owned(), &STORY_TEXTS.outputs)
}

fn reworded(text: String, phrases: &BTreeMap<String, String>) -> String {
    phrases
        .iter()
        .fold(text, |text, (ours, plain)| text.replace(ours, plain))
}

/// The meanings of our own words in `text`, or `None` if it has none.
pub(super) fn term_definitions(text: &str) -> Option<String> {
    let used = STORY_TEXTS.terms.iter().filter(|(stem, _)| text.contains(*stem));
    let meanings = Vec::from_iter(used.map(|(_, meaning)| meaning.as_str()));
    (!meanings.is_empty()).then(|| meanings.join(" "))
}

/// The violation at the end of a path.
pub(super) struct Story {
    /// The property's name, or the user's expression.
    pub(super) property: String,
    /// The number of the step since which the property is violated.
    pub(super) step: usize,
    /// Why the property is violated, in the model's own sentence.
    pub(super) why: [String; 1],
    pub(super) markup: String,
}

impl Story {
    /// Describes the failure of the path's claim, or else the violation of `built_in`.
    pub(super) fn of(cluster: &Cluster, path: &Explained, built_in: Option<&Property>) -> Option<Story> {
        let states = &path.states;
        let claim = &path.claimed.claim;
        let (property, whys) = match (path.failure(), &claim.question) {
            (
                Some(_),
                Some(Question::Always(name) | Question::Find(name) | Question::Eventually { goal: name, .. }),
            ) => (name.as_str(), path.failures.clone()),
            _ => {
                let property = built_in?;
                (
                    property.name,
                    Vec::from_iter(states.iter().map(|state| (property.why)(cluster, state))),
                )
            }
        };
        let why = whys.last()?.clone()?;
        let step = whys
            .iter()
            .rposition(Option::is_none)
            .map_or(0, |number| number + 1);
        let mutant = path.claimed.trace.mutant.as_deref().and_then(mutants::find);
        let mutant = mutant.filter(|_| !path.mistakes.is_empty());
        let is_cycle = claim.run.is_some_and(|run| run.cycle_from.is_some());
        let cause = mutant.map(|mutant| {
            let in_steps = path.mistakes.iter().filter(|it| it.is_in_step);
            let steps = listed(in_steps.map(|it| link(it.step)));
            let place = if steps.is_empty() {
                steps
            } else if is_cycle {
                // A mistake that repeats may also have been made before the cycle.
                format!(" (as in {steps})")
            } else {
                format!(" ({steps})")
            };
            format!(
                "<mark>{}</mark>{place}; as a result, ",
                escape(mutant.description)
            )
        });
        let when = match step {
            _ if is_cycle => String::new(),
            // The sentence is about the last state.
            _ if whys[step].as_ref() != Some(&why) => {
                format!(
                    "the promise is broken from {} on, and after {}, ",
                    link(step),
                    link(states.len() - 1)
                )
            }
            _ if path.mistakes.iter().any(|it| it.is_in_step && it.step == step) => String::new(),
            0 => "even at the start, ".to_owned(),
            _ => format!("after {}, ", link(step)),
        };
        let own = match &claim.question {
            Some(question @ Question::Eventually { .. }) => format!("Your own property: {question}."),
            _ => format!("Your own property: `{property}` is true in every state."),
        };
        let narrower = mutant_texts(property, mutant).and_then(|it| it.promise.as_deref());
        let (promised, what) = match narrower.or(promise(property)) {
            Some(promise) => (promise, in_plain_words(&as_clause(&why), states)),
            None => (&*own, as_clause(&why)),
        };
        let wrong = format!("{}{when}<em>{}</em>.", cause.unwrap_or_default(), escape(&what));
        let class = if is_cycle { "cycle" } else { "broken" };
        Some(Story {
            property: property.to_owned(),
            markup: rows(escape(promised), class, wrong, client_symptom(property, mutant)),
            step,
            why: [why],
        })
    }
}

/// The story of a mutant that violates no property, but keeps a witness from happening. `correct` is the address of
/// the correct protocol's path to that witness.
pub(super) fn missed_witness_story(lacked: &MissedWitnessPath, path: &Explained, correct: &str) -> String {
    let MissedWitnessPath { mutant, mistake, .. } = lacked;
    let witness = mutant.caught_by.name();
    let promise = mutant_texts(witness, Some(mutant)).and_then(|it| it.promise.as_deref());
    let promised = format!(
        "{} (<a href=\"{}\">see the correct run</a>).",
        escape(promise.unwrap_or(witness).trim_end_matches('.')),
        escape(correct)
    );
    let place = match (path.mistakes.is_empty(), mistake.is_in_step) {
        (true, _) => link_by_name(mutant.name, "see where it leaves the correct run"),
        (false, true) => link(mistake.step),
        (false, false) => format!("in the election that leads to {}", link(mistake.step)),
    };
    let wrong = format!(
        "<mark>{}</mark> ({place}); as a result, <em>the checker finds no run within its bounds in which {}</em>.",
        escape(mutant.description),
        escape(witness)
    );
    rows(promised, "lacked", wrong, client_symptom(witness, Some(mutant)))
}

pub(super) fn link(step: usize) -> String {
    format!("<a role=\"link\" tabindex=\"0\" data-step=\"{step}\">step {step}</a>")
}

/// Renders a story. `promised` and `wrong` are markup, and `class` is the CSS class of `wrong`.
pub(super) fn rows(promised: String, class: &str, wrong: String, notice: Option<&str>) -> String {
    let rows = [
        ("promise", "Promised", Some(promised)),
        (class, "What went wrong", Some(wrong)),
        ("notice", "For a client", notice.map(escape)),
    ];
    let rows = rows.into_iter().filter_map(|(class, title, text)| {
        Some(format!("<dt>{title}</dt><dd class=\"{class}\">{}</dd>", text?))
    });
    format!("<dl class=\"story\">{}</dl>", String::from_iter(rows))
}

/// The sentences of a violation as one clause, without the name of a built-in property.
fn as_clause(why: &str) -> String {
    let mut text = why.trim_end_matches('.').to_owned();
    for lead in ["A cycle: ", "A standstill: ", "From here "] {
        text = text.strip_prefix(lead).unwrap_or(&text).to_owned();
    }
    if let Some((cycle, rest)) = text.split_once(". So “") {
        let missing = rest
            .split_once("” is violated: ")
            .map(|(_, missing)| format!(": {missing}"));
        return cycle.to_owned() + &missing.unwrap_or_default();
    }
    text.replace(". The ", "; the ")
        .replace(". Its ", "; its ")
        .replace(". ", "; ")
}

/// Replaces the ids of entries and the fields of messages in `text` with words.
fn in_plain_words(text: &str, states: &[State]) -> String {
    let pieces = without_ids(&name_writes_by_operation(text, states));
    let mut text = String::from_iter(pieces.split_inclusive('”').map(|piece| {
        let quoted = piece.split_once('“').and_then(|(before, quoted)| {
            let (_, noun) = MESSAGE_NOUNS.iter().find(|(kind, _)| quoted.starts_with(kind))?;
            Some([before, noun].concat())
        });
        quoted.unwrap_or(piece.to_owned())
    }));
    let logs = states.iter().flat_map(State::all);
    let entries = BTreeSet::from_iter(logs.flat_map(|replica| replica.node().log().all()));
    for entry in entries.iter().rev() {
        let words = match (&entry.payload, put_value(entry)) {
            (Payload::Barrier, _) => format!("the empty entry of epoch {}", entry.id.epoch.0),
            (Payload::Group(group), _) if group.members.is_joint() => {
                "the entry that begins joint consensus".to_owned()
            }
            (Payload::Group(group), _) => format!("the change to the members {}", group.members),
            (_, Some(value)) => format!("the write {value}"),
            (payload, None) => format!("{} ({payload})", entry.id),
        };
        text = text.replace(&without_ids(&entry.to_string()), &words);
        // A client's id is the entry of its registration.
        text = text.replace(&format!("client {} ", entry.id), "client ");
    }
    // A retry, or a mutant, can put a write at several positions, or several entries at one.
    let name = |id: EntryId| match Vec::from_iter(entries.iter().filter(|it| it.id == id))[..] {
        [entry]
            if matches!(entry.payload, Payload::Op(_))
                && let Some(value) = put_value(entry) =>
        {
            format!("the write {value}")
        }
        _ if id == EntryId::ZERO => "no entry".to_owned(),
        _ => format!("entry {} of epoch {}", id.index, id.epoch.0),
    };
    let mut plain = String::new();
    for piece in text.split_inclusive([' ', '[', ']', ',', ';']) {
        let word = piece.trim_matches(|letter: char| !letter.is_alphanumeric());
        let number = |letter| {
            word.strip_prefix(letter)
                .filter(|rest| rest.parse::<u64>().is_ok())
        };
        match (word.parse::<EntryId>(), piece.strip_prefix(&format!("({word})"))) {
            // An id in brackets only repeats what stands before it.
            (Ok(_), Some(rest)) => plain = plain.trim_end().to_owned() + rest,
            (Ok(id), None) => plain += &piece.replace(word, &name(id)),
            _ if number('v').is_some() && piece.starts_with('v') && !plain.ends_with("write ") => {
                plain += &format!("the write {piece}");
            }
            _ => {
                plain +=
                    &number('e').map_or(piece.to_owned(), |it| piece.replace(word, &format!("epoch {it}")))
            }
        }
    }
    reworded(plain, &STORY_TEXTS.phrases)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_actors::properties;

    #[test]
    fn every_property_and_mutant_has_its_words_and_no_words_are_left_over() {
        let mut names = BTreeSet::from_iter(properties::ALL.iter().map(|it| it.name));
        names.extend(katakv_model_search::liveness::BUILT_IN.iter().map(|it| it.name));
        names.insert(mutants::STUCK);
        assert_eq!(names, STORY_TEXTS.properties.keys().map(String::as_str).collect());
        for mutant in mutants::ALL {
            assert!(
                client_symptom(mutant.caught_by.name(), Some(mutant)).is_some(),
                "{}",
                mutant.name
            );
        }
        assert_eq!(
            STORY_TEXTS
                .mutants
                .keys()
                .find(|name| mutants::find(name).is_none()),
            None
        );
    }
}

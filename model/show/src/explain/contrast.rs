//! Two outcomes of a step as sentences: the one with a mistake, and the one without.

use katakv_model_lib::process::text::clauses;
use katakv_model_lib::words::records::without_ids;
use katakv_model_trace::difference::Difference;

/// In so many topics a difference is told. The later ones mostly follow from the first.
const TOPICS_MAX: usize = 2;

/// These topics are a replica's own bookkeeping, or follow from others. They are told only if nothing else
/// differs.
const MINOR: [&str; 9] = [
    "leader", "durable", "applied", "timer", "time", "clients", "promises", "recall", "elected",
];

/// Of two phrases that have so many words in common, the second is told by the words that differ.
const COMMON_WORDS_MIN: usize = 6;

/// A sentence on what `who` does, and one on the sound protocol. `None` if no phrase tells the sides apart.
pub(super) fn sentences(who: &str, difference: &Difference) -> Option<[String; 2]> {
    let topics = telling_topics(difference);
    if let [wrong, right] = &topics.first()?
        && let ([wrong], [right]) = (&wrong[..], &right[..])
        && let Some(words) = other_words(wrong, right)
    {
        return Some(pair(who, wrong, &format!("does the same, but {words}")));
    }
    // An omission is told only if it matters more than what the mutant does.
    let omitted = topics.iter().take_while(|[wrong, _]| wrong.is_empty());
    let omitted = omitted.flat_map(|[_, right]| right).map(|it| negated(it));
    let wrong = clauses(omitted.chain(topics.iter().flat_map(|[wrong, _]| wrong.clone())));
    let lacks = |side: usize| topics.iter().all(|sides| sides[side].is_empty());
    let right = match (lacks(0), lacks(1)) {
        (_, true) => "does not".to_owned(),
        (true, _) => "does".to_owned(),
        _ => format!("instead {}", clauses(topics.iter().flat_map(|[_, right]| right))),
    };
    Some(pair(who, &wrong, &right))
}

/// Makes a sentence of each phrase.
pub(super) fn pair(who: &str, wrong: &str, right: &str) -> [String; 2] {
    [
        without_ids(&format!("{who} {wrong}.")),
        format!("The correct protocol {right}."),
    ]
}

/// `does not send …` for `sends …`.
fn negated(phrase: &str) -> String {
    let (verb, rest) = phrase.split_at(phrase.find([' ', ',']).unwrap_or(phrase.len()));
    let verb = match verb {
        "has" => "have",
        "goes" => "go",
        "applies" => "apply",
        other => other.strip_suffix('s').unwrap_or(other),
    };
    format!("does not {verb}{rest}")
}

/// The phrases of both sides for each topic that is worth telling.
fn telling_topics(difference: &Difference) -> Vec<[Vec<String>; 2]> {
    let mut topics = Vec::from_iter(difference.topics().iter().map(|(topic, sides)| {
        let plain = |phrases: &Vec<String>| Vec::from_iter(phrases.iter().map(|phrase| without_ids(phrase)));
        (*topic, sides.each_ref().map(plain))
    }));
    topics.retain(|(_, [wrong, right])| wrong != right);
    // A leader sends what it has recorded.
    if let [("record", _), ("message", sent), ..] = &topics[..]
        && sent.iter().flatten().all(|phrase| phrase.contains("“Append "))
    {
        topics.remove(1);
    }
    // A replica that starts over as a learner has no epoch and no vote for that reason.
    if topics.iter().any(|(topic, _)| *topic == "life") {
        topics.retain(|(topic, _)| !["epoch", "vote"].contains(topic));
    }
    let count = match &topics[..] {
        // What a replica has done before it failed does not count.
        [("refusal", _), ..] => 1,
        _ if topics.iter().all(|(topic, _)| MINOR.contains(topic)) => 1,
        _ => {
            topics.retain(|(topic, _)| !MINOR.contains(topic));
            TOPICS_MAX
        }
    };
    topics.into_iter().take(count).map(|(_, sides)| sides).collect()
}

/// How `right` differs from `wrong`, if both are long and differ in one place.
fn other_words(wrong: &str, right: &str) -> Option<String> {
    let words = |phrase| {
        let words = str::split(phrase, [' ', '“', '”']).filter(|word| !word.is_empty());
        Vec::from_iter(words.map(|word| word.trim_end_matches(',')))
    };
    let (wrong, right) = (words(wrong), words(right));
    let mut start = wrong
        .iter()
        .zip(&right)
        .take_while(|(one, other)| one == other)
        .count();
    let ends = wrong[start..].iter().rev().zip(right[start..].iter().rev());
    let end = ends.take_while(|(one, other)| one == other).count();
    let longest = wrong.len().max(right.len());
    if start < 2 || start + end < COMMON_WORDS_MIN || longest - start - end > start + end {
        return None;
    }
    if start + end == wrong.len().min(right.len()) {
        // The place of added words is unclear if the text has them elsewhere, too.
        let longer = if wrong.len() == longest { &wrong } else { &right };
        if longer[start..longest - end]
            .iter()
            .any(|word| longer[..start].contains(word))
        {
            return None;
        }
    } else if wrong[start].contains(char::is_numeric) {
        // A number says nothing without the word before it, and a preposition not without the one before
        // that.
        start -= if ["at", "to"].contains(&wrong[start - 1]) {
            2
        } else {
            1
        };
    }
    let [wrong, right] = [wrong, right].map(|words| words[start..words.len() - end].join(" "));
    Some(match (wrong.is_empty(), right.is_empty()) {
        (true, true) => return None,
        (true, false) => format!("with “{right}” added"),
        (false, true) => format!("without “{wrong}”"),
        (false, false) => format!("with “{right}” in place of “{wrong}”"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_long_texts_only_the_words_that_differ_are_told() {
        let append = |prev, more| format!("sends “Append e1 prev {prev} commit 2 entries []{more}” to n2");
        let told = |wrong: &str, right: &str| other_words(wrong, right).unwrap_or_default();
        let (wrong, longer) = (append("e1:1", ""), append("e1:1", " durable 1"));
        assert_eq!(
            told(&wrong, &append("e1:2", "")),
            "with “prev e1:2” in place of “prev e1:1”"
        );
        assert_eq!(told(&wrong, &longer), "with “durable 1” added");
        assert_eq!(told(&longer, &wrong), "without “durable 1”");
        let repeats_a_word = append("e1:1", " durable 2");
        assert_eq!(told(&wrong, &repeats_a_word), "");
        assert_eq!(told("records “epoch 1”", "records “epoch 2”"), "");
    }
}

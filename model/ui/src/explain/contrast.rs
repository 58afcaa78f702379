//! Describes two outcomes of a step in sentences: the one with a mistake, and the one without.

use katakv_model_actors::words::records::without_ids;
use katakv_model_process::text::clauses;
use katakv_model_trace::difference::Difference;

/// The most topics that the description of a difference mentions. Later topics mostly follow from the first.
const TOPICS_MAX: usize = 2;

/// These topics are a replica's own bookkeeping, or follow from others. They are mentioned only if nothing
/// else differs.
const MINOR_TOPICS: [&str; 9] = [
    "leader",
    "durable",
    "applied",
    "timer",
    "time",
    "clients",
    "claims",
    "rollback check",
    "elected",
];

/// Returns a sentence on what `who` does, and one on what the correct protocol does. `None` if no phrase
/// tells the sides apart.
pub(super) fn contrast_sentences(who: &str, difference: &Difference) -> Option<[String; 2]> {
    let topics = Some(relevant_topics(difference)).filter(|it| !it.is_empty())?;
    let who = match difference.topics() {
        [("router", _), ..] => "the router",
        _ => who,
    };
    // Mention an omission only if it matters more than what the mutant does.
    let omitted = topics.iter().take_while(|[wrong, _]| wrong.is_empty());
    let omitted = omitted.flat_map(|[_, right]| right).map(|it| negated(it));
    let wrong = clauses(omitted.chain(topics.iter().flat_map(|[wrong, _]| wrong.clone())));
    let lacks = |side: usize| topics.iter().all(|sides| sides[side].is_empty());
    let right = match (lacks(0), lacks(1)) {
        (_, true) => "does not".to_owned(),
        (true, _) => "does".to_owned(),
        _ => format!("instead {}", clauses(topics.iter().flat_map(|[_, right]| right))),
    };
    Some(sentence_pair(who, &wrong, &right))
}

/// Makes a sentence of each phrase. `who` is the subject of both.
pub(super) fn sentence_pair(who: &str, wrong: &str, right: &str) -> [String; 2] {
    [
        without_ids(&format!("{who} {wrong}.")),
        format!("In the correct protocol, {who} {right}."),
    ]
}

/// Negates a phrase: `sends …` becomes `does not send …`.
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

/// The phrases of both sides for each topic that is worth mentioning.
fn relevant_topics(difference: &Difference) -> Vec<[Vec<String>; 2]> {
    let mut topics = Vec::from_iter(difference.topics().iter().map(|(topic, sides)| {
        let plain = |phrases: &Vec<String>| Vec::from_iter(phrases.iter().map(|phrase| without_ids(phrase)));
        (*topic, sides.each_ref().map(plain))
    }));
    topics.retain(|(_, [wrong, right])| wrong != right);
    // A leader sends the entries that it has recorded, so the message would only repeat the record.
    if let [("record", _), ("message", sent), ..] = &topics[..]
        && sent.iter().flatten().all(|phrase| phrase.contains("“Append "))
    {
        topics.remove(1);
    }
    // A replica that starts over as a learner has no epoch and no vote, so these topics add nothing.
    if topics.iter().any(|(topic, _)| *topic == "membership") {
        topics.retain(|(topic, _)| !["epoch", "vote"].contains(topic));
    }
    let count = match &topics[..] {
        // What a replica has done before it failed does not count.
        [("refusal", _), ..] => 1,
        _ if topics.iter().all(|(topic, _)| MINOR_TOPICS.contains(topic)) => 1,
        _ => {
            topics.retain(|(topic, _)| !MINOR_TOPICS.contains(topic));
            TOPICS_MAX
        }
    };
    topics.into_iter().take(count).map(|(_, sides)| sides).collect()
}

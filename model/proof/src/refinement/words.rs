//! Plain words for the actions and conditions of the proved protocol, to explain why a step fails the
//! refinement check.

use super::evaluate::Value;
use crate::PROTOCOL;
use crate::syntax::{Kind, Operator, Sort, Term};

/// What a replica does in each action. `{1}` is the first argument after the replica.
const ACTIONS: [(&str, &str); 27] = [
    ("enter", "enters {1}"),
    ("campaign", "campaigns in {1}"),
    ("request", "asks for votes"),
    ("favour", "decides to vote for {1}, whose log ends with {2}"),
    ("vote", "gives its vote to {1}"),
    ("release", "drops its pending vote"),
    ("elect", "becomes the leader"),
    ("retire", "becomes a follower"),
    ("propose", "appends {1} as the leader"),
    ("regroup", "appends new members as {1}"),
    ("append", "changes its log to end with {1}"),
    ("acknowledge", "lets its copy of {1} count"),
    ("commit", "commits {1}"),
    ("sync_epoch", "syncs the epoch {1}"),
    ("sync_vote", "syncs a vote for {1}"),
    ("sync_log", "syncs a log that ends with {1}"),
    ("restart", "restarts"),
    ("resign", "becomes a learner"),
    ("sync_resign", "syncs that it is a learner"),
    ("forget", "drops its log"),
    ("promote", "becomes a voter by the entry {1}"),
    ("sync_promote", "syncs its promotion by {1}, with a vote for {2}"),
    ("read", "answers a session that has seen {1}, as of {2}"),
    ("lose", "reports {1} as lost, having committed up to {2}"),
    ("begin", "begins {1} for linearizable reads"),
    ("confirm", "confirms {1}"),
    ("answer", "answers a linearizable read as of {3}"),
];

/// The words for each of a replica's own fields.
const OWN_FIELDS: [(&str, &str); 13] = [
    ("epoch", "its epoch"),
    ("log", "its last entry"),
    ("learns", "it is a learner"),
    ("campaigns", "it is a candidate"),
    ("leads", "it is the leader"),
    ("favours", "its pending vote"),
    ("known", "its last committed entry as a candidate"),
    ("commit", "the last entry that it has committed as the leader"),
    ("round", "its last round"),
    ("disk_epoch", "its synced epoch"),
    ("disk_vote", "its synced vote"),
    ("disk_log", "its last synced entry"),
    ("disk_learns", "it is a learner on its synced disk"),
];

/// The words for the relations. `{0}` is the first argument.
const RELATIONS: [(&str, &str); 16] = [
    ("child", "{1} is the entry after {0}"),
    ("group", "{0} is a change of the members"),
    ("in_force", "{0} is the last change of the members up to {1}"),
    (
        "overlaps",
        "each quorum of the members in {0} meets each quorum of the members before them",
    ),
    (
        "favoured",
        "the candidate that {0} has favoured has a log up to {1}",
    ),
    ("fresh", "{1} is an entry for the present rebuild of {0}"),
    ("requested", "{0} has requested votes in {1} with a log up to {2}"),
    ("voted", "{0} has voted in {1} for {2} with a log up to {3}"),
    ("led", "{1} has led {0}"),
    ("offered", "the leader of {0} has offered this log up to {1}"),
    ("acknowledged", "{0} has acknowledged {2} in {1}"),
    ("committed", "{0} is committed"),
    (
        "settled",
        "{1} is committed by the leader of {0} or an earlier one",
    ),
    ("begun", "{0} has begun"),
    ("asked", "{0} began when the leader had committed up to {1}"),
    ("confirmed", "{0} has confirmed {1}"),
];

/// The words for the functions and constants.
const FUNCTIONS: [(&str, &str); 6] = [
    ("root", "the start of the log"),
    ("nobody", "nobody"),
    ("epoch", "the epoch of {0}"),
    ("round_epoch", "the epoch of {0}"),
    ("before", "the change of the members before {0}"),
    ("group", "the entry that makes {0} a quorum"),
];

/// The words of `table` for `name`, with the arguments filled in. A name that the table lacks is only quoted.
fn fill_template(table: &[(&str, &str)], name: &str, arguments: &[impl ToString]) -> String {
    let found = table.iter().find(|(known, _)| *known == name);
    let mut text = found.map_or(format!("`{name}`"), |(_, words)| (*words).to_owned());
    for (place, argument) in arguments.iter().enumerate() {
        text = text.replace(&format!("{{{place}}}"), &argument.to_string());
    }
    text
}

/// Describes an action, in words that can follow the replica's name. The replica is the first of `arguments`.
pub(super) fn describe_action(name: &str, arguments: &[Value]) -> String {
    fill_template(&ACTIONS, name, arguments)
}

pub(super) fn describe_fact(name: &str, arguments: &[Value]) -> String {
    fill_template(&RELATIONS, name, arguments)
}

/// The statement that the replica's field `name` has `value`.
pub(super) fn describe_own_field(name: &str, value: Value) -> String {
    let words = fill_template(&OWN_FIELDS, name, &[value]);
    match value {
        Value::Bool(true) => words,
        Value::Bool(false) => negated(&words),
        _ => format!("{words} is {value}"),
    }
}

fn negated(statement: &str) -> String {
    match statement.split_once(" is ") {
        Some((subject, rest)) => format!("{subject} is not {rest}"),
        None => format!("it is false that {statement}"),
    }
}

/// Describes a condition or a part of one, with the values that are known.
pub(super) fn describe_term(whole: &Term, value: &dyn Fn(&Term) -> Option<Value>) -> String {
    let words = |part: &Term| describe_term(part, value);
    match whole {
        Term::Bool(value) => value.to_string(),
        // The only free variable of a condition is the `n` of `n in q -> …`.
        Term::Variable(_) => value(whole).map_or("a quorum".to_owned(), |known| known.to_string()),
        Term::Not(inner) => match &**inner {
            Term::Binary(Operator::AtMost(_), sides) => {
                format!("{} is later than {}", words(&sides[0]), words(&sides[1]))
            }
            other => negated(&words(other)),
        },
        Term::Binary(operator, sides) => {
            let between = match operator {
                Operator::Or if is_outside_quorum(&sides[0]) => return words(&sides[1]),
                Operator::Or => "or",
                Operator::And => "and",
                Operator::Equal => "is",
                Operator::AtMost(_) => "is no later than",
                Operator::In(Sort::Quorum) => "is one of",
                Operator::In(_) => "is in the log up to",
            };
            format!("{} {between} {}", words(&sides[0]), words(&sides[1]))
        }
        Term::Apply(place, arguments) => {
            let symbol = &PROTOCOL.symbols[*place];
            let table: &[_] = match (symbol.kind, symbol.sort) {
                (Kind::Own, _) => &OWN_FIELDS,
                (_, Sort::Bool) => &RELATIONS,
                _ => &FUNCTIONS,
            };
            let text = fill_template(table, symbol.name, &Vec::from_iter(arguments.iter().map(words)));
            // Add the value only where it says something new. An entry or a round already shows its epoch,
            // for example.
            let is_news = symbol.kind == Kind::Own && symbol.sort != Sort::Bool || symbol.name == "before";
            match value(whole).filter(|_| is_news) {
                Some(known) => format!("{text} ({known})"),
                None => text,
            }
        }
    }
}

fn is_outside_quorum(term: &Term) -> bool {
    matches!(term, Term::Not(inner) if matches!(**inner, Term::Binary(Operator::In(Sort::Quorum), _)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_and_condition_of_a_replica_has_words() {
        let any = Value::Node(None);
        let owned = PROTOCOL.symbols.iter().filter(|symbol| symbol.kind == Kind::Own);
        let mut texts = Vec::from_iter(owned.map(|symbol| describe_own_field(symbol.name, any)));
        for each in PROTOCOL.actions.iter().filter(|each| !each.is_of_client) {
            texts.push(describe_action(each.name, &vec![any; each.parameters.len()]));
            texts.extend(each.needs.iter().map(|need| describe_term(&need.term, &|_| None)));
        }
        texts.retain(|text| text.contains(['`', '{']));
        assert!(texts.is_empty(), "{texts:#?}");
    }
}

//! The words in an explanation that a reader who knows Raft has yet to learn.

/// The stem of each word, and its meaning.
const TERMS: [(&str, &str); 7] = [
    (
        "barrier",
        "A barrier is the empty entry with which a leader begins its epoch.",
    ),
    (
        "fate",
        "An entry's fate is committed, truncated or unknown; clients can ask for it.",
    ),
    (
        "quarantine",
        "The quarantine keeps rolled-back writes, so that clients can get them back.",
    ),
    (
        "learner",
        "A learner is a new or rebuilt replica, which may not vote yet.",
    ),
    (
        "dismiss",
        "A dismissed replica has been removed by a membership change.",
    ),
    ("founde", "Founders are the nodes that first started the cluster."),
    (
        "promise",
        "A promise is a vote or an acknowledgement. A restarted replica asks its peers what it had promised, \
         to detect that its disk has lost data.",
    ),
];

/// The meanings of the words in `text`, if it has any.
pub(super) fn explained(text: &str) -> Option<String> {
    let used = TERMS.iter().filter(|(stem, _)| text.contains(stem));
    let meanings = Vec::from_iter(used.map(|(_, meaning)| *meaning));
    (!meanings.is_empty()).then(|| meanings.join(" "))
}

//! A glossary of this project's terms, which the Explorer adds to explanations that use them.

/// The stem of each word, and its meaning.
const TERMS: [(&str, &str); 8] = [
    (
        "barrier",
        "A barrier is the empty entry with which a leader begins its epoch.",
    ),
    ("fate", "An entry's fate is committed, truncated or unknown."),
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
         to detect that its disk has lost data. “Promised” is a peer's answer: the vote and the last \
         durable entry that the peer remembers of that replica.",
    ),
    (
        "compaction",
        "Of compacted entries a log keeps the epochs: “e2..5” says that epoch 2 ends at index 5.",
    ),
];

/// The definitions of the glossary terms that occur in `text`, or `None` if none occurs.
pub(super) fn explained(text: &str) -> Option<String> {
    let used = TERMS.iter().filter(|(stem, _)| text.contains(stem));
    let meanings = Vec::from_iter(used.map(|(_, meaning)| *meaning));
    (!meanings.is_empty()).then(|| meanings.join(" "))
}

//! A glossary of this project's terms, which the Explorer adds to explanations that use them.

/// The stem of each word, and its meaning.
const TERMS: [(&str, &str); 15] = [
    (
        "barrier",
        "A barrier is the empty entry with which a leader begins its epoch.",
    ),
    (
        "fate",
        "An entry's fate is committed, truncated (no later leader can have it) or unknown.",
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
        "promot",
        "A learner becomes a voter by committing its promotion entry, which the leader appends.",
    ),
    (
        "rebuild",
        "In a rebuild, a replica starts again as a learner, under a new id.",
    ),
    ("a life", "A life is the time from one rebuild to the next."),
    (
        "token",
        "A session token is the newest entry that a client has seen. Its reads must reflect that entry.",
    ),
    (
        "in doubt",
        "An entry of an earlier epoch is in doubt until the client learns whether it has survived.",
    ),
    (
        "merge",
        "A client merges another's token to read that client's writes. A token holds at most two epochs, so \
         for a third, a replica must first say whether the oldest entry has survived.",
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
    (
        "Promised",
        "“Promised” is what a peer remembers of a replica's vote and last durable entry.",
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

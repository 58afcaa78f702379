//! How two outcomes of one step differ, in the words of a trace: those of a mutant and of the correct
//! protocol, or those of the model and of a real node.

use katakv_core::{
    Base, Effect, Elected, EpochHistory, Index, Log, Message, NodeId, PeerClaim, Record, Role, SnapshotData,
    StoreData, Timer,
};
use katakv_model_actors::words::leadership;
use katakv_model_actors::words::records::{membership_text, record_text};
use katakv_model_actors::words::state_table::ROWS;
use katakv_model_actors::{MemNode, Msg, Replica, State};
use katakv_model_process::text::{joined, listed};
use std::fmt::Debug;

/// These topics come first, whichever side has them.
const FIRST_TOPICS: [&str; 7] = [
    "refusal", "ahead", "record", "snapshot", "message", "reply", "held",
];

/// The topics that are left out if the records differ, because they would only repeat that difference.
const TOPICS_IMPLIED_BY_RECORDS: [&str; 4] = ["epoch", "vote", "members", "log"];

/// Something that a replica does or has.
#[derive(Clone, PartialEq)]
struct Phrase {
    topic: &'static str,
    /// Words that can follow the replica's name.
    words: String,
    /// The receiver of a message. It follows the words.
    to: Option<NodeId>,
}

/// Phrases for what a replica does or has, the most informative first.
#[derive(Default)]
pub struct Phrases(Vec<Phrase>);

/// The topics in which two sides differ. Each has two lists: the phrases that only the first side has, and
/// those that only the second has.
pub struct Difference(Vec<(&'static str, [Vec<String>; 2])>);

impl Phrases {
    fn add(&mut self, topic: &'static str, words: impl ToString) {
        let words = words.to_string();
        let to = None;
        self.0.push(Phrase { topic, words, to });
    }

    fn add_message(&mut self, topic: &'static str, verb: &str, to: NodeId, message: &Message) {
        let words = format!("{verb} “{}”", Msg::Peer(message.clone()));
        let to = Some(to);
        self.0.push(Phrase { topic, words, to });
    }

    /// Adds what a step has done.
    pub fn effects<'a>(mut self, effects: impl IntoIterator<Item = &'a Effect>) -> Phrases {
        for effect in effects {
            match effect {
                Effect::Persist(record) => self.add_record(record),
                Effect::Send { to, message } => {
                    self.add_message("message", "sends", *to, message);
                    if let Message::Snapshot { snapshot, .. } = message {
                        self.add_history("the snapshot that it sends", &snapshot.epoch_history);
                        if let SnapshotData::Inline(data) = &snapshot.state {
                            self.add_store_data("puts", " into the snapshot that it sends", data);
                        }
                    }
                }
                Effect::Reply { reply, .. } => self.add("reply", format!("answers “{reply}”")),
                Effect::Arm(timer) => self.add("timer", format!("restarts its {} timer", timer_name(*timer))),
            }
        }
        self
    }

    fn add_record(&mut self, record: &Record) {
        self.add("record", format!("records “{}”", record_text(record)));
        if let Some(Base::Compacted(history)) = &record.base {
            self.add_history("the record of its compaction", history);
        }
    }

    /// Adds the epoch history and the group that replace compacted entries. `place` says where they are
    /// stored.
    fn add_history(&mut self, place: &str, history: &EpochHistory) {
        self.add("history", format!("puts the epochs “{history}” into {place}"));
        if let Some(group) = history.group() {
            self.add(
                "history",
                format!("puts the members “{}” into {place}", group.members),
            );
        }
    }

    fn add_store_data(&mut self, verb: &str, place: &str, store: &StoreData) {
        for (key, found) in &store.data {
            self.add(
                "data",
                format!("{verb} {key}={} ({}){place}", found.value, found.version),
            );
        }
        for (id, client) in store.clients.iter() {
            let active = client.active;
            let done = client.done;
            for (seq, result) in &client.executed {
                let result = format!(
                    "the result of the client's write {seq} ({}, {})",
                    result.at, result.outcome
                );
                self.add("results", format!("{verb} {result}{place}"));
            }
            let client = format!("the client {id} (last active at index {active}, done to write {done})");
            self.add("clients", format!("{verb} {client}{place}"));
        }
        for (key, at) in store.deadlines.iter() {
            self.add("deadlines", format!("{verb} the deadline {at} of {key}{place}"));
        }
        self.add("time", format!("{verb} the time {}{place}", store.clock_ms));
    }

    /// Adds the timer that is armed.
    pub fn timer(mut self, timer: Option<Timer>) -> Phrases {
        self.add(
            "armed",
            format!("waits for the timer “{}”", timer.map_or("none", timer_name)),
        );
        self
    }

    /// Adds what a replica has in memory.
    pub fn node(mut self, node: &MemNode) -> Phrases {
        for (to, message) in node.held_messages() {
            self.add_message("held", "waits for its disk before it sends", to, message);
        }
        self.add("role", role_text(node));
        self.add("epoch", format!("goes on in epoch {}", node.epoch().0));
        match node.hard().vote {
            Some(vote) => self.add("vote", format!("remembers its vote for {vote}")),
            None => self.add("vote", "remembers no vote"),
        }
        let membership = membership_text(node.membership()).unwrap_or_else(|| "voter".to_owned());
        self.add("membership", format!("counts as a {membership}"));
        if node.checks_rollback() {
            self.add(
                "rollback check",
                "waits for its peers to say what it had promised",
            );
        }
        if let Some(group) = node.group() {
            self.add("members", format!("takes “{}” for the members", group.members));
        }
        self.add_log(node);
        self.add_store_data("keeps", " in its store", node.store().contents());
        for entry in node.store().in_quarantine() {
            self.add("quarantine", format!("keeps {entry} in quarantine"));
        }
        if let Role::Leader(leader) = node.role() {
            for note in leadership::describe(node, leader) {
                self.add("leader", format!("notes “{note}”"));
            }
        }
        for peer in node
            .peers()
            .filter(|peer| node.claim_of(*peer) != PeerClaim::default())
        {
            self.add(
                "claims",
                format!("notes that {peer} has claimed “{}”", node.claim_of(peer)),
            );
        }
        self
    }

    fn add_log(&mut self, node: &MemNode) {
        for entry in node.log().all() {
            self.add("log", format!("keeps “{entry}” in its log"));
        }
        self.add("commit", format!("has the commit index {}", node.commit()));
        self.add(
            "durable",
            format!("takes its log for durable up to index {}", node.durable()),
        );
        self.add(
            "applied",
            format!("has applied up to index {}", node.applied().index),
        );
        let compacted = node.log().compacted().index;
        if compacted > Index::ZERO {
            let history = node.log().epoch_history(compacted);
            self.add(
                "compacted",
                format!("remembers the epochs “{history}” of its compacted entries"),
            );
        }
        if let Some(staged) = node.staged() {
            self.add(
                "snapshot",
                format!(
                    "keeps a snapshot to {} aside until its disk has it",
                    staged.last()
                ),
            );
        }
    }

    /// Adds what the model has at `node`: a replica's memory, or what the clients know.
    pub fn state(mut self, state: &State, node: NodeId) -> Phrases {
        let Some(replica) = state.find(node) else {
            for (client, doubt) in state.clients().zip(["doubt", "second doubt"]) {
                self.add("token", format!("has the token {}", client.seen));
                if client.was_refused_merge {
                    self.add("merge", "refuses to merge the tokens");
                }
                if client.is_merging() {
                    self.add(
                        "merge",
                        "postpones the merge until a replica has checked the oldest position",
                    );
                }
                if let Some(at) = client.in_doubt {
                    self.add(
                        doubt,
                        format!("keeps {at} in doubt, to ask later whether it is lost"),
                    );
                }
            }
            if let Some(router) = state.router() {
                let leader = router.directory.leader().map(|leader| leader.to_string());
                self.add(
                    "router",
                    format!("takes {} for the leader", leader.as_deref().unwrap_or("nobody")),
                );
                if let Some(Elected { leader, epoch }) = router.directory.elected() {
                    self.add(
                        "elected",
                        format!("takes {leader} in epoch {} for the latest election", epoch.0),
                    );
                }
            }
            return self;
        };
        if replica.refused() {
            self.add("refusal", "fails a check of its own");
        }
        if let Some(words) = store_ahead_of_disk(replica) {
            self.add("ahead", words);
        }
        self.node(replica.node())
    }

    /// Adds what is on the disk of `node`.
    pub fn disk(mut self, state: &State, node: NodeId) -> Phrases {
        for (row, cell) in ROWS {
            if let Some((part, replica)) = row.strip_prefix("disk: ").zip(state.find(node)) {
                for line in cell(replica).lines() {
                    self.add(row, format!("keeps “{line}” on its disk ({part})"));
                }
            }
        }
        self
    }

    /// How these phrases differ from `other`, ignoring their order.
    pub fn against(self, other: Phrases) -> Difference {
        let mut own = self.0;
        let mut others = other.0;
        let mut topics = Vec::new();
        for Phrase { topic, .. } in own.iter().chain(&others) {
            if !topics.contains(topic) {
                topics.push(*topic);
            }
        }
        topics.sort_by_key(|topic| {
            FIRST_TOPICS
                .iter()
                .position(|first| first == topic)
                .unwrap_or(usize::MAX)
        });
        let common = Vec::from_iter(own.extract_if(.., |phrase| {
            others.extract_if(.., |other| other == phrase).next().is_some()
        }));
        // One side may have a phrase twice and the other once, for example if two requests get the same
        // answer.
        for phrase in own
            .iter_mut()
            .chain(&mut others)
            .filter(|phrase| common.contains(phrase))
        {
            phrase.words += " once more";
        }
        let differs = |topic: &str| own.iter().chain(&others).any(|phrase| phrase.topic == topic);
        topics.retain(|topic| {
            differs(topic) && !(differs("record") && TOPICS_IMPLIED_BY_RECORDS.contains(topic))
        });
        let about = |topic| {
            let of =
                |side: &Vec<Phrase>| Phrases(side.iter().filter(|it| it.topic == topic).cloned().collect());
            (topic, [&own, &others].map(|side| of(side).into_list()))
        };
        Difference(topics.into_iter().map(about).collect())
    }

    /// All phrases as text, in order. The same message to several replicas becomes one phrase.
    pub fn into_list(self) -> Vec<String> {
        let is_same_message = |one: &Phrase, next: &Phrase| one.to.is_some() && one.words == next.words;
        let text = |same: &[Phrase]| match same[0].to {
            Some(_) => format!(
                "{} to {}",
                same[0].words,
                joined(same.iter().flat_map(|it| it.to), " and ")
            ),
            None => same[0].words.clone(),
        };
        self.0.chunk_by(is_same_message).map(text).collect()
    }
}

impl Difference {
    /// The first field in which the `Debug` output of two values differs. This is the last resort, if no
    /// phrase differs.
    pub fn of_fields(values: [&dyn Debug; 2]) -> Difference {
        let [one, other] = values.map(|value| format!("{value:#?}"));
        let first = one
            .lines()
            .zip(other.lines())
            .position(|(one, other)| one != other);
        let phrases =
            |line| [&one, &other].map(|value| vec![format!("ends with `{}`", field_at(value, line))]);
        Difference(Vec::from_iter(first.map(|line| ("field", phrases(line)))))
    }

    /// Whether the two sides have the same phrases.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Each topic with the phrases of both sides, the most informative topic first.
    pub fn topics(&self) -> &[(&'static str, [Vec<String>; 2])] {
        &self.0
    }

    /// The phrases of each side.
    pub fn sides(&self) -> [Vec<String>; 2] {
        [0, 1].map(|side| self.0.iter().flat_map(|(_, sides)| sides[side].clone()).collect())
    }
}

/// Returns `path = value` for the line with index `number` of a value that `Debug` has written with indents.
fn field_at(value: &str, number: usize) -> String {
    let depth = |line: &str| (line.len() - line.trim_start().len()) / 4;
    let mut lines = value.lines();
    let mut open: Vec<&str> = Vec::new();
    for line in lines.by_ref().take(number + 1) {
        // A closing bracket still belongs to the field that it closes.
        let closes = line.trim_start().starts_with([']', '}', ')']);
        open.truncate(depth(line) + usize::from(closes));
        open.push(if closes { "nothing more" } else { line.trim_start() });
    }
    let names = Vec::from_iter(open.iter().filter_map(|line| Some(line.split_once(": ")?.0)));
    let text = open.last().copied().unwrap_or_default();
    let text = text.split_once(": ").map_or(text, |(_, value)| value);
    let shown = match text.trim_end_matches([',', '(', '{', '[', ' ']) {
        // A list, map or tuple has no name that could stand for it, so its content is shown.
        "" => joined(
            lines.take_while(|line| depth(line) >= open.len()).map(str::trim),
            " ",
        ),
        name => name.to_owned(),
    };
    format!("{} = {}", names.join("."), shown.trim_end_matches(','))
}

/// Describes an entry or snapshot that the replica has applied but not synced. After a crash, its store would
/// be ahead of its log.
fn store_ahead_of_disk(replica: &Replica) -> Option<String> {
    let applied = replica.node().applied();
    let disk = replica.disk();
    if applied.index == Index::ZERO
        || disk.damaged()
        || disk.log().epoch_at(applied.index) == Some(applied.epoch)
    {
        return None;
    }
    Some(match replica.node().log().entry(applied.index) {
        Some(_) => format!("applies {applied} to its store before that entry is synced"),
        None => format!("installs the snapshot to {applied} in its store before its record is synced"),
    })
}

fn timer_name(timer: Timer) -> &'static str {
    match timer {
        Timer::Election => "election",
        Timer::Heartbeat => "heartbeat",
    }
}

fn votes_text(vote: &str, voters: impl IntoIterator<Item: ToString>) -> String {
    let voters = Vec::from_iter(voters);
    let plural = if voters.len() == 1 { "" } else { "s" };
    format!("the {vote}{plural} of {}", listed(voters))
}

fn role_text(node: &MemNode) -> String {
    match node.role() {
        Role::Follower { leader: Some(leader) } => format!("follows {leader}"),
        Role::Follower { leader: None } => "waits for a leader".to_owned(),
        Role::PreCandidate { granted } if granted.is_empty() => "asks for pre-votes".to_owned(),
        Role::PreCandidate { granted } => format!("counts {}", votes_text("pre-vote", granted)),
        Role::Candidate { votes } if votes.is_empty() => "campaigns".to_owned(),
        Role::Candidate { votes } => format!("counts {}", votes_text("vote", votes)),
        Role::Leader(_) if node.transfer_target().is_some() => "leads while it hands over".to_owned(),
        Role::Leader(_) if node.serving() => "serves as the leader".to_owned(),
        Role::Leader(_) => "leads without serving".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Epoch;

    #[test]
    fn a_field_that_has_no_phrase_is_named() {
        let [one, other] = [1, 2].map(|epoch| Some(Message::Vote { epoch: Epoch(epoch) }));
        let sides = Difference::of_fields([&one, &other]).sides();
        assert_eq!(sides, [["ends with `epoch = 1`"], ["ends with `epoch = 2`"]]);
        assert!(Difference::of_fields([&one, &one]).is_empty());
    }

    #[test]
    fn a_list_that_differs_is_shown_with_its_content() {
        let sides = |one: &[u8], other: &[u8]| {
            let [one, other] =
                [one, other].map(|list| std::collections::BTreeMap::from([('a', list), ('b', &[9])]));
            Difference::of_fields([&one, &other]).sides().concat()
        };
        assert_eq!(
            sides(&[1, 2], &[]),
            ["ends with `'a' = 1, 2`", "ends with `'a' = []`"]
        );
        assert_eq!(
            sides(&[1], &[1, 2]),
            ["ends with `'a' = nothing more`", "ends with `'a' = 2`"]
        );
    }
}

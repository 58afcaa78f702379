//! Reads a phrase of a printed trace back, and compares it with what a step has done.

mod messages;

use katakv_core::{Effect, Log, NodeId, Role, SessionRead};
use katakv_model_actors::words::records::{record_text, without_ids};
use katakv_model_actors::{Action, Cluster, MemNode, Msg, Replica, State};

/// One step as a cluster takes it.
pub struct Run<'a> {
    cluster: &'a Cluster,
    action: &'a Action,
    pub before: &'a State,
    pub after: State,
    effects: Vec<Effect>,
}

impl<'a> Run<'a> {
    pub fn new(cluster: &'a Cluster, before: &'a State, action: &'a Action) -> Run<'a> {
        let taken = cluster
            .perform(before, action)
            .map(|it| (it.state, it.effects.to_vec()));
        let (after, effects) = taken.unwrap_or((before.clone(), Vec::new()));
        Run {
            cluster,
            action,
            before,
            after,
            effects,
        }
    }

    /// How many of the records and replies have this text.
    fn count(&self, text: &str) -> usize {
        let is_it = |effect: &&Effect| {
            let own = match effect {
                Effect::Persist(record) => record_text(record),
                Effect::Reply { reply, .. } => reply.to_string(),
                Effect::Send { .. } | Effect::Arm(_) => return false,
            };
            without_ids(&own) == text
        };
        self.effects.iter().filter(is_it).count()
    }

    fn emits(&self, text: &str) -> bool {
        self.count(text) > 0
    }

    /// Whether it sends the message `text` to each node that the end of `phrase` names.
    fn sends(&self, text: &str, phrase: &str) -> bool {
        let receivers = phrase.rsplit("” to ").next().unwrap_or_default();
        receivers.split(" and ").all(|receiver| {
            self.effects.iter().any(|effect| match effect {
                Effect::Send { to, message } => {
                    to.to_string() == receiver && without_ids(&Msg::Peer(message.clone()).to_string()) == text
                }
                _ => false,
            })
        })
    }

    /// Whether the step does what `phrase` says. `None` for a phrase of an unknown kind.
    pub fn does(&self, phrase: &str) -> Option<bool> {
        let quoted = Vec::from_iter(phrase.split(['“', '”']).skip(1).step_by(2));
        if let (Action::ClientRequest { .. }, [request]) = (self.action, &quoted[..]) {
            let mut in_flight = self.after.network().envelopes();
            return Some(in_flight.any(|sent| sent.msg.to_string() == *request));
        }
        let (Some(old), Some(new)) = (
            self.before.find(self.action.node()),
            self.after.find(self.action.node()),
        ) else {
            return self.client_does(phrase);
        };
        if let Some(is_true) = self.message_does(phrase, old.node(), new.node()) {
            return Some(is_true);
        }
        if let Some(is_true) = self.machine_does(phrase, old, new) {
            return Some(is_true);
        }
        let unsynced = old.disk().unsynced();
        let is_vote_synced = new.disk().hard() == new.node().hard();
        let (old, new) = (old.node(), new.node());
        let says = |words: String| phrase.contains(&words);
        let leads = |node: &MemNode| matches!(node.role(), Role::Leader(_));
        let has = |node: &MemNode, entry: &str| {
            node.log()
                .all()
                .iter()
                .any(|it| without_ids(&it.to_string()) == entry)
        };
        let in_epoch = says(format!("epoch {}", new.epoch().0));
        let holds = |text: &str| {
            new.held_messages()
                .any(|(_, it)| without_ids(&Msg::Peer(it.clone()).to_string()) == text)
        };
        let answers = |start: &str| {
            let sent = self.effects.iter().filter_map(|effect| match effect {
                Effect::Send { message, .. } => Some(message),
                _ => None,
            });
            let mut all = sent.chain(new.held_messages().map(|(_, message)| message));
            all.any(|message| message.to_string().contains(start))
        };
        let candidate = phrase.split(' ').next_back().unwrap_or_default();
        let has_voted = new.hard().vote.is_some_and(|vote| vote.to_string() == candidate);
        let names_copies = phrase.split_once("(synced").is_none_or(|(_, named)| {
            self.after.all().all(|replica| {
                let (disk, index) = (replica.disk().log(), new.commit());
                let has_it = match (disk.entry(index), new.log().entry(index)) {
                    (Some(copy), Some(entry)) => copy == entry,
                    _ => disk.epoch_at(index) == new.log().epoch_at(index),
                };
                named.contains(&replica.node().id().to_string()) == has_it
            })
        });
        let kinds = [
            (
                "becomes the leader",
                leads(new) && in_epoch && !(is_vote_synced && phrase.contains("no synced vote")),
            ),
            ("stops leading", leads(old) && !leads(new)),
            (
                "becomes a candidate",
                matches!(new.role(), Role::Candidate { .. }) && in_epoch,
            ),
            (
                "counts the vote of",
                matches!(new.role(), Role::Candidate { votes }
                    if votes.iter().any(|it| says(it.to_string()))),
            ),
            (
                "follows",
                new.leader()
                    .is_some_and(|leader| says(format!("follows {leader}"))),
            ),
            ("enters epoch", in_epoch && old.epoch() != new.epoch()),
            ("begins to serve", new.serving() && !old.serving()),
            (
                "begins to transfer",
                new.transfer_target().is_some_and(|to| says(to.to_string())),
            ),
            ("votes for", has_voted || answers("Vote e")),
            (
                "does not vote for",
                (!has_voted || old.hard() == new.hard()) && !self.sends_kind("Vote"),
            ),
            ("grants", answers("PreVoted")),
            ("does not grant", !answers("PreVoted")),
            ("rejects the append", answers("Rejected")),
            (
                "tells",
                answers(if phrase.contains("was removed") {
                    "Dismissed"
                } else {
                    "Promised"
                }),
            ),
            (
                "stays a learner",
                !old.membership().is_voter() && !new.membership().is_voter(),
            ),
            (
                "keeps a snapshot",
                new.staged().is_some_and(|it| says(it.last().to_string())),
            ),
            (
                "remembers no vote and no entry",
                answers("durable up to e0:0") && !answers("a vote"),
            ),
            (
                "removes its data",
                new.log().all().is_empty() && !old.log().all().is_empty() || new.is_empty_learner(),
            ),
            (
                "becomes a learner",
                old.membership().is_voter() && !new.membership().is_voter(),
            ),
            (
                "begins another rebuild",
                // A mutant may use the same id again.
                !new.membership().is_voter()
                    && (old.membership() != new.membership()
                        || old.checks_rollback() && !new.checks_rollback()),
            ),
            ("is a learner", !new.membership().is_voter()),
            (
                "becomes a voter",
                new.membership().is_voter() && !old.membership().is_voter(),
            ),
            ("asks its peers", new.checks_rollback()),
            (
                "stops waiting",
                old.checks_rollback()
                    && !new.checks_rollback()
                    && new.membership().is_voter()
                    && (new.hard().vote.is_none() || !phrase.contains("free to vote")),
            ),
            (
                "appends",
                quoted.iter().all(|entry| has(new, entry) && !has(old, entry)),
            ),
            (
                "truncates",
                quoted.iter().all(|entry| has(old, entry) && !has(new, entry)),
            ),
            ("compacts its log", says(new.log().compacted().to_string())),
            ("installs a snapshot", says(new.log().compacted().to_string())),
            (
                "commits up to",
                says(format!(":{}", new.commit())) && new.commit() > old.commit() && names_copies,
            ),
            (
                "has the commit index",
                phrase.ends_with(&format!(" {}", new.commit())),
            ),
            (
                "removes the key",
                [old, new].map(|it| it.store().data().keys().any(|key| key.to_string() == candidate))
                    == [true, false],
            ),
            (
                "stores k=",
                new.store()
                    .data()
                    .iter()
                    .any(|(key, it)| says(format!(" {key}={}", it.value))),
            ),
            (
                "stores other=",
                new.store()
                    .data()
                    .iter()
                    .any(|(key, it)| says(format!(" {key}={}", it.value))),
            ),
            (
                "keeps k=",
                new.store()
                    .data()
                    .iter()
                    .any(|(key, it)| says(format!(" {key}={}", it.value))),
            ),
            (
                "keeps e",
                new.store()
                    .in_quarantine()
                    .iter()
                    .any(|entry| says(entry.id.to_string())),
            ),
            (
                "loses the record",
                unsynced
                    .iter()
                    .any(|it| quoted == [without_ids(&record_text(it))]),
            ),
            (
                "loses its synced",
                old.log()
                    .all()
                    .iter()
                    .any(|it| says(it.id.to_string()) && new.log().entry(it.id.index) != Some(it)),
            ),
            (
                "restarts in",
                in_epoch && new.hard().vote.is_none() == phrase.contains("no vote"),
            ),
            (
                "acknowledges",
                self.after
                    .history
                    .acks
                    .iter()
                    .any(|it| says(format!("v{} ({}) at level {}", it.write, it.at, it.level))),
            ),
            (
                "refuses the request",
                quoted.iter().all(|why| self.emits(&format!("refused: {why}"))),
            ),
            (
                "would now answer LOST",
                self.after.history.acks.iter().any(|ack| {
                    let answer = self.cluster.rules.session_read(new.log(), new.applied(), ack.at);
                    says(ack.at.to_string()) && matches!(answer, SessionRead::Lost(_))
                }),
            ),
            (
                "answers a read",
                quoted.iter().all(|text| self.emits(text))
                    && !self.action.to_string().contains("await level"),
            ),
            (
                "answers",
                quoted
                    .iter()
                    .all(|text| self.count(text) > usize::from(phrase.ends_with("once more"))),
            ),
            ("sends", quoted.iter().all(|text| self.sends(text, phrase))),
            ("records", quoted.iter().all(|text| self.emits(text))),
            ("waits for its disk before", quoted.iter().all(|text| holds(text))),
            (
                "counts as a",
                new.membership().is_voter() == phrase.contains("voter"),
            ),
            ("remembers no vote", new.hard().vote.is_none()),
            ("remembers its vote", has_voted),
        ];
        Some(kinds.into_iter().find(|(start, _)| phrase.starts_with(start))?.1)
    }

    /// Whether the step does what a phrase about the disk, a failure or a peer's report says.
    fn machine_does(&self, phrase: &str, old: &Replica, new: &Replica) -> Option<bool> {
        let says = |words: String| phrase.contains(&words);
        let applied = new.node().applied();
        let is_store_ahead = says(applied.to_string()) && new.disk().log().last() < applied;
        let had = old.disk().hard();
        let input = self.action.to_string();
        let asks = |effect: &Effect| match effect {
            Effect::Send { message, .. } => message.to_string().starts_with("RequestVote"),
            _ => false,
        };
        let kinds = [
            ("cannot restart", new.refused() && input.contains("crashes")),
            ("fails a check", new.refused() && !old.refused()),
            ("fails an assertion", new.has_panicked() && !old.refused()),
            (
                "refuses the message",
                new.refused() && !new.has_panicked() && !old.refused(),
            ),
            (
                "installs the snapshot",
                is_store_ahead && new.node().log().compacted() == applied,
            ),
            ("applies", is_store_ahead),
            (
                "loses its synced vote",
                had.vote
                    .is_some_and(|vote| says(format!("for {vote} in epoch {}", had.epoch.0)))
                    && new.disk().hard() != had,
            ),
            (
                "asks for votes with no synced",
                self.effects.iter().any(asks) && new.disk().hard() != new.node().hard(),
            ),
            (
                "is told that",
                input.contains("Promised")
                    && input.contains("a vote") == phrase.contains("has voted")
                    && input.contains("up to e0:0") != phrase.contains("on its disk"),
            ),
        ];
        Some(kinds.into_iter().find(|(start, _)| phrase.starts_with(start))?.1)
    }

    /// Whether the step sends the message that `delivery` delivers.
    pub fn is_source_of(&self, delivery: &Action) -> bool {
        let Action::Deliver { from, to, msg } = delivery else {
            return false;
        };
        self.action.node() == *from && self.sends(&without_ids(&msg.to_string()), &to.to_string())
    }

    fn client_does(&self, phrase: &str) -> Option<bool> {
        let says = |words: String| phrase.contains(&words);
        let leader = self.after.router().and_then(|router| router.directory.leader());
        let names_leader = says(
            leader
                .as_ref()
                .map_or("any replica".to_owned(), NodeId::to_string),
        );
        let is_second =
            matches!(self.action, Action::Deliver { to, .. } if *to == katakv_model_actors::SECOND_CLIENT);
        let mut clients = self.after.clients().skip(is_second.into());
        Some(match phrase {
            "refuses to merge the tokens" => clients.any(|it| it.was_refused_merge),
            _ if phrase.starts_with("postpones the merge") => clients.any(|it| it.is_merging()),
            _ if phrase.contains("the token") => clients.any(|it| says(it.seen.to_string())),
            _ if phrase.contains("no longer doubts") => clients.any(|it| it.in_doubt.is_none()),
            _ if phrase.contains("in doubt") => {
                clients.any(|it| it.in_doubt.is_some_and(|at| says(at.to_string())))
            }
            _ if phrase.contains("LOST") => clients.any(|it| it.saw_lost),
            _ if phrase.contains("writes to") || phrase.contains("for the leader") => names_leader,
            _ => return None,
        })
    }
}

/// The parts of a sentence after its subject. A comma within quotation marks or brackets divides nothing.
pub fn phrases(sentence: &str) -> Vec<String> {
    let subjects = ["the client ", "the second client ", "the router "];
    let rest = subjects.iter().find_map(|subject| sentence.strip_prefix(subject));
    let rest = rest.unwrap_or(sentence.split_once(' ').unwrap_or_default().1);
    let (mut parts, mut depth) = (vec![String::new()], 0);
    for letter in rest.trim_end_matches('.').chars() {
        depth += i32::from("“([".contains(letter)) - i32::from("”)]".contains(letter));
        match (letter, depth) {
            (',', 0) => parts.push(String::new()),
            _ => parts.last_mut().expect("there is a part").push(letter),
        }
    }
    parts
        .iter()
        .map(|part| part.trim().trim_start_matches("and ").to_owned())
        .collect()
}

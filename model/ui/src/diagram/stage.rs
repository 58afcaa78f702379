//! A path, one step at a time: the picture of the cluster after a step, and a short line for each step in the timeline.

use super::captions::{distinct_label, label, short_label, spell_out_ranges};
use super::changes::Kind;
use super::figure::{self, Detail, Fault, Figure, Note};
use super::sent_messages::{SentMessage, SentMessages, delivery_text, envelope_text};
use super::text::escape;
use super::trace_steps::TraceSteps;
use crate::explain::{Explained, sentence_words};
use katakv_core::{Correct, EntryId, Log, NodeId, Reply, RequestId};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::{
    Ack, Action, CLIENT, Cluster, Disks, Msg, NetworkKind, Replica, SECOND_CLIENT, State,
};
use katakv_model_trace::{Description, short_text};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many entries fit across the stage, in the logs of all nodes together.
const ENTRIES_MAX: usize = 17;

/// Shows a path in the Explorer one step at a time, and marks its mistakes and its violation.
pub(crate) struct Stage<'a> {
    cluster: &'a Cluster,
    path: &'a Explained,
    /// The step after which the path violates a property, and why.
    violation: Option<(usize, &'a [String])>,
    /// The timeline.
    pub(crate) steps: TraceSteps,
}

impl<'a> Stage<'a> {
    pub(crate) fn new(
        cluster: &'a Cluster,
        path: &'a Explained,
        violation: Option<(usize, &'a [String])>,
    ) -> Stage<'a> {
        let mut stage = Stage {
            cluster,
            path,
            violation,
            steps: TraceSteps::drawn(cluster, path, false),
        };
        for number in 0..path.states.len() {
            let correct = stage.correct_outcome(number).map(|(_, sent)| sent);
            for index in 0..stage.steps.sent_messages.len() {
                let sent = &stage.steps.sent_messages[index];
                let mark = match &correct {
                    _ if sent.sent != number => continue,
                    Some(correct) if !is_among(sent, correct) => "wrong",
                    _ if stage.is_named_in_violation(sent) => "named",
                    _ => "",
                };
                stage.steps.sent_messages[index].mark = mark;
            }
            if let Some((
                _,
                Action::ClientRequest { node: SECOND_CLIENT }
                | Action::Deliver {
                    to: SECOND_CLIENT, ..
                },
            )) = stage.step(number)
            {
                stage.steps.steps[number].node = Some(SECOND_CLIENT);
            }
            stage.steps.steps[number].annotations.brief = stage.lines(number);
        }
        stage
    }

    /// The step with this number, and the state before it.
    fn step(&self, number: usize) -> Option<(&'a State, &'a Action)> {
        let index = number.checked_sub(1)?;
        Some((&self.path.states[index], &self.path.claimed.trace.steps[index]))
    }

    /// The state that the correct protocol reaches in step `number`, and the messages that it sends. `None`
    /// if that step has no mistake.
    fn correct_outcome(&self, number: usize) -> Option<(State, Vec<SentMessage>)> {
        self.path
            .mistakes
            .iter()
            .find(|it| it.is_in_step && it.step == number)?;
        let (before, action) = self.step(number)?;
        let correct = self.cluster.alike(self.cluster.scope, &Correct);
        let Some(transition) = correct.perform(before, action) else {
            return Some((before.clone(), Vec::new()));
        };
        let mut sent = SentMessages::new(NetworkKind::Ordered);
        let step = Step {
            before,
            action,
            transition: &transition,
        };
        sent.add_model_step(number, &correct, &step);
        Some((transition.state, sent.all))
    }

    /// The entries that the violation names.
    fn named_entries(&self) -> impl Iterator<Item = EntryId> {
        let sentences = self.violation.into_iter().flat_map(|(_, why)| why);
        sentences
            .flat_map(|why| sentence_words(why))
            .filter_map(|word| word.parse().ok())
    }

    /// Whether the violation is about the ids of rebuilds, which are otherwise not shown.
    fn is_about_rebuild_ids(&self) -> bool {
        self.violation
            .is_some_and(|(_, why)| why.concat().contains("under the same id"))
    }

    /// Whether the violation is about `sent`: the acknowledgement of an entry that it names, or the last value that
    /// arrives in its step.
    fn is_named_in_violation(&self, sent: &SentMessage) -> bool {
        let Some((step, [why])) = self.violation else {
            return false;
        };
        let says = |words: &[&str]| words.iter().any(|word| why.contains(word));
        let is_value = |it: &&SentMessage| matches!(it.messages[..], [Msg::Reply(_, Reply::Value { .. })]);
        if let [Msg::Reply(_, Reply::Written { at, .. })] = sent.messages[..] {
            return says(&["acknowledged", "reply", "answers"]) && self.named_entries().any(|it| it == at);
        }
        let mut values = self.steps.sent_messages.iter().filter(is_value);
        let last = values.rfind(|it| it.delivered.contains(&step));
        says(&["read", "reply"]) && last.is_some_and(|last| std::ptr::eq(last, sent))
    }

    /// The lines of a step in the timeline, each with its CSS class.
    fn lines(&self, number: usize) -> Vec<(&'static str, String)> {
        let drawn = &self.steps.steps[number];
        let sent = || self.steps.sent_messages.iter();
        let arrived = sent().find(|it| it.delivered.contains(&number) && !it.is_delivered_at_once());
        let event = match self.step(number) {
            None => drawn.description.replace(" and serves", ""),
            Some((_, action @ Action::Deliver { msg, .. })) => {
                let text = delivery_text(action).unwrap_or_default();
                format!(
                    "{}: {}",
                    String::from_iter(text.split(": ").next()),
                    short_label(msg)
                )
            }
            Some((_, Action::Sync { node })) => format!("{node} syncs to disk"),
            Some((_, Action::Crash { node, .. })) if !self.path.states[number].replica(*node).refused() => {
                format!("{node} crashes and restarts")
            }
            Some((_, Action::Compact { node })) => format!("{node} is to compact its log"),
            Some((before, action)) => {
                let text =
                    short_text(self.cluster, before, action).replace("crashes, finds", "crashes and finds");
                String::from_iter(text.split(", ").next())
            }
        };
        let class = match arrived {
            _ if drawn.has(Kind::Fault) => "fault",
            Some(SentMessage { mark: "named", .. }) => "named",
            _ => "description",
        };
        let mut lines = vec![(class, event)];
        let roles = drawn.changes.iter().filter(|it| it.label.starts_with("leads"));
        lines.extend(roles.map(|_| ("role", "becomes the leader".to_owned())));
        if let Some((before, action)) = self.step(number).filter(|_| self.is_about_rebuild_ids()) {
            let id_in = |state: &State| figure::rebuild_id(state.find(action.node())?.node());
            let is_last = self.violation.is_some_and(|(step, _)| step == number);
            let id =
                id_in(&self.path.states[number]).filter(|it| is_last || id_in(before).as_ref() != Some(it));
            lines.extend(id.map(|id| ("named", format!("new rebuild, id {id}"))));
        }
        for reply in sent().filter(|it| it.sent == number && it.is_reply_at_once()) {
            let class = if reply.mark.is_empty() { "reply" } else { "named" };
            lines.push((class, format!("to client: {}", label(reply))));
        }
        let correct = self.correct_outcome(number).map_or(Vec::new(), |(_, sent)| sent);
        let quoted = Vec::from_iter(sent().filter(|it| it.sent == number).chain(&correct));
        for (class, text) in &drawn.annotations.outputs {
            let plain = quoted.iter().fold(without_ids(text), |text, it| {
                let [full, words] = [without_ids(&it.content()), distinct_label(it, &quoted)];
                text.replace(&format!("“{full}”"), &format!("“{words}”"))
            });
            lines.push((
                *class,
                figure::name_writes_by_operation(&spell_out_ranges(&plain), &self.path.states),
            ));
        }
        // If no mistake is known, point the reader to where each entry that the violation names first
        // appears.
        for id in BTreeSet::from_iter(self.named_entries().filter(|_| self.path.mistakes.is_empty())) {
            let holds = |it: &Arc<Replica>| it.node().log().epoch_at(id.index) == Some(id.epoch);
            if self.path.states.iter().position(|it| it.all().any(holds)) == Some(number) {
                lines.push(("named", format!("{id} first appears here")));
            }
        }
        lines.extend(self.path.values[number].iter().map(|it| ("value", it.clone())));
        lines.extend(drawn.annotations.marks.iter().map(|mark| ("role", mark.clone())));
        if self.violation.is_some_and(|(step, _)| step == number) {
            lines.push(("named", "⚠ the promise is broken".to_owned()));
        }
        lines
    }

    /// Chooses the details to draw of each node: its disk, and whatever else changes on the path or occurs in
    /// the `story`.
    fn details(&self, story: &str) -> Vec<Detail> {
        let states = &self.path.states;
        let scope = &self.cluster.scope;
        let votes = |state: &State| state.replicas().map(|it| it.node().hard().vote);
        let has_votes = states.iter().any(|state| votes(state) != votes(&states[0]));
        let may_say = |words: &[&str]| story.is_empty() || words.iter().any(|word| story.contains(word));
        let is_crowded = states[0].all().count() > 3;
        let wanted = [
            // Many nodes leave no room for disks that always equal the memory.
            (!is_crowded || scope.disks != Disks::Immediate).then_some(Detail::Disk),
            (has_votes && may_say(&["vot"])).then_some(Detail::Vote),
            may_say(&["read", "store", "appl"]).then_some(Detail::Store),
            story.contains("quarantine").then_some(Detail::Quarantine),
            self.is_about_rebuild_ids().then_some(Detail::Rebuild),
            is_crowded.then_some(Detail::Members),
            scope.ttl.map(|_| Detail::Clock),
        ];
        wanted.into_iter().flatten().collect()
    }

    /// The notes for the messages to draw after step `now`. `next` has the deliveries that can follow.
    fn notes(&self, now: usize, correct: &[SentMessage], next: &[String]) -> Vec<Note> {
        let all = || self.steps.sent_messages.iter();
        let own = || all().filter(|it| it.sent == now);
        let compared = Vec::from_iter(own().chain(correct));
        let note = |ends, class, text, delivery: &str, is_open: bool| {
            let choice = next.iter().position(|it| is_open && it == delivery);
            Note {
                fields: vec![(without_ids(delivery), choice)],
                ..Note::new(ends, class, text)
            }
        };
        let mut notes = Vec::new();
        // The delivered message may have no sending step: it may be a session token, or have been in flight
        // at the start of the path.
        if let Some((_, action @ Action::Deliver { from, to, msg })) = self.step(now)
            && all().all(|it| !it.delivered.contains(&now) || it.is_reply_at_once())
        {
            let delivery = delivery_text(action).unwrap_or_default();
            notes.push(note([*from, *to], "arrived", short_label(msg), &delivery, false));
        }
        for sent in all().filter(|it| it.sent == now || it.delivered.contains(&now)) {
            let (class, text) = match sent.mark {
                "wrong" if sent.sent == now => ("wrong", distinct_label(sent, &compared)),
                mark if sent.sent == now || mark == "named" => (mark, label(sent)),
                _ => ("arrived", label(sent)),
            };
            let is_open = !sent.delivered.contains(&now);
            notes.push(note(sent.ends(), class, text, &sent.delivery(), is_open));
        }
        for sent in correct.iter().filter(|it| !is_among(it, own())) {
            let text = distinct_label(sent, &compared);
            notes.push(note(sent.ends(), "right", text, &sent.delivery(), false));
        }

        let mut just_sent = Vec::from_iter(own().map(SentMessage::delivery));
        let have_faults_ended = self
            .path
            .claimed
            .claim
            .run
            .is_some_and(|run| run.faulty_steps < now);
        for envelope in self.path.states[now].network().envelopes().rev() {
            let ends = [envelope.from, envelope.to];
            let delivery = envelope_text(envelope);
            // Do not show every message in flight. The model keeps lost messages, and leftovers from the
            // election before the start.
            let is_sent = || all().any(|it| it.sent < now && it.delivery() == delivery);
            let waits = next.contains(&delivery) || !have_faults_ended && is_sent();
            if just_sent.extract_if(.., |it| *it == delivery).next().is_some() || !waits {
                continue;
            }
            let mut waiting = note(ends, "waiting", short_label(&envelope.msg), &delivery, true);
            // A connection has room for one label. Further messages are counted.
            match notes
                .iter_mut()
                .rfind(|it| it.ends == ends && it.class != "right")
            {
                Some(counted) if counted.class == "waiting counted" => {
                    counted.fields.append(&mut waiting.fields);
                    counted.text = format!("+{}", counted.fields.len());
                }
                Some(_) => notes.push(Note {
                    class: "waiting counted",
                    text: "+1".to_owned(),
                    ..waiting
                }),
                None => notes.push(waiting),
            }
        }
        notes
    }

    /// The client, the entry and the value of each write whose acknowledgement has arrived by step `now`. The client is
    /// `None` if the picture shows a session, and the write is not from that session.
    fn acknowledged_writes(&self, now: usize) -> Vec<(Option<NodeId>, EntryId, String)> {
        let has_arrived = |ack: &&Ack| {
            let is_reply = |it: &&SentMessage| {
                it.sent <= now
                    && matches!(it.messages[..], [Msg::Reply(_, Reply::Written { at, .. })] if at == ack.at)
            };
            let replies = Vec::from_iter(self.steps.sent_messages.iter().filter(is_reply));
            replies.is_empty()
                || replies
                    .iter()
                    .flat_map(|it| &it.delivered)
                    .any(|step| *step <= now)
        };
        let acks = self.path.states[now].history.acks.iter().filter(has_arrived);
        Vec::from_iter(acks.map(|ack| {
            let client = self.cluster.scope.sender_of(RequestId(ack.write.into()));
            let verb = figure::operation_name(ack, &self.path.states);
            (
                client.or(self.cluster.scope.client.is_none().then_some(CLIENT)),
                ack.at,
                verb.unwrap_or(format!("v{}", ack.write)),
            )
        }))
    }

    /// Renders step `now` in words, and the cluster after it. `story` is the text above the stage.
    pub(crate) fn markup(&self, now: usize, next: &[String], story: &str) -> String {
        let state = &self.path.states[now];
        let details = self.details(story);
        let correct = self.correct_outcome(now);
        let mut figure = Figure::of(self.cluster, state);
        figure.details = &details;
        figure.entries_max = ENTRIES_MAX / state.all().count();
        figure.before = self.step(now).map(|(before, _)| before);
        figure.correct = correct.as_ref().map(|(state, _)| state);
        figure.notes = self.notes(now, correct.as_ref().map_or(&[], |(_, sent)| sent), next);
        figure.faults = Fault::on_path(self.path, now);
        figure.violations = self.violation.map_or(&[], |(_, why)| why);
        let writes = self.acknowledged_writes(now);
        let client = (self.steps.has_client || !writes.is_empty()).then(|| figure.clients(&writes));

        // A trace says “has to be rebuilt” of a replica that has lost data and is not rebuilt.
        let event =
            without_ids(&self.steps.steps[now].description).replace("has to be rebuilt", "stays a voter");
        let outcome = self
            .step(now)
            .and_then(|(before, action)| Description::of(self.cluster, before, action).in_full());
        let (sentence, fields) = match outcome {
            Some(outcome) => (
                figure::name_writes_by_operation(&outcome, &self.path.states),
                event,
            ),
            None => (event + ".", String::new()),
        };
        format!(
            "<div class=\"stage\"><p class=\"sentence\"><b>{now}</b><span>{}<small>{}</small></span></p>{}</div>",
            escape(&sentence),
            escape(&fields),
            figure.markup(&client.unwrap_or_default())
        )
    }
}

/// Whether `others` contain a message like `sent`. A request that arrives at once always counts as contained,
/// because it is the step's input under any protocol.
fn is_among<'a>(sent: &SentMessage, others: impl IntoIterator<Item = &'a SentMessage>) -> bool {
    let is_same = |it: &SentMessage| (it.to, &it.messages) == (sent.to, &sent.messages);
    sent.is_delivered_at_once() && !sent.is_reply_at_once() || others.into_iter().any(is_same)
}

//! The client of a sandbox game. It keeps one session and its latest requests, and checks each answer for
//! *harm*: a failure that an application would notice.
//!
//! A reply counts when it reaches the client. The requests of a scope's client actor, and their replies,
//! cross the model's network. Any other request is a step at a replica, and its reply arrives at once.

use super::exchange::{Answer, Exchange, Purpose};
use katakv_core::session::{Next, Read, Token};
use katakv_core::{
    AckLevel, Effect, EntryId, Fate, Input, Log, NodeId, Reply, Request, RequestBody, RequestId,
};
use katakv_model_actors::{Ack, Action, CLIENT, Cluster, Msg, State, Transition, properties};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A failure that a client can notice. Each variant holds a sentence that describes the failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Harm {
    /// An answer breaks a guarantee.
    WrongAnswer(String),
    /// An answer contradicts an earlier one, though no acknowledged write is lost.
    Retraction(String),
    /// An answer is due, and further timeouts would not bring it.
    NoAnswer(String),
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Harm::WrongAnswer(sentence) | Harm::Retraction(sentence) => f.write_str(sentence),
            Harm::NoAnswer(why) => write!(f, "No answer ever comes: {why}, however long the client waits."),
        }
    }
}

/// The game's client. If the game continues a trace, the client treats the trace's requests as its own.
#[derive(Clone, Default)]
pub struct Client {
    /// The session token.
    pub token: Token,
    /// The requests, in the order of their latest change.
    pub exchanges: Vec<Exchange>,
    /// The first failure that the client has noticed.
    pub harm: Option<Harm>,
    /// The entries whose acknowledgements have arrived.
    acknowledged: BTreeSet<EntryId>,
    /// Whether a mutant has accepted a write that it had to refuse. The model keeps no record of such a
    /// write, and would mistake a read that reflects it for a stale read.
    has_unrecorded_write: bool,
    /// Which entries the replies so far have reported as committed or as truncated.
    fates: BTreeMap<EntryId, Fate>,
    /// An entry of an earlier epoch that the session token has dropped without checking that it survived the
    /// failover.
    unchecked: Option<EntryId>,
    /// Acknowledged entries that a crash has removed from their leader's log. Each one is a violation: even a
    /// write at level `leader` must be on the leader's disk before it is acknowledged.
    unsynced: Vec<EntryId>,
    /// The latest acknowledged write, if no client actor has sent it. The actor's token then lacks that write.
    direct_write: Option<EntryId>,
    /// How many steps the client has observed.
    steps: usize,
    /// The numbers of the steps that send a `Purpose::Check`.
    pub(super) checks: Vec<usize>,
}

impl Client {
    pub(super) fn send(&mut self, node: NodeId, request: RequestBody, purpose: Purpose, answer: Answer) {
        self.exchanges.push(Exchange {
            node,
            request,
            answer,
            is_new: true,
            purpose,
            overtaken_by: None,
        });
    }

    /// Each request with its answer, as text.
    pub fn answers(&self) -> Vec<String> {
        self.exchanges.iter().map(Exchange::to_string).collect()
    }

    pub(super) fn record_harm(&mut self, harm: Harm) {
        self.harm.get_or_insert(harm);
    }

    /// The acknowledgements that replicas have sent, and that have reached the client.
    pub(super) fn acks<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Ack> {
        state
            .history
            .acks
            .iter()
            .filter(|ack| self.acknowledged.contains(&ack.at))
    }

    /// Records the requests that a step sends, and the replies that it delivers.
    pub(super) fn observe(&mut self, cluster: &Cluster, step: &Action, transition: &Transition) {
        let node = step.node();
        let state = &transition.state;
        self.steps += 1;
        let sent = sent_requests(step, transition);
        for request in sent {
            let purpose = self.purpose(cluster, state, request);
            self.checks
                .extend(matches!(purpose, Purpose::Check(_)).then_some(self.steps));
            self.send(node, request.body.clone(), purpose, Answer::Awaited(request.id));
        }
        if let Action::Crash { .. } | Action::Lose { .. } = step {
            let is_lost = |it: &mut Exchange| {
                it.node == node && matches!(it.answer, Answer::Awaited(id) if in_flight(state, id).is_none())
            };
            for lost in Vec::from_iter(self.exchanges.extract_if(.., is_lost)) {
                self.send(node, lost.request, lost.purpose, Answer::Down);
            }
        }
        if let Action::Crash { .. } = step {
            self.unsynced.extend(forgotten_entries(state, node));
        }
        self.has_unrecorded_write |= matches!(step, Action::NoOp { .. })
            && transition
                .effects
                .iter()
                .any(|it| matches!(it, Effect::Persist(_)));
        for (node, id, reply) in delivered_replies(cluster, step, transition) {
            let is_immediate = sent.iter().any(|request| request.id == id);
            let Some(mut exchange) = self.take_answered(node, id, reply, is_immediate) else {
                continue;
            };
            let sender = cluster.scope.sender_of(id);
            if let Reply::Written { at, .. } = reply {
                self.note_write(sender, *at);
            }
            if let (RequestBody::LinearizableRead { .. }, Some(CLIENT), Some(actor)) =
                (&exchange.request, sender, state.client())
                && cluster
                    .rules
                    .receive(&mut Read::leader_first(), &mut actor.token(), reply)
                    == Next::Request
            {
                exchange.purpose = Purpose::Unconfirmed;
            }
            self.receive(cluster, state, node, &exchange.request, reply);
            if let (Action::NoOp { .. }, Reply::Value { .. } | Reply::Lost(_)) = (step, reply)
                && self.is_own_read(cluster, &exchange.request)
            {
                self.finish_read(cluster, state, node, reply);
            }
            (exchange.answer, exchange.is_new) = (Answer::Reply(reply.clone()), true);
            self.exchanges.push(exchange);
            if matches!(reply, Reply::Value { .. }) && !matches!(step, Action::NoOp { .. }) {
                self.check_model_read(cluster, state);
            }
        }
    }

    /// Records which reads need not reflect the write `at`, whose acknowledgement has just reached `sender`.
    fn note_write(&mut self, sender: Option<NodeId>, at: EntryId) {
        match sender {
            None => self.direct_write = self.direct_write.max(Some(at)),
            Some(CLIENT) => self.direct_write = self.direct_write.filter(|direct| *direct > at),
            Some(_) => {}
        }
        // A retry is acknowledged again.
        let is_new = !self.acknowledged.contains(&at);
        for exchange in &mut self.exchanges {
            if is_new && matches!(exchange.answer, Answer::Awaited(_)) {
                exchange.overtaken_by.get_or_insert(at);
            }
        }
    }

    /// After a read that the model checks itself, copies the client actor's token, and reports a stale read
    /// as harm.
    fn check_model_read(&mut self, cluster: &Cluster, state: &State) {
        let actor = state.client().filter(|it| it.seen > self.token.newest);
        self.token = actor.map_or(self.token, |it| it.token());
        if let Some(why) = stale_read(cluster, state).filter(|_| !self.has_unrecorded_write) {
            self.record_harm(Harm::WrongAnswer(format!("A read is stale: {why}.")));
        }
    }

    /// The request of the session's next read.
    pub(super) fn next_read_request(&self, cluster: &Cluster) -> RequestBody {
        Read::session().request(&self.token, cluster.key().clone())
    }

    fn is_own_read(&self, cluster: &Cluster, request: &RequestBody) -> bool {
        [
            self.next_read_request(cluster),
            cluster.rules.fall_back(self.next_read_request(cluster)),
        ]
        .contains(request)
    }

    /// The purpose of a request that no client actor sends.
    pub(super) fn own_purpose(&self, cluster: &Cluster, request: &RequestBody) -> Purpose {
        match request {
            RequestBody::Read { .. } if self.is_own_read(cluster, request) => {
                self.token.in_doubt.map_or(Purpose::Operation, Purpose::Check)
            }
            RequestBody::Read { .. } | RequestBody::LinearizableRead { .. } => Purpose::OtherSession,
            _ => Purpose::Operation,
        }
    }

    fn purpose(&self, cluster: &Cluster, state: &State, request: &Request) -> Purpose {
        let Some(sender) = cluster.scope.sender_of(request.id) else {
            return self.own_purpose(cluster, &request.body);
        };
        let actor = state.clients().nth(usize::from(sender != CLIENT));
        let is_checking = actor.is_some_and(|it| it.in_doubt.is_some() || it.is_merging());
        match request.body {
            RequestBody::Read { seen, .. } if is_checking => Purpose::Check(seen),
            RequestBody::Read { .. } | RequestBody::LinearizableRead { .. }
                if sender != CLIENT || self.direct_write.is_some() =>
            {
                Purpose::OtherSession
            }
            _ => Purpose::Operation,
        }
    }

    /// Handles the reply to a session read, with the code of the real client. After LOST, the session
    /// continues without the lost entries.
    fn finish_read(&mut self, cluster: &Cluster, state: &State, node: NodeId, reply: &Reply) {
        let seen = self.token.position();
        match cluster
            .rules
            .receive(&mut Read::session(), &mut self.token, reply)
        {
            Next::Request => {}
            Next::Lost(range) => cluster.rules.forget(&mut self.token, &range),
            _ => {
                // `wrong_value` relies on every acknowledgement that was sent.
                let has_all_acks = self.acks(state).count() == state.history.acks.len();
                if has_all_acks && let Some(why) = properties::wrong_value(cluster, state, node, seen) {
                    self.record_harm(Harm::WrongAnswer(why));
                }
                let replica = state.replica(node).node();
                let is_lost = |at: &EntryId| {
                    cluster.rules.fate(replica.log(), replica.applied(), *at) == Fate::Truncated
                };
                if let Some(at) = self.unchecked.filter(is_lost) {
                    self.record_harm(Harm::WrongAnswer(format!(
                        "An acknowledged write is gone, and the client is not told: {at} was rolled back, but \
                         the get at {node} succeeds."
                    )));
                }
            }
        }
    }

    /// Removes and returns the request that `reply` answers. The id is ambiguous: retries share one, and so
    /// do all requests that must change nothing. An immediate reply is for the latest such request. Otherwise
    /// a leader answers its waiting reads in order, and likewise its waiting writes, which it never refuses.
    fn take_answered(
        &mut self,
        node: NodeId,
        id: RequestId,
        reply: &Reply,
        is_immediate: bool,
    ) -> Option<Exchange> {
        let all = self.exchanges.iter().enumerate();
        let mut awaited = all.filter(|(_, it)| it.node == node && it.answer == Answer::Awaited(id));
        let is_for_read = matches!(reply, Reply::Value { .. } | Reply::Refused(_));
        let (index, _) = if is_immediate {
            awaited.next_back()?
        } else {
            awaited.min_by_key(|(_, it)| {
                matches!(it.request, RequestBody::LinearizableRead { .. }) != is_for_read
            })?
        };
        Some(self.exchanges.remove(index))
    }

    fn receive(
        &mut self,
        cluster: &Cluster,
        state: &State,
        node: NodeId,
        request: &RequestBody,
        reply: &Reply,
    ) {
        match (request, reply) {
            (
                RequestBody::AwaitLevel {
                    level: AckLevel::Leader,
                    ..
                },
                Reply::Written { .. },
            ) => {}
            (_, Reply::Written { at, .. }) => {
                self.acknowledged.insert(*at);
                cluster.rules.record_write(&mut self.token, *at);
                let newest = self.token.newest;
                let is_dropped = |lower: &mut EntryId| !cluster.rules.leaves_in_doubt(*lower, newest);
                self.unchecked = self.token.in_doubt.take_if(is_dropped).or(self.unchecked);
                if request.write_level() != Some(AckLevel::Leader) {
                    self.record_fate(state, node, *at, Fate::Committed);
                }
            }
            (RequestBody::Read { seen, .. }, Reply::Value { at, .. }) => {
                self.record_fate(state, node, *seen, Fate::Committed);
                self.record_fate(state, node, *at, Fate::Committed);
            }
            (_, Reply::Lost(range)) => {
                let mut lost = Vec::from_iter(self.fates.keys().copied().filter(|at| range.contains(*at)));
                lost.push(EntryId::new(range.epoch, range.last));
                for at in lost {
                    self.record_fate(state, node, at, Fate::Truncated);
                }
                let is_gone = |at: &&EntryId| range.contains(**at) && self.acknowledged.contains(at);
                if let Some(at) = self.unsynced.iter().find(is_gone) {
                    self.record_harm(Harm::WrongAnswer(format!(
                        "An acknowledged write is gone: {at} was said to be on the leader's disk, but has not \
                         survived the leader's crash."
                    )));
                }
            }
            (_, Reply::Fate { at, fate, lost }) if *fate != Fate::Unknown => {
                self.record_fate(state, node, *at, *fate);
                let has_promised = self
                    .acks(state)
                    .any(|ack| (ack.at, ack.node) == (*at, node) && !ack.is_disk_lost);
                if cluster.scope.limits.quarantine
                    && has_promised
                    && *fate == Fate::Truncated
                    && lost.is_none()
                {
                    self.record_harm(Harm::WrongAnswer(format!(
                        "An acknowledged write is gone for good: {node} has rolled back {at}, and cannot \
                         return it from its quarantine."
                    )));
                }
            }
            _ => {}
        }
    }

    /// Records that `node` reports the entry `at` as committed or as truncated. Both outcomes are final, so a
    /// report that contradicts an earlier one counts as harm.
    fn record_fate(&mut self, state: &State, node: NodeId, at: EntryId, fate: Fate) {
        if self.fates.insert(at, fate).is_none_or(|earlier| earlier == fate) {
            return;
        }
        let ack = self.acks(state).find(|ack| ack.at == at);
        self.record_harm(match (fate, ack) {
            (Fate::Committed, _) => Harm::Retraction(format!(
                "A lost write comes back: the client was told that {at} is lost, and now {node} has \
                 committed it."
            )),
            (_, Some(ack)) => Harm::WrongAnswer(format!(
                "An acknowledged write is gone: the client was told that v{} ({at}) is committed, and now \
                 {node} reports it as lost.",
                ack.write
            )),
            (_, None) => Harm::Retraction(format!(
                "A read is undone: the client has read the state at {at}, and now {node} reports it as lost."
            )),
        });
    }
}

/// The request with this id, or its reply, if either is in flight.
fn in_flight(state: &State, id: RequestId) -> Option<&Msg> {
    let mut messages = state.network().envelopes().map(|envelope| &envelope.msg);
    messages.find(
        |msg| matches!(msg, Msg::Request(Request { id: other, .. }) | Msg::Reply(other, _) if *other == id),
    )
}

/// The requests that `step` sends to its node. A read of the second client has no receiver until it arrives.
fn sent_requests<'a>(step: &Action, transition: &'a Transition) -> &'a [Request] {
    let state = &transition.state;
    match (step, transition.input.as_deref()) {
        (Action::ClientRequest { .. }, _) if step.node() != CLIENT => {
            match state.client().and_then(|actor| in_flight(state, actor.awaited?)) {
                Some(Msg::Request(request)) => std::slice::from_ref(request),
                _ => &[],
            }
        }
        (Action::Deliver { from: CLIENT, .. }, _) => &[],
        (_, Some(Input::Requests(requests))) => requests,
        _ => &[],
    }
}

/// The replies that reach a client in `step`, each with its sender.
pub(super) fn delivered_replies<'a>(
    cluster: &Cluster,
    step: &'a Action,
    transition: &'a Transition,
) -> Vec<(NodeId, RequestId, &'a Reply)> {
    if let Action::Deliver {
        from,
        msg: Msg::Reply(id, reply),
        ..
    } = step
    {
        return vec![(*from, *id, reply)];
    }
    Vec::from_iter(transition.effects.iter().filter_map(|effect| match effect {
        Effect::Reply { request, reply } if cluster.scope.sender_of(*request).is_none() => {
            Some((step.node(), *request, reply))
        }
        _ => None,
    }))
}

/// The entries that node `id` has acknowledged in its current epoch but no longer has, unless it has lost its
/// disk.
fn forgotten_entries(state: &State, id: NodeId) -> impl Iterator<Item = EntryId> {
    let node = state.replica(id).node();
    let own = state
        .history
        .acks
        .iter()
        .filter(move |ack| ack.node == id && !ack.is_disk_lost && !node.is_empty_learner());
    own.map(|ack| ack.at)
        .filter(|at| at.epoch == node.epoch() && *at > node.log().last())
}

/// Describes a stale read that the model's own properties have detected, if any. Those properties cover
/// linearizable reads, and the reads of the model's client actors.
fn stale_read(cluster: &Cluster, state: &State) -> Option<String> {
    let name = if state.clients().any(|client| client.stale) {
        "client reads its writes"
    } else if state.clients().any(|client| client.non_monotonic) {
        "monotonic reads"
    } else {
        "linearizable"
    };
    let property = properties::ALL.iter().find(|property| property.name == name)?;
    (property.why)(cluster, state)
}

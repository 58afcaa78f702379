//! The replicas with their disks and timers, the messages between them, and what clients were told.

use super::action::Action;
use super::answer::Answer;
use super::checker::{BadAnswer, Checker, PutVectorClock};
use super::connections::{Connections, Position};
use super::nodes::{Exchange, Nodes};
use super::offers::{Links, Offers, Setup};
use super::payload::Payload;
use super::schedule::seems_to_lead;
use super::violation::{Kind, Violation};
use crate::lines::json;
use crate::printed::printable;
use katakv_model_actors::world::digest::mix;
use katakv_model_process::text::joined;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A scenario takes at most this many syncs in a row. Some nodes write a record in every answer.
pub const SYNCS_MAX: usize = 16;

#[derive(Clone)]
pub struct World {
    pub setup: Arc<Setup>,
    /// The first members, and then the replicas that have joined.
    pub replicas: Vec<Replica>,
    pub connections: Connections,
    /// The messages in flight, oldest first. If links duplicate messages, delivered ones stay here too.
    pub network: Vec<InFlightMessage>,
    pub checker: Checker,
    /// How many messages were sent.
    pub sent: usize,
    /// How many steps were taken.
    pub steps: usize,
    /// How often a leader has reported different `members`, since the search last collected this count.
    pub changes: usize,
    /// Every input to a replica so far, with its answer.
    history: Vec<Arc<Exchange>>,
    /// The seeds of all starts so far.
    seeds: BTreeSet<u64>,
}

#[derive(Clone, Default)]
pub struct Replica {
    /// The replica's last exchange. Only a replica that has failed to start has none.
    pub last: Option<Arc<Exchange>>,
    /// The answers that have records, each with what the replica had heard by then.
    pub disk: Vec<(Arc<Exchange>, PutVectorClock)>,
    /// How many of the answers in `disk` are durable.
    pub synced: usize,
    /// The timers that run, each with the step that has started it.
    pub timers: BTreeMap<String, usize>,
    heard: PutVectorClock,
}

/// A message in flight.
#[derive(Clone)]
pub struct InFlightMessage {
    /// The message's index among all messages sent on this path.
    pub number: usize,
    pub from: u8,
    pub to: u8,
    pub message: Arc<Payload>,
    pub position: Position,
    pub is_delivered: bool,
    /// Whether a walk has set the message aside, as if it were lost. It may still arrive late.
    pub is_aside: bool,
    heard: PutVectorClock,
}

impl InFlightMessage {
    pub fn delivery(&self) -> Action {
        Action::Deliver {
            from: self.from,
            to: self.to,
            message: Arc::clone(&self.message),
            again: self.is_delivered,
        }
    }
}

impl Replica {
    pub fn answer(&self) -> Option<&Answer> {
        self.last.as_ref().map(|last| &last.answer)
    }

    pub fn leads(&self) -> Option<u64> {
        self.answer()?.leads
    }

    pub fn members(&self) -> Option<&BTreeSet<u8>> {
        self.answer()?.members.as_ref()
    }

    /// How many answers have records that are not durable.
    pub fn unsynced(&self) -> usize {
        self.disk.len() - self.synced
    }
}

/// The records in `answers`, which are a part of a replica's disk.
pub fn records(answers: &[(Arc<Exchange>, PutVectorClock)]) -> impl Iterator<Item = &Payload> {
    answers.iter().flat_map(|(exchange, _)| &exchange.answer.records)
}

/// Returns the offers that the program declares at its first start, with the user's overrides from
/// `replaced`.
pub fn ask_for_offers(nodes: &mut Nodes, replaced: &Map<String, Value>) -> Result<Offers, Violation> {
    let setup = Setup::plain(&Offers::default(), &[]);
    let exchange = nodes.ask(0, None, &start_fields(&setup, 0, &[], &mut BTreeSet::new()))?;
    let declared = exchange.answer.offers.clone().unwrap_or_default();
    let offers = declared.with_overrides(replaced).map_err(|why| {
        let why = printable(&why);
        Violation::new(
            Kind::InvalidOffer,
            format!("cannot replace an offer: {why}. See specs/your-code/your-node.md"),
        )
    })?;
    nodes.forget();
    nodes.keep_order = offers.links.keep_order();
    Ok(offers)
}

/// The JSON fields of the input that starts `node`. Draws the replica's seed, and adds it to the used
/// `seeds`.
fn start_fields(
    setup: &Setup,
    node: u8,
    disk: &[(Arc<Exchange>, PutVectorClock)],
    seeds: &mut BTreeSet<u64>,
) -> String {
    let peers = joined((0..setup.replicas).filter(|peer| *peer != node), ",");
    let joins = if node < setup.replicas {
        ""
    } else {
        r#","joins":true"#
    };
    let limits = json(&setup.limits);
    // Use 31 bits, which every language can represent exactly.
    let draw = |attempt: u64| {
        mix([
            u64::from(setup.seed) + (attempt << 32),
            node.into(),
            disk.len() as u64,
        ]) >> 33
    };
    let seed = (0..)
        .map(draw)
        .find(|seed| seeds.insert(*seed) || !setup.unique_seeds);
    let seed = seed.expect("a path has fewer starts than there are seeds");
    let records = joined(records(disk).map(|record| &record.text), ",");
    let replica = format!(r#""id":{node},"peers":[{peers}],"limits":{limits},"seed":{seed}"#);
    format!(r#""type":"start",{replica}{joins},"records":[{records}]"#)
}

impl World {
    /// A world in which no replica has started yet.
    pub fn new(setup: Arc<Setup>) -> World {
        World {
            checker: Checker::new(&setup),
            replicas: vec![Replica::default(); setup.replicas.into()],
            setup,
            connections: Connections::default(),
            network: Vec::new(),
            sent: 0,
            steps: 0,
            changes: 0,
            history: Vec::new(),
            seeds: BTreeSet::new(),
        }
    }

    /// Starts all replicas on empty disks.
    pub fn start(&mut self, nodes: &mut Nodes) -> Result<(), Violation> {
        self.nodes().try_for_each(|node| self.restart(nodes, node))
    }

    /// Whether `step` delivers a form of message that any replica has sent.
    pub fn has_sent_form_of(&self, step: &Action) -> bool {
        let mut sent = self.history.iter().flat_map(|it| &it.answer.messages);
        matches!(step, Action::Deliver { message, .. } if sent.any(|(_, it)| it.has_form_of(message)))
    }

    pub fn nodes(&self) -> Range<u8> {
        0..self.replicas.len() as u8
    }

    /// The replica at this `distance` from `node`, with the ids in a ring.
    pub fn ring_successor(&self, node: u8, distance: usize) -> u8 {
        ((usize::from(node) + distance) % self.replicas.len()) as u8
    }

    /// Scales a `count` of steps or messages that suits three replicas, in proportion to the number of
    /// followers.
    pub fn scale_to_cluster(&self, count: usize) -> usize {
        count * (self.replicas.len() - 1) / 2
    }

    pub fn replica(&self, node: u8) -> &Replica {
        &self.replicas[usize::from(node)]
    }

    /// The steps that deliver the messages in flight from `senders` to `to`, oldest first.
    pub fn pending_deliveries(&self, senders: &[u8], to: u8) -> Vec<Action> {
        let waiting = self
            .network
            .iter()
            .filter(|letter| !letter.is_delivered && !letter.is_aside);
        let due = waiting.filter(|letter| letter.to == to && senders.contains(&letter.from));
        due.map(InFlightMessage::delivery).collect()
    }

    /// The steps that fire the running timers of `node`.
    pub fn timeouts(&self, node: u8) -> Vec<Action> {
        let timers = self.replica(node).timers.keys().cloned();
        timers.map(|timer| Action::Timeout { node, timer }).collect()
    }

    /// The index in the network of the oldest message that `action` can deliver.
    pub fn message_index(&self, action: &Action) -> Option<usize> {
        self.network
            .iter()
            .position(|letter| letter.delivery() == *action && self.can_arrive(letter))
    }

    /// Syncs until `node` has no unsynced records, at most `SYNCS_MAX` times. A node with blocking storage
    /// writes its next record only when the previous one is durable.
    pub fn flush(&mut self, nodes: &mut Nodes, node: u8, taken: &mut Vec<Action>) -> Result<(), Violation> {
        let answers = usize::MAX;
        self.take_closest(nodes, &vec![Action::Sync { node, answers }; SYNCS_MAX], taken)
    }

    /// Takes `action`, which must be possible.
    pub fn take(&mut self, nodes: &mut Nodes, action: &Action) -> Result<(), Violation> {
        if let Action::Deliver { .. } = action {
            let letter = self.receive_from_network(self.message_index(action).expect("the step is possible"));
            return self.deliver(nodes, &letter);
        }
        nodes.budget.step()?;
        self.steps += 1;
        let node = action.node();
        if let Action::Join { .. } = action {
            self.replicas.push(Replica::default());
        }
        let replica = &mut self.replicas[usize::from(node)];
        let fields = match action {
            Action::Deliver { .. } => unreachable!("it is delivered by now"),
            Action::Timeout { timer, .. } => {
                replica.timers.remove(timer);
                self.checker.note_possible_failover(node);
                format!(r#""type":"timeout","timer":{}"#, json(timer))
            }
            Action::Sync { answers, .. } => {
                let count = records(&replica.disk[replica.synced..][..*answers]).count();
                replica.synced += answers;
                format!(r#""type":"synced","count":{count}"#)
            }
            Action::Crash { keep, .. } => {
                replica.synced += keep;
                self.nodes()
                    .for_each(|peer| self.connections.reconnect(node, peer));
                return self.restart(nodes, node);
            }
            Action::Put { writes, .. } => {
                replica.heard[usize::from(node)] = self.steps;
                let requests = self.checker.issue_puts(node, self.steps, writes);
                format!(r#""type":"requests","requests":[{requests}]"#)
            }
            Action::Read { key, .. } => {
                let requests = self.checker.issue_gets(node, key.as_deref());
                format!(r#""type":"requests","requests":[{requests}]"#)
            }
            Action::Named { name, .. } => format!(r#""type":"action","name":{}"#, json(name)),
            Action::Join { .. } => return self.restart(nodes, node),
            Action::Members { members, .. } => {
                self.checker.knows_members = false;
                self.checker.permanent_members.retain(|id| members.contains(id));
                format!(r#""type":"members","members":{}"#, json(members))
            }
            Action::Disconnect { peer, .. } => {
                self.connections.reconnect(node, *peer);
                format!(r#""type":"disconnected","peer":{peer}"#)
            }
        };
        self.ask(nodes, node, &fields)
    }

    /// Delivers a message that the caller has taken from the network.
    pub fn deliver(&mut self, nodes: &mut Nodes, letter: &InFlightMessage) -> Result<(), Violation> {
        nodes.budget.step()?;
        self.steps += 1;
        self.connections.receive(letter);
        let heard = &mut self.replicas[usize::from(letter.to)].heard;
        for (own, senders) in heard.iter_mut().zip(letter.heard) {
            *own = senders.max(*own);
        }
        let InFlightMessage { from, message, .. } = letter;
        let fields = format!(r#""type":"message","from":{from},"message":{}"#, message.text);
        self.ask(nodes, letter.to, &fields)
    }

    fn receive_from_network(&mut self, place: usize) -> InFlightMessage {
        let letter = self.network[place].clone();
        match self.setup.offers.links {
            Links::Duplicating => self.network[place].is_delivered = true,
            Links::Unordered => drop(self.network.remove(place)),
            // Drop the earlier messages on this link, as if the connection had broken.
            Links::Ordered | Links::Connections => self.network.retain(|other| {
                (other.from, other.to) != (letter.from, letter.to) || other.number > letter.number
            }),
        }
        letter
    }

    fn restart(&mut self, nodes: &mut Nodes, node: u8) -> Result<(), Violation> {
        if self.setup.offers.links.keep_order() && self.steps > 0 {
            self.network.retain(|letter| letter.to != node);
        }
        let replica = &mut self.replicas[usize::from(node)];
        replica.disk.truncate(replica.synced);
        replica.timers.clear();
        replica.last = None;
        let fields = start_fields(&self.setup, node, &replica.disk, &mut self.seeds);
        self.ask(nodes, node, &fields)
    }

    /// Adds to `violation` the execution that has led to it.
    pub fn with_history(&self, violation: Violation) -> Violation {
        let history = self.history.as_slice().into();
        Violation { history, ..violation }
    }

    /// Gives `node` an input, carries out its answer, and checks that answer.
    fn ask(&mut self, nodes: &mut Nodes, node: u8, fields: &str) -> Result<(), Violation> {
        nodes
            .ask(node, self.replica(node).last.as_deref(), fields)
            .and_then(|exchange| self.apply(nodes, node, exchange))
            .map_err(|violation| self.with_history(violation))
    }

    fn apply(&mut self, nodes: &Nodes, node: u8, exchange: Arc<Exchange>) -> Result<(), Violation> {
        self.history.push(Arc::clone(&exchange));
        let is_change = self.replica(node).members() != exchange.answer.members.as_ref();
        self.changes += usize::from(is_change && seems_to_lead(self, node));
        let started = self.nodes();
        let replica = &mut self.replicas[usize::from(node)];
        let answer = &exchange.answer;
        let receivers = answer.messages.iter().map(|(to, _)| to);
        let members = answer.members.iter().filter(|_| self.setup.offers.membership);
        let mut named = receivers.chain(members.flatten());
        if let Some(id) = named.find(|id| !started.contains(*id)) {
            let why = format!("it names n{id}, but the replicas are n0 to n{}", started.end - 1);
            return Err(nodes.bad_answer_violation(node, &exchange, why));
        }
        replica.last = Some(Arc::clone(&exchange));
        if !answer.records.is_empty() {
            replica.disk.push((Arc::clone(&exchange), replica.heard));
        }
        for (to, message) in &answer.messages {
            self.network.push(InFlightMessage {
                number: self.sent,
                from: node,
                to: *to,
                message: Arc::clone(message),
                position: self.connections.send(node, *to),
                is_delivered: false,
                is_aside: false,
                heard: replica.heard,
            });
            self.sent += 1;
        }
        let set = self.set_timers(node, answer);
        set.map_err(|why| nodes.bad_answer_violation(node, &exchange, why))?;
        let durable = Vec::from_iter(self.replicas.iter().map(|replica| {
            let newest = replica.disk[..replica.synced].last();
            newest.map_or(PutVectorClock::default(), |(_, heard)| *heard)
        }));
        self.checker
            .check(node, answer, &durable)
            .map_err(|bad_answer| match bad_answer {
                BadAnswer::Breaks(guarantee, why) => Violation::new(Kind::Breaks(guarantee), why),
                BadAnswer::Senseless(why) => nodes.bad_answer_violation(node, &exchange, why),
            })
    }

    fn set_timers(&mut self, node: u8, answer: &Answer) -> Result<(), String> {
        let started = || answer.timer.iter().chain(&answer.start_timers);
        let declared = &self.setup.offers.timers;
        if let Some(unknown) = started()
            .chain(&answer.stop_timers)
            .find(|name| !declared.contains_key(*name))
        {
            return Err(format!(
                "the timer {unknown:?} is not declared in `offers.timers`"
            ));
        }
        let timers = &mut self.replicas[usize::from(node)].timers;
        timers.retain(|name, _| answer.timer.is_none() && !answer.stop_timers.contains(name));
        timers.extend(started().map(|name| (name.clone(), self.steps)));
        Ok(())
    }
}

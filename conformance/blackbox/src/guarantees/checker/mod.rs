//! Records the replies to clients, and checks that they are consistent with each other.
//!
//! The checker assumes one thing about a design: it puts the writes into one order. `at` is a position in
//! that order, and a read shows the final state at its position. Several writes may share an index, and the
//! epochs of positions are never ordered.
//!
//! This file checks leaders and acknowledgements. `reads` checks what reads show, and what sessions are told.

mod reads;

use super::action::Write;
use super::answer::{Answer, Outcome, Reply};
use super::offers::{REPLICAS_MAX, Reads, Setup};
use super::violation::Guarantee;
use crate::lines::{EntryId, Level, json};
use katakv_model_process::text::joined;
use reads::{Get, ReadPoint};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The id of the first get. Puts have lower ids.
const FIRST_GET_ID: u64 = 100_000;

/// A vector clock of puts. For each replica, it holds the step of that replica's latest put that can have
/// become known through any chain of messages.
pub type PutVectorClock = [usize; REPLICAS_MAX];

pub enum BadAnswer {
    Breaks(Guarantee, String),
    /// A reply that fits no request.
    Senseless(String),
}

#[derive(Clone)]
pub struct Checker {
    setup: Arc<Setup>,
    /// The replica that has said that it leads, for each epoch.
    pub leaders: BTreeMap<u64, u8>,
    /// Whether the checker knows the members. False once a membership change has been requested, because any
    /// set of replicas may then be a quorum.
    pub knows_members: bool,
    /// The initial members that no membership request has removed. Every configuration so far contains them.
    pub permanent_members: BTreeSet<u8>,
    /// Which replicas have led or have had a timeout.
    rivals: [bool; REPLICAS_MAX],
    pub writes: BTreeMap<u16, Fate>,
    /// For each key, the read at the highest index that has found no value.
    absent: BTreeMap<String, ReadPoint>,
    /// The gets that are not answered yet.
    gets: BTreeMap<u64, Get>,
    next_get: u64,
    /// The highest position at which a read was answered.
    read_at: Option<EntryId>,
    /// The keys that the check after the faults still has to read. A key is removed when a read returns its
    /// value, or reports that it has none.
    pub unread: BTreeSet<String>,
    pub views: [View; REPLICAS_MAX],
    /// How often each guarantee was checked since the search last collected these counts.
    pub checked: [usize; Guarantee::ALL.len()],
}

/// What is known of a write.
#[derive(Clone)]
pub struct Fate {
    pub write: Write,
    /// The replica that received the write, and the step in which it did.
    received: (u8, usize),
    /// The replica that has acknowledged the write, and the position that it reported.
    pub acknowledged: Option<(u8, EntryId)>,
    /// The reads at the lowest and at the highest index that have returned the write's value.
    shown: Option<[ReadPoint; 2]>,
    /// The replica that has reported the write as lost.
    lost: Option<u8>,
    /// Whether the write's session has got a value or `LOST` from any replica.
    is_answered: bool,
}

/// What reads have shown of one replica.
#[derive(Clone, Default)]
pub struct View {
    /// The position of the replica's last read.
    pub at: Option<EntryId>,
    /// The latest write whose value the replica has returned.
    pub latest_write: u16,
    /// The lowest position for which the replica has answered `not_caught_up` since clients last read there.
    pub behind: Option<EntryId>,
}

impl Checker {
    pub fn new(setup: &Arc<Setup>) -> Checker {
        Checker {
            setup: Arc::clone(setup),
            leaders: BTreeMap::new(),
            knows_members: true,
            permanent_members: (0..setup.replicas).collect(),
            rivals: [false; REPLICAS_MAX],
            writes: BTreeMap::new(),
            absent: BTreeMap::new(),
            gets: BTreeMap::new(),
            next_get: FIRST_GET_ID,
            read_at: None,
            unread: BTreeSet::new(),
            views: Default::default(),
            checked: Default::default(),
        }
    }

    /// The highest id of a write, or 0.
    pub fn latest_write(&self) -> u16 {
        self.writes.last_key_value().map_or(0, |(id, _)| *id)
    }

    pub fn has_acknowledged(&self) -> bool {
        self.writes.values().any(|fate| fate.acknowledged.is_some())
    }

    /// Notes that a failover to `node` is possible from now on.
    pub fn note_possible_failover(&mut self, node: u8) {
        self.rivals[usize::from(node)] = true;
    }

    /// Notes that clients ask `node` for `writes`. Returns the requests, as the elements of a JSON list.
    pub fn issue_puts(&mut self, node: u8, step: usize, writes: &[Write]) -> String {
        let request = |write: &Write| {
            let fate = Fate {
                write: write.clone(),
                received: (node, step),
                acknowledged: None,
                shown: None,
                lost: None,
                is_answered: false,
            };
            self.writes.insert(write.id, fate);
            let Write { id, key, level } = write;
            let key = json(key);
            let level = level.name();
            format!(r#"{{"type":"put","id":{id},"key":{key},"value":"v{id}","level":"{level}"}}"#)
        };
        joined(writes.iter().map(request), ",")
    }

    /// Checks an answer of `node`. `durable` is what each replica had heard when it wrote its newest durable
    /// record.
    pub fn check(&mut self, node: u8, answer: &Answer, durable: &[PutVectorClock]) -> Result<(), BadAnswer> {
        if let Some(epoch) = answer.leads {
            self.leads(node, epoch)?;
        }
        // Check values before `LOST`. They distinguish a write that is really gone from a false `LOST`.
        let is_lost = |reply: &&Reply| reply.outcome == Outcome::Lost;
        let others = answer.replies.iter().filter(|reply| !is_lost(reply));
        for reply in others.chain(answer.replies.iter().filter(is_lost)) {
            match self.answered_write_id(reply) {
                Some(id) => self.check_put_reply(node, id, reply, durable)?,
                None => self.check_get_reply(node, reply)?,
            }
        }
        Ok(())
    }

    /// The write that `reply` is about.
    pub fn answered_write_id(&self, reply: &Reply) -> Option<u16> {
        u16::try_from(reply.id)
            .ok()
            .filter(|id| self.writes.contains_key(id))
    }

    /// Reports a violation of `guarantee` as an error, unless that guarantee is not checked.
    fn report_violation(&self, guarantee: Guarantee, why: String) -> Result<(), BadAnswer> {
        if self.setup.without.contains(&guarantee) {
            return Ok(());
        }
        Err(BadAnswer::Breaks(guarantee, why))
    }

    fn leads(&mut self, node: u8, epoch: u64) -> Result<(), BadAnswer> {
        self.note_possible_failover(node);
        match self.leaders.insert(epoch, node) {
            None => self.checked[Guarantee::OneLeader as usize] += 1,
            Some(other) if other == node => {}
            Some(other) => {
                let why = format!("n{node} says that it leads epoch {epoch}, and n{other} has said so, too");
                self.report_violation(Guarantee::OneLeader, why)?;
            }
        }
        Ok(())
    }

    fn check_put_reply(
        &mut self,
        node: u8,
        id: u16,
        reply: &Reply,
        durable: &[PutVectorClock],
    ) -> Result<(), BadAnswer> {
        let at = match (reply.outcome, reply.at) {
            (Outcome::Written, Some(at)) => at,
            (Outcome::Value | Outcome::Lost, _) => {
                return Err(BadAnswer::Senseless(format!(
                    "request {id} is a put, and its reply is that of a get"
                )));
            }
            _ => return Ok(()),
        };
        let fate = self.writes.get_mut(&id).expect("the reply is to a put");
        fate.acknowledged.get_or_insert((node, at));
        self.checked[Guarantee::Durability as usize] += 1;
        let fate = &self.writes[&id];
        self.check_disks(fate, durable)?;
        if self.setup.offers.reads == Reads::None {
            self.check_position(fate)?;
        }
        self.check_key(&fate.write.key)
    }

    /// Checks that enough disks can hold an acknowledged write. A disk can hold it only in a record that the
    /// replica wrote after it could have heard of the write. This check does not look into messages or
    /// records, and it finds an early acknowledgement without waiting for the faults that would lose the
    /// write.
    fn check_disks(&self, fate: &Fate, durable: &[PutVectorClock]) -> Result<(), BadAnswer> {
        let (receiver, step) = fate.received;
        let may_have_it = |node: &usize| durable[*node][usize::from(receiver)] >= step;
        let disks = Vec::from_iter((0..durable.len()).filter(may_have_it));
        let members = if self.knows_members {
            self.setup.replicas.into()
        } else {
            1
        };
        let needed = match fate.write.level {
            Level::Leader => 1,
            Level::Quorum => members / 2 + 1,
            Level::All => members,
        };
        if disks.len() >= needed {
            return Ok(());
        }
        let names = joined(disks.iter().map(|node| format!("n{node}")), " and ");
        let found = match disks.len() {
            0 => "no replica has synced a record since it could hear of the write".to_owned(),
            1 => format!("only {names} has synced a record since it could hear of the write"),
            _ => format!("only {names} have synced a record since they could hear of the write"),
        };
        let needed = ["one disk", "two disks", "three disks", "four disks", "five disks"][needed - 1];
        self.report_violation(
            Guarantee::Durability,
            format!("{}, which means {needed}. But {found}", fate.describe()),
        )
    }

    /// Checks that no other epoch has acknowledged a write at the same index. For a node without reads, only
    /// this reveals a lost write. Writes of one epoch may share an index, as a batch.
    fn check_position(&self, fate: &Fate) -> Result<(), BadAnswer> {
        let firm_at = |fate: &Fate| {
            fate.acknowledged
                .filter(|_| self.must_survive(fate))
                .map(|(_, at)| at)
        };
        let Some(at) = firm_at(fate) else { return Ok(()) };
        let is_rival =
            |other: &&Fate| firm_at(other).is_some_and(|other| other.index == at.index && other != at);
        match self.writes.values().find(is_rival) {
            Some(other) => {
                let why = format!(
                    "{}, and {}. One of them has replaced the other",
                    other.describe(),
                    fate.describe()
                );
                self.report_violation(Guarantee::Durability, why)
            }
            None => Ok(()),
        }
    }

    /// Whether the write is acknowledged and must never be lost. A write at level `leader` may be lost in a
    /// failover, until a read has returned it.
    fn must_survive(&self, fate: &Fate) -> bool {
        let Some((node, _)) = fate.acknowledged else {
            return false;
        };
        let is_rival = |other: usize| other != usize::from(node) && self.rivals[other];
        // A node that never says who leads may have changed its leader unnoticed.
        let may_have_failed_over =
            self.leaders.is_empty() || !self.knows_members || (0..REPLICAS_MAX).any(is_rival);
        fate.write.level != Level::Leader || fate.shown.is_some() || !may_have_failed_over
    }
}

impl Fate {
    /// Describes the write's acknowledgement, or the lack of one, for a report.
    pub fn describe(&self) -> String {
        match self.acknowledged {
            Some((node, at)) => format!("n{node} has acknowledged {} as {at}", self.write),
            None => format!("{} is not acknowledged", self.write),
        }
    }
}

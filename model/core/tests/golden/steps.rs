//! What the commands of a script do with the cluster.

use super::arguments::Name;
use super::runner::Runner;
use super::words::{self, Summary};
use crate::cluster::{Envelope, MEMBERS, Replica, restart};
use katakv_core::*;
use std::fmt::Write as _;

impl Runner {
    pub(super) fn print(&mut self, line: &str) {
        writeln!(self.output, "{line}").expect("a string takes any line");
    }

    /// One step, with its effects.
    pub(super) fn act(&mut self, at: NodeId, input: Input) {
        let before = Summary::of(&self.cluster.replica(at).node);
        let effects = self.cluster.step(at, input);
        let change = Summary::of(&self.cluster.replica(at).node).since(&before);
        if effects.is_empty() && change.is_none() {
            self.print("  nothing");
        }
        for effect in &effects {
            self.print(&format!("  {}", words::effect(effect)));
        }
        if let Some(change) = change {
            self.print(&format!("  {change}"));
        }
        let isolated = &self.isolated;
        self.cluster
            .network
            .retain(|envelope| !isolated.contains(&envelope.from) && !isolated.contains(&envelope.to));
    }

    pub(super) fn sync(&mut self, at: NodeId, count: Option<u32>) {
        let count = count.unwrap_or(self.cluster.replica(at).node.records_in_flight());
        self.print(&format!("{at}: {} synced", words::records(count)));
        self.act(at, Input::Synced(count));
    }

    pub(super) fn ask(&mut self, at: NodeId, bodies: Vec<RequestBody>) {
        let mut requests = Vec::new();
        for body in bodies {
            self.requests += 1;
            self.print(&format!("{at}: r{} {body}", self.requests));
            let id = RequestId(self.requests);
            requests.push(Request { id, body });
        }
        for RequestId(id) in self.cluster.replica(at).node.resolve_absences(&mut requests) {
            self.print(&format!("  r{id}: the absence is not confirmed"));
        }
        if !requests.is_empty() {
            self.act(at, Input::Requests(requests));
        }
    }

    /// Delivers as a caller must: it validates the message first.
    pub(super) fn deliver(&mut self, envelope: Envelope) {
        self.print(&words::envelope(&envelope));
        let Envelope { from, to, message } = envelope;
        match self.cluster.replica(to).node.validate(from, &message) {
            Ok(()) => self.act(to, Input::Receive { from, message }),
            Err(violation) => self.print(&format!("  refused: {violation}")),
        }
    }

    /// Takes the messages out of the network that a command is about.
    pub(super) fn take(
        &mut self,
        from: Option<Name>,
        to: Option<Name>,
        skip: Option<usize>,
        count: Option<usize>,
    ) -> Vec<Envelope> {
        let is_meant = |envelope: &Envelope| {
            from.is_none_or(|name| name.0 == envelope.from) && to.is_none_or(|name| name.0 == envelope.to)
        };
        let (skip, count) = (skip.unwrap_or(0), count.unwrap_or(usize::MAX));
        let mut place = 0;
        let mut taken = Vec::new();
        self.cluster.network.retain(|envelope| {
            if !is_meant(envelope) {
                return true;
            }
            place += 1;
            let take = place > skip && place - skip <= count;
            if take {
                taken.push(envelope.clone());
            }
            !take
        });
        taken
    }

    /// Restarts a replica without its last `records` synced records.
    pub(super) fn restore(&mut self, at: NodeId, records: usize) {
        let replica = &mut self.cluster.replicas[usize::from(at.0)];
        let kept = replica.synced.len().saturating_sub(records);
        replica.synced.truncate(kept);
        replica.in_flight.clear();
        replica.flushed = MemStore::default();
        replica.node = restart(*replica.node.config(), &replica.synced, MemStore::default());
        self.cluster.connect(at);
    }

    pub(super) fn survivors(&mut self, at: NodeId) {
        let replica = self.cluster.replica(at);
        let mut records = replica.synced.clone();
        let mut lines = Vec::new();
        let config = *replica.node.config();
        for keep in 0..=replica.in_flight.len() {
            let node = restart(config, &records, replica.node.store().intact.clone());
            let HardState { epoch, vote, .. } = node.hard();
            let vote = vote.map_or("no vote".to_string(), |vote| format!("vote {vote}"));
            let log = words::log(node.log());
            lines.push(format!("keep {keep}: {epoch}, {vote}, log {log}"));
            records.extend(replica.in_flight.get(keep).cloned());
        }
        self.print(&lines.join("\n"));
    }

    pub(super) fn elect(&mut self, at: NodeId) {
        self.act(at, Input::Timeout(Timer::Election));
        self.sync(at, None);
        for envelope in self.take(Some(Name(at)), None, None, None) {
            let voter = envelope.to;
            self.deliver(envelope);
            self.sync(voter, None);
        }
        for envelope in self.take(None, Some(Name(at)), None, None) {
            self.deliver(envelope);
        }
        self.output.clear();
        let epoch = self.cluster.replica(at).node.epoch();
        let elected = self.cluster.replica(at).node.leader() == Some(at);
        let outcome = if elected {
            "is elected in"
        } else {
            "is not elected in"
        };
        self.print(&format!("{at} {outcome} {epoch}"));
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.cluster.replicas.len() as u8).map(NodeId)
    }

    pub(super) fn add_joining_nodes(&mut self, count: u8) {
        self.cluster.start_id = Some(0);
        for at in MEMBERS {
            self.cluster
                .step(at, Input::Start(StartFact::Allow { start_id: 0 }));
        }
        let limits = self.cluster.replica(MEMBERS[0]).node.config().limits;
        for at in (REPLICAS as u8..).take(count.into()).map(NodeId) {
            let config = Config::new(at, [MEMBERS[0], MEMBERS[1], at], limits);
            self.cluster.replicas.push(Replica::new(config));
            let start_id = 10 * u64::from(at.0);
            self.tell(at, Input::Start(StartFact::Join { start_id }));
            self.sync(at, None);
        }
    }

    pub(super) fn tell(&mut self, at: NodeId, input: Input) {
        let text = match &input {
            Input::ChangeMembers(change) => change.to_string(),
            Input::Start(fact) => fact.to_string(),
            Input::AskIfRemoved(member) => format!("ask {member} if it is dismissed"),
            Input::UncountedHeartbeat => "send heartbeats, and not count them".to_owned(),
            other => unreachable!("{other:?} has a command of its own"),
        };
        self.print(&format!("{at}: {text}"));
        self.act(at, input);
    }

    pub(super) fn finish(&mut self, leader: NodeId) {
        for _ in 0..3 {
            self.settle();
            self.act(leader, Input::Timeout(Timer::Heartbeat));
        }
        self.settle();
        self.output.clear();
        let members = self.cluster.replica(leader).node.committed_members();
        self.print(&format!("{leader} has committed the members {members}"));
    }

    pub(super) fn settle(&mut self) {
        loop {
            for at in self.ids() {
                if self.cluster.replica(at).node.records_in_flight() > 0 {
                    self.sync(at, None);
                }
            }
            let envelopes = std::mem::take(&mut self.cluster.network);
            if envelopes.is_empty() {
                return;
            }
            for envelope in envelopes {
                self.deliver(envelope);
            }
        }
    }
}

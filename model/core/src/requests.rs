//! Client requests. Only the leader handles writes, linearizable reads and questions about a write's level.
//! Any replica handles session reads, stale reads and questions about a write's fate.

use crate::reads::fate::fate;
use crate::reads::level_status::level_status;
use crate::reads::session::{SessionRead, session_read};
use crate::reads::stale::stale_read;
use crate::step::Step;
use crate::{
    AckLevel, Branch, Counter, Effect, Entry, EntryId, Leadership, Log, Outcome, Payload, PendingWrite,
    Refusal, Reply, Request, RequestBody, RequestId, Role, Rules, Store,
};

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Handles a batch of requests. The batch's writes become one record, and one append to each follower.
    pub(crate) fn requests(&mut self, requests: Vec<Request>) {
        let after = self.node.log.last().index;
        let mut entries = Vec::new();
        let mut retries = false;
        for Request { id, body } in requests {
            // The client table of a halted store is outdated, so its leader could execute a retried write twice.
            // A follower still sends clients to its leader.
            if self.node.store.has_halted() && (self.node.leads() || !body.needs_leader()) {
                self.reply(id, Refusal::Damaged);
                continue;
            }
            match body {
                RequestBody::Read { key, seen } => {
                    let found = |store: &S, at| Reply::value(store, &key, at);
                    self.reply(id, self.session_read(seen, found));
                }
                RequestBody::ReadKeys { keys, seen } => {
                    let found = |store: &S, at| Reply::values(store, &keys, at);
                    self.reply(id, self.session_read(seen, found));
                }
                RequestBody::Scan { scan, seen } => {
                    let found = |store: &S, at| Reply::Page {
                        page: store.scan(&scan),
                        at,
                    };
                    self.reply(id, self.session_read(seen, found));
                }
                RequestBody::Fate { at } => {
                    let fate = fate(&self.node.log, self.node.applied(), at);
                    let lost = self.node.lost_operation(at);
                    self.reply(id, Reply::Fate { at, fate, lost });
                }
                RequestBody::StaleRead { key } => {
                    let reply = stale_read(self.node, &key);
                    self.reply(id, reply);
                }
                RequestBody::AwaitLevel { at, level } => {
                    let reply = level_status(self.node, at, level);
                    self.reply(id, reply);
                }
                RequestBody::LinearizableRead { key } => self.linearizable_read(id, key),
                RequestBody::Write { op, level } => {
                    entries.extend(self.accept(id, Payload::Op(op), level, entries.len()));
                }
                RequestBody::Transact { transaction, level } => {
                    let payload = Payload::Transaction(transaction.into());
                    entries.extend(self.accept(id, payload, level, entries.len()));
                }
                RequestBody::Register => entries.extend(self.register(id, entries.len())),
                RequestBody::Idempotent { write, level } => {
                    entries.extend(self.idempotent_write(id, write, level, entries.len()));
                    retries = true;
                }
            }
        }
        self.begin_round();
        if !entries.is_empty() {
            self.append_to_log(after, entries);
            self.replicate_to_all();
            // No entry of the batch is durable yet, so the correct protocol answers no write here. The call
            // lets a mutant answer too early.
            self.maybe_commit();
        } else if retries && self.node.leads() {
            // A retry of a write that was applied before can be answered now.
            self.answer_writes();
        }
    }

    /// Answers a session read with what `found` reads from the store, if the store includes the entry `seen`.
    /// Otherwise the answer is `NotCaughtUp` or `Lost`.
    fn session_read(&self, seen: EntryId, found: impl FnOnce(&S, EntryId) -> Reply) -> Reply {
        let applied = self.node.applied();
        // A learner may lack any amount of data, and the empty token of a new session would not reveal that.
        if !self.node.membership().is_voter() {
            return Refusal::NotCaughtUp { applied }.into();
        }
        match session_read(&self.node.log, applied, seen) {
            // The session continues from the state that was read, so its reads are monotonic.
            SessionRead::Answer => found(&self.node.store, applied),
            SessionRead::NotCaughtUp => Refusal::NotCaughtUp { applied }.into(),
            SessionRead::Lost(range) => Reply::Lost(range),
        }
    }

    /// Checks that this replica leads, and that its barrier is committed.
    pub(crate) fn check_serving(&self) -> Result<(), Refusal> {
        match self.node.leadership() {
            None => Err(Refusal::NotLeader {
                leader: self.node.leader(),
            }),
            Some(leadership) if !self.rules.serves(leadership.barrier, self.node.commit) => {
                Err(Refusal::NotServing)
            }
            Some(_) => Ok(()),
        }
    }

    /// The reason to refuse a write at `level` now, if there is one. `accepted` writes of its batch precede
    /// it.
    pub(crate) fn write_refusal(&self, level: AckLevel, accepted: usize) -> Option<Refusal> {
        let refusal = self.check_serving().err();
        refusal.or_else(|| self.overload_refusal(level, accepted))
    }

    /// The reason why a serving leader refuses one more write at `level`, if there is one. `accepted` writes
    /// of the same batch precede it.
    pub(crate) fn overload_refusal(&self, level: AckLevel, accepted: usize) -> Option<Refusal> {
        if let Role::Leader(Leadership {
            transfer: Some(transfer),
            ..
        }) = &self.node.role
            && !self.rules.accepts_during_transfer()
        {
            self.rules.reached(Branch::WriteDuringTransfer);
            return Some(Refusal::TransferringLeadership { to: transfer.to });
        }
        // An entry is applied once it is committed and durable here. So a leader whose own disk has stalled
        // is bounded, too.
        let unapplied = self.node.log.last().index.plus(accepted).0 - self.node.applied().index.0;
        // A committed write at level `all` keeps waiting for as long as a follower is down. Such writes count
        // only against new writes at level `all`, so that they do not block the other levels.
        let unanswered = match (level, &self.node.role) {
            (AckLevel::All, Role::Leader(leadership)) => leadership.pending.len() as u64,
            _ => 0,
        };
        let waiting_max = u64::from(self.node.config.limits.uncommitted_max);
        if self
            .rules
            .limit_reached(Counter::Writes, unapplied.max(unanswered), waiting_max)
        {
            self.rules.reached(Branch::TooManyWrites);
            return Some(Refusal::Busy);
        }
        None
    }

    /// Returns the entry for a write, or refuses the write. `before` entries of the same batch precede it.
    fn accept(
        &mut self,
        request: RequestId,
        payload: Payload,
        level: AckLevel,
        before: usize,
    ) -> Option<Entry> {
        if let Some(refusal) = self.write_refusal(level, before) {
            self.reply(request, refusal);
            return None;
        }
        Some(self.next_entry(request, payload, level, before))
    }

    /// Makes the entry for `payload`, which follows `before` other entries of its batch, and adds `request`
    /// to the pending writes.
    pub(crate) fn next_entry(
        &mut self,
        request: RequestId,
        mut payload: Payload,
        level: AckLevel,
        before: usize,
    ) -> Entry {
        self.stamp_ttls(&mut payload);
        let index = self.node.log.last().index.plus(before).next();
        let waits = self.rules.awaits_outcome(&payload);
        self.leadership().pending.push_back(PendingWrite {
            request,
            index,
            level,
            outcome: (!waits).then_some(Outcome::Done),
        });
        Entry {
            id: EntryId::new(self.node.epoch(), index),
            payload,
        }
    }

    pub(crate) fn reply(&mut self, request: RequestId, reply: impl Into<Reply>) {
        let reply = reply.into();
        self.effects.push(Effect::Reply { request, reply });
    }
}

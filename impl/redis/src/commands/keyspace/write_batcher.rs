//! Group commit: a write batcher has one entry in flight. The jobs that arrive meanwhile share the next
//! entry.
//!
//! Blind writes have one batcher for each partition. Other jobs have one for each hash slot, so that a
//! conflict or a slow script holds up only its own slot. A batcher exists while it has work. It has a task of
//! its own, because any of its clients may leave.

use super::attempt::{Outcome, PreparedAttempt, Written};
use super::deadline::Deadline;
use super::jobs::{Job, JobKind};
use super::turns::{RivalDetector, Turn};
use super::{Connection, KnownKey};
use crate::Gateway;
use crate::answer::Answer;
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use katakv_client::client::{AckLevel, EntryId, HistoryId, Partition};
use katakv_core::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_PARTS_MAX};
use katakv_core::{Bytes, Correct, PARTITIONS, slot_of_key};
use katakv_policy::connection::{ConnectionRules, Observation};
use katakv_wire::wire::AccessToken;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// After this many conflicts on keys that its jobs do not depend on, a connection leaves the batcher and goes
/// on by itself.
const CONFLICTS_MAX: u32 = 2;

#[derive(Default)]
pub(crate) struct WriteBatchers([Mutex<PartitionBatchers>; PARTITIONS as usize]);

#[derive(Default)]
struct PartitionBatchers {
    /// The running write batchers, each with the tickets that have arrived since its last attempt began.
    open: Vec<(BatcherId, Vec<Ticket>)>,
    turns: BTreeMap<u16, Turn>,
    traffic: RivalDetector,
}

/// Identifies a write batcher by what its jobs have in common. The access token is included, so that nobody's
/// write is sent with another's token.
#[derive(Clone, Copy, PartialEq, Eq)]
struct BatcherId {
    slot: Option<u16>,
    level: AckLevel,
    token: Option<AccessToken>,
}

/// Jobs of one connection, in their order.
struct Ticket {
    jobs: Vec<Arc<Job>>,
    slot: u16,
    fork: Box<Connection>,
    deadline: Deadline,
    conflicts: u32,
    done: oneshot::Sender<(TicketResult, Box<Connection>, Deadline)>,
}

/// A batcher's result for a ticket: the answers of its first jobs. `Err` means that nothing was done, and has
/// the failure if there was one.
type TicketResult = Result<Vec<Answer>, Option<Failure>>;

impl WriteBatchers {
    fn lock_partition(&self, partition: Partition) -> MutexGuard<'_, PartitionBatchers> {
        self.0[usize::from(partition.0)].lock()
    }

    /// Records that this process has appended the entry `at`, and that the entry has not lost to a rival.
    pub(super) fn note_entry(&self, partition: Partition, at: EntryId, now_ms: u64) {
        self.lock_partition(partition)
            .traffic
            .note_own_entry(at.index, now_ms);
    }
}

impl PartitionBatchers {
    fn find(&self, name: BatcherId) -> Option<usize> {
        self.open.iter().position(|(open, _)| *open == name)
    }

    fn turn(&mut self, slot: u16) -> &mut Turn {
        self.turns.entry(slot).or_default()
    }

    fn pause_ms(&self, slot: u16, now_ms: u64) -> u64 {
        let turn = self.turns.get(&slot);
        turn.map_or(0, |turn| turn.pause_ms(&self.traffic, now_ms))
    }

    /// Adds `ticket` to its batcher. Returns the batcher's name if the batcher is new, and the caller must
    /// start it.
    fn add_ticket(&mut self, ticket: Ticket, now_ms: u64) -> Option<BatcherId> {
        let slot = Some(ticket.slot);
        let level = ticket.fork.level;
        let token = ticket.fork.access_token;
        let mut name = BatcherId { slot, level, token };
        let is_open = self.find(name).is_some();
        if !is_open {
            self.turn(ticket.slot).note_arrival(now_ms);
        }
        // A blind write takes its turn too, or other servers would never get theirs. But at level `leader` it
        // must not wait behind a conditional write, which needs a majority.
        let takes_turn = level != AckLevel::Leader && (is_open || self.pause_ms(ticket.slot, now_ms) > 0);
        if !takes_turn && ticket.jobs.iter().all(|job| job.kind == JobKind::Blind) {
            name.slot = None;
        }
        if let Some(place) = self.find(name) {
            self.open[place].1.push(ticket);
            return None;
        }
        self.open.push((name, vec![ticket]));
        Some(name)
    }
}

impl Connection {
    /// Hands `jobs` to a write batcher, which executes them together with those of other connections, and
    /// waits for the result. `key` is the first key of the jobs.
    pub(super) async fn join_batcher(
        &mut self,
        key: &Bytes,
        jobs: &[Arc<Job>],
        deadline: &mut Deadline,
    ) -> TicketResult {
        let partition = Partition::of_key(key);
        let (done, served) = oneshot::channel();
        let ticket = Ticket {
            jobs: jobs.to_vec(),
            slot: slot_of_key(key),
            fork: Box::new(self.fork()),
            deadline: *deadline,
            conflicts: 0,
            done,
        };
        let now_ms = self.gateway.now_ms();
        let new = self
            .gateway
            .batchers
            .lock_partition(partition)
            .add_ticket(ticket, now_ms);
        if let Some(name) = new {
            let batcher = WriteBatcher {
                gateway: Arc::clone(&self.gateway),
                partition,
                name,
                tickets: Vec::new(),
                must_read: false,
            };
            tokio::spawn(batcher.run());
        }
        let Ok((served, fork, left)) = served.await else {
            let unknown = Failure::new(Code::Unknown, "the server is stopping");
            return Ok(vec![Answer::Failed(unknown); jobs.len()]);
        };
        *deadline = left;
        self.writes_together = fork.writes_together;
        self.reply_memory.extend(fork.reply_memory);
        served
    }
}

impl Ticket {
    fn end(self, served: TicketResult) {
        // Ignore an error: the client may have left.
        let _ = self.done.send((served, self.fork, self.deadline));
    }

    /// The users of the first `jobs`. Consecutive jobs of one user count once.
    fn users(&self, jobs: usize) -> impl Iterator<Item = &User> {
        self.jobs[..jobs]
            .chunk_by(|one, next| one.user.is(&next.user))
            .map(|jobs| &jobs[0].user)
    }

    /// Whether the first `jobs` may use what the batcher has read from the state at `at`.
    fn may_read(&self, partition: Partition, at: EntryId, jobs: usize) -> bool {
        let positions = self.fork.positions(partition);
        self.users(jobs)
            .all(|user| Correct.may_share_read(&positions, &user.partition_state(partition), at))
    }

    fn is_over(&self) -> bool {
        self.done.is_closed() || self.deadline.check(&self.fork).is_err()
    }
}

struct WriteBatcher {
    gateway: Arc<Gateway>,
    partition: Partition,
    name: BatcherId,
    /// The waiting tickets, in the order in which they are served.
    tickets: Vec<Ticket>,
    must_read: bool,
}

impl WriteBatcher {
    async fn run(mut self) {
        let mut has_had_turn = true;
        while self.take_arrivals() {
            let slot = self.name.slot.filter(|_| mem::take(&mut has_had_turn));
            let pause_ms = slot.map_or(0, |slot| self.shared().pause_ms(slot, self.gateway.now_ms()));
            match pause_ms {
                0 => has_had_turn = self.attempt().await,
                _ => sleep(Duration::from_millis(pause_ms)).await,
            }
        }
    }

    fn shared(&self) -> MutexGuard<'_, PartitionBatchers> {
        self.gateway.batchers.lock_partition(self.partition)
    }

    /// Takes the tickets that have arrived, and returns whether there is any work. If there is none, the
    /// batcher is closed.
    fn take_arrivals(&mut self) -> bool {
        let mut shared = self.gateway.batchers.lock_partition(self.partition);
        let place = shared.find(self.name).expect("only its task closes a batcher");
        self.tickets.append(&mut shared.open[place].1);
        if self.tickets.is_empty() {
            shared.open.swap_remove(place);
        }
        !self.tickets.is_empty()
    }

    /// Gives the tickets that `leaves` selects back to their connections, unexecuted. Returns whether there
    /// were any.
    fn return_tickets(&mut self, leaves: impl FnMut(&mut Ticket) -> bool) -> bool {
        let before = self.tickets.len();
        self.tickets
            .extract_if(.., leaves)
            .for_each(|ticket| ticket.end(Err(None)));
        self.tickets.len() < before
    }

    /// Tries to execute the first jobs. Returns whether they are answered.
    async fn attempt(&mut self) -> bool {
        self.return_tickets(|ticket| ticket.is_over());
        let Some(first) = self.tickets.first() else {
            return false;
        };
        let mut executor = first.fork.fresh();
        (executor.client, executor.level) = (first.deadline.client(&first.fork), self.name.level);
        executor.reads = crate::Reads::Leader;
        let jobs = self.first_jobs();
        let began_ms = self.gateway.now_ms();
        let user = executor.user.clone();
        // Bind the batcher's session to the history against which the jobs' tokens were checked. The cluster
        // may have been recreated since.
        self.gateway
            .cluster
            .history()
            .into_iter()
            .for_each(|history| user.bind_cluster(history));
        let prepared = executor
            .prepare(&user, &jobs, mem::take(&mut self.must_read))
            .await;
        let read_at = user.partition_state(self.partition).seen.newest;
        if let Ok(prepared) = &prepared {
            self.adapt_batch_size(jobs.len(), prepared);
        }
        let outcome = match prepared {
            Ok(prepared) if !self.admit_plan(&prepared) => return false,
            Ok(prepared) => {
                self.look_for_rivals(&jobs, &prepared);
                executor.client = self.tickets[0].deadline.client(&self.tickets[0].fork);
                executor.commit(&user, &jobs, prepared).await
            }
            Err(failure) => Outcome::Failed(failure),
        };
        let serves = match &outcome {
            Outcome::Answered(answers, _) => !answers.iter().any(Answer::may_be_timeout),
            Outcome::Conflict(_) | Outcome::MustRead => true,
            Outcome::Failed(_) => false,
        };
        self.tickets
            .iter_mut()
            .for_each(|ticket| ticket.deadline.is_contended = serves);
        match outcome {
            Outcome::Answered(answers, written) => {
                self.answer(answers, user.history(), read_at, written, began_ms);
                return true;
            }
            Outcome::Conflict(key) => self.note_conflict(&key),
            Outcome::MustRead => self.must_read = true,
            Outcome::Failed(failure) => {
                self.tickets
                    .drain(..)
                    .for_each(|ticket| ticket.end(Err(Some(failure.clone()))));
            }
        }
        false
    }

    /// Returns the first jobs that together name no more keys than a transaction can have, and at least one
    /// job.
    fn first_jobs(&self) -> Vec<Arc<Job>> {
        let mut first = Vec::new();
        let mut keys = 0;
        let most = self
            .tickets
            .first()
            .map_or(0, |ticket| ticket.fork.writes_together);
        for job in self.tickets.iter().flat_map(|ticket| &ticket.jobs).take(most) {
            keys += job.keys().count();
            if keys > TRANSACTION_PARTS_MAX && !first.is_empty() {
                break;
            }
            first.push(Arc::clone(job));
        }
        first
    }

    /// Adapts how many jobs the next entry tries. The values of jobs that did not fit are read again for that
    /// entry. If they are large, it tries only as many jobs as did fit, and each later entry tries twice as
    /// many. So the bytes that are read stay proportional to those that are needed.
    fn adapt_batch_size(&mut self, tried: usize, prepared: &PreparedAttempt) {
        let fitted = prepared.plan.answers.len();
        let outlines = prepared.known.values().filter_map(KnownKey::outline);
        let bytes: usize = outlines.map(|outline| outline.length).sum();
        for ticket in &mut self.tickets {
            let together = &mut ticket.fork.writes_together;
            if fitted < tried && bytes > TRANSACTION_BYTES_MAX {
                *together = fitted;
            } else {
                *together = together.saturating_mul(2);
            }
        }
    }

    /// Whether the plan may be committed. Each connection with a job in it must still be waiting, have seen
    /// nothing that the reads may lack, and have memory for its answers. The connections that fail this are
    /// dismissed.
    fn admit_plan(&mut self, prepared: &PreparedAttempt) -> bool {
        let PreparedAttempt { plan, known, .. } = prepared;
        let partition = self.partition;
        let oldest = known.values().map(|known| known.at).min();
        let mut answers = &plan.answers[..];
        !self.return_tickets(|ticket| {
            let own;
            (own, answers) = answers.split_at(ticket.jobs.len().min(answers.len()));
            ticket.fork.reply_memory.clear();
            let is_admitted = !ticket.is_over()
                && oldest.is_none_or(|at| ticket.may_read(partition, at, own.len()))
                && ticket
                    .fork
                    .take_reply_memory(prepared.answer_memory_bytes(own))
                    .is_ok();
            !own.is_empty() && !is_admitted
        })
    }

    fn look_for_rivals(&self, jobs: &[Arc<Job>], prepared: &PreparedAttempt) {
        let conditional = jobs.iter().filter(|job| job.kind == JobKind::Conditional);
        let keys = conditional.flat_map(|job| job.keys());
        let own = keys.filter(|key| Some(slot_of_key(key)) == self.name.slot);
        let newest = own.filter_map(|key| prepared.known.get(key)?.version()).max();
        if let Some((slot, version)) = self.name.slot.zip(newest) {
            self.shared()
                .turn(slot)
                .note_version(version, self.gateway.now_ms());
        }
    }

    fn note_conflict(&mut self, key: &Bytes) {
        let depends = |ticket: &Ticket| ticket.jobs.iter().any(|job| job.depends_on(key));
        if let Some(ticket) = self.tickets.iter().find(|ticket| depends(ticket)) {
            self.shared()
                .turn(ticket.slot)
                .note_conflict(self.gateway.now_ms());
        }
        self.return_tickets(|ticket| {
            ticket.conflicts += u32::from(!depends(ticket));
            ticket.conflicts >= CONFLICTS_MAX
        });
        // A slow script will probably lose again, so the others go first.
        self.tickets
            .sort_by_key(|ticket| ticket.jobs[0].is_slow.load(Ordering::Relaxed));
    }

    /// Gives each connection its answers, and reports for each user what the batcher has read and written.
    fn answer(
        &mut self,
        answers: Vec<Answer>,
        history: Option<HistoryId>,
        read_at: EntryId,
        written: Option<Written>,
        began_ms: u64,
    ) {
        let partition = self.partition;
        let now_ms = self.gateway.now_ms();
        let mut answers = answers.into_iter();
        let mut tickets = mem::take(&mut self.tickets).into_iter();
        while answers.len() > 0
            && let Some(ticket) = tickets.next()
        {
            let own = Vec::from_iter(answers.by_ref().take(ticket.jobs.len()));
            let mut write = written.as_ref().map(Written::observation);
            for user in ticket.users(own.len()) {
                if let Some(history) = history {
                    user.bind_cluster(history);
                }
                if read_at != EntryId::ZERO {
                    ticket.fork.observe(user, partition, Observation::Read(read_at));
                }
                if let Some(write) = write {
                    ticket.fork.observe(user, partition, write);
                }
                // The connection has recorded the keys now. Adding them for each further user would take
                // quadratic time.
                if let Some(Observation::Uncommitted(_, keys)) = &mut write {
                    *keys = &[];
                }
            }
            if let Some(written) = &written {
                self.shared()
                    .turn(ticket.slot)
                    .note_written(written.at, began_ms, now_ms);
            }
            ticket.end(Ok(own));
        }
        self.tickets.extend(tickets);
    }
}

#[cfg(test)]
mod tests;

//! A client: an application with one session. It sends its writes, and then reads one key.
//!
//! The client runs [`katakv_core::session`], as the real client does. The search supplies what the real client
//! decides by timeouts and latencies:
//!
//! - A session read may go to any replica.
//! - After a refusal, the client falls back: it sends the same request again, to any replica.
//! - The client may also fall back while it waits, because a slow replica looks like a dead one.
//!
//! If the scope has `writes` of other clients, those come first, and the client's first write overwrites them.
//!
//! After LOST, the application accepts the loss and continues. With `handovers` there is a second client,
//! which only reads, and merges the first client's tokens into its own: see `client/handover.rs`.
//!
//! `client/oracle.rs` checks the results, and never looks at the token.

mod handover;
mod oracle;

use crate::world::client_history::LINEARIZABLE_READ_ID_BASE;
use crate::world::nodes::NODE_ID_SLOTS;
use crate::world::replica::DynRules;
use crate::world::scope::Scope;
use katakv_core::session::{self, Next, Read, Token};
use katakv_core::{
    AckLevel, Bytes, EntryId, LostRange, NodeId, Op, REPLICAS, Reply, Request, RequestBody, RequestId,
};
use serde::{Deserialize, Serialize};

/// The client's id on the network, which follows the ids of the three initial replicas.
pub const CLIENT: NodeId = NodeId(REPLICAS as u8);

/// The second client's id, which is above the ids of all replicas.
pub const SECOND_CLIENT: NodeId = NodeId(NODE_ID_SLOTS as u8);

/// The base of the request ids of session reads. Linearizable reads count from [`LINEARIZABLE_READ_ID_BASE`],
/// and writes from zero.
pub(crate) const SESSION_READ_ID_BASE: u64 = 1_000;

/// The second client's reads are numbered from here.
pub(crate) const SECOND_CLIENT_READ_ID_BASE: u64 = SESSION_READ_ID_BASE + 100;

/// The request id that marks a handed-over session token. The token travels as an unsolicited reply.
pub(crate) const TOKEN: RequestId = RequestId(u64::MAX);

/// What the client does: its writes, if it has any, then reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The level of each write. The first write changes the key that the client reads, and the others change
    /// another key.
    #[serde(deserialize_with = "super::scope::leaked")]
    pub writes: &'static [AckLevel],
    /// How many session read requests both clients send in all. A retry at another replica counts as one, and
    /// so does a request that checks whether an entry of an earlier epoch has survived.
    pub reads: u8,
}

/// What a client needs to know of its cluster.
pub(crate) struct Workload {
    pub(crate) rules: &'static DynRules,
    pub(crate) script: Script,
    /// The number of the client's first write, which is the last write of `key`.
    pub(crate) first_write: u8,
    /// The key that the client reads.
    pub(crate) key: Bytes,
    /// The operation of each write, indexed by the write's number.
    pub(crate) ops: Vec<Op>,
    /// How many reads ask the leader first, as a `GET` at the Redis port does.
    pub(crate) linearizable_reads: u8,
    pub(crate) has_router: bool,
    /// Whether a merge of tokens from three epochs fails, as it does in the traces stored by releases up to
    /// 0.6.0.
    pub(crate) has_former_merges: bool,
}

impl Scope {
    /// How many of the client actor's reads ask the leader first.
    pub(crate) fn linearizable_reads_of_client(&self) -> u8 {
        if self.has_writing_client() { self.reads } else { 0 }
    }

    /// The client actor that has sent `request`, if any. The first client sends reads and the script's
    /// writes. The second client only reads.
    pub fn sender_of(&self, request: RequestId) -> Option<NodeId> {
        let script = self.client.as_ref()?;
        let is_read = |first: u64| (first..=first + u64::from(script.reads)).contains(&request.0);
        let is_linearizable = (LINEARIZABLE_READ_ID_BASE
            ..LINEARIZABLE_READ_ID_BASE + u64::from(self.linearizable_reads_of_client()))
            .contains(&request.0);
        let first_write = u64::from(self.first_client_write());
        let is_write = (first_write..first_write + script.writes.len() as u64).contains(&request.0);
        if is_write || is_linearizable || is_read(SESSION_READ_ID_BASE) {
            return Some(CLIENT);
        }
        is_read(SECOND_CLIENT_READ_ID_BASE).then_some(SECOND_CLIENT)
    }
}

/// The kind of a client's next request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Write,
    LinearizableRead,
    SessionRead,
}

/// The client's state: its session, the operation in progress, and any violations that it has observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Client {
    /// The newest position in the client's session token.
    pub seen: EntryId,
    /// The rest of the token: a position of an earlier epoch, which may be lost.
    pub in_doubt: Option<EntryId>,
    /// Whether the client knows of the write to the key: from its acknowledgement, or from a handed-over
    /// token.
    pub wrote: bool,
    /// Whether the client was told that an entry it had seen is lost.
    pub saw_lost: bool,
    /// Whether a read has missed the client's acknowledged write.
    pub stale: bool,
    /// Whether a read has returned an older state than the client had already seen.
    pub non_monotonic: bool,
    /// Whether a read has returned the value that was written to the key.
    pub has_read: bool,
    /// How many reads have returned a value.
    pub answered: u8,
    sent_writes: u8,
    /// How many session reads the client has sent.
    pub sent_reads: u8,
    pub(crate) sent_linearizable_reads: u8,
    /// How often the client has sent its session token to the second client.
    pub handovers: u8,
    /// The request whose reply the client waits for.
    pub awaited: Option<RequestId>,
    reading: Option<Reading>,
    merging: Option<Box<handover::Merging>>,
    /// Whether a merge of tokens was refused.
    pub was_refused_merge: bool,
    /// The positions that merges have neither kept nor reported as lost.
    pub(crate) dropped: Vec<EntryId>,
    /// The loss that the last read has reported. The application accepts it before the next request.
    lost: Option<LostRange>,
    told: oracle::Told,
}

/// A read in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Reading {
    read: Read,
    /// The request that has had no final reply yet. A fallback sends it again.
    request: Option<Box<RequestBody>>,
    /// The leader's reply, if the read has asked the leader first.
    leader_reply: Option<Box<Reply>>,
}

impl Client {
    /// The session token.
    pub fn token(&self) -> Token {
        Token::new(self.seen, self.in_doubt)
    }

    fn set_token(&mut self, token: Token) {
        self.seen = token.newest;
        self.in_doubt = token.in_doubt;
    }

    /// The token that the next request uses: without the entries that were reported as lost.
    fn next_token(&self, rules: &DynRules) -> Token {
        let mut token = self.token();
        if let Some(lost) = &self.lost {
            rules.forget(&mut token, lost);
        }
        token
    }

    /// How many of its writes the client has sent.
    pub fn sent_writes(&self) -> usize {
        self.sent_writes.into()
    }

    /// Whether the client's write is acknowledged, and the client has not sent a session read yet.
    pub(crate) fn is_between_write_and_read(&self) -> bool {
        self.wrote && self.sent_reads == 0
    }

    /// What the client sends next, or `None` if it has to wait or is done.
    pub(crate) fn next_request_kind(&self, workload: &Workload) -> Option<RequestKind> {
        let awaits_leader = self
            .awaited
            .is_some_and(|request| request.0 < SESSION_READ_ID_BASE);
        if awaits_leader {
            return None;
        }
        let has_writes_left = self.sent_writes() < workload.script.writes.len();
        let may_ask_leader = self.sent_linearizable_reads < workload.linearizable_reads;
        // If a failover may have truncated an entry in the token (`in_doubt`), a read must check that entry
        // before the next write.
        if has_writes_left && self.next_token(workload.rules).in_doubt.is_none() {
            Some(RequestKind::Write)
        } else if !has_writes_left && may_ask_leader && self.reading.is_none() {
            Some(RequestKind::LinearizableRead)
        } else {
            (self.sent_reads < workload.script.reads).then_some(RequestKind::SessionRead)
        }
    }

    /// Makes the first client's next request.
    pub(crate) fn next_request(&mut self, workload: &Workload) -> Request {
        match self.next_request_kind(workload) {
            Some(RequestKind::Write) => {
                self.accept_loss(workload.rules);
                self.reading = None;
                let level = workload.script.writes[self.sent_writes()];
                let write = workload.first_write + self.sent_writes;
                self.sent_writes += 1;
                let op = workload.ops[usize::from(write)].clone();
                self.send(write.into(), RequestBody::Write { op, level })
            }
            Some(RequestKind::LinearizableRead) => {
                let id = LINEARIZABLE_READ_ID_BASE + u64::from(self.sent_linearizable_reads);
                self.sent_linearizable_reads += 1;
                self.send_read(workload, id, Read::leader_first())
            }
            Some(RequestKind::SessionRead) | None => self.next_session_read(workload, SESSION_READ_ID_BASE),
        }
    }

    /// Makes the next session read request. These requests are numbered from `first_id`.
    pub(crate) fn next_session_read(&mut self, workload: &Workload, first_id: u64) -> Request {
        self.sent_reads += 1;
        let id = first_id + u64::from(self.sent_reads);
        match &self.merging {
            Some(merging) => self.send(id, merging.merge.request(workload.key.clone())),
            None => self.send_read(workload, id, Read::session()),
        }
    }

    /// Sends the next request of the read in progress. If there is none, begins `read`.
    fn send_read(&mut self, workload: &Workload, id: u64, read: Read) -> Request {
        self.accept_loss(workload.rules);
        let token = self.token();
        let reading = self.reading.get_or_insert(Reading {
            read,
            request: None,
            leader_reply: None,
        });
        let body = match reading.request.take() {
            Some(unanswered) => workload.rules.fall_back(*unanswered),
            None => reading.read.request(&token, workload.key.clone()),
        };
        reading.request = Some(Box::new(body.clone()));
        self.send(id, body)
    }

    fn send(&mut self, id: u64, body: RequestBody) -> Request {
        let id = *self.awaited.insert(RequestId(id));
        Request { id, body }
    }

    /// Lets the application continue without the entries that were reported as lost, if there are any.
    fn accept_loss(&mut self, rules: &DynRules) {
        self.set_token(self.next_token(rules));
        if let Some(lost) = self.lost.take() {
            self.told.excuse(&lost);
        }
    }

    /// Handles the reply to the request `id`. If the reply ends an operation, returns the result that the
    /// application gets.
    pub(crate) fn receive(&mut self, workload: &Workload, id: RequestId, reply: &Reply) -> Option<Reply> {
        if id == TOKEN {
            self.receive_token(workload, reply);
            return None;
        }
        // Like a real client, the actor ignores a duplicate reply.
        self.awaited.take_if(|awaited| *awaited == id)?;
        if let Some(mut merging) = self.merging.take() {
            merging.merge.receive(reply);
            self.continue_merge(workload.rules, *merging);
            return None;
        }
        if let Some(reading) = self.reading.take() {
            // Reads are checked against the last write of the key.
            let write = &workload.ops[usize::from(workload.first_write)];
            return self.receive_read(workload.rules, reading, reply, write);
        }
        match reply {
            Reply::Written { at, .. } => {
                let mut token = self.token();
                workload.rules.record_write(&mut token, *at);
                self.store_token(workload.rules, token);
                self.observe_write(*at, id.0 == u64::from(workload.first_write));
            }
            // With a router, a refused write is sent again.
            Reply::Refused(_) if workload.has_router => self.sent_writes -= 1,
            // The write has failed, or its outcome is unknown. The application continues without it.
            _ => {}
        }
        Some(reply.clone())
    }

    fn receive_read(
        &mut self,
        rules: &DynRules,
        mut reading: Reading,
        reply: &Reply,
        write: &Op,
    ) -> Option<Reply> {
        let request = reading.request.as_deref().expect("a request is awaited");
        let is_from_leader = request.needs_leader();
        if !session::is_final(request, reply) {
            // The client discards a value that is older than the position in its request. Only a buggy
            // replica sends such a value, so show it to the oracle anyway.
            self.observe_read(reply, write);
            // Only a session read is retried at another replica. A refused linearizable read just fails,
            // because the model does not search for the leader.
            if is_from_leader {
                return Some(reply.clone());
            }
            self.reading = Some(reading);
            return None;
        }
        reading.request = None;
        let mut token = self.token();
        let next = rules.receive(&mut reading.read, &mut token, reply);
        self.set_token(token);
        let result = match next {
            Next::Request => {
                if is_from_leader {
                    reading.leader_reply = Some(Box::new(reply.clone()));
                }
                self.reading = Some(reading);
                return None;
            }
            Next::Return => reply.clone(),
            Next::ReturnFirst => *reading.leader_reply?,
            Next::Lost(range) => {
                self.saw_lost = true;
                self.lost = Some(range);
                Reply::Lost(range)
            }
            // The read fails, and the application gets no value.
            _ => return None,
        };
        self.observe_read(&result, write);
        Some(result)
    }

    /// Stores `token`. The correct rules keep its `in_doubt` position, but a mutant may drop it.
    fn store_token(&mut self, rules: &DynRules, mut token: Token) {
        token.in_doubt = token
            .in_doubt
            .filter(|lower| rules.leaves_in_doubt(*lower, token.newest));
        self.set_token(token);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Correct;

    /// A duplicating network delivers a reply again and again.
    #[test]
    fn a_reply_counts_once_and_only_for_its_request() {
        let key = Bytes::from("k");
        let workload = Workload {
            rules: &Correct,
            script: Script {
                writes: &[],
                reads: 2,
            },
            first_write: 0,
            key: key.clone(),
            ops: vec![Op::Delete { key }],
            linearizable_reads: 0,
            has_router: false,
            has_former_merges: false,
        };
        let reply = Reply::Value {
            value: None,
            version: None,
            at: EntryId::ZERO,
            expires_ms: None,
        };
        let mut client = Client::default();
        let first = client.next_session_read(&workload, SESSION_READ_ID_BASE).id;
        for _ in 0..2 {
            client.receive(&workload, first, &reply);
        }
        assert_eq!(client.answered, 1);
        client.next_session_read(&workload, SESSION_READ_ID_BASE);
        let waiting = client.clone();
        client.receive(&workload, first, &reply);
        assert_eq!(client, waiting);
    }
}

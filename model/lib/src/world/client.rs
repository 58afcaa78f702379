//! The client actor: it writes, then reads at any replica, and carries its session token.
//!
//! It checks what a session promises from outside, by the replies alone. The token follows the rules of
//! `specs/sessions.md`, implemented a second time: a write that is acknowledged in another epoch does not prove
//! that an earlier one has survived. So the earlier position stays *in doubt* until a read under it is answered.
//!
//! With `handovers` there is a second client, which only reads. It merges the tokens that the first one sends it into its own.

use crate::world::network::Msg;
use crate::world::nodes::IDS;
use crate::world::replica::DynRules;
use katakv_core::{
    AckLevel, Bytes, EntryId, NodeId, Op, Outcome, REPLICAS, Reply, Request, RequestBody, RequestId,
};
use serde::{Deserialize, Serialize};

/// The client's name on the network. The replicas come before it.
pub const CLIENT: NodeId = NodeId(REPLICAS as u8);

/// The second client's name. It comes after all replicas.
pub const SECOND_CLIENT: NodeId = NodeId(IDS as u8);

/// Reads are numbered from here, writes from zero.
pub(crate) const FIRST_READ: u64 = 1_000;

/// Those of the second client.
pub(crate) const SECOND_CLIENTS_READS: u64 = FIRST_READ + 100;

/// A token travels as a reply that nobody has asked for.
pub(crate) const TOKEN: RequestId = RequestId(u64::MAX);

/// What the client does: its writes, if it has any, then reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The levels of its writes. The first one writes the key that it reads, the others another key.
    #[serde(deserialize_with = "super::scope::leaked")]
    pub writes: &'static [AckLevel],
    /// How many reads there are, those included that ask about a position in doubt, and those of a second client.
    pub reads: u8,
}

/// The client's state: its token, and what it has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Client {
    /// Its session token: the newest entry that it has seen.
    pub seen: EntryId,
    /// The rest of the token: an entry of an earlier epoch that it has written. It may be lost.
    pub in_doubt: Option<EntryId>,
    /// Its first write was acknowledged, or a token has told it of that write.
    pub wrote: bool,
    /// It was told that an entry it had seen is lost.
    pub saw_lost: bool,
    /// A reply missed its acknowledged write.
    pub stale: bool,
    /// A reply was older than one before.
    pub non_monotonic: bool,
    /// It has read the value that is written.
    pub has_read: bool,
    /// How many session reads got a value.
    pub answered: u8,
    sent_writes: u8,
    #[doc(hidden)]
    pub sent_reads: u8,
    /// The request whose reply it waits for.
    awaited: Option<RequestId>,
    /// How often it has sent its token.
    #[doc(hidden)]
    pub handovers: u8,
}

impl Client {
    /// Whether its next request is a write. It first finds out what became of a position in doubt.
    pub(crate) fn writes_next(&self, script: &Script) -> bool {
        self.in_doubt.is_none() && self.sent_writes() < script.writes.len()
    }

    /// How many of its writes it has sent.
    #[doc(hidden)]
    pub fn sent_writes(&self) -> usize {
        self.sent_writes.into()
    }

    pub(crate) fn can_send(&self, script: &Script) -> bool {
        self.awaited.is_none() && !self.saw_lost && self.sent_reads < script.reads
    }

    /// Whether its token has one position. It first finds out what became of one in doubt.
    pub(crate) fn can_hand_over(&self) -> bool {
        self.seen != EntryId::ZERO && self.in_doubt.is_none()
    }

    /// Its token, for the second client. It says whether the key is written, so the receiver knows what it must read.
    pub(crate) fn hand_over(&mut self) -> Msg {
        self.handovers += 1;
        let at = self.seen;
        let reply = match self.wrote || self.has_read {
            true => Reply::Written {
                at,
                copies: 1,
                outcome: Outcome::Done,
            },
            false => Reply::Value {
                value: None,
                version: None,
                at,
                expires_ms: None,
            },
        };
        Msg::Reply(TOKEN, reply)
    }

    /// Adds a position to its token that may not be committed.
    fn merge(&mut self, rules: &DynRules, at: EntryId) {
        let (lower, higher) = (self.seen.min(at), self.seen.max(at));
        if lower != EntryId::ZERO && rules.leaves_in_doubt(lower, higher) {
            self.in_doubt = Some(lower);
        }
        self.seen = higher;
    }

    /// Whether its write is acknowledged and it has not read yet.
    pub(crate) fn is_between_write_and_read(&self) -> bool {
        self.wrote && self.sent_reads == 0
    }

    /// Its next request: the write that `op` names by its number, or a read of `key`.
    pub(crate) fn next_request(&mut self, script: &Script, key: &Bytes, op: impl Fn(u8) -> Op) -> Request {
        if !self.writes_next(script) {
            return self.next_read(key, FIRST_READ);
        }
        let write = self.sent_writes;
        self.sent_writes += 1;
        let (op, level) = (op(write), script.writes[usize::from(write)]);
        Request {
            id: *self.awaited.insert(RequestId(write.into())),
            body: RequestBody::Write { op, level },
        }
    }

    /// Its next read of `key`. They are numbered from `first`.
    pub(crate) fn next_read(&mut self, key: &Bytes, first: u64) -> Request {
        self.sent_reads += 1;
        let (key, seen) = (key.clone(), self.in_doubt.unwrap_or(self.seen));
        Request {
            id: *self.awaited.insert(RequestId(first + u64::from(self.sent_reads))),
            body: RequestBody::Read { key, seen },
        }
    }

    /// Takes a reply. The key is written only once, by `write`. If the client's own write is
    /// acknowledged, every value that it reads must be that one. Once it has read that value, every later
    /// read must return it too. Only a key with a TTL may be gone again.
    ///
    /// A router (`has_router`) sends a write again that a replica has refused. Like a real client, it drops a reply to a
    /// request that is answered already.
    pub(crate) fn receive(
        &mut self,
        rules: &DynRules,
        (to, reply): (RequestId, &Reply),
        write: &Op,
        has_router: bool,
    ) {
        if let (TOKEN, Reply::Written { at, .. } | Reply::Value { at, .. }) = (to, reply) {
            self.wrote |= matches!(reply, Reply::Written { .. });
            // A read that is under way knows nothing of the token.
            self.awaited = None;
            return self.merge(rules, *at);
        }
        if self.awaited.take_if(|awaited| *awaited == to).is_none() {
            return;
        }
        match reply {
            Reply::Written { at, .. } => {
                self.wrote |= to.0 == 0;
                self.merge(rules, *at);
            }
            // The position in doubt is committed. This was only the question about it.
            Reply::Value { .. } if self.in_doubt.is_some() => self.in_doubt = None,
            Reply::Value { value, at, .. } => {
                let is_written = match write {
                    Op::Put { value: written, .. } | Op::PutWithTtl { value: written, .. } => {
                        value.as_ref() == Some(written)
                    }
                    // A network that repeats an increment makes another sum.
                    _ => value.is_some(),
                };
                let has_expired = write.since_ms().is_some() && value.is_none() && *at >= self.seen;
                let lacks_it = !is_written && !has_expired;
                self.stale |= self.wrote && lacks_it;
                self.non_monotonic |= *at < self.seen || (self.has_read && lacks_it);
                self.has_read |= is_written;
                self.answered += 1;
                self.seen = self.seen.max(*at);
            }
            Reply::Lost(_) => self.saw_lost = true,
            Reply::Refused(_) if has_router && to.0 < FIRST_READ => self.sent_writes -= 1,
            // The others say nothing about data.
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Sound;

    /// A duplicating network delivers a reply again and again.
    #[test]
    fn a_reply_counts_once_and_only_for_its_request() {
        let (mut client, key) = (Client::default(), Bytes::from("k"));
        let script = Script {
            writes: &[],
            reads: 2,
        };
        let read = |client: &mut Client| client.next_request(&script, &key, |_| unreachable!()).id;
        let (value, version, at) = (None, None, EntryId::ZERO);
        let reply = Reply::Value {
            value,
            version,
            at,
            expires_ms: None,
        };
        let (first, write) = (read(&mut client), Op::Delete { key: key.clone() });
        (0..2).for_each(|_| client.receive(&Sound, (first, &reply), &write, false));
        assert_eq!(client.answered, 1);
        read(&mut client);
        let waiting = client.clone();
        client.receive(&Sound, (first, &reply), &write, false);
        assert_eq!(client, waiting);
    }
}

//! The protocol as the checker runs it: the correct one, or the one that a mutant breaks.
//!
//! A mutant breaks one thing, in one of two ways. It may override a decision of the core ([`Rules`]). Or it
//! changes the code around the core: a replica's inputs, what the replica sends and persists, how its disk
//! behaves, or how it answers a read-only request.

use katakv_core::session::{Merge, Next, Read, Token};
use katakv_core::{
    Absences, AckLevel, Bytes, Correct, Directory, Effect, Elected, EntryId, Fate, Input, LostRange, MemLog,
    MemStore, Node, NodeId, Recovery, Refusal, Reply, RequestBody, RequestId, Rules, SessionRead,
    SnapshotData,
};

/// The id of a request that must change nothing. Its reply goes to no actor.
pub(crate) const NO_REQUESTER: RequestId = RequestId(u64::MAX);

/// A replica with log and store in memory.
pub type MemNode = Node<MemLog, MemStore>;

/// Calls [`katakv_core::step`]. That function is generic, so without this wrapper each crate with rules of
/// its own would compile the whole protocol again.
#[inline(never)]
pub(crate) fn step(rules: &dyn Rules, node: &mut MemNode, input: Input, effects: &mut Vec<Effect>) {
    katakv_core::step(rules, node, input, effects);
}

/// How a run changes the protocol. By default a method changes nothing; a mutant overrides one of them, or
/// two that belong together.
pub trait Mutation: Send + Sync {
    /// The core's decisions.
    fn rules(&self) -> &dyn Rules {
        &Correct
    }

    /// Edits an input, just before the replica takes it.
    fn edit_input(&self, _node: &MemNode, _input: &mut Input) {}

    /// Whether the replica's disk reports records as synced that a crash can still lose.
    fn disk_lies(&self, _node: &MemNode) -> bool {
        false
    }

    /// Edits records, messages and replies, just after the replica has taken `input`.
    fn edit_effects(&self, _input: &Input, _node: &MemNode, _effects: &mut Vec<Effect>) {}

    /// Returns a replacement for the replica's store after a step, if the mutant changes the store.
    fn edit_store(&self, _before: &MemNode, _after: &MemNode) -> Option<MemStore> {
        None
    }

    /// Edits what a replica reads from its disk when it restarts.
    fn edit_recovery(&self, _found: &mut Recovery<MemLog>) {}

    /// Whether recovery truncates the records at a damaged one, although others follow, and continues with
    /// the records before it.
    fn cuts_damage(&self) -> bool {
        false
    }

    /// Runs one step of a replica, with the mutant's edits.
    fn step(&self, node: &mut MemNode, mut input: Input, effects: &mut Vec<Effect>) {
        let before = node.clone();
        self.edit_input(&before, &mut input);
        if let Input::Synced(count) = &mut input {
            // A lying disk has already reported these records as synced.
            *count = (*count).min(node.records_in_flight());
        }
        step(&Correct, node, input.clone(), effects);
        if self.disk_lies(node) {
            let records = node.records_in_flight();
            step(&Correct, node, Input::Synced(records), effects);
        }
        if let Input::Requests(requests) = &input
            && let [question] = &requests[..]
            && question.id == NO_REQUESTER
            && let [Effect::Reply { reply, .. }] = &mut effects[..]
        {
            replace_read_reply(self, node, &question.body, reply);
        }
        self.edit_effects(&input, node, effects);
        if let Some(store) = self.edit_store(&before, node) {
            *node = node.to_mem(store, SnapshotData::clone);
        }
    }

    /// Decides a session read. Calls [`katakv_core::session_read`], unless a mutant overrides it.
    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        katakv_core::session_read(log, applied, seen)
    }

    /// The fate of the entry `at`. Calls [`katakv_core::fate`], unless a mutant overrides it.
    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        katakv_core::fate(log, applied, at)
    }

    /// Reports whether the entry `at` has reached `level`. Calls [`katakv_core::level_status`], unless a
    /// mutant overrides it.
    fn level_status(&self, node: &MemNode, at: EntryId, level: AckLevel) -> Reply {
        katakv_core::level_status(node, at, level)
    }

    /// Answers a stale read. Calls [`katakv_core::stale_read`], unless a mutant overrides it.
    fn stale_read(&self, node: &MemNode, key: &Bytes) -> Reply {
        katakv_core::stale_read(node, key)
    }

    /// Whether `request` must wait for an overdue key to expire. Calls [`Node::awaits_expiry`], unless a
    /// mutant overrides it.
    fn awaits_expiry(&self, node: &MemNode, request: &RequestBody, arrived_ms: u64) -> bool {
        node.awaits_expiry(request, arrived_ms)
    }

    /// The write that removes the overdue keys of the `waiting` requests. Calls `Node::removal_for`, unless a
    /// mutant overrides it.
    fn removal_for(&self, node: &MemNode, waiting: &[RequestBody], now_ms: u64) -> Option<RequestBody> {
        node.removal_for(waiting, now_ms)
    }

    /// Whether the log shows that these keys have stayed absent. Calls [`Node::confirms`], unless a mutant
    /// overrides it.
    fn confirms(&self, node: &MemNode, absences: &Absences) -> bool {
        node.confirms(absences)
    }

    /// Begins to merge two session tokens. Only a mutant refuses.
    fn merge(&self, one: &Token, other: &Token) -> Option<Merge> {
        Some(Merge::new(one, other))
    }

    /// Whether a client that was told of a write at `higher` still has to find out what became of its earlier
    /// position `lower`. Within an epoch there is one log, so the higher position includes the lower one.
    fn leaves_in_doubt(&self, lower: EntryId, higher: EntryId) -> bool {
        !Token::new(lower, None).is_included_in(higher)
    }

    /// The request that the next replica gets, after one replica has refused `request` or stayed silent.
    fn fall_back(&self, request: RequestBody) -> RequestBody {
        request
    }

    /// Handles the reply to a client's read. Calls [`Read::receive`], unless a mutant overrides it.
    fn receive(&self, read: &mut Read, token: &mut Token, reply: &Reply) -> Next {
        read.receive(token, reply)
    }

    /// Adds an acknowledged write to a session token. Calls [`Token::record_write`], unless a mutant overrides it.
    fn record_write(&self, token: &mut Token, at: EntryId) {
        token.record_write(at);
    }

    /// Drops lost entries from a session token. Calls [`Token::forget`], unless a mutant overrides it.
    fn forget(&self, token: &mut Token, lost: &LostRange) {
        token.forget(lost);
    }

    /// Gives the router an election result. Calls [`Directory::hear`], unless a mutant overrides it.
    fn hear(&self, directory: &mut Directory, result: Elected) {
        directory.hear(result);
    }

    /// Corrects the router's guess of the leader. Calls [`Directory::correct`], unless a mutant overrides it.
    fn correct(&self, directory: &mut Directory, leader: Option<NodeId>) {
        directory.correct(leader);
    }
}

/// Replaces the `reply` of `step` to a read-only request by the answer of `mutation`.
/// `step` knows no mutants, so without this only the properties, which call `mutation` directly, would see a
/// mutant's wrong answer, and no client would.
fn replace_read_reply(
    mutation: &(impl Mutation + ?Sized),
    node: &MemNode,
    question: &RequestBody,
    reply: &mut Reply,
) {
    let applied = node.applied();
    match (question, reply) {
        (RequestBody::Read { key, seen }, reply) => {
            let answer = mutation.session_read(node.log(), applied, *seen);
            if answer != Correct.session_read(node.log(), applied, *seen) {
                *reply = match answer {
                    SessionRead::Answer => Reply::value(node.store(), key, applied),
                    SessionRead::NotCaughtUp => Refusal::NotCaughtUp { applied }.into(),
                    SessionRead::Lost(range) => Reply::Lost(range),
                };
            }
        }
        (_, Reply::Fate { at, fate, .. }) => *fate = mutation.fate(node.log(), applied, *at),
        (RequestBody::AwaitLevel { at, level }, reply) => *reply = mutation.level_status(node, *at, *level),
        _ => {}
    }
}

/// Rules alone are a mutation that changes nothing around the core.
impl<R: Rules + Send + Sync> Mutation for R {
    fn rules(&self) -> &dyn Rules {
        self
    }

    fn step(&self, node: &mut MemNode, input: Input, effects: &mut Vec<Effect>) {
        step(self.rules(), node, input, effects);
    }
}

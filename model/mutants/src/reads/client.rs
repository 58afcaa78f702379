//! Mistakes in the client's half of a session. Every replica behaves correctly.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::session::{Merge, Next, Read, Token};
use katakv_core::{EntryId, LostRange, Reply, RequestBody};

struct FallbackDropsToken;

pub(crate) const FALLBACK_DROPS_TOKEN: Mutant = Mutant {
    name: "fallback-drops-token",
    description: "when the client retries a read at another replica, it leaves its token out",
    source: "retry paths that build their request again",
    scope: "session-server",
    rules: &FallbackDropsToken,
    caught_by: CaughtBy::Properties(&["client reads its writes"]),
};

impl Mutation for FallbackDropsToken {
    fn fall_back(&self, mut request: RequestBody) -> RequestBody {
        if let RequestBody::Read { seen, .. } = &mut request {
            *seen = EntryId::ZERO;
        }
        request
    }
}

struct LostResetsSession;

pub(crate) const LOST_RESETS_SESSION: Mutant = Mutant {
    name: "lost-resets-session",
    description: "after the error LOST, the client empties its token, instead of removing only the lost write",
    source: "error handlers that open a new session",
    scope: "client-writes",
    rules: &LostResetsSession,
    caught_by: CaughtBy::Properties(&["monotonic reads", "client reads its writes"]),
};

impl Mutation for LostResetsSession {
    fn forget(&self, token: &mut Token, _: &LostRange) {
        *token = Token::default();
    }
}

struct LaterLeaderIsTrusted;

pub(crate) const LATER_LEADER_IS_TRUSTED: Mutant = Mutant {
    name: "later-leader-is-trusted",
    description: "the client assumes that an answer from a later leader includes its own write, which the failover may \
                  have dropped",
    source: "in Raft it does, because only committed writes are acknowledged",
    scope: "client-newest with client={reads=1,writes=[Leader]}",
    rules: &LaterLeaderIsTrusted,
    caught_by: CaughtBy::Properties(&["client reads its writes"]),
};

impl Mutation for LaterLeaderIsTrusted {
    fn receive(&self, read: &mut Read, token: &mut Token, reply: &Reply) -> Next {
        if let Reply::Value { at, .. } = reply
            && *read == Read::leader_first()
        {
            token.record_read(*at);
        }
        read.receive(token, reply)
    }
}

struct DeposedWriteUntracked;

pub(crate) const DEPOSED_WRITE_UNTRACKED: Mutant = Mutant {
    name: "deposed-write-untracked",
    description: "the client does not keep track of a write that a deposed leader has acknowledged, so it never asks \
                  whether that write survived",
    source: "tokens that only ever move forward",
    scope: "client-writes",
    rules: &DeposedWriteUntracked,
    caught_by: CaughtBy::Properties(&["client reads its writes"]),
};

impl Mutation for DeposedWriteUntracked {
    fn record_write(&self, token: &mut Token, at: EntryId) {
        if at.epoch >= token.newest.epoch {
            token.record_write(at);
        }
    }
}

struct MergeRefused;

pub(crate) const MERGE_REFUSED: Mutant = Mutant {
    name: "merge-refused",
    description: "a token holds only two positions, and when it needs a third, the second client gives up, instead of \
                  making room by asking a replica whether the oldest write has survived",
    source: "release 0.6.0",
    scope: "merge",
    rules: &MergeRefused,
    caught_by: CaughtBy::Properties(&["tokens always merge"]),
};

impl Mutation for MergeRefused {
    fn merge(&self, one: &Token, other: &Token) -> Option<Merge> {
        one.merge(other).map(|_| Merge::new(one, other))
    }
}

struct MergeDropsDoubt;

pub(crate) const MERGE_DROPS_DOUBT: Mutant = Mutant {
    name: "merge-drops-doubt",
    description: "a token holds only two positions, so to add a third, the second client drops the oldest without \
                  asking a replica whether that write has survived",
    source: "tokens of a bounded size",
    rules: &MergeDropsDoubt,
    ..MERGE_REFUSED
};

impl Mutation for MergeDropsDoubt {
    fn merge(&self, one: &Token, other: &Token) -> Option<Merge> {
        let kept = one.merge(other).unwrap_or(Token::new(one.newest, None));
        Some(Merge::new(&kept, other))
    }
}

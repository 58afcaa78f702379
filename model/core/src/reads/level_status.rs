//! Whether an acknowledged write has reached a higher level since.
//!
//! A client that was content with level `leader` may need more later, and ask over any connection. Only the
//! leader knows which disks have an entry. The answer is a pure function of the leader's state, so the leader
//! keeps nothing for the client.
//!
//! The question names an entry by epoch and index. After a failover, another entry may be at this index, and
//! its copies are not copies of the write. Then the answer is LOST. A deposed leader may answer as well: what
//! it knows to be committed is final.

use crate::reads::session::lost_range;
use crate::{AckLevel, EntryId, Fate, Log, Node, Outcome, Refusal, Reply, Store, fate};

/// Whether the entry `at` has reached `level`: `Written`, `NotYet`, `Lost`, or `NotLeader`.
pub fn level_status<L: Log, S: Store>(node: &Node<L, S>, at: EntryId, level: AckLevel) -> Reply {
    let Some(levels) = node.levels() else {
        let leader = node.leader();
        return Refusal::NotLeader { leader }.into();
    };
    let log = node.log();
    if fate(log, node.committed(), at) == Fate::Truncated {
        return Reply::Lost(lost_range(log, at));
    }
    if !node.holds(at) {
        return Reply::NotYet { at, copies: 0 };
    }
    let copies = levels.durable_copy_count(at.index);
    if at.index <= levels.reached_to(level) {
        Reply::Written {
            at,
            copies,
            outcome: Outcome::Done,
        }
    } else {
        Reply::NotYet { at, copies }
    }
}

//! What a transition adds to the client history of the key, in scopes with linearizable reads.

use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::entry_at;
use crate::world::client::SESSION_READ_ID_BASE;
use crate::world::client_history::{ClientHistory, LINEARIZABLE_READ_ID_BASE};
use katakv_core::{AckLevel, Effect, EntryId, Op, Reply};
use std::collections::BTreeSet;

impl Cluster {
    /// Adds the operations that the step begins or ends to the client history. `next.history` must already
    /// contain the step's new writes.
    pub(super) fn record_client_history(
        &self,
        before: &State,
        next: &mut State,
        action: &Action,
        effects: &[Effect],
    ) {
        if next.history.client_history.is_none() {
            return;
        }
        let writes = next.history.levels.len() as u8;
        let changes_key = |write: &u8| self.op(*write, 0).key() == self.key();
        for write in (before.history.levels.len() as u8..writes).filter(changes_key) {
            client_history(next).write_begins(write, matches!(self.op(write, 0), Op::Delete { .. }));
        }
        let sent = |state: &State| state.client().map(|client| client.sent_linearizable_reads);
        match action {
            Action::ClientRequest { .. } if sent(next) > sent(before) => client_history(next).read_begins(),
            Action::Read { .. } => client_history(next).read_begins(),
            Action::Expire { .. } => client_history(next).expiry_begins(before.history.expiries),
            _ => {}
        }
        let mut answered = BTreeSet::new();
        for effect in effects {
            let Effect::Reply { request, reply } = effect else {
                continue;
            };
            match reply {
                Reply::Written { outcome, .. } if request.0 < writes.into() && outcome.is_done() => {
                    let write = request.0 as u8;
                    // A retry is acknowledged again, but only the first acknowledgement ends the write.
                    let is_first =
                        answered.insert(write) && before.history.acks.iter().all(|ack| ack.write != write);
                    if is_first
                        && changes_key(&write)
                        && next.history.levels[usize::from(write)] != AckLevel::Leader
                    {
                        client_history(next).write_ends(write);
                    }
                }
                Reply::Value { value, version, .. }
                    if (LINEARIZABLE_READ_ID_BASE..SESSION_READ_ID_BASE).contains(&request.0) =>
                {
                    let write = match (0..writes).all(|write| self.is_put_or_delete(write)) {
                        true => value.as_ref().and_then(|value| self.write_with_value(value)),
                        false => version.and_then(|version| self.write_in_entry(next, action, version)),
                    };
                    client_history(next).read_ends(request.0, write);
                }
                _ => {}
            }
        }
    }

    /// The number of the write in the entry `at`, according to the log of the replica at which `action`
    /// happens.
    fn write_in_entry(&self, state: &State, action: &Action, at: EntryId) -> Option<u8> {
        let entry = entry_at(state, state.replica(action.node()).node().log(), at.index)?;
        let mut writes = 0..state.history.levels.len() as u8;
        writes.find(|write| entry.payload.ops().iter().any(|op| self.is_op_of(op, *write)))
    }
}

fn client_history(state: &mut State) -> &mut ClientHistory {
    let client_history = state.history_mut().client_history.as_mut();
    client_history.expect("a scope with reads has a client history")
}

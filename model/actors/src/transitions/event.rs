//! Turns an action that is neither a message nor a timer into an event for a replica.

use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::cluster::{Cluster, OTHER_KEY};
use crate::transitions::idempotent::FIRST_REGISTRATION;
use crate::world::client_history::LINEARIZABLE_READ_ID_BASE;
use crate::world::replica::Event;
use katakv_core::{Condition, Input, Log, Op, Request, RequestBody, RequestId, Transaction};

impl Cluster {
    /// What happens to the replica at which `action` happens.
    pub(crate) fn event(&self, state: &State, action: &Action) -> Event {
        let node = action.node();
        let input = match action {
            Action::Crash { keep, store, .. } => {
                let keep = *keep;
                let store = *store;
                return Event::Crash { keep, store };
            }
            Action::Lose { loss, .. } => {
                let loss = *loss;
                let rebuild_id = u64::from(state.history.losses) + 1;
                return Event::Loss { loss, rebuild_id };
            }
            Action::Tick { .. } => return Event::Tick,
            Action::Transfer { to, .. } => Input::Transfer { to: Some(*to) },
            Action::Ask { input, .. } => input.clone().into(),
            Action::StepDown { .. } => Input::StepDown,
            Action::NoOp { input, .. } => input.clone(),
            // Pass the end of the log: the core drops only the entries that are applied.
            Action::Compact { .. } => Input::Compact {
                to: state.replica(node).node().log().last().index,
            },
            Action::Expire { .. } => Input::Clock {
                now_ms: state.replica(node).clock_ms(),
            },
            _ => Input::Requests(self.requests(state, action)),
        };
        Event::Input(input)
    }

    /// The requests that reach a leader together. A write's request id is the write's number.
    fn requests(&self, state: &State, action: &Action) -> Vec<Request> {
        let history = &state.history;
        let next = state.history.levels.len() as u8;
        let clock_ms = state.replica(action.node()).clock_ms();
        let request = |id: u64, body| Request {
            id: RequestId(id),
            body,
        };
        match action {
            Action::Write { level, count, .. } => {
                let write = |write| RequestBody::Write {
                    op: self.op(write, clock_ms),
                    level: *level,
                };
                let writes = next..next + count;
                writes
                    .map(|number| request(number.into(), write(number)))
                    .collect()
            }
            Action::Transact { level, expects, .. } => {
                let other = Op::Put {
                    key: OTHER_KEY.into(),
                    value: self.value(next).clone(),
                };
                let transaction = Transaction {
                    conditions: vec![Condition {
                        key: self.key().clone(),
                        version: *expects,
                    }],
                    ops: vec![self.op(next, clock_ms), other],
                };
                let level = *level;
                vec![request(next.into(), RequestBody::Transact { transaction, level })]
            }
            Action::Read { .. } => {
                let reads = history.client_history.as_ref().map_or(0, |it| it.reads);
                let key = self.key().clone();
                vec![request(
                    LINEARIZABLE_READ_ID_BASE + u64::from(reads),
                    RequestBody::LinearizableRead { key },
                )]
            }
            Action::Register { .. } => {
                let registrations = u64::from(history.idempotent_writes.registrations);
                vec![request(FIRST_REGISTRATION + registrations, RequestBody::Register)]
            }
            // A retry has the same id as the first attempt.
            Action::Idempotent { write, .. } => {
                let body = self.idempotent_write(history, action, clock_ms);
                vec![request((*write).into(), body)]
            }
            _ => unreachable!("{action} is no request"),
        }
    }
}

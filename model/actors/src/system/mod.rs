//! The system: a scope and the rules that it runs under. Properties judge its states and steps, and
//! [`transitions`](crate::transitions) says which steps there are.
//!
//! | file | what it holds |
//! |---|---|
//! | `action` | the actions |
//! | `step` | a transition, and how properties and witnesses see it |
//! | `step_cache`, `property_cache` | steps of single replicas, each computed once; where every property is known to hold |
//! | `observed` | what a search has seen so far, and how it watches |

pub(crate) mod action;
pub mod observed;
pub(crate) mod property_cache;
pub mod step;
pub(crate) mod step_cache;

use crate::world::client::{CLIENT, Client, FIRST_READ, SECOND_CLIENT, SECOND_CLIENTS_READS, Workload};
use crate::world::history::READERS;
use crate::world::network::{Msg, NetworkKind};
use crate::world::nodes::MEMBERS;
use crate::world::replica::DynRules;
use crate::world::scope::Scope;
use crate::world::start::Starts;
use crate::world::state::State;
use katakv_core::{Bytes, NodeId, Op, Reply, RequestId};
use observed::{Observed, Watcher};
use property_cache::PropertyCache;
use step_cache::StepCache;

/// A second key, which some writes change besides the first one or instead of it.
pub(crate) const OTHER_KEY: &str = "other";

/// A scope with the rules that it runs under.
pub struct System {
    /// The bounds.
    pub scope: Scope,
    /// The decisions of the protocol.
    pub rules: &'static DynRules,
    /// What the search has seen so far.
    pub observed: Observed,
    /// The witnesses that a search looks for, as bits. Looking for all of them would take a quarter of its
    /// time.
    pub(crate) wanted_witnesses: u128,
    /// The same for what the properties are about.
    pub(crate) possible_subjects: u128,
    /// Whether each step is checked against the proved protocol.
    pub checks_refinement: bool,
    pub(crate) starts: Starts,
    /// Whether nodes are like those of 0.3.0, whatever the rules say: they refuse no late message, and know of no founders.
    /// A rollback also ends as early as in the model of that release.
    pub(crate) has_former_nodes: bool,
    /// Whether a replaced, empty disk may restart while another disk is lost, as in the models up to 0.6.0.
    /// Those models also let a merge of three epochs fail.
    pub(crate) has_former_crashes: bool,
    /// Whether a duplicating network also repeats a client's write, as in the models up to 0.7.0.
    pub repeats_writes: bool,
    /// Whether the setup steps before the initial state may deliver messages that change nothing. See
    /// [`System::with_drained_start`].
    pub(crate) has_drained_start: bool,
    pub(crate) step_cache: StepCache,
    pub(crate) property_cache: PropertyCache,
    /// Each watcher sees every step of a search.
    pub watchers: Vec<Box<dyn Watcher>>,
    /// The steps after which a search begins. Every path that it reports begins with them.
    pub prefix: Vec<action::Action>,
    pub(crate) key: Bytes,
    pub(crate) values: Vec<Bytes>,
}

impl System {
    /// The same system, in which each step must refine the proved protocol. `check` searches such systems. Mutants are
    /// searched without it: it would catch many of them first, and no longer show which guarantee they break.
    pub fn with_refinement(self) -> System {
        System {
            checks_refinement: true,
            step_cache: StepCache::default(),
            ..self
        }
    }

    /// Makes the setup steps before the initial state also deliver messages that have no effect, unless the
    /// scope skips such deliveries. The released test vectors start from the resulting state.
    pub fn with_drained_start(self) -> System {
        System {
            has_drained_start: true,
            ..self
        }
    }

    /// The actions of the proved protocol that its steps have been so far.
    pub fn refined_actions(&self) -> Vec<&'static str> {
        self.observed.actions()
    }

    /// Shows a state to the watchers, which have a user's own properties and constraints. Returns whether a search enters it.
    pub fn judge(&self, state: &mut State, arrival: step::Arrival<'_>) -> bool {
        self.watchers
            .iter()
            .all(|watcher| watcher.admits(self, state, arrival))
    }

    /// Shows the watchers the state in which a search begins.
    pub(crate) fn judge_origin(&self, state: &mut State, arrival: step::Arrival<'_>) {
        for watcher in &self.watchers {
            watcher.begins(self, state, arrival);
        }
    }

    /// The key that every scope writes.
    pub fn key(&self) -> &Bytes {
        &self.key
    }

    /// The value of a write.
    pub fn value(&self, write: u8) -> &Bytes {
        &self.values[usize::from(write)]
    }

    /// The write whose value this is.
    pub(crate) fn write_of(&self, value: &Bytes) -> Option<u8> {
        let place = self.values.iter().position(|other| other == value);
        place.map(|place| place as u8)
    }

    /// What a write changes, at a leader whose clock shows `since_ms`.
    pub(crate) fn op(&self, write: u8, since_ms: u64) -> Op {
        // The client actor's later writes change another key. So its reads show what became of the first one.
        let key = match self.scope.client {
            Some(_) if self.scope.late_writes().contains(&write.into()) => self.key.clone(),
            Some(_) if write > self.scope.first_client_write() => Bytes::from(OTHER_KEY),
            _ => self.key.clone(),
        };
        let value = self.value(write).clone();
        if self.scope.increments {
            // The value shows which writes there were, and in which order.
            return match write % 2 {
                0 => Op::Increment { key, by: 1 << write },
                _ => Op::Extend { key, value },
            };
        }
        match self.scope.ttl {
            _ if self.scope.deletes && write % 2 == 1 => Op::Delete { key },
            Some(ttl) => Op::PutWithTtl {
                key,
                value,
                ttl_ms: u64::from(ttl),
                since_ms,
            },
            None => Op::Put { key, value },
        }
    }

    /// Whether a write has no result, and leaves nothing of the key's previous value.
    pub(crate) fn is_put_or_delete(&self, write: u8) -> bool {
        matches!(
            self.op(write, 0),
            Op::Put { .. } | Op::PutWithTtl { .. } | Op::Delete { .. }
        )
    }

    /// Whether `op` is what a write changes, by whatever clock.
    pub(crate) fn is_op_of(&self, op: &Op, write: u8) -> bool {
        *op == self.op(write, op.since_ms().unwrap_or(0))
    }

    /// What a client sends, and to whom, at a [`ClientRequest`](action::Action::ClientRequest) with this node.
    pub(crate) fn client_sends(&self, client: &mut Client, node: NodeId) -> Vec<(NodeId, Msg)> {
        let workload = self.workload();
        match node {
            CLIENT => client.hand_over().map(|token| (SECOND_CLIENT, token)).collect(),
            SECOND_CLIENT => {
                let read = Msg::Request(client.next_session_read(&workload, SECOND_CLIENTS_READS));
                let replicas = MEMBERS.into_iter().chain(self.scope.newcomers());
                replicas.map(|replica| (replica, read.clone())).collect()
            }
            replica => {
                let request = client.next_request(&workload, |write| self.op(write, 0));
                vec![(replica, Msg::Request(request))]
            }
        }
    }

    /// The client actor takes a reply. If that ends an operation, returns what the application gets.
    pub fn give_reply(&self, client: &mut Client, request: RequestId, reply: &Reply) -> Option<Reply> {
        let workload = self.workload();
        client.receive(&workload, request, reply, &self.op(workload.first_write, 0))
    }

    /// What the client actors do. The scope must have a client.
    pub(crate) fn workload(&self) -> Workload<'_> {
        Workload {
            rules: self.rules,
            script: self.scope.client.expect("a client has a script"),
            first_write: self.scope.first_client_write(),
            key: &self.key,
            linearizable_reads: if self.scope.has_writing_client() {
                self.scope.reads
            } else {
                0
            },
            has_router: self.scope.router.is_some(),
            has_former_merges: self.has_former_crashes,
        }
    }

    /// Whether a delivery without effect is left out. On an ordered network it makes room for the next
    /// message.
    pub(crate) fn skips_no_op_deliveries(&self) -> bool {
        self.scope.skip_no_op_deliveries && self.scope.network != NetworkKind::Ordered
    }

    /// The client actor that has sent the request, if one has. The first sends reads, and the writes if it has any.
    pub fn sender_of(&self, request: RequestId) -> Option<NodeId> {
        let script = self.scope.client.as_ref()?;
        let is_read = |first: u64| (first..=first + u64::from(script.reads)).contains(&request.0);
        let is_linearizable =
            (READERS..READERS + u64::from(self.workload().linearizable_reads)).contains(&request.0);
        let first_write = u64::from(self.scope.first_client_write());
        let is_write = (first_write..first_write + script.writes.len() as u64).contains(&request.0);
        if is_write || is_linearizable || is_read(FIRST_READ) {
            return Some(CLIENT);
        }
        is_read(SECOND_CLIENTS_READS).then_some(SECOND_CLIENT)
    }
}

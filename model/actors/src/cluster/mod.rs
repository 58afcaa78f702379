//! The cluster: a scope and the rules that it runs under. Properties check its states and steps, and
//! [`transitions`](crate::transitions) says which steps there are.
//!
//! | file | what it holds |
//! |---|---|
//! | `state` | one state of everything, and the digest that identifies it |
//! | `action` | the actions |
//! | `step` | a transition, and how properties and witnesses see it |
//! | `property_cache` | the states in which every cached property is known to hold |
//! | `listed` | which properties Stateright sees by name |
//! | `observed` | what a search has seen so far, and the hooks that watch it |
//! | `additions` | what a user of the library adds: properties and a history |

pub(crate) mod action;
pub(crate) mod additions;
pub mod listed;
pub mod observed;
pub(crate) mod property_cache;
pub(crate) mod state;
pub mod step;

use crate::actors::{Actors, ReplicaActor};
use crate::world::client::{Client, Workload};
use crate::world::network::NetworkKind;
use crate::world::replica::DynRules;
use crate::world::scope::Scope;
use crate::world::start::Starts;
use additions::Additions;
use katakv_core::{Bytes, Op, Reply, RequestId};
use katakv_model_proof::refinement;
use listed::Listed;
use observed::{Observed, Watcher};
use property_cache::PropertyCache;
use state::State;
use std::sync::OnceLock;

/// A second key, which some writes change besides the first one or instead of it.
pub(crate) const OTHER_KEY: &str = "other";

/// A scope with the rules that it runs under.
pub struct Cluster {
    /// The bounds. Other parts are derived from them, so make another cluster for other bounds.
    pub scope: Scope,
    /// The decisions of the protocol.
    pub rules: &'static DynRules,
    /// What the search has seen so far.
    pub observed: Observed,
    /// The witnesses that a search looks for, as bits. Looking for all of them would take a quarter of its
    /// time.
    pub(crate) wanted_witnesses: u128,
    /// The subjects of properties that can occur in the scope, as bits. A search looks only for these.
    pub(crate) possible_subjects: u128,
    /// Whether each step is checked against the proved protocol.
    pub(crate) checks_refinement: bool,
    /// How the model differs from the current one, if it imitates an earlier release.
    pub release: Release,
    /// What a user of the library has added.
    pub additions: Additions,
    /// Created at the first step, when the settings are final.
    pub(crate) actors: OnceLock<Actors>,
    pub(crate) listed: OnceLock<Listed>,
    pub(crate) property_cache: PropertyCache,
    /// Each watcher sees every step of a search.
    pub watchers: Vec<Box<dyn Watcher>>,
    /// The steps after which a search begins. Every path that it reports begins with them.
    pub prefix: Vec<action::Action>,
    pub(crate) key: Bytes,
    pub(crate) values: Vec<Bytes>,
}

/// The behaviour of an earlier release's model, in which its stored traces and vectors are possible.
#[derive(Clone, Copy, Default)]
pub struct Release {
    pub(crate) starts: Starts,
    /// Whether nodes behave as in 0.3.0, whatever the rules say: they refuse no late message, and know no
    /// bootstrap members. A rollback also ends as early as in the model of that release.
    pub(crate) has_former_nodes: bool,
    /// Whether a replaced, empty disk may restart while another disk is lost, as in the models up to 0.6.0.
    /// Those models also let a merge of three epochs fail.
    pub(crate) has_former_crashes: bool,
    /// Whether a duplicating network also repeats a client's write, as in the models up to 0.7.0.
    pub repeats_writes: bool,
    /// Whether the setup steps before the initial state may deliver messages that change nothing. See
    /// [`Cluster::with_drained_start`].
    pub(crate) has_drained_start: bool,
}

impl Cluster {
    /// The replicas, clients and router of the scope.
    pub fn actors(&self) -> &Actors {
        self.actors.get_or_init(|| {
            let replica = ReplicaActor::new(
                self.scope,
                self.rules,
                self.release.starts,
                self.checks_refinement,
            );
            let workload = self.scope.client.map(|script| Workload {
                rules: self.rules,
                script,
                first_write: self.scope.first_client_write(),
                key: self.key.clone(),
                ops: (0..self.values.len())
                    .map(|write| self.op(write as u8, 0))
                    .collect(),
                linearizable_reads: self.scope.linearizable_reads_of_client(),
                has_router: self.scope.router.is_some(),
                has_former_merges: self.release.has_former_crashes,
            });
            Actors::new(replica, workload)
        })
    }

    /// Makes each step of the cluster refine the proved protocol, as `check` does. Mutants are searched
    /// without this check: it would catch many of them first, and hide which guarantee they break.
    pub fn with_refinement(self) -> Cluster {
        self.with_refinement_if(true)
    }

    /// The same cluster, with or without the check against the proved protocol.
    pub fn with_refinement_if(self, checks_refinement: bool) -> Cluster {
        Cluster {
            checks_refinement,
            actors: OnceLock::new(),
            ..self
        }
    }

    /// Whether each step is checked against the proved protocol.
    pub fn checks_refinement(&self) -> bool {
        self.checks_refinement
    }

    /// Makes the setup steps before the initial state also deliver messages that have no effect, unless the
    /// scope skips such deliveries. The released test vectors start from the resulting state.
    pub fn with_drained_start(mut self) -> Cluster {
        self.release.has_drained_start = true;
        self
    }

    /// The actions of the proved protocol to which the cluster's steps have been mapped so far.
    pub fn refined_actions(&self) -> Vec<&'static str> {
        let refinement = self.actors().replica.refinement.as_ref();
        refinement.map(|it| it.actions()).unwrap_or_default()
    }

    /// Whether the search has fully checked `property`. This is false only for refinement, after a step that
    /// the proof does not cover.
    pub fn vouches_for(&self, property: &str) -> bool {
        let refinement = self.actors().replica.refinement.as_ref();
        property != refinement::NAME || !refinement.is_some_and(|it| it.has_unchecked_step())
    }

    /// Shows a state to the watchers, which check a user's own properties and constraints. Returns whether a
    /// search enters the state.
    pub fn check_state(&self, state: &mut State, arrival: step::Arrival<'_>) -> bool {
        self.watchers
            .iter()
            .all(|watcher| watcher.admits(self, state, arrival))
    }

    /// Shows the watchers the state in which a search begins.
    pub(crate) fn check_start_state(&self, state: &mut State, arrival: step::Arrival<'_>) {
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
    pub(crate) fn write_with_value(&self, value: &Bytes) -> Option<u8> {
        let place = self.values.iter().position(|other| other == value);
        place.map(|place| place as u8)
    }

    /// The operation of a write, at a leader whose clock shows `since_ms`.
    pub(crate) fn op(&self, write: u8, since_ms: u64) -> Op {
        // The client actor's later writes change another key. So its reads show what became of the first one.
        let key = match self.scope.client {
            Some(_) if self.scope.late_writes().contains(&write.into()) => self.key.clone(),
            Some(_) if write > self.scope.first_client_write() => Bytes::from(OTHER_KEY),
            _ => self.key.clone(),
        };
        let value = self.value(write).clone();
        if self.scope.increments {
            // Choose the operations so that the resulting value shows which writes were applied, and in which
            // order.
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

    /// Whether `op` is the operation of `write`, whatever the leader's clock showed.
    pub(crate) fn is_op_of(&self, op: &Op, write: u8) -> bool {
        *op == self.op(write, op.since_ms().unwrap_or(0))
    }

    /// Gives a reply to the client actor. If that ends an operation, returns what the application gets.
    pub fn give_reply(&self, client: &mut Client, request: RequestId, reply: &Reply) -> Option<Reply> {
        client.receive(self.workload(), request, reply)
    }

    /// What the client actors do. The scope must have a client.
    pub(crate) fn workload(&self) -> &Workload {
        self.actors().workload.as_ref().expect("the scope has a client")
    }

    /// Whether a search skips deliveries that have no effect. It never does on an ordered network, where such
    /// a delivery makes room for the next message.
    pub(crate) fn skips_no_op_deliveries(&self) -> bool {
        self.scope.skip_no_op_deliveries && self.scope.network != NetworkKind::Ordered
    }
}

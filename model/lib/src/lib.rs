//! The model of KataKV: three replicas of one partition, their disks, a network and clients. Searches check
//! every state.
//!
//! The replicas run `katakv_core::step`, the same function that the server runs. The model is everything
//! around it. A [`Scope`] bounds the world, a [`System`] is a scope with the rules of the protocol, and a
//! search visits every [`State`]. Users take all of this from `katakv-model`, which has an example.
//!
//! | folder | what it holds |
//! |---|---|
//! | [`world`] | replicas, disks, the network, clients, the router, and the ledger |
//! | [`transitions`] | what can happen next, and which state it leads to |
//! | [`actors`] | replicas, clients and the router as Stateright actors |
//! | [`properties`] | what must hold in every state, and the witnesses: what must happen somewhere |
//! | [`scopes`] | the bounded worlds that are searched |
//! | [`mutants`] | deliberately wrong protocols, each of which a property must catch |
//! | [`search`] | exhaustive search, shortest paths, random walks, recoverability, coverage |
//! | [`proof`] | the proof for every size, and the check that each step refines it |
//! | [`trace`] | paths through a scope, as JSON and as sentences |
//! | [`diagram`], [`report`], [`show`] | pictures, the page of a run, tables, Stateright's Explorer |
//! | [`process`] | Ctrl-C, memory figures, output to the terminal |
//!
//! Replicas keep their names along a [`Trace`]. States that differ only in those names share a digest and
//! count once.

pub mod actors;
pub mod diagram;
pub mod mutants;
pub mod process;
pub mod proof;
pub mod properties;
pub mod report;
pub mod scopes;
pub mod search;
pub mod show;
pub mod trace;
pub mod transitions;
pub mod world;

pub use search::random_walks::Walks;
pub use trace::{ReplayError, Trace};
pub use transitions::action::{Action, Expects, Loss, StoreAfterCrash};
pub use transitions::perform::Transition;
pub use transitions::step_cache::ReplicaStep;
pub use transitions::system::{MEMBERS, NEWCOMER, System};
pub use world::client::{CLIENT, Client, Script};
pub use world::disk::Disk;
pub use world::history::History;
pub use world::ledger::{Ack, IdempotentWrites, Ledger};
pub use world::network::{Envelope, Msg, Network, NetworkKind};
pub use world::renaming::Renaming;
pub use world::replica::{DynRules, Event, Replica, first_start_id};
pub use world::router::Router;
pub use world::scope::{Disks, Scope, Stage, Start, Stop};
pub use world::scope_set::ScopeSet;
pub use world::state::State;

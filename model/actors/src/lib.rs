//! The model of KataKV: three replicas of one partition, their disks, a network and clients.
//!
//! The replicas run `katakv_core::step`, the same function that the server runs. The model is everything
//! around it. A [`Scope`] bounds the world, a [`Cluster`] is a scope with the rules of the protocol, and a
//! search visits every [`State`]. Users take all of this from `katakv-model`, which has an example.
//!
//! Each module imports only those above it in this table.
//!
//! | module | what it holds |
//! |---|---|
//! | [`world`] | replicas, disks, the network, clients, the router, and the history |
//! | [`actors`] | replicas, clients and the router as Stateright actors |
//! | [`cluster`] | a scope with its rules; states, actions and steps |
//! | [`properties`] | what must hold in every state, and the witnesses: what must happen somewhere |
//! | [`transitions`] | what can happen next, and which state it leads to |
//! | [`model`] | the cluster as a Stateright `Model` |
//! | [`scopes`] | the bounded worlds that are searched |
//! | `releases` | the models of earlier releases, for their stored traces |
//! | [`words`] | states, steps and messages in words |
//!
//! States that differ only in the ids of the replicas share a digest, so a search counts them once. Along a
//! path, each replica keeps its id.

pub mod actors;
pub mod cluster;
pub mod model;
pub mod properties;
mod releases;
pub mod scopes;
pub mod transitions;
pub mod words;
pub mod world;

pub use cluster::Cluster;
pub use cluster::action::{Action, ControlInput};
pub use cluster::additions::Reduction;
pub use cluster::state::State;
pub use cluster::step::{Step, Transition};
pub use world::client::{CLIENT, Client, SECOND_CLIENT, Script};
pub use world::client_history::ClientHistory;
pub use world::disk::Disk;
pub use world::history::{Ack, Expects, History, IdempotentWrites};
pub use world::losses::{Loss, StoreAfterCrash};
pub use world::mutation::{MemNode, Mutation};
pub use world::network::{Envelope, Msg, Network, NetworkKind};
pub use world::nodes::{JOINING, MEMBERS};
pub use world::renaming::Renaming;
pub use world::replica::{DynRules, Event, Replica};
pub use world::router::Router;
pub use world::scope::{Disks, Scope, Stage, Start, Stop};
pub use world::scope_set::ScopeSet;
pub use world::start::first_start_id;

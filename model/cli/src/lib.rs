//! The model checker of KataKV as a library. A [`Scope`] bounds a world of three replicas, their disks, a network and clients.
//! [`model()`] runs a scope under the rules of a protocol, as a [`Cluster`], which is a Stateright `Model`.
//! `specs/library.md` has an example.
//!
//! The program and the Explorer's single file also share two modules: [`expression`] compiles a condition in CEL, and
//! [`question`] searches for a state that meets it.

#[cfg(not(target_family = "wasm"))]
mod explore;
pub mod expression;
mod model;
pub mod question;

#[cfg(not(target_family = "wasm"))]
pub use explore::explore;
pub use katakv_model_actors::{
    Ack, Action, CLIENT, Client, Cluster, Disks, Envelope, History, Msg, Network, NetworkKind, Reduction,
    Replica, Scope, Start, State, Step, scopes,
};
pub use model::model;

#[cfg(doctest)]
#[doc = include_str!("../../../specs/library.md")]
struct Manual;

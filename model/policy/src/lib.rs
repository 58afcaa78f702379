//! The rules that a server follows around the protocol.
//!
//! Like `katakv-core`, this crate is pure: the server gathers facts, calls these functions, and executes their answers.
//! `katakv_core::step` reaches none of them.
//!
//! | module | what it decides |
//! |---|---|
//! | [`replica`] | whether a replica with a fault may serve, and when it hands its leadership over |
//! | [`connection`] | what a Redis connection may read |
//! | [`health`], [`clocks`] | when a node is too sick to lead, and which time counts if clocks disagree |
//! | [`delays`] | how long the timeouts are while disks or links are slow |
//! | [`takeover`] | whether the other replicas can do without one of them |
//! | [`bootstrap`] | how new nodes agree on one bootstrap |
//! | [`data_dir`] | whether a node may start from its directory |
//! | [`incarnation`] | which late messages of a node's earlier start are dropped |
//! | [`faults`] | which faults a partition survives |
//! | [`node_list`], [`upgrade`] | which nodes a cluster has, and which wire version they use |
//! | [`web`] | which HTTP requests may come from a foreign web page |
//!
//! `katakv-model-policy` checks the first two exhaustively. Each of them is a trait whose default methods are the correct
//! rules, so that a mutant overrides one method. [`katakv_core::Correct`] overrides none.

pub mod bootstrap;
pub mod clocks;
pub mod connection;
pub mod data_dir;
pub mod delays;
pub mod faults;
pub mod health;
pub mod incarnation;
pub mod node_list;
pub mod replica;
pub mod takeover;
pub mod upgrade;
pub mod web;

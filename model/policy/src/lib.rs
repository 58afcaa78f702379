//! The rules that decide who serves, and what a connection may see.
//!
//! Like `katakv-core`, this crate is pure: the server gathers facts, calls these functions, and executes their answers.
//! `katakv-model-policy` checks the same functions exhaustively. Each set of rules is a trait whose default methods are
//! the correct rules, so that a mutant overrides one method. [`katakv_core::Sound`] overrides none.
//!
//! No path of this crate is stable.

pub mod connection;
pub mod replica;

//! The safety proof for any number of nodes, and the refinement check that ties it to the code.
//!
//! `protocol.txt` is an abstract protocol. z3 proves its *promises*, which are the safety properties. The
//! refinement check compares each step of a replica with its actions. Both read the same text.
//!
//! | file | what it holds |
//! |---|---|
//! | `protocol.txt` | the state, the actions and the promises |
//! | `invariants.txt` | why the promises hold |
//! | `syntax.rs`, `parse.rs` | their language |
//! | `smt.rs`, `z3.rs`, `prove.rs` | the SMT queries, the solver that answers them, and the result |
//! | `counterexample.rs` | a small state in which a wrong protocol breaks an invariant |
//! | [`threads`] | runs work in parallel |
//! | [`refinement`] | a step of a replica as actions of the protocol |

mod counterexample;
mod parse;
mod prove;
pub mod refinement;
mod smt;
mod syntax;
pub mod threads;
mod z3;

pub use counterexample::Counterexample;
pub use prove::{Obligations, Proof, WrongProtocol, cases, prove, script, wrong_protocols};
pub use z3::{ProofError, is_installed, is_there_for_tests};

use std::sync::LazyLock;

/// The abstract protocol, and its invariants.
pub const TEXT: &str = concat!(include_str!("protocol.txt"), "\n", include_str!("invariants.txt"));

static PROTOCOL: LazyLock<syntax::Protocol> =
    LazyLock::new(|| parse::parse(TEXT).expect("the protocol is well formed"));

/// An alias of [`TEXT`], which includes the moves.
pub const MOVES_TEXT: &str = TEXT;

//! The model checker of KataKV. A [`Scope`] bounds a world of three replicas, their disks, a network and clients. A
//! [`System`] is a scope with the rules of the protocol, and a search visits every [`State`]:
//!
//! ```
//! use katakv_core::Sound;
//! use katakv_model::{System, scopes, search::check};
//!
//! let tiny = scopes::find("tiny").unwrap();
//! let report = check::exhaust(System::new(tiny, &Sound), 1, |_| {});
//! assert!(report.passes());
//! ```
//!
//! The same system also runs as Stateright actors: [`actors`]. `check::exhaust(Actors::new(system), ..)`
//! searches them.
//!
//! This crate has the program, and the expressions of [`search::question`]. Everything else comes from
//! [`katakv_model_lib`], so that the conformance suite is built without them.

#[doc(inline)]
pub use katakv_model_lib::*;

/// Searches: exhaustive ones, shortest paths, random walks, recoverability, coverage, and a user's own question.
pub mod search {
    #[doc(inline)]
    pub use katakv_model_lib::search::*;

    pub mod question;
}

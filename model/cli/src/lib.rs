//! The questions that a user asks `katakv-model`, the model checker of KataKV: [`expression`] compiles a condition in CEL, and
//! [`question`] searches for a state that meets it. The program and the Explorer's single file share them.
//!
//! The model itself is in `katakv_model_actors`, and its searches are in `katakv_model_search`. A `Scope` bounds a world of
//! three replicas, their disks, a network and clients. A `System` is a scope with the rules of the protocol, and a search
//! visits every state of it:
//!
//! ```
//! use katakv_core::Sound;
//! use katakv_model_actors::{System, scopes};
//! use katakv_model_search::check;
//!
//! let tiny = scopes::find("tiny").unwrap();
//! let report = check::exhaust(System::new(tiny, &Sound), 1, |_| {});
//! assert!(report.passes());
//! ```

pub mod expression;
pub mod question;

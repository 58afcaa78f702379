//! The long tests of the suite: each wrong node and each correct design in turn.

#![allow(clippy::unwrap_used)]

mod designs;
mod example;
mod members;
mod offers;
mod searches;
#[path = "../../src/tests/support.rs"]
mod support;

use katakv_blackbox::{Cases, Program, Stage, guarantees};

//! Nodes that must pass take a sample of the cases. With `KATAKV_SUITE=whole` they take all, for some minutes.

mod adapter;
mod broken;
mod checking;
mod documents;
mod example;
mod support;

use crate::{Cases, Failure, Program, Stage};
use std::time::Duration;
pub use support::*;

fn failure(stage: Stage, program: &Program) -> Failure {
    cases(stage).test(program, || {}).unwrap().expect("it fails")
}

//! Every search here has a seed and a number of steps, so it takes the same steps on every machine.

mod broken;
mod checking;
mod clauses;
mod designs;
mod findings;
mod limits;
mod members;
mod nondeterminism;
mod offers;
mod scenarios;
mod world;

use super::Plan;
use crate::Program;
use crate::tests::*;
use serde_json::{Map, Value, json};
use std::time::Duration;

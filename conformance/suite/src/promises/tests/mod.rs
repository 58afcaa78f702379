//! Every search here has a seed and a number of steps, so it takes the same steps on every machine.

mod broken;
mod clauses;
mod designs;
mod findings;
mod judging;
mod limits;
mod members;
mod nondeterminism;
mod offers;
mod scenarios;
mod world;

use super::{Plan, Verdict};
use crate::Program;
use crate::tests::{example, script, variants};
use katakv_model_search::shard::Shard;
use serde_json::{Map, Value, json};
use std::time::Duration;

fn plan(seed: u64, steps: usize) -> Plan {
    Plan {
        seed,
        shard: Shard::first(1),
        time: Duration::MAX,
        steps,
        without: Vec::new(),
        offers: Map::new(),
        limits: Map::new(),
        keeps_going: false,
        output: None,
    }
}

fn told(verdict: &Verdict) -> (String, Value) {
    verdict.tell(tempfile::tempdir().unwrap().path())
}

fn search(program: &Program, steps: usize) -> (String, Value) {
    told(&plan(0, steps).search(program).unwrap())
}

fn variant(name: &str) -> Program {
    example(&variants()[name].edits)
}

/// The test node `blocking.py`. `words` names the bugs and design variants to switch on.
fn blocking(words: &str) -> Program {
    let mut program = script("python3", include_str!("blocking.py"));
    program.command.extend(words.split_whitespace().map(Into::into));
    program
}

/// A node in Python that answers each `event` with the value of this expression.
fn answering(expression: &str) -> Program {
    let source = format!(
        "import json, os, sys\n\
         for line in sys.stdin:\n    \
             event = json.loads(line)\n    \
             print(json.dumps({{'seq': event['seq'], **({expression})}}), flush=True)"
    );
    script("python3", &source)
}

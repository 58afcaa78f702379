//! Runs `mix`, as a function and as a command.

use katakv_model_search::mix::{Mixed, Plan};
use katakv_model_search::shard::Shard;
use katakv_model_trace::Trace;
use std::process::Command;
use std::time::Duration;

/// Walks alone: the pairs end at their first state.
pub const WALKS: Plan = Plan {
    seed: 1,
    time: Duration::MAX,
    scopes: 30,
    states_max: 1,
    shard: Shard::first(100),
    threads: 2,
    mutant: None,
    own: &katakv_model_search::own::NONE,
};

pub fn run(plan: Plan) -> Mixed {
    plan.run(&mut |_| {}).expect("it has something to search")
}

/// The exit code of `katakv-model mix`, and what it prints.
pub fn mix(args: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    let output = command
        .arg("mix")
        .args(args.split(' '))
        .output()
        .expect("it runs");
    (
        output.status.code(),
        String::from_utf8_lossy(&output.stdout).into(),
    )
}

pub fn violations(trace: &Trace) -> String {
    let cluster = trace.cluster().expect("its scope exists");
    trace
        .violations(&cluster)
        .expect("each step is possible")
        .concat()
}

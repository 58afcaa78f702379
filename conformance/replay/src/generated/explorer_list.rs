//! Checks the Explorer's list of the generated tests. The model's crates cannot import this one, so they read a file.

use super::{Case, Test, all};
use std::{env, fs};

const FILE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../model/ui/src/explore/generated.tsv"
);

const UPDATE: &str = "UPDATE_GOLDENFILES=1 cargo test --workspace --lib explorer_list";

/// Returns the line for `test`: its name, what it runs on, its scope, and its steps as in a URL of the
/// Explorer. A test that has no trace of the main model has only its name.
fn line(test: &Test) -> String {
    let (engine, trace) = match &test.case {
        Case::Lockstep(trace, _) => ("lockstep", trace),
        Case::ServerSteps(schedule) => ("server-steps", &schedule.trace),
        Case::Servers(on_servers) => ("servers", &on_servers.trace),
        Case::RedisPort(_) | Case::Drill(_) => return format!("{}\n", test.name),
        Case::Outdated(error) => panic!("{}: {error:#}", test.name),
    };
    let cluster = trace.cluster().unwrap();
    let mut path = "0".to_owned();
    for (before, step) in trace.replay(&cluster).unwrap().iter().zip(&trace.steps) {
        let mut enabled = Vec::new();
        cluster.enabled(before, &mut enabled);
        path += &format!("/{}", enabled.iter().position(|it| it == step).unwrap());
    }
    format!("{}\t{engine}\t{}\t{path}\n", test.name, trace.scope)
}

#[test]
fn the_explorer_has_the_name_and_the_steps_of_every_test() {
    let expected = format!("# Written by `{UPDATE}`.\n") + &String::from_iter(all().iter().map(line));
    if env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(FILE, &expected).unwrap();
    }
    let stored = fs::read_to_string(FILE).unwrap();
    assert!(
        stored.lines().eq(expected.lines()),
        "{FILE} is outdated: run `{UPDATE}`"
    );
}

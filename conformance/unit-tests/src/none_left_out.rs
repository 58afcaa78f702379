//! No test is left out of both `cargo test --workspace` and `cargo sweeps`.
//!
//! Cargo compiles a library a second time for its unit tests, and has one level of optimisation for a whole package.
//! Where the unit tests are too short to repay that, a crate sets `test = false`, and this unoptimised package compiles
//! the same source files as its own test targets. The tests of `model/actors`, `model/search` and `impl/node` do repay it.

use serde::Deserialize;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The test targets that CI runs by name.
const RUN_BY_NAME: [&str; 2] = ["sweeps", "porcupine"];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    src_path: PathBuf,
    test: bool,
}

fn has_tests(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_tests(&entry.path())),
        Err(_) => fs::read_to_string(path).is_ok_and(|text| text.contains("#[cfg(test)]")),
    }
}

#[test]
fn each_target_with_tests_is_run() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version=1"])
        .output();
    let metadata: Metadata = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    let targets = metadata.packages.into_iter().flat_map(|package| package.targets);
    let (run, others): (Vec<Target>, _) =
        targets.partition(|target| target.test || RUN_BY_NAME.contains(&target.name.as_str()));
    let source = |target: &Target| target.src_path.canonicalize().unwrap();
    for target in &others {
        let folder = target.src_path.parent().unwrap();
        if target.kind == ["test"] || target.kind == ["lib"] && has_tests(folder) {
            assert!(
                run.iter().any(|other| source(other) == source(target)),
                "nothing runs the tests of {}: add it to conformance/unit-tests/Cargo.toml",
                target.src_path.display()
            );
        }
    }
}

//! `cargo run` and `cargo test --workspace` share one build.
//!
//! Cargo compiles a crate again for each set of features, and with it every crate above. `cargo run` takes
//! the features that the default members ask for. `cargo test --workspace` adds those that the other members
//! and all dev-dependencies ask for. One more feature of `syn` is enough to compile all of KataKV twice.
//!
//! This package is a default member, and names those further dependencies as its own. So both commands get
//! the same features. Its only target is this test, so `cargo run` and `cargo build` do not compile them.
//! The package that cargo-hakari generates is a dependency of every member, and so is always compiled.
//!
//! `cargo build --release` gets these features, too; `cargo install` and `--package` do not. One of them
//! changes code that the store runs: `lz4_flex` checks bounds, which costs up to a microsecond for each
//! block of the deeper levels of the LSM tree.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

/// The crates that Cargo selects with `options`, each with its features. A crate that is built for a macro
/// and for a program gets the features of both, because `cargo tree` does not always tell the two apart.
fn crates(options: &[&str]) -> BTreeMap<String, BTreeSet<String>> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--prefix=none", "--format={p}|{f}|"])
        .args(options)
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .output()
        .expect("cargo has built this test");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let mut crates: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        if let [name, features, _] = Vec::from_iter(line.split('|'))[..] {
            let features = features.split_terminator(',').map(str::to_owned);
            crates.entry(name.to_owned()).or_default().extend(features);
        }
    }
    crates
}

#[test]
fn the_programs_and_the_tests_use_the_same_features() {
    let needed = crates(&[
        "--edges=no-dev",
        "--package=katakv-conformance",
        "--package=katakv-model",
    ]);
    assert!(needed.len() > 100, "{needed:?}");
    let of_run = crates(&["--edges=no-dev"]);
    let of_tests = crates(&["--workspace"]);
    let mut further = String::new();
    for name in needed.keys() {
        for feature in of_tests[name].difference(&of_run[name]) {
            further += &format!("  {name}: {feature}\n");
        }
    }
    assert!(
        further.is_empty(),
        "only the tests use these features:\n{further}\
         `cargo tree --workspace --edges features --invert NAME` shows which dependency asks for them. \
         Add that dependency to conformance/shared-build/Cargo.toml"
    );
}

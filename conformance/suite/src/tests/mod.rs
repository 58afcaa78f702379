//! Nodes that must pass take a sample of the cases. With `KATAKV_SUITE=whole` they take all, for some minutes.

mod adapter;
mod broken;
mod documents;
mod example;
mod judging;

use crate::{Cases, Failure, Program, Stage};
use katakv_model_search::shard::Shard;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

const SAMPLE: Shard = Shard::first(80);

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read(file: &str) -> String {
    std::fs::read_to_string(path(file)).unwrap()
}

fn cases(stage: Stage) -> &'static Cases {
    static CASES: [OnceLock<Cases>; 5] = [const { OnceLock::new() }; 5];
    CASES[stage as usize].get_or_init(|| Cases::of(stage))
}

fn sample(stage: Stage) -> Cases {
    cases(stage).clone().shard(SAMPLE).unwrap()
}

fn script(interpreter: &str, source: &str) -> Program {
    Program {
        command: vec![interpreter.into(), "-c".into(), source.into()],
        timeout: Duration::from_secs(60),
    }
}

/// `node.py`, with each old text replaced by a new one.
fn example(edits: &[[impl AsRef<str>; 2]]) -> Program {
    let mut source = read("conformance/examples/node/node.py");
    for [old, new] in edits {
        assert_eq!(source.matches(old.as_ref()).count(), 1, "{}", old.as_ref());
        source = source.replace(old.as_ref(), new.as_ref());
    }
    script("python3", &source)
}

fn failure(stage: Stage, program: &Program) -> Failure {
    cases(stage).test(program, || {}).unwrap().expect("it fails")
}

fn assert_passes(name: &str, stage: Stage, program: &Program) {
    let cases = match std::env::var("KATAKV_SUITE").as_deref() {
        Ok("whole") => cases(stage).clone(),
        _ => sample(stage),
    };
    let mut passed = 0;
    if let Some(failure) = cases.test(program, || passed += 1).unwrap() {
        panic!("{name} fails {stage:?}: {failure}");
    }
    assert_eq!(passed, cases.count());
}

//! Nodes that must pass take a sample of the cases. With `KATAKV_SUITE=whole` they take all, for some minutes.

mod adapter;
mod broken;
mod documents;
mod example;
mod judging;

use crate::{Cases, Failure, Program, Stage};
use katakv_model_search::shard::Shard;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

const SAMPLE: Shard = Shard::first(80);

pub fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

pub fn read(file: &str) -> String {
    std::fs::read_to_string(path(file)).unwrap()
}

fn cases(stage: Stage) -> &'static Cases {
    static CASES: [OnceLock<Cases>; 5] = [const { OnceLock::new() }; 5];
    CASES[stage as usize].get_or_init(|| Cases::of(stage))
}

fn sample(stage: Stage) -> Cases {
    cases(stage).clone().shard(SAMPLE).unwrap()
}

pub fn script(interpreter: &str, source: &str) -> Program {
    // `python3` may be a script that looks for Python, for longer than most of these tests take.
    static PYTHON: OnceLock<String> = OnceLock::new();
    let python = || {
        let found = Command::new("python3")
            .args(["-c", "import sys; print(sys.executable)"])
            .output();
        String::from_utf8(found.unwrap().stdout)
            .unwrap()
            .trim()
            .to_owned()
    };
    // With `-S`, Python does not look for installed packages. The tests start it hundreds of times.
    let (interpreter, flags) = match interpreter {
        "python3" => (PYTHON.get_or_init(python).as_str(), "-Sc"),
        other => (other, "-c"),
    };
    Program {
        command: vec![interpreter.into(), flags.into(), source.into()],
        timeout: Duration::from_secs(60),
    }
}

/// `node.py`, with each old text replaced by a new one.
pub fn example(edits: &[[impl AsRef<str>; 2]]) -> Program {
    let mut source = read("conformance/examples/node/node.py");
    for [old, new] in edits {
        assert_eq!(source.matches(old.as_ref()).count(), 1, "{}", old.as_ref());
        source = source.replace(old.as_ref(), new.as_ref());
    }
    script("python3", &source)
}

/// One of `variants.toml`.
#[derive(serde::Deserialize)]
pub struct Variant {
    pub fails: Option<String>,
    steps: Option<u64>,
    rule: Option<String>,
    case: Option<usize>,
    #[serde(default)]
    pub breaks: bool,
    pub edits: Vec<[String; 2]>,
}

pub fn variants() -> BTreeMap<String, Variant> {
    toml::from_str(&read("conformance/examples/node/variants.toml")).unwrap()
}

pub fn is_whole() -> bool {
    std::env::var("KATAKV_SUITE").as_deref() == Ok("whole")
}

fn failure(stage: Stage, program: &Program) -> Failure {
    cases(stage).test(program, || {}).unwrap().expect("it fails")
}

fn assert_passes(name: &str, stage: Stage, program: &Program) {
    let cases = if is_whole() {
        cases(stage).clone()
    } else {
        sample(stage)
    };
    let mut passed = 0;
    if let Some(failure) = cases.test(program, || passed += 1).unwrap() {
        panic!("{name} fails {stage:?}: {failure}");
    }
    assert_eq!(passed, cases.count());
}

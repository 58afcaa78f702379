//! The nodes, cases and plans of the unit tests and of the sweeps. It uses only public paths.

#![allow(dead_code, reason = "each of the two programs uses a part")]

use crate::guarantees::{Plan, Verdict};
use crate::{Cases, Program, Stage};
use katakv_model_search::shard::Shard;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

pub const SAMPLE: Shard = Shard::first(80);

pub fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

pub fn read(file: &str) -> String {
    std::fs::read_to_string(path(file)).unwrap()
}

pub fn cases(stage: Stage) -> &'static Cases {
    static CASES: [OnceLock<Cases>; 5] = [const { OnceLock::new() }; 5];
    CASES[stage as usize].get_or_init(|| Cases::of(stage))
}

pub fn sample(stage: Stage) -> Cases {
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
    pub steps: Option<u64>,
    pub rule: Option<String>,
    pub case: Option<usize>,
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

pub fn assert_passes(name: &str, stage: Stage, program: &Program) {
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

pub fn plan(seed: u64, steps: usize) -> Plan {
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

pub fn told(verdict: &Verdict) -> (String, Value) {
    verdict.tell(tempfile::tempdir().unwrap().path())
}

pub fn search(program: &Program, steps: usize) -> (String, Value) {
    told(&plan(0, steps).search(program).unwrap())
}

pub fn variant(name: &str) -> Program {
    example(&variants()[name].edits)
}

/// The test node `blocking.py`. `words` names the bugs and design variants to switch on.
pub fn blocking(words: &str) -> Program {
    let mut program = script("python3", include_str!("../guarantees/tests/blocking.py"));
    program.command.extend(words.split_whitespace().map(Into::into));
    program
}

/// A node in Python that answers each `event` with the value of this expression.
pub fn answering(expression: &str) -> Program {
    let source = format!(
        "import json, os, sys\n\
         for line in sys.stdin:\n    \
             event = json.loads(line)\n    \
             print(json.dumps({{'seq': event['seq'], **({expression})}}), flush=True)"
    );
    script("python3", &source)
}

#[track_caller]
pub fn assert_nothing_found(program: &Program, steps: usize) -> (String, Value) {
    let (text, json) = search(program, steps);
    assert_eq!(json["result"], "nothing found", "{text}");
    assert!(
        !text.contains("holds") && json["steps"].as_u64() >= Some(steps as u64),
        "{text}"
    );
    (text, json)
}

/// `node.py`, which declares this.
pub fn offering(offers: &str, edits: &[[&str; 2]]) -> Program {
    let declares = format!("case \"start\":\n                self.output['offers'] = {offers}");
    example(&[&[["case \"start\":", declares.as_str()]], edits].concat())
}

/// `members.py`, with these mistakes.
pub fn raft(mistakes: &[&str]) -> Program {
    let folder = json!(path("conformance/examples/node"));
    let source = read("conformance/blackbox/src/guarantees/tests/members.py");
    let prelude = format!("import sys; sys.dont_write_bytecode = True; sys.path.insert(0, {folder})");
    let mut program = script("python3", &format!("{prelude}\n{source}"));
    program.command.extend(mistakes.iter().map(Into::into));
    program
}

/// Edits to the example node that stamp its messages with a count of starts, so that the same inputs give
/// different messages after each start.
pub const STAMPS: [[&str; 2]; 2] = [
    [
        "        self.epoch = 0\n",
        "        self.epoch = 0\n        sys.lives = getattr(sys, 'lives', 0) + 1\n",
    ],
    [
        r#""epoch": self.epoch, **fields"#,
        r#""epoch": self.epoch, "by": [sys.lives, {"life": sys.lives}], **fields"#,
    ],
];

//! The scripts of CI fail if anything that they call fails. They run in a project in which every program is replaced. `.ci/run`
//! itself has its tests in `conformance/python/tests/ci`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// Stands for every program: notes how it was called, prints something, and fails if it is to fail.
const PROGRAM: &str = r#"#!/usr/bin/env bash
call="${0##*/} $*"
echo "${call//$'\n'/ }" >> "$CALLS"
printf 'katakv-core v1\nserde v1\n'
[ "${call//$'\n'/ }" != "$FAILS" ]
"#;

/// Makes the project. Only the script `$2` is the real one, which is in `$1`.
const PROJECT: &str = r#"
mkdir -p programs project/.ci project/conformance/{python,redis,releases} project/model/{core,policy}/src project/target/release
printf %s "$PROGRAM" > program
chmod +x program
for name in programs/{actionlint,apt-get,cargo,git,lychee,tclsh} project/target/release/katakv \
    project/conformance/{python/run,releases/build}; do
    ln -s "$PWD/program" "$name"
done
cp --remove-destination "$1/$2" "project/$2"
"#;

/// What a machine may lack: programs, which are then installed; a history; the database of advisories.
const MAY_FAIL: [&str; 3] = ["--version", " cat-file ", "advisories"];

struct Project {
    dir: TempDir,
    script: &'static str,
}

impl Project {
    fn new(script: &'static str) -> Project {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
        let made = Command::new("bash")
            .args(["-ec", PROJECT, "bash", root, script])
            .env("PROGRAM", PROGRAM)
            .current_dir(dir.path())
            .status()
            .expect("there is a bash");
        assert!(made.success(), "{script}");
        Project { dir, script }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs the script with an environment variable. Returns whether it succeeds, and what it prints.
    fn run(&self, arguments: &[&str], (name, value): (&str, &str)) -> (bool, String) {
        let programs = self.path("programs").display().to_string();
        let path = std::env::var("PATH").unwrap_or_default();
        let output = Command::new("timeout")
            .args(["60", "bash", self.script])
            .args(arguments)
            .current_dir(self.path("project"))
            .env("PATH", format!("{programs}:{path}"))
            .env("CALLS", self.path("calls"))
            .env("CARGO_HOME", self.path("cargo-home"))
            .env("TMPDIR", self.dir.path())
            .env(name, value)
            .output()
            .expect("there is a bash");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), text)
    }

    /// Every call so far.
    fn calls(&self) -> BTreeSet<String> {
        let calls = std::fs::read_to_string(self.path("calls")).expect("something was called");
        calls.lines().map(String::from).collect()
    }
}

#[test]
fn a_script_fails_if_one_of_its_steps_fails() {
    for script in [
        ".ci/audit",
        ".ci/links",
        ".ci/purity",
        ".ci/compatibility",
        ".ci/regenerate",
        ".ci/workflow",
    ] {
        let project = Project::new(script);
        let (succeeds, text) = project.run(&[], ("FAILS", ""));
        assert!(succeeds, "{script}: {text}");
        for call in project.calls() {
            if MAY_FAIL.iter().any(|part| call.contains(part)) {
                continue;
            }
            let (succeeds, text) = project.run(&[], ("FAILS", call.as_str()));
            assert!(!succeeds, "{script} succeeds, although `{call}` fails:\n{text}");
        }
    }
}

#[test]
fn nothing_is_regenerated_unless_the_model_holds() {
    let checks = [
        "cargo model check standard",
        "cargo model liveness",
        "cargo model serving",
    ];
    for failing in checks {
        let project = Project::new(".ci/regenerate");
        assert!(!project.run(&[], ("FAILS", failing)).0);
        let calls = project.calls();
        assert!(calls.iter().all(|call| checks.contains(&&**call)), "{calls:?}");
    }
    let project = Project::new(".ci/regenerate");
    assert!(project.run(&[], ("FAILS", "")).0);
    for guarantee in &katakv_model_actors::scopes::GUARANTEES {
        let file = format!("conformance/generated/{}.trace", guarantee.name);
        assert!(project.calls().iter().any(|call| call.ends_with(&file)), "{file}");
    }
}

#[test]
fn a_document_is_followed_until_a_command_fails() {
    let project = Project::new(".ci/follow");
    let follow = |text: &str| {
        std::fs::write(project.path("document.md"), text).unwrap();
        project.run(&["../document.md"], ("FAILS", ""))
    };
    let (succeeds, text) = follow("# Title\n\n```sh\necho first\n```\n");
    assert!(succeeds && text.contains("first"), "{text}");
    let (succeeds, text) = follow("```sh\nfalse\necho second\n```\n");
    assert!(!succeeds && !text.contains("second"), "{text}");
    let (succeeds, text) = follow("```text\nfirst\n```\n");
    assert!(!succeeds && text.contains("nothing would be checked"), "{text}");
}

#[test]
fn a_known_advisory_fails_the_audit() {
    let project = Project::new(".ci/audit");
    let fails = ("FAILS", "cargo deny --locked check advisories");
    let (succeeds, text) = project.run(&[], fails);
    assert!(succeeds && text.contains("NOT CHECKED"), "{text}");
    // As many as there are: their names do not fit into a pipe.
    let database = project.path("cargo-home/advisory-dbs/advisory-db");
    std::fs::create_dir_all(&database).unwrap();
    for number in 0..5000 {
        std::fs::write(database.join(format!("RUSTSEC-{number}.md")), "").unwrap();
    }
    let (succeeds, text) = project.run(&[], fails);
    assert!(!succeeds && !text.contains("NOT CHECKED"), "{text}");
}

/// Its port may be in use.
#[test]
fn a_store_that_does_not_start_fails_the_tests_of_redis() {
    let project = Project::new("conformance/redis/run");
    let (succeeds, text) = project.run(&["."], ("FAILS", ""));
    assert!(!succeeds && text.contains("katakv-core v1"), "{text}");
}

//! Runs the programs of the workspace.

#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

/// Runs `program` in `dir`, and expects its exit code. Returns what it has printed to stdout, and to stderr.
#[track_caller]
pub fn run_in(dir: &Path, program: &str, arguments: &str, code: i32) -> (String, String) {
    let program = Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name(program);
    let mut command = Command::new(program);
    let output = command
        .args(arguments.split(' '))
        .current_dir(dir)
        .output()
        .unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    assert_eq!(output.status.code(), Some(code), "{arguments}\n{stdout}{stderr}");
    (stdout, stderr)
}

/// Runs `katakv-conformance`. Returns its exit code, and what it prints to stdout and stderr.
pub fn run(args: &[&str]) -> (i32, String, String) {
    output(program().args(args))
}

pub fn program() -> Command {
    Command::new(env!("CARGO_BIN_EXE_katakv-conformance"))
}

pub fn output(command: &mut Command) -> (i32, String, String) {
    let output = command.output().expect("it starts");
    let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    (output.status.code().expect("it was not killed"), out, err)
}

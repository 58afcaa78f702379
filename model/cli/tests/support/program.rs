//! Runs the checker as a process.

use std::process::Command;

/// Runs `katakv-model`. Returns its exit code, stdout and stderr.
pub(crate) fn output(args: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
        .args(args)
        .output()
        .expect("the binary runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

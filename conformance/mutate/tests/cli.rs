//! The command line.

use std::process::Command;

/// A program that prints nothing stands for `cargo`, which finds no mistakes.
#[test]
fn only_a_diff_may_have_no_mistakes_to_try() {
    let programs = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("/bin/true", programs.path().join("cargo")).unwrap();
    let mutate = |option, code, found: &str| {
        let mut mutate = Command::new(env!("CARGO_BIN_EXE_katakv-mutate"));
        mutate.args(["mutate", "katakv-core", "--", option, "mistyped"]);
        let output = mutate.env("PATH", programs.path()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.contains(found), "{text}");
    };
    mutate("-f", 1, "nothing would be checked");
    mutate("--in-diff", 0, "no mistakes to try");
}

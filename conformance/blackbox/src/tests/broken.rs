//! Programs that do not keep to the lines.

use super::*;
use crate::process::Broken;
use std::assert_matches;

#[test]
fn each_gets_an_error_with_its_stderr() {
    for (source, error) in [
        ("exit 3", "has exited without an answer (exit status: 3)"),
        ("kill -9 $$", "has exited without an answer (signal: 9"),
        ("exec sleep 60 >&-", "has closed stdout"),
        (
            "head -c 17000000 /dev/zero",
            "floods stdout, with more than 16 MiB",
        ),
        ("echo hello", "it is no JSON object"),
        (r"printf '\377\n'", "it is not UTF-8"),
        (r"printf '\033[2J\n'", "<  [2J\n"),
        ("printf '%0900d\n' 0", "00…\n"),
        (r#"echo '{"level":"info"}'"#, "missing field `seq`"),
        (r#"echo '{"seq":0,"timer":"soon"}'"#, "unknown variant `soon`"),
        (r#"yes '{"seq":0}'"#, "its `seq` is 0, and that of the input is 1"),
    ] {
        let program = script("sh", &format!("seq 30000 >&2; {source}"));
        let text = failure(Stage::DurableWrites, &program).to_string();
        assert!(
            text.starts_with("Before step 1") && text.contains(error),
            "{source}: {text}"
        );
        assert!(
            text.ends_with("  30000\n") && text.len() < 10_000 && !text.contains("scope"),
            "{source}"
        );
    }
}

#[test]
fn one_that_hangs_is_given_up() {
    for source in ["sleep 60", "printf '{'; sleep 60", "timeout 60 yes >&2"] {
        let timeout = Duration::from_millis(50);
        let failure = failure(
            Stage::DurableWrites,
            &Program {
                timeout,
                ..script("sh", source)
            },
        );
        assert!(
            failure.to_string().contains("has not answered within 50ms"),
            "{failure}"
        );
    }
}

#[test]
fn lines_may_be_longer_than_a_pipe_and_as_long_as_the_limit() {
    let source = "head -n 1 | wc -c; read l; head -c 16777215 /dev/zero; echo; read l; echo";
    let mut process = script("sh", source).start().unwrap();
    assert_eq!(process.ask(&"x".repeat(999_999)).unwrap(), b"1000000\n");
    process.begin_case();
    assert_eq!(process.ask("").unwrap().len(), 16 << 20);
    assert_matches!(process.ask(""), Err(Broken::Floods));
}

#[test]
fn what_a_script_has_started_ends_with_it() {
    let mut process = script("sh", "sleep 60 & echo $!; wait").start().unwrap();
    let pid = String::from_utf8(process.ask("").unwrap()).unwrap();
    drop(process);
    let has_ended = |_| {
        std::thread::sleep(Duration::from_millis(10));
        std::fs::read_link(format!("/proc/{}/exe", pid.trim())).is_err()
    };
    assert!((0..1000).any(has_ended));
}

#[test]
fn one_that_has_passed_sees_the_end_of_its_input() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ended");
    let mut process = script("sh", &format!("cat; : > {file:?}")).start().unwrap();
    process.ask("").unwrap();
    process.finish();
    assert!(file.exists());
}

//! The command `test`, which tests a user's own node: stage by stage, or by its guarantees.

use crate::cli::{output, program, run};

#[test]
fn our_own_replica_passes_every_stage() {
    let ours = env!("CARGO_BIN_EXE_katakv-conformance");
    let (code, out, err) = run(&["test", "--shard", "2/10", "--json", "--", ours, "replica"]);
    assert_eq!(code, 0, "{out}{err}");
    let found: serde_json::Value = serde_json::from_str(&out).unwrap();
    for stage in (0..5).map(|position| &found["stages"][position]) {
        assert!(
            stage["result"] == "passed" && stage["passed"] == stage["cases"],
            "{out}"
        );
    }
}

#[test]
fn a_stage_that_fails_ends_the_test_of_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let test = |args: &str| output(program().current_dir(&dir).arg("test").args(args.split(' ')));
    let read = |file| std::fs::read_to_string(dir.path().join(file)).unwrap();
    let (code, out, _) = test("--junit junit.xml -- false");
    assert!(
        code == 1 && out.starts_with("durable-writes    FAILED. Before step 1"),
        "{out}"
    );
    assert!(
        out.contains("explore --trace ./failure.trace") && out.ends_with("not run\n"),
        "{out}"
    );
    assert!(read("junit.xml").contains(r#"tests="5" failures="1" errors="0" skipped="4""#));

    let (code, out, _) = test("--json -- ./missing");
    assert!(code == 1 && out.contains(r#""error": "cannot start"#), "{out}");
    assert_eq!(test("--stage 1").0, 2);

    let (_, out, _) = test("--stage 1 --shard 1/50 --export vectors --json");
    assert!(out.contains(r#""holds": null"#), "{out}");
    let (code, out, _) = test("--stage 1 --shard 1/50 --export vectors");
    let count = read("vectors/durable-writes.jsonl").lines().count();
    assert_eq!(
        (code, out),
        (
            0,
            format!("durable-writes    {count} cases in vectors/durable-writes.jsonl\n")
        )
    );
}

#[test]
fn a_saved_finding_opens_in_the_explorer() {
    use std::io::{BufRead, BufReader, Read, Write};
    let ours = env!("CARGO_BIN_EXE_katakv-conformance");
    let saved = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/blackbox/src/guarantees/tests/forgotten-vote.json"
    );
    let dir = tempfile::tempdir().unwrap();
    for (node, words) in [
        (&[ours, "replica"][..], "the timer `election` of n1 fires"),
        (&["sh", "-c", EXITS_LATER], "has exited"),
    ] {
        let mut command = program();
        command
            .current_dir(&dir)
            .args(["test", "--replay", saved, "--explore", "--port", "0", "--"])
            .args(node);
        let mut explorer = command
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        let mut notes = BufReader::new(explorer.stderr.take().unwrap())
            .lines()
            .map(Result::unwrap);
        let note = notes.find(|note| note.contains("http://")).unwrap();
        let address = note.split('/').nth(2).unwrap();
        let connect = |_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            std::net::TcpStream::connect(address).ok()
        };
        let mut page = String::new();
        if let Some(mut stream) = (0..6000).find_map(connect) {
            stream.write_all(b"GET /.states/0 HTTP/1.0\r\n\r\n").unwrap();
            stream.read_to_string(&mut page).unwrap();
        }
        explorer.kill().unwrap();
        explorer.wait().unwrap();
        assert!(note.contains("/#/steps/0/0") && page.contains(words), "{note}");
    }
}

/// A node that starts its timer, and exits at its next input.
const EXITS_LATER: &str = r#"
while read line; do
    case $line in *'"start"'*) echo '{"seq":0,"timer":"election"}';; *) exit;; esac
done"#;

#[test]
fn a_node_is_tested_by_its_guarantees() {
    let dir = tempfile::tempdir().unwrap();
    let test = |args: &str, node: &[&str]| {
        output(
            program()
                .current_dir(&dir)
                .arg("test")
                .args(args.split(' '))
                .args(node),
        )
    };
    let ours = [env!("CARGO_BIN_EXE_katakv-conformance"), "replica"];
    let (code, out, err) = test(
        "--promises --steps 2000 --seed 7 --shard 2/3 --json --junit junit.xml --",
        &ours,
    );
    assert_eq!(code, 0, "{out}{err}");
    let found: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert!(found["seed"] == 7 && found["result"] == "nothing found", "{out}");
    let junit = std::fs::read_to_string(dir.path().join("junit.xml")).unwrap();
    assert!(
        junit.contains(r#"tests="6" failures="0" errors="0" skipped="0""#),
        "{junit}"
    );
    let flags = "--seconds 1 --without progress,sessions --keep-going --limit window=1 --offer links=ordered";
    let (code, out, _) = test(&format!("--promises {flags} --"), &ours);
    assert!(
        code == 0 && out.contains("not tested: reordered messages"),
        "{out}"
    );

    let (code, out, _) = test("--promises -o found --", &["false"]);
    assert!(
        code == 1 && out.contains("test --replay found/finding.json -- COMMAND"),
        "{out}"
    );
    assert_eq!(test("--replay found/finding.json --", &["false"]).0, 1);
    assert_eq!(test("--replay found/finding.json --", &ours).0, 0);

    let (code, out, _) = test("--promises --json --", &["./missing"]);
    assert!(code == 1 && out.contains(r#""error": "cannot start"#), "{out}");
    for wrong in [
        "--seed 1 --",
        "--without progress --",
        "--explore --",
        "--promises --limit window --",
        "--promises --limit pre_vote=False --",
        "--promises --offer links=tcp --",
        "--replay finding.json --keep-going --",
        "--promises --stage 1 --",
        "--promises --seconds 0 --",
        "--promises --replay finding.json --steps 1 --",
    ] {
        assert_eq!(test(wrong, &ours).0, 2, "{wrong}");
    }
}

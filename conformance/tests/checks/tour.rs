//! `specs/tour.md` is true: every command in it runs, and prints what the document says.

use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// The blocks of commands, each with the output that follows it.
fn blocks(tour: &str) -> Vec<(String, String)> {
    let mut blocks: Vec<(String, String)> = Vec::new();
    // Between two fences: a language, a line break, and the content.
    for block in tour.split("\n```").skip(1).step_by(2) {
        let (language, text) = block.split_once('\n').unwrap_or((block, ""));
        match (language, blocks.last_mut()) {
            ("sh", _) => blocks.push((text.to_owned(), String::new())),
            ("text", Some((_, expected))) => *expected = text.to_owned(),
            _ => {}
        }
    }
    blocks
}

/// A line without what differs from run to run: numbers, hexadecimal words, and the width of columns.
fn masked(line: &str) -> String {
    let words = line.split_whitespace();
    let pieces = words.map(|word| {
        word.split_inclusive([':', '/', '=', '.', ','])
            .map(mask)
            .collect::<String>()
    });
    let mut masked = pieces.collect::<Vec<_>>().join(" ");
    // `1,234,567` is one number.
    while masked.contains("0,0") {
        masked = masked.replace("0,0", "0");
    }
    masked
}

fn mask(piece: &str) -> String {
    let body = piece.trim_end_matches([':', '/', '=', '.', ',']);
    if body.len() >= 8 && body.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return piece.replacen(body, "0", 1);
    }
    let mut letters: Vec<char> = piece
        .chars()
        .map(|letter| if letter.is_ascii_digit() { '0' } else { letter })
        .collect();
    letters.dedup_by(|letter, before| *letter == '0' && *before == '0');
    letters.into_iter().collect()
}

/// Whether the lines are as expected. `...` stands for any number of lines.
fn matches(expected: &[String], printed: &[String]) -> bool {
    match expected.split_first() {
        None => printed.is_empty(),
        Some((any, rest)) if any == "..." => {
            (0..=printed.len()).any(|skipped| matches(rest, &printed[skipped..]))
        }
        Some((line, rest)) => printed.first() == Some(line) && matches(rest, &printed[1..]),
    }
}

fn lines(text: &str) -> Vec<String> {
    text.lines()
        .filter(|line| !line.trim().is_empty())
        .map(masked)
        .collect()
}

/// The directory of the programs that were built with this test.
fn programs() -> PathBuf {
    let suite = Path::new(env!("CARGO_BIN_EXE_katakv-conformance"));
    let dir = suite.parent().expect("a program is in a directory").to_owned();
    for name in ["katakv", "katakv-model"] {
        assert!(
            dir.join(name).exists(),
            "there is no {name}: `cargo test --workspace` builds it"
        );
    }
    dir
}

/// Stops the tour's clusters, also if the tour does not get to its end.
struct Cluster<'a>(&'a TempDir);

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        let stop = "kill -INT $(cat ./*.pid)";
        let _ = Command::new("bash")
            .args(["-c", stop])
            .current_dir(self.0.path())
            .output();
    }
}

#[test]
fn every_command_prints_what_the_tour_says() {
    let tour = include_str!("../../../specs/tour.md");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let _cluster = Cluster(&dir);
    let path = format!(
        "{}:{}",
        programs().display(),
        std::env::var("PATH").unwrap_or_default()
    );
    for (mut commands, expected) in blocks(tour) {
        // The Explorer runs until the reader presses Ctrl-C.
        if commands.starts_with("katakv-model explore ") {
            commands = format!("timeout --signal=INT 5 {commands} || true");
        }
        let output = Command::new("bash")
            // Stdout and stderr together, as on a terminal.
            .args(["-ec", &format!("exec 2>&1\n{commands}")])
            .env("PATH", &path)
            .current_dir(dir.path())
            .output()
            .expect("there is a bash");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success(),
            "{commands}\nends with {}\n{printed}",
            output.status
        );
        assert!(
            matches(&lines(&expected), &lines(&printed)),
            "{commands}\nprints\n\n{printed}\nnot\n\n{expected}"
        );
    }
}

#[test]
fn numbers_are_masked_and_words_are_not() {
    assert_eq!(
        masked("tiny   1,054,000   607  0.1 5e-12  all hold"),
        "tiny 0 0 0.0 0e-0 all hold"
    );
    assert_eq!(
        masked("token kv1:ee57510222fb8c86:p8=e1.2:4cf54862"),
        "token kv0:0:p0=e0.0:0"
    );
    assert_ne!(masked("hello"), masked("again"));
}

#[test]
fn three_dots_stand_for_any_lines() {
    let text = |lines: &str| lines.split(' ').map(str::to_owned).collect::<Vec<_>>();
    assert!(matches(&text("a ... d"), &text("a b c d")));
    assert!(matches(&text("a ..."), &text("a")));
    assert!(!matches(&text("a d"), &text("a b d")));
}

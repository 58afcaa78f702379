//! Every command of `katakv-model` that a page, a help text or a message suggests is run. None may be wrong usage.

use crate::run;
use katakv_model_proof::threads::side_by_side;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const PROGRAM: &str = "katakv-model ";

/// A command that has run for so long has understood its arguments. On a slow machine a late refusal may go unnoticed.
const UNDERSTOOD_AFTER: Duration = Duration::from_millis(700);

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).expect("the sources are here") {
        let path = entry.expect("it can be read").path();
        if !path.is_dir() {
            found.push(path);
        } else if !path.ends_with("tests") {
            files(&path, found);
        }
    }
}

/// The arguments of each command that begins a line of `text`, or stands between backticks.
fn commands(text: &str) -> Vec<String> {
    let text = text.replace("cargo run --release --bin katakv-model -- ", PROGRAM);
    let text = text.replace("cargo run --bin katakv-model -- ", PROGRAM);
    let pieces = text
        .lines()
        .flat_map(|line| match line.trim_start().starts_with(PROGRAM) {
            // A remark follows after two spaces.
            true => Vec::from_iter(line.trim_start().split("  ").take(1)),
            false => line.split('`').skip(1).step_by(2).collect(),
        });
    let commands = pieces.filter_map(|piece| piece.strip_prefix(PROGRAM));
    commands.map(|command| command.replace("\\|", "|")).collect()
}

/// Whether it only names a command or a flag, or has a placeholder.
fn is_a_pattern(command: &str) -> bool {
    let words = Vec::from_iter(command.split(' '));
    let is_placeholder = |word: &&str| {
        ["NAME", "SCOPE", "FILE", "DIR", "{", "\\"]
            .iter()
            .any(|it| word.contains(it))
    };
    matches!(
        words[..],
        ["find" | "explore" | "diagram" | "report"] | [_, "--trace"]
    ) || words.iter().any(is_placeholder)
}

/// The error, if the command is wrong usage in `folder`.
fn refusal(command: &str, folder: &Path) -> Option<String> {
    // Nothing is written outside `folder`: the last `>` is a redirection unless a quoted expression goes on after it.
    let redirected = command
        .rsplit_once(" > ")
        .filter(|(_, file)| !file.contains('\''));
    let command = redirected.map_or(command, |(command, _)| command);
    let command = command.trim_end_matches(" || true").split(" --port ").next()?;
    let serves = command.starts_with("explore") || command.contains("--explore");
    let line = format!("exec \"$0\" {command} {}", if serves { "--port 0" } else { "" });
    let mut shell = Command::new("bash");
    shell
        .args(["-c", &line, env!("CARGO_BIN_EXE_katakv-model")])
        .current_dir(folder);
    let mut child = shell
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("there is a bash");
    let started = Instant::now();
    while child.try_wait().expect("it was started").is_none() && started.elapsed() < UNDERSTOOD_AFTER {
        std::thread::sleep(Duration::from_millis(10));
    }
    let _ = child.kill();
    let is_refused = child.wait().expect("it ends").code() == Some(2);
    let error = child.stderr.take().filter(|_| is_refused)?;
    let error = std::io::read_to_string(error).expect("it is text");
    Some(format!("{command}: {error}"))
}

/// What `explore` prints about a scope with other bounds.
fn advice_of_the_explorer() -> String {
    let mut explorer = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    explorer.args([
        "explore",
        "production",
        "--with",
        "levels=[leader,all],client=none",
        "--port",
        "0",
    ]);
    let mut explorer = explorer.stdout(Stdio::piped()).spawn().expect("the binary runs");
    let mut lines = BufReader::new(explorer.stdout.take().expect("it is piped")).lines();
    let advice = lines.find_map(|line| {
        line.ok()
            .filter(|line| line.contains(PROGRAM) || line.contains("Ctrl-C"))
    });
    let _ = explorer.kill();
    let _ = explorer.wait();
    advice
        .filter(|line| line.contains(PROGRAM))
        .expect("it suggests a search")
}

#[test]
fn no_suggested_command_is_wrong_usage() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut sources = ["README.md", "CONTRIBUTING.md"]
        .map(|name| root.join(name))
        .to_vec();
    ["specs", "model"]
        .iter()
        .for_each(|folder| files(&root.join(folder), &mut sources));
    let has_ending = |path: &PathBuf, ending| path.extension().is_some_and(|it| it == ending);
    let mut texts = vec![advice_of_the_explorer()];
    for path in sources
        .iter()
        .filter(|path| has_ending(path, "md") || has_ending(path, "rs"))
    {
        let text = std::fs::read_to_string(path).unwrap();
        texts.push(if has_ending(path, "rs") {
            text.replace("\\\"", "\"")
        } else {
            text
        });
    }
    let all = BTreeSet::from_iter(texts.iter().flat_map(|text| commands(text)));
    // `golden` would write into the sources.
    let all = Vec::from_iter(
        all.iter()
            .filter(|command| !is_a_pattern(command) && !command.starts_with("golden")),
    );
    assert!(all.len() > 80, "{all:#?}");
    let trace = run(&["find", "base", "n1.serves", "--json"], 0).repeat(18);
    let keys = run(&["scopes", "--keys"], 0);
    let refusals = side_by_side(&all, 4, |_, command| {
        let folder = tempfile::tempdir().unwrap();
        // Each file that a command reads was written by an earlier one of its page.
        for word in command.split(' ').filter(|word| !word.starts_with(['/', '.'])) {
            let is_trace = [".trace", ".json", ".jsonl"]
                .iter()
                .any(|ending| word.ends_with(ending));
            let content = word
                .ends_with(".toml")
                .then_some(&keys)
                .or(is_trace.then_some(&trace));
            if let Some(content) = content {
                let file = folder.path().join(word);
                std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                std::fs::write(file, content).unwrap();
            }
        }
        Some(refusal(command, folder.path()))
    });
    let refusals = Vec::from_iter(refusals.into_iter().flatten());
    assert!(refusals.is_empty(), "{refusals:#?}");
}

//! Every command of `katakv-model` that a page, a help text or a message suggests is run. None may be wrong usage.

use crate::run;
use katakv_model_proof::threads::side_by_side;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const PROGRAM: &str = "katakv-model ";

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
    matches!(words[..], ["find" | "explore" | "diagram"] | [_, "--trace"]) || words.iter().any(is_placeholder)
}

/// Changes `command` so that it ends or serves soon after it has read its arguments.
fn shortened(command: &str) -> String {
    let mut words = Vec::from_iter(command.split(' '));
    let serves = words[0] == "explore" || words.contains(&"--explore");
    let limit = match words[..] {
        // A limit could end the command while it loads the trace, before it reads its expressions.
        _ if words.contains(&"--from") => None,
        ["check" | "find" | "liveness", ..] => Some(["--seconds", "0"]),
        ["mix", ..] => Some(["--seconds", "1"]),
        // A search of all mutants has no limit. The parser reads the flags before `--help`.
        ["mutants", ..] if words.get(1).is_none_or(|word| word.starts_with('-')) => {
            return format!("{command} --help");
        }
        ["mutants", ..] if !words.contains(&"--scope") => Some(["--scope", "base"]),
        _ => None,
    };
    for [flag, value] in limit.into_iter().chain(serves.then_some(["--port", "0"])) {
        match words.iter().position(|word| *word == flag) {
            Some(at) => words[at + 1] = value,
            None => words.extend([flag, value]),
        }
    }
    words.join(" ")
}

/// The error, if the command is wrong usage in `folder`.
fn refusal(command: &str, folder: &Path) -> Option<String> {
    // Nothing is written outside `folder`: the last `>` is a redirection unless a quoted expression goes on after it.
    let redirected = command
        .rsplit_once(" > ")
        .filter(|(_, file)| !file.contains('\''));
    let command = redirected.map_or(command, |(command, _)| command);
    let command = command.trim_end_matches(" || true").split("; katakv").next()?;
    // Without a `PATH` there is no z3, so `prove` ends when it has read its arguments.
    let line = format!("PATH= exec \"$0\" {} 2>&1", shortened(command));
    let mut shell = Command::new("bash");
    shell
        .args(["-c", &line, env!("CARGO_BIN_EXE_katakv-model")])
        .current_dir(folder);
    let mut child = shell.stdout(Stdio::piped()).spawn().expect("there is a bash");
    let mut printed = String::new();
    for line in BufReader::new(child.stdout.take().expect("it is piped")).lines() {
        let line = line.expect("it is text");
        if line.contains("http://") {
            // The Explorer serves, and would never end.
            let _ = child.kill();
        }
        printed += &line;
    }
    let is_refused = child.wait().expect("it ends").code() == Some(2);
    is_refused.then(|| format!("{command}: {printed}"))
}

/// What `explore` prints about a scope with other bounds.
fn advice_of_the_explorer() -> String {
    let mut explorer = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    explorer.args([
        "explore",
        "production",
        "--with",
        "levels=[leader,all],writes=1,client=none",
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
    // This page only repeats the help texts of the sources.
    sources.retain(|path| !path.ends_with("commands.md"));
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

//! The layout of `--help`, and the reference that is made from it. `katakv_checks.examples` runs its examples.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

const REFERENCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../specs/running/commands.md");

/// `cargo test` with one test target does not build the other two programs.
const UPDATE: &str =
    "cargo build && UPDATE_GOLDENFILES=1 cargo test --workspace --test checks help::the_reference";

/// The help of `command`, such as `katakv node add`, in a terminal with that many columns.
fn help(command: &str, columns: usize) -> String {
    let words = Vec::from_iter(command.split(' '));
    let program = Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name(words[0]);
    let output = Command::new(program)
        .args(&words[1..])
        .arg("--help")
        // The help of a flag shows the value of its environment variable.
        .env_clear()
        .env("COLUMNS", columns.to_string())
        .output();
    let output = output.expect("the program was built with this test");
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// `command` and all commands below it, in the order of their help.
fn with_subcommands(command: &str) -> Vec<String> {
    let mut all = vec![command.to_owned()];
    for name in listed(&help(command, 100), "commands") {
        all.extend(with_subcommands(&format!("{command} {name}")));
    }
    all
}

fn all_commands() -> Vec<String> {
    ["katakv", "katakv-model", "katakv-conformance"]
        .map(with_subcommands)
        .concat()
}

/// The commands that a help text lists, under the headings that end with `heading`.
fn listed<'a>(help: &'a str, heading: &str) -> Vec<&'a str> {
    let sections = help.split("\n\n").filter_map(|section| section.split_once(":\n"));
    sections
        .filter(|(title, _)| title.to_lowercase().ends_with(heading))
        .flat_map(|(_, list)| list.lines())
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
        .filter(|name| !["", "help"].contains(name))
        .collect()
}

/// The first line of each example in a help text, without the description beside it.
fn examples(help: &str) -> Vec<&str> {
    help.lines()
        .filter_map(|line| line.strip_prefix("  ")?.split("  ").next())
        .filter(|command| command.contains("katakv"))
        .collect()
}

#[test]
fn every_help_wraps_at_100_columns_or_at_the_terminal() {
    let commands = all_commands();
    assert!(commands.len() > 70, "{commands:?}");
    for command in commands {
        for (columns, width) in [(200, 100), (90, 90)] {
            let text = help(&command, columns);
            let too_long = text.lines().find(|line| line.chars().count() > width);
            assert_eq!(too_long, None, "{command}");
        }
        let text = help(&command, 100);
        // A wrapped example would run without its last options when it is pasted.
        assert_eq!(examples(&help(&command, 80)), examples(&text));
    }
}

#[test]
fn the_reference_has_the_help_of_every_command() {
    let mut expected = format!(
        "# Commands\n\n\
         This page lists every command and flag of `katakv`, `katakv-model` and `katakv-conformance`.\n\
         It is generated from their `--help`, by this command:\n\n\
         ```sh\n{UPDATE}\n```\n"
    );
    for command in all_commands() {
        let heading = if command.contains(' ') { "###" } else { "##" };
        let text = help(&command, 100);
        let text = Vec::from_iter(text.lines().map(str::trim_end)).join("\n");
        expected += &format!("\n{heading} {command}\n\n```text\n{text}\n```\n");
    }
    if env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(REFERENCE, &expected).unwrap();
    }
    let stored = fs::read_to_string(REFERENCE).unwrap_or_default();
    assert!(
        stored.lines().eq(expected.lines()),
        "{REFERENCE} is outdated: run `{UPDATE}`"
    );
}

#[test]
fn the_commands_of_the_store_come_in_groups() {
    let text = help("katakv", 100);
    for (heading, command) in [
        ("server commands", "serve"),
        ("data commands", "scan"),
        ("cluster commands", "balance"),
        ("repair commands", "rebuild"),
        ("other commands", "bench"),
    ] {
        assert!(listed(&text, heading).contains(&command), "{command}: {text}");
    }
}

#[test]
fn the_checkers_begin_with_the_guarantees_and_group_their_commands() {
    let guarantees = katakv_model_actors::scopes::GUARANTEES
        .each_ref()
        .map(|guarantee| guarantee.name);
    for (program, first, others) in [
        ("katakv-model", "check", &["completions"][..]),
        ("katakv-conformance", "replay", &["report", "completions"]),
    ] {
        let text = help(program, 100);
        assert_eq!(listed(&text, "")[..3], guarantees, "{text}");
        assert_eq!(listed(&text, "commands")[0], first, "{text}");
        // A new command would land here, until it is given a group.
        assert_eq!(listed(&text, "other commands"), others, "{text}");
    }
}

#[test]
fn the_commands_for_contributors_come_last() {
    for (program, commands) in [
        ("katakv", &["lockstep"][..]),
        ("katakv-model", &["golden"]),
        ("katakv-conformance", &["matrix", "mutate"]),
    ] {
        let text = help(program, 100);
        assert_eq!(listed(&text, "contributor commands"), commands, "{text}");
        assert!(listed(&text, "commands").ends_with(commands), "{text}");
        assert!(
            text.find("\n  help ") < text.find("Contributor commands"),
            "{text}"
        );
    }
}

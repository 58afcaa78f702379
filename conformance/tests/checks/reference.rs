//! `specs/running/reference.md` says what the code says. Its metrics are checked beside those of a node.

use katakv::placement::NODES_MAX;
use katakv_core::{PARTITIONS, REPLICAS, limits};
use katakv_model_process::text::grouped;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// The rows of the table in a section.
fn table(section: &str) -> BTreeMap<String, String> {
    let page = include_str!("../../../specs/running/reference.md");
    let section = page.split("\n## ").find(|text| text.starts_with(section));
    let lines = section.expect("the page has this section").lines();
    let rows = lines.filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |")?.split_once(" | "));
    rows.skip(1)
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

#[test]
fn the_limits_are_those_of_the_code() {
    let limits = [
        ("partitions", PARTITIONS.into()),
        ("replicas of a partition", REPLICAS),
        ("nodes", NODES_MAX),
        ("bytes of a key", limits::KEY_BYTES_MAX),
        ("bytes of a value", limits::VALUE_BYTES_MAX),
        (
            "bytes of the values that one write extends",
            limits::EXTENDED_BYTES_MAX,
        ),
        (
            "changes of a transaction, and its conditions",
            limits::TRANSACTION_PARTS_MAX,
        ),
        ("bytes of a transaction", limits::TRANSACTION_BYTES_MAX),
        ("keys of a page of a scan", limits::SCAN_KEYS_MAX as usize),
        ("bytes of a page of a scan", limits::SCAN_BYTES_MAX as usize),
        ("days of a TTL", (limits::TTL_MS_MAX / 86_400_000) as usize),
    ];
    let rows = limits.map(|(name, limit)| (name.to_owned(), grouped(limit)));
    assert_eq!(table("Limits"), rows.into());
}

#[test]
fn the_keys_and_defaults_are_those_of_the_example() {
    let mut keys = BTreeMap::new();
    for (name, value) in katakv_server::config::EXAMPLE.parse::<toml::Table>().unwrap() {
        match value {
            toml::Value::Table(section) => {
                keys.extend(
                    section
                        .into_iter()
                        .map(|(key, value)| (format!("`{name}.{key}`"), value)),
                );
            }
            value => drop(keys.insert(format!("`{name}`"), value)),
        }
    }
    let table = table("Configuration");
    assert_eq!(Vec::from_iter(table.keys()), Vec::from_iter(keys.keys()));
    // The other keys have no default that could be written down.
    for (key, default) in table.iter().filter(|(_, default)| default.starts_with('`')) {
        assert_eq!(*default, format!("`{}`", keys[key]), "{key}");
    }
}

#[test]
fn the_exit_codes_are_those_of_the_help() {
    let katakv = Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name("katakv");
    let help = String::from_utf8(Command::new(katakv).arg("--help").output().unwrap().stdout).unwrap();
    let lines = help.split_once("Exit codes:").unwrap().1.lines();
    let codes = lines.filter_map(|line| line.trim().split_once("  "));
    let codes = codes.map(|(code, meaning)| (code.to_owned(), meaning.trim().to_owned()));
    assert_eq!(table("Exit codes"), codes.collect());
}

//! The seeded bugs.

use anyhow::ensure;
use serde::Deserialize;
use std::path::PathBuf;
use std::sync::LazyLock;

/// One bug, as the `*.toml` files beside this one have it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeededBug {
    pub name: String,
    /// What the code does wrong.
    pub description: String,
    /// The source file, from the root of the workspace.
    pub file: PathBuf,
    /// The correct code. It occurs exactly once in the file.
    pub find: String,
    /// The wrong code that takes its place.
    pub replace: String,
    /// The store's tests of this part: the test target as Cargo takes it, and a filter.
    pub tests: [String; 2],
}

/// Every seeded bug.
pub static ALL: LazyLock<Vec<SeededBug>> = LazyLock::new(|| {
    #[derive(Deserialize)]
    struct Bugs {
        bug: Vec<SeededBug>,
    }
    let files = [
        include_str!("wal.toml"),
        include_str!("driver.toml"),
        include_str!("store.toml"),
        include_str!("worker.toml"),
        include_str!("client.toml"),
        include_str!("security.toml"),
    ];
    let parse = |text| {
        toml::from_str::<Bugs>(text)
            .expect("a test parses every file")
            .bug
    };
    files.into_iter().flat_map(parse).collect()
});

/// The seeded bugs that have one of `texts` in their names. Without a text, all of them.
pub fn named(texts: &[String]) -> anyhow::Result<Vec<&'static SeededBug>> {
    let is_chosen = |bug: &&SeededBug| texts.is_empty() || texts.iter().any(|text| bug.name.contains(text));
    let bugs: Vec<&SeededBug> = ALL.iter().filter(is_chosen).collect();
    ensure!(!bugs.is_empty(), "no seeded bug has such a name");
    Ok(bugs)
}

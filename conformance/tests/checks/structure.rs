//! The crates import each other as `CONTRIBUTING.md` draws it, no modules import each other in a circle, and no
//! crate is too large.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Who imports whom.
type Imports = BTreeSet<(String, String)>;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).expect("the sources are here")
}

fn manifest(folder: &str) -> toml::Table {
    read(&root().join(folder).join("Cargo.toml"))
        .parse()
        .expect("it is TOML")
}

/// The folders of the crates.
fn members() -> Vec<String> {
    let members = manifest(".")["workspace"]["members"].clone();
    members.try_into().expect("they are texts")
}

/// The same, and what is imported through others.
fn closure(imports: &Imports) -> Imports {
    let mut all = imports.clone();
    for _ in imports {
        for (from, between) in all.clone() {
            let further = imports.iter().filter(|(next, _)| *next == between);
            all.extend(further.map(|(_, to)| (from.clone(), to.clone())));
        }
    }
    all
}

#[test]
fn the_crates_are_as_they_are_drawn() {
    let short = |name: &str| name.trim_start_matches("katakv-").to_owned();
    let mut imports = Imports::new();
    for manifest in members().iter().map(|folder| manifest(folder)) {
        let name = short(manifest["package"]["name"].as_str().unwrap());
        let targets = manifest.get("target").and_then(toml::Value::as_table);
        let of_targets = targets
            .into_iter()
            .flatten()
            .filter_map(|(_, target)| target.get("dependencies"));
        let tables = of_targets.chain([&manifest["dependencies"]]);
        let all = tables.flat_map(|table| table.as_table().unwrap().keys());
        let ours = all.filter(|other| other.starts_with("katakv"));
        imports.extend(ours.map(|other| (name.clone(), short(other))));
    }
    let page = read(&root().join("CONTRIBUTING.md"));
    let arrows = page.lines().filter_map(|line| line.trim().split_once(" --> "));
    let drawn: Imports = arrows.map(|(from, to)| (from.into(), to.into())).collect();
    let (imports, drawn) = (closure(&imports), closure(&drawn));
    let different: Vec<_> = imports.symmetric_difference(&drawn).collect();
    assert!(different.is_empty() && !drawn.is_empty(), "{different:?}");
}

/// The text of the Rust files at `path` or below it, of those that are `wanted`.
fn sources(path: &Path, wanted: fn(&Path) -> bool) -> Vec<String> {
    match fs::read_dir(path) {
        _ if !wanted(path) => Vec::new(),
        Ok(entries) => entries
            .flat_map(|entry| sources(&entry.expect("it can be read").path(), wanted))
            .collect(),
        Err(_) if path.extension().is_some_and(|extension| extension == "rs") => vec![read(path)],
        Err(_) => Vec::new(),
    }
}

/// The code in a file or below a folder, without tests and comments.
fn code(path: &Path) -> String {
    let files = sources(path, |path| path.file_stem().is_some_and(|name| name != "tests"));
    let lines = (files.iter()).flat_map(|text| text.lines().take_while(|line| *line != "mod tests {"));
    lines
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect()
}

/// The first name of each path that begins at the root of the crate.
fn imported(code: &str) -> Vec<&str> {
    let paths = code
        .split("crate::")
        .skip(1)
        .flat_map(|rest| match rest.strip_prefix('{') {
            Some(list) => list.split(';').take(1).flat_map(|list| list.split(',')).collect(),
            None => vec![rest],
        });
    let is_end = |letter: char| !letter.is_alphanumeric() && letter != '_';
    paths
        .filter_map(|path| path.trim_start().split(is_end).next())
        .collect()
}

/// How the modules at the root of a crate import each other, be they files or folders.
fn modules(member: &str) -> Imports {
    let mut modules: BTreeMap<String, String> = BTreeMap::new();
    for entry in fs::read_dir(root().join(member).join("src")).expect("a crate has sources") {
        let path = entry.expect("it can be read").path();
        let name = path.file_stem().expect("it has a name").to_string_lossy();
        // In this file, the parent is the crate.
        let top = if path.is_dir() {
            path.join("mod.rs")
        } else {
            path.clone()
        };
        let top = if top.exists() {
            code(&top).replace("super::", "crate::")
        } else {
            String::new()
        };
        *modules.entry(name.into()).or_default() += &(code(&path) + &top);
    }
    let mut imports = Imports::new();
    for (name, code) in &modules {
        let others = imported(code)
            .into_iter()
            .filter(|other| other != name && modules.contains_key(*other));
        imports.extend(others.map(|other| (name.clone(), other.to_owned())));
    }
    imports
}

#[test]
fn no_modules_import_each_other_in_a_circle() {
    let mut arrows = 0;
    for member in members() {
        let imports = modules(&member);
        let in_circles = closure(&imports).into_iter().filter(|(from, to)| from == to);
        let in_circles = Vec::from_iter(in_circles.map(|(name, _)| name));
        assert!(in_circles.is_empty(), "{member}: {in_circles:?} in {imports:?}");
        arrows += imports.len();
    }
    assert!(arrows > 100, "{arrows}");
}

/// The picture may have more: a method is called without an import.
#[test]
fn the_model_imports_only_what_is_drawn_below() {
    let page = read(&root().join("model/README.md"));
    let arrows = page.lines().filter_map(|line| line.trim().split_once(" --> "));
    let drawn = closure(&arrows.map(|(from, to)| (from.into(), to.into())).collect());
    let imports = modules("model/actors");
    let undrawn = Vec::from_iter(imports.difference(&drawn));
    assert!(undrawn.is_empty() && !imports.is_empty(), "{undrawn:?}");
}

#[test]
fn no_crate_has_more_than_15_000_lines() {
    for member in members() {
        let files = sources(&root().join(&member).join("src"), |_| true);
        let lines: usize = files.iter().map(|text| text.lines().count()).sum();
        assert!((1..=15_000).contains(&lines), "{member} has {lines} lines");
    }
}

/// The dev profile would not evaluate them.
#[test]
fn the_model_has_no_debug_assertions() {
    let files = sources(&root().join("model"), |_| true);
    let mut lines = files.iter().flat_map(|text| text.lines());
    assert_eq!(lines.find(|line| line.contains("debug_assert")), None);
}

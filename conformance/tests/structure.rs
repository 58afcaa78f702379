//! The crates import each other as `CONTRIBUTING.md` draws it, and no folders of the store import each other in a circle.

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
        let all = manifest["dependencies"].as_table().unwrap().keys();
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

/// The code in a file or below a folder, without tests and comments.
fn code(path: &Path) -> String {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return String::new();
    }
    if let Ok(entries) = fs::read_dir(path) {
        return entries
            .map(|entry| code(&entry.expect("it can be read").path()))
            .collect();
    }
    let text = read(path);
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    lines
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect()
}

#[test]
fn no_folders_of_the_store_import_each_other_in_a_circle() {
    let mut imports = Imports::new();
    for member in members().iter().filter(|folder| folder.starts_with("impl")) {
        let entries = fs::read_dir(root().join(member).join("src")).unwrap();
        let folders: BTreeMap<String, PathBuf> = entries
            .map(|entry| entry.unwrap())
            .map(|entry| (entry.file_name().into_string().unwrap(), entry.path()))
            .filter(|(_, path)| path.join("mod.rs").exists())
            .collect();
        for (name, path) in &folders {
            // In `mod.rs`, the parent is the crate.
            let code = code(path) + &code(&path.join("mod.rs")).replace("super::", "crate::");
            let is_imported = |other: &&String| *other != name && code.contains(&format!("crate::{other}"));
            let others = folders.keys().filter(is_imported);
            imports.extend(others.map(|other| (format!("{member}/{name}"), format!("{member}/{other}"))));
        }
    }
    assert!(imports.len() > 10, "{imports:?}");
    let in_circles: Vec<_> = closure(&imports)
        .into_iter()
        .filter(|(from, to)| from == to)
        .collect();
    assert!(in_circles.is_empty(), "{in_circles:?} in {imports:#?}");
}

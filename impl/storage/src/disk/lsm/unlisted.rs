//! Protects the tables and manifests that the current manifest does not list.
//!
//! Such files are usually left by a crash, and `lsm-tree` deletes them when it opens a tree. But if somebody
//! has restored an older manifest, they hold the newest data, and only a comparison with the node's log can
//! tell. So the files are hidden while `lsm-tree` opens the tree, and deleted only before the first write.

use super::manifest::Manifest;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A file is hidden by moving it to the tree's top folder and adding this prefix to its name.
const HIDDEN_PREFIX: &str = "hidden-";

/// Hides the unlisted files of the tree in `dir`.
pub(super) fn hide(dir: &Path) -> io::Result<()> {
    let manifest = Manifest::read(dir)?;
    let mut listed = BTreeSet::from_iter(manifest.runs.iter().flatten().map(|table| table.path()));
    listed.insert(manifest.file);
    let manifests = file_names(dir)?.into_iter().filter(|name| is_manifest(name));
    for name in manifests.chain(file_names(&dir.join("tables"))?) {
        let file = usual_path(dir, &name);
        if !listed.contains(&file) && file.is_file() {
            fs::rename(file, dir.join(format!("{HIDDEN_PREFIX}{name}")))?;
        }
    }
    Ok(())
}

/// Puts the hidden files back, including those that a crashed process has left. Returns their paths.
pub(super) fn put_back(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut unlisted = Vec::new();
    for hidden in file_names(dir)? {
        let name = hidden.strip_prefix(HIDDEN_PREFIX);
        let Some(name) = name.filter(|name| is_number(name) || is_manifest(name)) else {
            continue;
        };
        let file = usual_path(dir, name);
        // Never overwrite a file: after a crash and a downgrade, an older release may have reused the name.
        if fs::exists(&file)? {
            unlisted.push(dir.join(hidden));
        } else {
            fs::rename(dir.join(hidden), &file)?;
            unlisted.push(file);
        }
    }
    Ok(unlisted)
}

/// Whether `name` is a number exactly as the library writes it, which is how tables are named.
pub(super) fn is_number(name: &str) -> bool {
    name.parse::<u64>().is_ok_and(|number| name == number.to_string())
}

pub(super) fn is_manifest(name: &str) -> bool {
    name.strip_prefix('v').is_some_and(is_number)
}

fn usual_path(dir: &Path, name: &str) -> PathBuf {
    if is_manifest(name) {
        dir.join(name)
    } else {
        dir.join("tables").join(name)
    }
}

pub(super) fn file_names(dir: &Path) -> io::Result<Vec<String>> {
    fs::read_dir(dir)?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

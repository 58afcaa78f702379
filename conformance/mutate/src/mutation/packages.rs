//! The packages of the workspace, and which lie above which.

use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

pub struct Package {
    pub name: String,
    /// Where its manifest is. Its tests run there.
    pub folder: PathBuf,
    /// Itself, and the packages that it or its tests import, also through others.
    below: BTreeSet<String>,
}

impl Package {
    /// Whether its tests can run code of `other`.
    pub fn can_run_code_of(&self, other: &str) -> bool {
        self.below.contains(other)
    }
}

/// What `cargo metadata` says.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Manifest>,
}

#[derive(Deserialize)]
struct Manifest {
    name: String,
    manifest_path: PathBuf,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
}

/// The packages in `workspace`. Each comes after those that it imports.
pub fn in_dependency_order(workspace: &Path) -> anyhow::Result<Vec<Package>> {
    let mut cargo = Command::new("cargo");
    cargo.args(["metadata", "--no-deps", "--format-version=1"]);
    Ok(ordered(&serde_json::from_slice(
        &cargo.current_dir(workspace).output()?.stdout,
    )?))
}

fn ordered(Metadata { packages }: &Metadata) -> Vec<Package> {
    let package = |manifest: &Manifest| {
        let (mut below, mut next) = (BTreeSet::new(), vec![manifest]);
        while let Some(found) = next.pop() {
            if below.insert(found.name.clone()) {
                let is_imported =
                    |other: &&Manifest| found.dependencies.iter().any(|one| one.name == other.name);
                next.extend(packages.iter().filter(is_imported));
            }
        }
        let (name, folder) = (manifest.name.clone(), manifest.manifest_path.with_file_name(""));
        Package { name, folder, below }
    };
    let mut all: Vec<Package> = packages.iter().map(package).collect();
    all.sort_by_key(|package| package.below.len());
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_has_what_it_imports_through_others_and_comes_after_it() {
        let all = in_dependency_order(&crate::workspace::root()).unwrap();
        let place = |name: &str| all.iter().position(|package| package.name == name).unwrap();
        let [core, redis, program] = ["katakv-core", "katakv-redis", "katakv"].map(place);
        assert!(core < redis && redis < program);
        assert!(all[program].can_run_code_of("katakv-redis") && all[redis].can_run_code_of("katakv-redis"));
        assert!(!all[redis].can_run_code_of("katakv-node") && !all[core].can_run_code_of("katakv-redis"));
        assert!(all[redis].folder.ends_with("impl/redis"));
    }
}

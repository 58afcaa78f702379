//! The commands `matrix` and `mutate`, which build code with deliberate bugs. They need the sources, in which
//! Cargo builds and runs `katakv-mutate`.

use crate::seeded_bugs::catalog::{self, SeededBug};
use anyhow::{Context, ensure};
use katakv_replay::traces::Shard;
use std::path::Path;
use std::process::Command;

const NO_CARGO: &str = "cargo does not start, and this command builds code";

/// The seeded bugs that `--only` and `--shard` choose.
pub fn bugs(only: &[String], shard: Option<Shard>) -> anyhow::Result<Vec<&'static SeededBug>> {
    let bugs = catalog::named(only)?;
    match shard {
        Some(shard) => shard.of(bugs),
        None => Ok(bugs),
    }
}

/// Runs `katakv-mutate` with the arguments of this process. Returns whether it succeeds.
pub(super) fn delegate_to_mutate() -> anyhow::Result<bool> {
    let status = mutate_command(source_dir())?
        .args(std::env::args_os().skip(1))
        .status();
    Ok(status.context(NO_CARGO)?.success())
}

/// Where this crate was built from.
fn source_dir() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn mutate_command(sources: &Path) -> anyhow::Result<Command> {
    ensure!(
        sources.join("mutate/Cargo.toml").is_file(),
        "this command needs the sources, and they are not in {}. Run it in a clone of the repository, after \
         `cargo run --release --`",
        sources.display()
    );
    let mut cargo = Command::new("cargo");
    // Remove the variables that `cargo run` has set for this program. Some build scripts watch them, so much
    // would be rebuilt.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"]
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            cargo.env_remove(name);
        }
    }
    let profile = if cfg!(debug_assertions) { "dev" } else { "release" };
    cargo.args(["run", "--locked", "--bin=katakv-mutate", "--profile", profile]);
    cargo
        .arg("--manifest-path")
        .arg(sources.join("../Cargo.toml"))
        .arg("--");
    Ok(cargo)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_the_sources_it_says_that_it_needs_them() {
        let empty = tempfile::tempdir().unwrap();
        let error = mutate_command(empty.path()).unwrap_err().to_string();
        assert!(error.contains("needs the sources"), "{error}");
        assert!(mutate_command(source_dir()).is_ok());
    }
}

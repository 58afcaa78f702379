//! The flags that change a scope, and those that end its search.

use super::{USAGE, error};
use katakv_model::{Scope, scopes};
use std::process::ExitCode;

#[derive(clap::Args)]
pub(super) struct With {
    /// Other bounds, such as writes=3,crashes=2. `scopes --keys` lists them.
    #[arg(long, value_name = "KEY=VALUE,...")]
    with: Vec<String>,
}

impl With {
    pub(super) fn is_given(&self) -> bool {
        !self.with.is_empty()
    }

    pub(super) fn scope(&self, name_or_file: &str) -> Result<Scope, ExitCode> {
        scopes::chosen(name_or_file, &self.with.join(",")).map_err(|problem| error(USAGE, problem))
    }

    pub(super) fn scopes(&self, names: &[String]) -> Result<Vec<Scope>, ExitCode> {
        scopes::all_chosen(names, &self.with.join(",")).map_err(|problem| error(USAGE, problem))
    }
}

#[derive(clap::Args)]
pub(super) struct Limits {
    /// Seconds for each scope at most, instead of the scope's own limit.
    #[arg(long)]
    seconds: Option<u64>,
    /// Stop at so much memory [default: 12 GiB, or three quarters of what is free].
    #[arg(long, value_name = "MIB")]
    memory_mib: Option<u64>,
}

impl Limits {
    pub(super) fn on(&self, mut scope: Scope) -> Scope {
        let stop = &mut scope.stop;
        let room = katakv_model::process::memory::free_mib().map_or(u64::MAX, |free| free / 4 * 3);
        stop.seconds_max = self.seconds.unwrap_or(stop.seconds_max);
        stop.memory_mib_max = self.memory_mib.unwrap_or(stop.memory_mib_max.min(room));
        scope
    }
}

//! The flags that change a scope, and those that end its search.

use super::{NOT_EXHAUSTED, USAGE, error};
use katakv_model_actors::scopes::Selection;
use katakv_model_actors::{Scope, scopes};
use katakv_model_search::watchdog;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(super) struct With {
    /// Other bounds, such as writes=3,crashes=2. `scopes --keys` lists them. A bound that the scope cannot
    /// use gets a warning.
    #[arg(long, value_name = "KEY=VALUE,...")]
    with: Vec<String>,
}

impl With {
    pub(super) fn is_given(&self) -> bool {
        !self.with.is_empty()
    }

    /// The name that `scope` has with these bounds, or its unchanged name if the bounds contradict the scope.
    pub(super) fn name_with_bounds(&self, scope: &Scope) -> &'static str {
        scopes::with(*scope, &self.with.join(",")).map_or(scope.name, |changed| changed.name)
    }

    pub(super) fn scope(&self, name_or_file: &str) -> Result<Scope, ExitCode> {
        self.scope_for(name_or_file, |scope| scope)
    }

    /// Loads a scope, and applies these bounds to it. [`Selection::with`] explains `as_searched`.
    pub(super) fn scope_for(
        &self,
        name_or_file: &str,
        as_searched: impl Fn(Scope) -> Scope,
    ) -> Result<Scope, ExitCode> {
        let scope = scopes::chosen(name_or_file, "").map_err(|problem| error(USAGE, problem))?;
        Ok(self
            .apply_to(Selection::of(vec![scope]), as_searched)?
            .announced()[0])
    }

    pub(super) fn apply_to(
        &self,
        selection: Selection,
        as_searched: impl Fn(Scope) -> Scope,
    ) -> Result<Selection, ExitCode> {
        selection
            .with(&self.with.join(","), as_searched)
            .map_err(|problem| error(USAGE, problem))
    }
}

#[derive(clap::Args)]
pub(super) struct Limits {
    /// Seconds at most for each search, or for reading a file [default: the scope's own limit].
    #[arg(long)]
    seconds: Option<u64>,
    /// Stop at so much memory [default: 12 GiB, or three quarters of what is free, or two thirds of a container].
    #[arg(long, value_name = "MIB")]
    memory_mib: Option<u64>,
}

impl Limits {
    /// Makes the memory and time limits process-wide, so that the Explorer's searches obey them too.
    pub(super) fn limit_process(&self) {
        self.memory_mib.into_iter().for_each(watchdog::limit_process);
        self.seconds.into_iter().for_each(watchdog::limit_searches);
    }

    pub(super) fn apply_to(&self, scope: Scope) -> Scope {
        self.limit_process();
        let mut stop = watchdog::within_free_memory(scope.stop);
        stop.memory_mib_max = self.memory_mib.unwrap_or(stop.memory_mib_max);
        Scope { stop, ..scope }
    }

    /// Runs `load`, which reads or searches for the trace called `name`. Ends the process if that exceeds a
    /// limit.
    pub(super) fn load<T>(&self, name: &str, load: impl FnOnce() -> T) -> T {
        watchdog::within(self.apply_to(Scope::BASE).stop, name, NOT_EXHAUSTED, load)
    }
}

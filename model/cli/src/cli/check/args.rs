//! The flags of `check`, and the scopes that they select.

use crate::cli::onward::Prefix;
use crate::cli::output::Then;
use crate::cli::own_args::{LivenessArgs, OwnArgs};
use crate::cli::scope_args::{Limits, With};
use crate::cli::{USAGE, error};
use katakv_model_actors::scopes::{Guarantee, Selection};
use katakv_model_actors::{Scope, ScopeSet};
use katakv_model_search::shard::Shard;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model check                                  the quick scopes
  katakv-model check failover                         a guarantee; `replication` and
                                                      `read-your-writes` are the others
  katakv-model check standard                         what CI checks: some minutes
  katakv-model check tiny votes --coverage            two scopes, and the branches, messages and
                                                      faults that they cover
  katakv-model check tiny --with writes=2,crashes=1   other bounds
  katakv-model check mine.toml                        your own scope; start from `scopes --keys`
  katakv-model check tiny --always 'n0.applied <= n0.commit'
                                                      your own property; see `find --help`
  katakv-model check tiny --whenever 'crashes > 0' \\
      --eventually 'nodes.exists(n, n.serves)'
                                                      something that must happen in every fair run
  katakv-model check tiny --always 'n0.commit <= n0.synced' \\
      --show n0.disk.last -o why.html
                                                      a counterexample as a page; or try --explore
  katakv-model check main --only 'n2.epoch < 2'       a part of a scope
  katakv-model check --from lost.trace                what can follow this trace, with fresh budgets
  katakv-model check votes --always 'n0.disk.epoch >= before.n0.disk.epoch'
                                                      a property of each step
  katakv-model check full --seconds 60                every exhaustive scope, a minute each at most
  katakv-model check full --shard 2/8                 the second of eight shares
  katakv-model check full --except standard           only the largest scopes
  katakv-model check storm --seconds 600 --seed 7     random walks in a large scope; exit code 3

Exit codes:
  0    no property is violated in any state; the output says what was not exercised, and what
       --with, --only or --except has left out
  1    a property is violated, or a witness or a scenario is missing, or --with leaves a guarantee
       no failover at all
  2    wrong usage, or an expression cannot be evaluated
  3    nothing was found, but not every state was seen, or --whenever was never true, or no node had
       to stay away, or the mutant was never triggered, or a guarantee's own property or one of
       yours was not exercised
  130  ended with Ctrl-C, after printing what was found so far")]
pub(crate) struct Args {
    /// What to check: a guarantee, a set (quick, standard, full, deep), scopes by name, or TOML files
    /// [default: quick, or the scope of the trace of --from].
    #[arg(value_name = "SET|SCOPE")]
    pub(super) what: Vec<String>,
    /// Check the scopes of a guarantee: replication, failover or read-your-writes.
    #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with_all = ["what"])]
    pub(super) guarantee: Option<&'static Guarantee>,
    #[command(flatten)]
    pub(super) with: With,
    /// Leave out this set or scope. May be repeated.
    #[arg(long, value_name = "SET|SCOPE")]
    pub(super) except: Vec<String>,
    #[command(flatten)]
    pub(super) own: OwnArgs,
    #[command(flatten)]
    pub(super) liveness: LivenessArgs,
    /// Check this wrong protocol, to see whether a property catches it.
    #[arg(long, value_name = "NAME", conflicts_with = "coverage")]
    pub(super) mutant: Option<String>,
    /// Have Stateright search the actors of a deep scope exhaustively, as it does those of every other scope, in place of random walks.
    #[arg(long)]
    pub(super) actors: bool,
    /// Threads to search with. Scopes of the sets quick and standard are searched side by side, and share them.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    pub(super) threads: u8,
    #[command(flatten)]
    pub(super) limits: Limits,
    /// The seed of the random walks through deep scopes.
    #[arg(long, default_value_t = 0)]
    pub(super) seed: u64,
    /// The number of the first random walk: where an earlier search with this seed ended.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(super) first_walk: u64,
    /// Begin at the end of this trace: a file, or a mutant for its counterexample. The budgets of the scope
    /// count from there, and the result is the whole path.
    #[arg(long, value_name = "TRACE")]
    pub(super) from: Option<String>,
    /// Only share K of N, to divide the work among machines: every N-th exhaustive scope, and walks of its own through each deep one.
    #[arg(long, value_name = "K/N")]
    pub(super) shard: Option<Shard>,
    /// Also print what is covered: branches of the core, messages, replies, faults, witnesses. After `full`,
    /// fail if something is never covered and has no documented reason.
    #[arg(long)]
    pub(super) coverage: bool,
    /// List every property, also those that were not exercised. For a guarantee, also print the statistics and all
    /// bounds of each scope, and search the remaining scopes after a violation.
    #[arg(long)]
    pub(super) verbose: bool,
    /// Print the result as JSON.
    #[arg(long, conflicts_with = "coverage")]
    pub(super) json: bool,
    #[command(flatten)]
    pub(super) then: Then,
    /// Also write the result to FILE as JUnit XML.
    #[arg(long, value_name = "FILE")]
    pub(super) junit: Option<PathBuf>,
}

impl Args {
    /// The scopes to search, before `--from` raises their budgets.
    pub(super) fn selection(&self, prefix: &Prefix) -> Result<Selection, ExitCode> {
        let default = [prefix.scope_name().unwrap_or("quick").to_owned()];
        let names = if self.what.is_empty() {
            &default
        } else {
            &self.what[..]
        };
        let mut selection = Selection::new(self.guarantee, names).map_err(|problem| error(USAGE, problem))?;
        let except = Selection::in_order(None, &self.except).map_err(|problem| error(USAGE, problem))?;
        let mut left_out = Vec::from_iter(
            except
                .scopes
                .iter()
                .map(|scope| self.with.name_with_bounds(scope)),
        );
        // Leave out the shared scopes only if every guarantee that has added them is left out.
        let is_excepted = |it: &&Guarantee| except.guarantees.iter().any(|other| other.name == it.name);
        if selection.guarantees.iter().all(is_excepted) {
            let shared = selection
                .scopes
                .iter()
                .filter(|it| selection.shared.contains(&it.name));
            left_out.extend(shared.map(|scope| self.with.name_with_bounds(scope)));
        }
        selection
            .scopes
            .retain(|scope| !left_out.contains(&self.with.name_with_bounds(scope)));
        let mut selection = self.with.apply_to(selection, |scope| prefix.as_searched(scope))?;
        if !self.own.only.is_empty() {
            selection.leave_out_shared_scopes("--only");
        }
        if !self.own.always.is_empty() {
            selection.leave_out_shared_scopes("--always");
        }
        if self.liveness.texts().next().is_some() {
            selection.leave_out_shared_scopes("--eventually");
        }
        if selection.scopes.is_empty() {
            return Err(error(
                USAGE,
                "`--except` leaves no scope: nothing would be checked",
            ));
        }
        if let Some(scope) = prefix.scope_name().filter(|_| !selection.guarantees.is_empty()) {
            let problem =
                format!("a trace belongs to one scope. Leave out the guarantee, to search `{scope}`");
            return Err(error(USAGE, problem));
        }
        if let Some(shard) = self.shard {
            selection.scopes =
                scopes_in_shard(selection.scopes, shard).map_err(|problem| error(USAGE, problem))?;
        }
        selection.scopes = selection
            .scopes
            .into_iter()
            .map(|scope| self.limits.apply_to(scope))
            .collect();
        Ok(selection)
    }

    /// Whether to print only the summary of each guarantee, instead of the tables of all scopes and
    /// properties.
    pub(super) fn is_brief(&self, selection: &Selection) -> bool {
        !self.verbose && selection.has_only_guarantees()
    }
}

fn scopes_in_shard(scopes: Vec<Scope>, shard: Shard) -> Result<Vec<Scope>, String> {
    let (deep, exhaustive): (Vec<Scope>, _) =
        scopes.into_iter().partition(|scope| scope.set == ScopeSet::Deep);
    match shard.of(exhaustive) {
        Err(problem) if deep.is_empty() => Err(problem.to_string()),
        own => Ok([own.unwrap_or_default(), deep].concat()),
    }
}

//! The `explore` command, which serves the Explorer.

use super::output::{Path, Show, is_rereadable};
use super::own_args::OwnArgs;
use super::scope_args::{Limits, With};
use super::{FAILURE, USAGE, error, interrupt};
use clap::ArgGroup;
use katakv_model::expression::Cel;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_actors::{Cluster, ScopeSet};
use katakv_model_mutants::guarantees::assignments;
use katakv_model_process::terminal::{ParallelProgress, say};
use katakv_model_process::text_file;
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::own::Own;
use katakv_model_search::{mutant_search, shortest};
use katakv_model_trace::{Claimed, Trace};
use katakv_model_ui::explore::{
    Divergence, ExploreError, Setting, Test,
    server::{STATES_MAX, Server},
};
use katakv_model_ui::trace_source;
use std::process::ExitCode;

pub(super) const PORT: u16 = 3000;

#[derive(clap::Args)]
#[command(after_help = "\
The start page has the three guarantees, each with its scopes, lessons, bugs and generated tests. It \
also has a sandbox: put and get, kill and isolate nodes, or switch a bug on.

A counterexample opens with three sentences: what was promised, what went wrong, and what a client \
would notice. \"Play\", the arrow keys, Home and End go along the path. Click an action to take that \
step, or a message to see its fields and deliver it. Type an expression to see its value at every step, or to search for a state in which \
it is true. At a violation, \"Run on to the harm\" shows what a client suffers, beside the correct \
protocol. \"Save this path\" gives a file for --trace.

Examples:
  katakv-model explore                                the start page
  katakv-model explore tiny                           a scope; every possible action is a link
  katakv-model explore failover                       the page of a guarantee
  katakv-model explore failover::logs_diverge         a generated test
  katakv-model explore --mutant vote-not-persisted    a mutant, at the end of its counterexample
  katakv-model explore tiny --always 'n1.epoch == 0'  with a property of your own

Exit codes:
  1    the port cannot be used
  2    wrong usage, or no such trace
  3    the file needs more than --seconds or --memory-mib
  130  ended with Ctrl-C, which is the normal way to end it")]
#[command(group = ArgGroup::new("opened").multiple(true).args(["scope", "guarantee", "mutant", "trace"]))]
#[command(group = ArgGroup::new("about").multiple(true).requires("opened")
    .args(["with", "actors", "states", "always", "only", "show"]))]
pub(crate) struct Args {
    /// The name of a guarantee, a scope or a generated test, or a scope's TOML file. Without a scope, a mutant or a trace, the start page opens.
    scope: Option<String>,
    /// Open a guarantee's page: replication, failover or read-your-writes. With a mutant, bounds, expressions or
    /// --actors, explore one of its scopes instead.
    #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with_all = ["scope", "trace"])]
    guarantee: Option<&'static Guarantee>,
    #[command(flatten)]
    with: With,
    /// Run under this wrong protocol, and open at the end of its shortest counterexample. Without a scope,
    /// use the mutant's own.
    #[arg(long)]
    mutant: Option<String>,
    /// Open at the end of the trace in this file: text or JSON. A saved divergence shows what differs there.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["scope", "mutant", "with"])]
    trace: Option<String>,
    /// Which trace of the file, counted from 0.
    #[arg(long, value_name = "N", default_value_t = 0, requires = "trace")]
    number: usize,
    /// With a guarantee: open the actors of its first scope, and not its page.
    #[arg(long)]
    actors: bool,
    /// The port on the loopback interface.
    #[arg(long, default_value_t = PORT)]
    port: u16,
    /// "Run to completion" ends after so many states of this scope, or never with 0. It keeps its queue in memory.
    #[arg(long, value_name = "N", default_value_t = STATES_MAX)]
    states: usize,
    #[command(flatten)]
    own: OwnArgs,
    #[command(flatten)]
    show: Show,
    #[command(flatten)]
    limits: Limits,
}

impl Args {
    fn test(&self) -> Result<Option<&'static Test>, ExitCode> {
        let is_file = |name: &&str| std::path::Path::new(name).is_file();
        let name = self.scope.as_deref().filter(|name| !is_file(name));
        let name = name.map(|name| Test::with_part(name).map_or(name, |test| test.name));
        let Some(name) = name.filter(|name| name.contains("::")) else {
            return Ok(None);
        };
        if self.mutant.is_some() || self.with.is_given() {
            return Err(error(
                USAGE,
                "a test has its own steps: leave out --mutant and --with",
            ));
        }
        Test::named(name)
            .map(Some)
            .map_err(|problem| error(USAGE, problem))
    }

    fn divergence(&self) -> Option<Divergence> {
        let file = self.trace.as_deref().filter(|file| is_rereadable(file))?;
        let text = std::fs::read_to_string(file).ok()?;
        Divergence::in_file(&text_file::plain(&text), self.number)
    }

    fn guarantee(&self) -> Option<&'static Guarantee> {
        self.guarantee
            .or_else(|| Guarantee::in_place_of_scope(self.scope.as_deref()?))
    }

    fn scope_name(&self) -> Option<&str> {
        let Some(guarantee) = self.guarantee() else {
            return self.scope.as_deref();
        };
        // Prefer the scope in which the guarantee catches the mutant: the others may not show the bug.
        let mutant = self.mutant.as_deref().and_then(katakv_model_mutants::find);
        let catching = mutant.and_then(|mutant| {
            let assigned = assignments(mutant).find(|it| it.guarantee == guarantee.name)?;
            Some(assigned.scope.unwrap_or(mutant.scope))
        });
        catching.or(Some(guarantee.scopes[0]))
    }
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    if args.scope_name().is_none() && args.mutant.is_none() && args.trace.is_none() {
        args.limits.limit_process();
        interrupt::exit_with_message("the Explorer is stopped");
        let server = Server {
            port: args.port,
            states_max: args.states,
            ready: |address: &str| say(format_args!("Open {address}\nEnd it with Ctrl-C.")),
        };
        server
            .of_protocol(None, &Cel(&[]))
            .map_err(|problem| error(FAILURE, problem))?;
        return Ok(ExitCode::SUCCESS);
    }
    let test = args.test()?;
    let (path, mut about) = opening_path(args, test)?;
    interrupt::exit_with_message("the Explorer is stopped");
    let own = args.own.own(&[path.explainer.cluster().scope])?;
    let mut setting = Setting::new(&own);
    setting.test = test.map(|test| test.name.to_owned());
    setting.divergence = args.divergence();
    let expressions = own.always.len() + own.only.len() + path.explained.claimed.claim.shown.len();
    let asks_for_steps = args.actors || args.mutant.is_some() || args.with.is_given() || expressions > 0;
    if let Some(guarantee) = args.guarantee().filter(|_| !asks_for_steps) {
        setting.guarantee = Some(guarantee.name.to_owned());
        about = format!(
            "It shows the guarantee {}, with its scenarios, bugs, scopes and tests.",
            guarantee.name
        );
    }
    serve(path, &own, &about, setting, args.port, args.states)?;
    Ok(ExitCode::SUCCESS)
}

/// Serves the Explorer at the end of `path`, until the process ends.
pub(super) fn serve(
    path: Path,
    own: &Own,
    about: &str,
    setting: Setting,
    port: u16,
    states_max: usize,
) -> Result<(), ExitCode> {
    let scope = path.explainer.cluster().scope;
    let claimed = &path.explained.claimed;
    let is_fair_run = claimed.claim.run.is_some();
    let may_be_cut_off = scope.set != ScopeSet::Quick && setting.guarantee.is_none();
    let ready = |address: &str| {
        say(format_args!("Open {address}\n{about}"));
        if is_fair_run {
            say("\"Run to completion\" checks only safety. Steps that are not fair are struck out.");
        } else if may_be_cut_off {
            say(format_args!(
                "\"Run to completion\" ends after {states_max} states, and the scope may have more. \
                 `katakv-model check '{}'` searches it within the limits of time and memory.",
                scope.name
            ));
        }
        say("End it with Ctrl-C.");
    };
    let server = Server {
        port,
        states_max,
        ready,
    };
    let served = server.of_protocol(Some((claimed, setting)), &Cel(&[]));
    served.map_err(|problem| match problem {
        ExploreError::Replay if own.always.len() + own.only.len() > 0 => error(
            USAGE,
            "the trace is no path under these expressions: leave out the trace, or them",
        ),
        problem => error(FAILURE, problem),
    })
}

/// Returns the path to the state on which the Explorer opens, and a sentence about that path.
fn opening_path(args: &Args, test: Option<&Test>) -> Result<(Path, String), ExitCode> {
    if let Some(test) = test {
        args.limits.limit_process();
        let claimed = test.trace(&Cel(&[])).map_err(|problem| error(USAGE, problem))?;
        let about = format!(
            "It shows the model's steps in this test. To run it: {}",
            test.command()
        );
        return Ok((args.show.explain(claimed)?, about));
    }
    if let Some(file) = &args.trace {
        let path = args.limits.load(file, || {
            let found = trace_source::with_claim(file, None, args.number);
            args.show.explain(found.map_err(|problem| error(USAGE, problem))?)
        })?;
        super::output::warn_if_server_run(file);
        let steps = path.explained.claimed.trace.steps.len();
        return Ok((path, format!("It shows the end of a trace of {steps} steps.")));
    }
    let mutant = args.mutant.as_deref().map(super::mutant).transpose()?;
    let named = args.scope_name().or(mutant.map(|mutant| mutant.scope));
    let scope = args.limits.apply_to(
        args.with
            .scope(named.expect("without them the start page opens"))?,
    );
    args.show.check(&[scope])?;
    let beginning = || {
        args.show
            .explain(Trace::new(scope.name, args.mutant.as_deref(), Vec::new()).into())
    };
    let Some(mutant) = mutant else {
        let about = "It opens at the start. Every possible action is a link.";
        return Ok((beginning()?, about.into()));
    };
    // In a large scope the search for a counterexample takes a while, so show its progress.
    let progress = ParallelProgress::new(shortest::UNIQUE_MAX, "states at most, for a counterexample");
    let cluster = Cluster::new(scope, mutant.rules);
    let golden = trace_source::golden_counterexample(mutant).filter(|trace| trace.scope == scope.name);
    let search = || match BuiltIn::catching(mutant) {
        Some(property) => {
            let outcome = property.check(scope, Some(mutant), |so_far| progress.show(so_far.unique));
            outcome.counterexample().cloned()
        }
        None => shortest::counterexample(&cluster, Some(mutant.name), |unique| progress.show(unique))
            .map(Claimed::from),
    };
    let counterexample = golden.map(Claimed::from).or_else(search);
    progress.clear();
    let name = mutant.name;
    let description = mutant.description;
    Ok(match counterexample {
        Some(claimed) => {
            let steps = claimed.trace.steps.len();
            let about = format!("It shows the {steps} steps after which {name} is caught: {description}.");
            (args.show.explain(claimed)?, about)
        }
        None => {
            let own = mutant.scope;
            let caught_by = mutant.caught_by.name();
            let instead = mutant_search::without_counterexample(mutant)
                .unwrap_or_else(|| format!("In the scope {own} it is caught by: {caught_by}."));
            let about = format!(
                "No property catches {name} in the states of {} that were searched, so it opens at the \
                 start. {instead}",
                scope.name
            );
            (beginning()?, about)
        }
    })
}

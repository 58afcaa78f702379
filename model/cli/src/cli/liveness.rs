//! The `liveness` command, which checks that the cluster makes progress in every fair run.

use super::onward::Prefix;
use super::output::Then;
use super::scope_args::{Limits, With};
use super::{USAGE, error, interrupt, report_unknown_name};
use katakv_model_actors::scopes::{GUARANTEES, Guarantee, Selection};
use katakv_model_process::terminal::{Progress, say};
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_search::liveness::{BUILT_IN, BuiltIn};
use katakv_model_search::own::Own;
use katakv_model_search::own::onward::keep_budgets;
use katakv_model_search::trigger::Trigger;
use katakv_model_ui::json::verdict_text;
use katakv_model_ui::outcomes;
use serde_json::json;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
A fair run is any path through the scope, after which the faults end: what is in flight between replicas \
is lost, and clients, operators and clocks do nothing new. From then on every message arrives and every \
disk syncs. Timers fire one after the other, when nothing else is left to do, and without a budget. A \
follower that hears heartbeats does not time out. A run in which a lost disk leaves no majority of voters \
is beyond the assumptions, and these properties leave it out.

Examples:
  katakv-model liveness                               all built-in ones, with a server's limits
  katakv-model liveness failover                      the property of one guarantee
  katakv-model liveness 'a move ends' --with undos=1  one of them, with other bounds
  katakv-model liveness --mutant waits-for-every-peer --explore
                                                      a counterexample in the Explorer
  katakv-model liveness failover --from lost.trace    only the runs that begin with this trace
  katakv-model check tiny --eventually 'nodes.exists(n, n.serves)'
                                                      a property of your own

Exit codes:
  0    each holds in every fair run
  1    a fair run ends in a cycle or a standstill without it
  2    wrong usage
  3    nothing was found, but not every run was seen, or a property was not exercised, or the
       mutant was never triggered
  130  ended with Ctrl-C")]
pub(crate) struct Args {
    /// The properties or guarantees to check; all of them by default. `properties` lists them.
    #[arg(value_name = "PROPERTY")]
    names: Vec<String>,
    /// Check the liveness property of a guarantee: replication, failover or read-your-writes.
    #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with_all = ["names"])]
    guarantee: Option<&'static Guarantee>,
    #[command(flatten)]
    with: With,
    #[command(flatten)]
    limits: Limits,
    /// Begin at the end of this trace: a file, or a mutant for its counterexample. The budgets of the scope
    /// count from there, and the result is the whole path. The scope is that of the trace.
    #[arg(long, value_name = "TRACE")]
    from: Option<String>,
    /// Check this wrong protocol.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    #[command(flatten)]
    then: Then,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let mut known = Vec::from_iter(BUILT_IN.iter().map(|known| known.name));
    known.extend(GUARANTEES.iter().map(|guarantee| guarantee.name));
    let find = |name: &str| {
        let name = Guarantee::named(name).map_or(name, |guarantee| guarantee.liveness);
        BuiltIn::find(name).ok_or_else(|| report_unknown_name("liveness property", name, &known))
    };
    let chosen = match args.guarantee {
        Some(guarantee) => vec![find(guarantee.liveness)?],
        None if args.names.is_empty() => Vec::from_iter(&BUILT_IN),
        None => args
            .names
            .iter()
            .map(|name| find(name))
            .collect::<Result<_, _>>()?,
    };
    let prefix = Prefix::new(args.from.as_deref(), args.mutant.as_deref(), &args.limits)?;
    let mut properties = Vec::new();
    let mut originals = Vec::new();
    for property in chosen {
        let scopes = prefix
            .original_scope()
            .map_or_else(|| property.scopes(), |scope| vec![scope]);
        properties.extend(scopes.iter().map(|_| property));
        originals.extend(scopes);
    }
    let originals = args
        .with
        .apply_to(Selection::of(originals), |scope| prefix.as_searched(scope))?
        .announced();
    let trigger = prefix.mutant.map(Trigger::watch);
    let scopes: Vec<_> = Result::from_iter(originals.iter().map(|scope| prefix.scope(*scope)))?;
    let own = Own {
        from: prefix.steps(),
        ..Own::default()
    };
    args.then.show.check(&scopes)?;
    args.then.handle_interrupts();
    let mut progress = Progress::new();
    let mut found = Vec::new();
    for ((property, scope), original) in properties.into_iter().zip(scopes).zip(&originals) {
        let outcome = property.property().check_with(
            args.limits.apply_to(scope),
            trigger.map(|it| it.mutant),
            &own,
            args.with.is_given(),
            &mut |so_far| progress.show(|| format!("{}: {so_far}", property.name)),
        );
        let mut outcome = outcome.map_err(|problem| error(USAGE, problem))?;
        outcome
            .path
            .iter_mut()
            .for_each(|path| keep_budgets(path, original));
        if !args.json {
            outcome.name = outcomes::title(property.name, &scope);
        }
        found.push(outcome);
    }
    progress.clear();
    if let Some(trigger) = trigger {
        trigger.revise(&mut [], &mut found);
    }
    let paths = args.then.show.explain_all(&mut found)?;
    let worst = Verdict::worst(found.iter().map(|outcome| outcome.verdict));
    match args.json {
        true => say(format_args!(
            "{:#}",
            json!({"verdict": verdict_text(worst), "eventually": outcomes::json(&found)})
        )),
        false => say(format_args!(
            "{}\n\n{}",
            outcomes::text(&found).trim(),
            outcomes::conclusion(&found)
        )),
    }
    args.then.output_first_path(paths, &own)?;
    Ok(interrupt::exit_code_if_pressed().unwrap_or(exit_code([worst])))
}

//! The `find` command, which searches for the shortest path to a state.

use super::onward::Prefix;
use super::output::{Path, Then};
use super::scope_args::{Limits, With};
use super::{FAILURE, NOT_EXHAUSTED, USAGE, error, interrupt, own_args};
use katakv_core::Correct;
use katakv_model::question::{Answer, Question};
use katakv_model_actors::Cluster;
use katakv_model_process::memory;
use katakv_model_process::terminal::{Progress, note, say};
use katakv_model_process::text::grouped;
use katakv_model_search::distinct::Paths;
use katakv_model_search::find::Goal;
use katakv_model_search::own::onward::keep_budgets;
use katakv_model_search::trigger::Trigger;
use katakv_model_search::watchdog;
use katakv_model_trace::Trace;
use katakv_model_trace::{Claimed, Question::Find};
use katakv_model_ui::table;
use serde_json::json;
use std::process::ExitCode;
use std::time::Instant;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model find takeover 'n1.role == \"leader\" && n0.commit > n1.commit'
  katakv-model find takeover 'a session gets LOST' -o lost.trace        a witness, saved as a trace
  katakv-model find window 'a full window slides'                       a scenario's milestones
  katakv-model find tiny --with crashes=1 'acks.exists(a, a.copies < 2)'
  katakv-model find tiny 'nodes.all(n, n.role == \"candidate\")' --explore
  katakv-model find votes 'election safety' --mutant two-votes-an-epoch   a property's violation
  katakv-model find takeover 'n1.serves' --show 'n1.followers.map(f, f.matched)'
  katakv-model find tiny 'acks.size() > 0' --count 3 -o acks.trace      three distinct paths
  katakv-model find --from lost.trace 'n0.serves'                       what can follow that trace
  katakv-model find tiny --with crashes=1 'n0.last < before.n0.last'    a step that shortens a log

An expression is in CEL (https://cel.dev). Its variables:
  n0, n1, n2    id, role (follower, pre-candidate, candidate, leader), serves, is_voter, epoch,
                vote, leader, value, is_moving, is_away, members (a list of ids);
                the indexes last, synced, commit, applied, compacted;
                log, a list with epoch, index, is_write;
                disk, which survives a crash: epoch, vote, last, log, and how many records are
                unsynced;
                followers, a list that only a leader fills: id, matched, next, is_probing, and how
                many appends are in_flight. With moves there are also n4, n5, n6
  nodes         the list of all nodes; members is the list of those that belong to the group
  messages      what is in flight: from, to, epoch, index (where an Append ends, what an Appended
                confirms), and kind: PreVote, PreVoted, RequestVote, Vote, Append, Appended,
                Rejected, LearnerAppended, LearnerRejected, Snapshot, Confirm, Confirmed,
                TimeoutNow, Restarted, Promised, Dismissed, Request, Reply
  last          the last step: node, the delivered message, and kind: deliver, timeout, heartbeat,
                sync, write, read, register, request, handover, crash, loss, transfer, compact,
                move, tick, expire, router, no-op. A client actor's write or read is a request
  acks          the acknowledged writes: value, level, node, epoch, index, copies (on synced disks),
                and answers: what its session gets from each replica (value, not caught up, LOST)
  writes, crashes, losses    how many there have been
  before        the state before the last step, with all these variables but last: before.n0.commit.
                In the first state it is that state
Where there is nothing, a text is empty. The functions are all, exists, exists_one, filter, map, has, \
size, contains, startsWith, endsWith, int, uint, double and string.

Exit codes:
  0    found, perhaps fewer paths than --count
  1    unreachable in this scope
  2    wrong usage
  3    not found, but not every state was seen
  130  ended with Ctrl-C")]
pub(crate) struct Args {
    /// The scope: a name, or a TOML file. With --from you may leave it out, for the scope of the trace.
    scope: String,
    /// An expression, the name of a witness or a scenario, or the name of a property whose violation is looked for.
    #[arg(required_unless_present = "from")]
    question: Option<String>,
    #[command(flatten)]
    with: With,
    /// Take only steps after which this is true.
    #[arg(long, value_name = "EXPRESSION")]
    only: Vec<String>,
    /// Begin at the end of this trace: a file, or a mutant for its counterexample. The budgets of the scope
    /// count from there, and the result is the whole path.
    #[arg(long, value_name = "TRACE")]
    from: Option<String>,
    /// Find so many paths that differ in more than the names of nodes and the order of steps. -o writes all
    /// of them: into one .trace or .json, or as NAME.svg, NAME-2.svg and so on.
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1000))]
    count: u16,
    /// Search under this wrong protocol.
    #[arg(long)]
    mutant: Option<String>,
    #[command(flatten)]
    then: Then,
    #[command(flatten)]
    limits: Limits,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let prefix = Prefix::new(args.from.as_deref(), args.mutant.as_deref(), &args.limits)?;
    // A single argument is the question.
    let (scope, asked) = match &args.question {
        Some(question) => (args.scope.as_str(), question),
        None => (prefix.scope_name().expect("clap asks for --from"), &args.scope),
    };
    let chosen = args.with.scope_for(scope, |scope| prefix.as_searched(scope))?;
    let scope = args.limits.apply_to(prefix.scope(chosen)?);
    let question = Question::new(asked).map_err(|problem| error(USAGE, problem))?;
    if let Some(hint) = own_args::client_steps_hint(args.only.iter().chain([asked]), &[scope]) {
        note(format_args!("note: {hint}."));
    }
    args.then.show.check(&[scope])?;
    args.then.handle_interrupts();
    let mut own = own_args::compile_own_expressions(&[], &args.only, &[scope])?;
    own.from = prefix.steps();
    let trigger = prefix.mutant.map(Trigger::watch);
    let cluster = Cluster::new(scope, trigger.map_or(&Correct, |it| it.mutant.rules));
    let mutant = prefix.mutant.map(|mutant| mutant.name);
    let mut progress = Progress::new();
    let found = question.ask_within(cluster, mutant, &mut own, args.count.into(), |so_far| {
        progress.show(|| so_far.to_string())
    });
    progress.clear();
    let (found, scope) = found.map_err(|problem| error(USAGE, problem))?;
    let explain = |steps: &Vec<_>| {
        let trace = Trace::new(scope.name, mutant, steps.clone());
        let mut claimed = Claimed::new(trace, Find(asked.clone()));
        keep_budgets(&mut claimed, &chosen);
        args.then.show.explain(claimed)
    };
    // Explaining the paths has the same limits as the search. The memory that the search has freed is still
    // resident, and the paths may use it.
    let mut stop = scope.stop;
    stop.memory_mib_max = stop.memory_mib_max.max(memory::resident_mib());
    let started = Instant::now();
    let mut paths = Vec::new();
    for steps in &found.paths {
        paths.push(explain(steps)?);
        if watchdog::is_exceeded(&stop, started) {
            break;
        }
    }
    let restriction = own.restriction();
    let (code, answer, text) = match &found.end {
        Answer::Unreachable(unique) if paths.is_empty() => {
            let idle = own.always.iter().filter_map(|question| question.never_applied());
            let wanted = match Goal::named(asked) {
                Some(Goal::ViolationOf(property)) => format!("“{}” is violated", property.name),
                _ => "it is true".to_owned(),
            };
            let text = if let Some(Goal::Scenario(scenario)) = Goal::named(asked) {
                format!(
                    "Unreachable in this scope: no path passes every milestone{restriction}. The milestones are written \
                     for the scope {}, with start=Leading and plain puts.",
                    scenario.scope
                )
            } else {
                format!(
                    "Unreachable in this scope: {wanted} in none of its {} states{restriction}.{}",
                    grouped(*unique),
                    String::from_iter(idle.map(|part| format!("\n`{part}` never applied.")))
                )
            };
            let never_triggered = trigger.and_then(|it| it.revise(&mut [], &mut []));
            let remark = String::from_iter(never_triggered.map(|sentence| format!("\n{sentence}.")));
            (FAILURE, "unreachable", text + &remark)
        }
        Answer::NotExhausted(so_far) if paths.is_empty() => {
            let advice = table::too_large(&scope, so_far.unique, so_far.seconds, so_far.memory_mib);
            let text = format!(
                "Not found, not exhausted: no path of under {} steps leads \
                 there{restriction}.\n{}.\n{advice}",
                so_far.depth,
                so_far.extent()
            );
            (NOT_EXHAUSTED, "not exhausted", text)
        }
        _ => (
            0,
            "found",
            paths_text(&found, &paths, args.count.into(), &restriction),
        ),
    };
    if args.json {
        let traces = Vec::from_iter(paths.iter().map(|path| &path.explained.claimed));
        let mut json =
            json!({"answer": answer, "scope": scope.name, "only": args.only, "trace": traces.first()});
        if args.count > 1 {
            json["traces"] = json!(traces);
        }
        say(format_args!("{json:#}"));
    } else {
        say(text.trim_end());
    }
    args.then.output_all_paths(paths, &own.constraints())?;
    Ok(interrupt::exit_code_if_pressed().unwrap_or(code.into()))
}

/// Renders the paths, each below a title, so that the text is a valid trace file.
fn paths_text(found: &Paths, paths: &[Path], wanted: usize, restriction: &str) -> String {
    let count = paths.len();
    let mut text = match &found.end {
        _ if count == wanted => String::new(),
        _ if count < found.paths.len() => {
            format!(
                "Only {count} of {wanted} paths were explained within the limits: raise --seconds or --memory-mib.\n"
            )
        }
        Answer::NotExhausted(so_far) if so_far.queue.is_some() => {
            format!(
                "Found {count} of {wanted} paths before the search was stopped: {}.\n",
                so_far.extent()
            )
        }
        _ => format!(
            "Found {count} of {wanted} paths. The search keeps one path to each state, so there may be more.\n"
        ),
    };
    for (number, path) in (1..).zip(paths) {
        let steps = path.explained.claimed.trace.steps.len();
        text += &match number {
            1 => format!("The shortest path has {steps} steps{restriction}.\n"),
            _ if number <= found.direct => format!("\nPath {number} has {steps} steps.\n"),
            _ => format!("\nPath {number} has {steps} steps, and does not need all of them.\n"),
        };
        text += &path.explained.text();
    }
    text
}

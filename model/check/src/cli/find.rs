//! `find`.

use super::output::Then;
use super::scope_args::{Limits, With};
use super::{FAILURE, NOT_EXHAUSTED, USAGE, error, interrupt, own_args};
use katakv_core::Sound;
use katakv_model::process::terminal::{Progress, say};
use katakv_model::search::question::{Answer, Question};
use katakv_model::show::table::{self, grouped};
use katakv_model::{System, Trace};
use katakv_model_trace::{Claimed, Question::Find};
use serde_json::json;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model find failover 'n1.role == \"leader\" && n0.commit > n1.commit'
  katakv-model find takeover 'a session gets LOST' -o lost.trace        a witness; `katakv-conformance replay` reads it
  katakv-model find tiny --with crashes=1 'acks.exists(a, a.copies < 2)'
  katakv-model find takeover 'nodes.all(n, n.role == \"candidate\")' --explore
  katakv-model find takeover 'n1.serves' --show 'n1.followers.map(f, f.matched)'

An expression is in CEL (https://cel.dev). Its variables:
  n0, n1, n2    id, role (follower, pre-candidate, candidate, leader), serves, is_voter, epoch, vote, leader, value,
                the indexes last, synced, commit, applied, compacted, and log: a list with epoch, index, is_write;
                members (a list of ids), is_moving, is_away; disk, which is what survives a crash: epoch, vote, last, log,
                and how many records are unsynced; followers, a list that only a leader fills: id, matched, next,
                is_probing, and how many appends are in_flight. With moves there are also n4, n5, n6
  nodes         the list of all nodes; members is the list of those that belong to the group
  messages      what is in flight: from, to, epoch, index (where an Append ends, what an Appended confirms), and kind:
                PreVote, PreVoted, RequestVote, Vote, Append, Appended, Rejected, LearnerAppended, LearnerRejected,
                Snapshot, Confirm, Confirmed, TimeoutNow, Restarted, Promised, Dismissed, Request, Reply
  last          the last step: node, the delivered message, and kind: deliver, timeout, heartbeat, sync, write, read,
                register, request, handover, crash, loss, transfer, compact, move, tick, expire, router, no-op
  acks          the acknowledged writes: value, level, node, epoch, index, copies (on synced disks), and answers:
                what its session gets from each replica (value, not caught up, LOST)
  writes, crashes, losses    how many there have been
Where there is nothing, a text is empty. The functions are all, exists, exists_one, filter, map, has, size, contains,
startsWith, endsWith, int, uint, double and string.

Exit codes:
  0    found
  1    unreachable in this scope
  2    wrong usage
  3    not found, but not every state was seen
  130  ended with Ctrl-C")]
pub(crate) struct Args {
    /// The scope: a name, or a TOML file.
    scope: String,
    /// An expression, or the name of a witness.
    question: String,
    #[command(flatten)]
    with: With,
    /// Take only steps after which this is true.
    #[arg(long, value_name = "EXPRESSION")]
    only: Vec<String>,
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
    let scope = args.limits.on(args.with.scope(&args.scope)?);
    let question = Question::new(&args.question).map_err(|problem| error(USAGE, problem))?;
    let mutant = args.mutant.as_deref().map(super::mutant).transpose()?;
    args.then.show.check(&[scope])?;
    args.then.handle_interrupts();
    let (mut own, mut progress) = (own_args::own(&[], &args.only, &[scope])?, Progress::new());
    let system = System::new(scope, mutant.map_or(&Sound, |mutant| mutant.rules));
    let answer = question.ask_within(system, args.mutant.as_deref(), &mut own, |so_far| {
        progress.show(|| so_far.to_string())
    });
    progress.clear();
    let ((answer, scope), restriction) = (
        answer.map_err(|problem| error(USAGE, problem))?,
        own.restriction(),
    );
    let (code, answer, text, path) = match answer {
        Answer::Found(steps) => {
            let text = format!("The shortest path has {} steps{restriction}.\n", steps.len());
            let trace = Trace::new(scope.name, args.mutant.as_deref(), steps);
            let path = args
                .then
                .show
                .explain(Claimed::new(trace, Find(args.question.clone())))?;
            (0, "found", text + &path.explained.text(), Some(path))
        }
        Answer::Unreachable(unique) => {
            let idle = own.always.iter().filter_map(|question| question.never_applied());
            let text = format!(
                "Unreachable in this scope: it is true in none of its {} states{restriction}.{}",
                grouped(unique),
                String::from_iter(idle.map(|part| format!("\n`{part}` never applied.")))
            );
            (FAILURE, "unreachable", text, None)
        }
        Answer::NotExhausted(so_far) => {
            let advice = table::too_large(&scope, so_far.unique, so_far.seconds, so_far.memory_mib);
            let text = format!(
                "Not found, not exhausted: no path of under {} steps leads there{restriction}.\n{advice}",
                so_far.depth
            );
            (NOT_EXHAUSTED, "not exhausted", text, None)
        }
    };
    let trace = path.as_ref().map(|path| &path.explained.claimed);
    match args.json {
        true => say(format_args!(
            "{:#}",
            json!({"answer": answer, "scope": scope.name, "only": args.only, "trace": trace})
        )),
        false => say(text.trim_end()),
    }
    args.then.with_first(path, &own.constraints())?;
    Ok(interrupt::code().unwrap_or(code.into()))
}

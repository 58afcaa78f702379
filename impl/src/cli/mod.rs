//! The command line: a local cluster to try, a client for the shell, and the servers.
//!
//! Results go to stdout; notes and logs go to stderr. An error says what to do next, and its kind is the exit
//! code ([`Code`]).
//!
//! - `data`: commands that read and write keys, or ask about a write
//! - `transfer`: `export` and `import`
//! - `admin`: commands for operators
//! - `process`: commands that run or prepare a node, a router or a local cluster
//! - `args`: options that several commands share
//! - `help`: the groups of commands in `--help`
//! - `telemetry`: reports how long requests take
//! - `exit`, `print`: how a command ends and what it prints

mod admin;
mod args;
mod bench;
mod completions;
mod config;
mod data;
mod exit;
mod help;
mod man;
mod print;
mod process;
mod stderr;
mod telemetry;
mod transfer;

pub use exit::Code;

use admin::{backup, check_data, layout, quarantine, status, transfer_leadership, upgrade};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use data::{await_level, batch, fate, get, scan, session, write};
use exit::CliError;
use katakv_server::server::workers_by_cores;
use process::{certs, dev, init, lockstep, release_memory, router, serve};
use rustix::fs::Mode;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::thread;
use std::time::Duration;
use telemetry::SpanReporter;
use tokio::runtime::Builder;
use tracing_subscriber::EnvFilter;
use transfer::{export, import};

const HELP: &str = "\
Try it:
  katakv dev                                  starts three nodes and a router on this machine
  katakv put greeting hello --session s.txt   (in another shell)
  katakv get greeting --session s.txt         sees the write, whichever replica answers
  katakv status                               shows who leads each partition

Sessions:
  A session token says what a client has seen. A read with the token includes every write that the
  client saw acknowledged, whichever replica answers. --session FILE keeps the token in a file;
  --token TOKEN takes a printed one.

Environment:
  OTEL_EXPORTER_OTLP_ENDPOINT  where processes report how long requests take, as http://localhost:4318

Exit codes:
  0   success
  1   failure
  2   wrong usage
  3   not found: the key has no value
  4   LOST: a failover truncated a write that the session has seen, or that you asked about
  5   unavailable: no node took the request in time; a write was not applied
  6   outcome unknown: the write may have been applied or not, or is not yet at the awaited level
  7   damaged: a data directory is damaged or a copy, or a backup is damaged or partial
  8   conflict: a condition of `cas` or `batch` did not hold; nothing was changed
  9   permission denied: the credentials lack the role that the command needs
  10  not reported: the work is done, but printing the result or storing the session has failed";

/// KataKV: a key-value store with 10 partitions and 3 replicas of each
#[derive(Debug, Parser)]
#[command(name = "katakv", version, after_help = HELP)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Dev(dev::Args),
    Config(config::Args),
    Certs(certs::Args),
    Init(init::InitArgs),
    Serve(serve::Args),
    Router(router::Args),
    Put(write::PutArgs),
    Get(get::Args),
    Delete(write::DeleteArgs),
    Incr(write::IncrArgs),
    Extend(write::ExtendArgs),
    Scan(scan::Args),
    Cas(write::CasArgs),
    Batch(batch::Args),
    Export(export::Args),
    Import(import::Args),
    AwaitLevel(await_level::Args),
    Fate(fate::Args),
    #[command(subcommand)]
    Session(session::Command),
    Status(status::Args),
    TransferLeadership(transfer_leadership::Args),
    #[command(subcommand)]
    Node(layout::NodeCommand),
    Move(layout::MoveArgs),
    Balance(layout::BalanceArgs),
    #[command(subcommand)]
    Quarantine(quarantine::Command),
    #[command(subcommand)]
    Upgrade(upgrade::Command),
    Backup(backup::BackupArgs),
    Recover(backup::RecoverArgs),
    Restore(backup::RestoreArgs),
    CheckData(check_data::Args),
    Rebuild(init::RebuildArgs),
    Bench(bench::Args),
    Completions(completions::Args),
    Man(man::Args),
    #[command(display_order = help::CONTRIBUTOR_COMMANDS_ORDER)]
    Lockstep(lockstep::Args),
}

impl Command {
    /// Whether the command creates files that hold clients' keys and values.
    fn keeps_data(&self) -> bool {
        matches!(
            self,
            Command::Dev(_)
                | Command::Init(_)
                | Command::Rebuild(_)
                | Command::Export(_)
                | Command::Backup(_)
                | Command::Recover(_)
                | Command::Restore(_)
        )
    }
}

/// Runs the command of this process's arguments.
pub fn main() -> ExitCode {
    main_from(std::env::args_os())
}

/// Runs the command in `args`; the first one is the program's name. For programs that include this one.
pub fn main_from(args: impl Iterator<Item = OsString>) -> ExitCode {
    let program = help::with_groups(Args::command());
    let matches = args::typed::with_tilde_expansion(program).get_matches_from(args);
    let args = Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let is_server = matches!(args.command, Command::Serve(_) | Command::Router(_));
    if args.command.keeps_data() {
        // Keep other users of the machine from reading these files, whatever the permissions of their
        // directory.
        rustix::process::umask(Mode::RWXG | Mode::RWXO);
    }
    if is_server {
        release_memory::start();
        stderr::make_nonblocking();
    }
    init_logs(if is_server { "info" } else { "warn" });
    let code = run(args.command).unwrap_or_else(|error| {
        if !error.message.is_empty() {
            print::note(format_args!("katakv: {}", error.message));
        }
        error.code
    });
    stderr::drain();
    ExitCode::from(code as u8)
}

/// Logs to stderr from `level` on, unless `RUST_LOG` says otherwise.
fn init_logs(level: &str) {
    // Hide the warnings of `lsm-tree`. With more than eight cores, it asks for a larger cache whenever it
    // opens a store, and no user can set that size.
    let by_default = || EnvFilter::new(format!("{level},lsm_tree::tree=error"));
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| by_default());
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(|| stderr::Stderr)
        .with_ansi(std::io::stderr().is_terminal())
        // Otherwise the subscriber panics if stderr fails, because the log's disk is full or its reader has
        // exited.
        .log_internal_errors(false);
    // This fails if an embedding program has already set up logging. Its settings then apply.
    let _ = subscriber.try_init();
}

fn run(command: Command) -> Result<Code, CliError> {
    match command {
        Command::Dev(args) => block_on(1, dev::run(args)),
        Command::Put(args) => block_on(1, write::put(args)),
        Command::Get(args) => block_on(1, get::run(args)),
        Command::Delete(args) => block_on(1, write::delete(args)),
        Command::Incr(args) => block_on(1, write::incr(args)),
        Command::Extend(args) => block_on(1, write::extend(args)),
        Command::Scan(args) => block_on(1, scan::run(args)),
        Command::Cas(args) => block_on(1, write::cas(args)),
        Command::Batch(args) => block_on(1, batch::run(args)),
        Command::Export(args) => block_on(1, export::run(args)),
        Command::Import(args) => block_on(1, import::run(args)),
        Command::AwaitLevel(args) => block_on(1, await_level::run(args)),
        Command::Fate(args) => block_on(1, fate::run(args)),
        Command::Session(command) => block_on(1, session::run(command)),
        Command::Status(args) => block_on(1, status::run(args)),
        Command::TransferLeadership(args) => block_on(1, transfer_leadership::run(args)),
        Command::Node(command) => block_on(1, layout::run_node(command)),
        Command::Move(args) => block_on(1, layout::run_move(args)),
        Command::Balance(args) => block_on(1, layout::run_balance(args)),
        Command::Quarantine(command) => block_on(1, quarantine::run(command)),
        Command::Upgrade(command) => block_on(1, upgrade::run(command)),
        Command::Backup(args) => block_on(1, backup::backup(args)),
        Command::Recover(args) => backup::recover(args),
        Command::Restore(args) => backup::restore(args),
        Command::CheckData(args) => check_data::run(args),
        Command::Config(args) => config::run(args),
        Command::Certs(args) => certs::run(args),
        Command::Init(args) => init::init(args),
        Command::Serve(args) => serve::run(args),
        Command::Rebuild(args) => init::rebuild(args),
        Command::Router(args) => block_on(workers_by_cores().get(), router::run(args)),
        Command::Bench(args) => {
            let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
            block_on(cores, bench::run(args))
        }
        Command::Lockstep(args) => lockstep::run(&args),
        Command::Completions(args) => completions::run(&args),
        Command::Man(args) => man::run(&args),
    }
}

/// Runs `command` on a new runtime with this many `threads`.
fn block_on(threads: usize, command: impl Future<Output = Result<Code, CliError>>) -> Result<Code, CliError> {
    let mut runtime = match threads {
        1 => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    let runtime = runtime
        .worker_threads(threads)
        // Keep idle threads. If the system cannot start a thread, tokio queues blocking work for an existing
        // one, but panics if there is none.
        .thread_keep_alive(Duration::MAX)
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| CliError::failed(format!("cannot start: {error}")))?;
    let ended = runtime.block_on(async {
        let reporting = SpanReporter::start()?;
        let code = command.await;
        if let Some(reporting) = reporting {
            reporting.finish().await;
        }
        code
    });
    // Dropping the runtime would wait for all blocking jobs, so a hung disk would keep the error from the user.
    if ended.is_err() {
        runtime.shutdown_timeout(Duration::from_secs(1));
    }
    ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_consistent_and_help_lists_every_exit_code() {
        let mut command = Args::command();
        command.clone().debug_assert();
        let help = command.render_help().to_string();
        for code in 0..=Code::NotReported as u8 {
            assert!(help.contains(&format!("\n  {code}  ")), "{code}");
        }
    }
}

//! `put`, `delete`, `incr`, `extend` and `cas`. Each sends one transaction, as `batch` does.

use crate::cli::args::level::Level;
use crate::cli::args::session::SessionArgs;
use crate::cli::args::target::Target;
use crate::cli::args::ttl::Ttl;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::{Error, WriteResponse, put_with_ttl};
use katakv_core::{Bytes, Condition, EntryId, Op, Partition, Transaction};
use katakv_wire::session::Session;

/// Set a key
///
/// Prints the write's entry (its epoch, and its index in the partition's log), the number of replicas that
/// have it on disk, and the new session token.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv put greeting hello
  katakv put greeting hello --level all --session s.txt
  katakv put greeting hello --ttl 30s
  katakv put greeting hello \\
      --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103")]
pub(crate) struct PutArgs {
    #[command(flatten)]
    put: Put,
    #[command(flatten)]
    write: WriteArgs,
}

/// Delete a key
///
/// Succeeds if there is no such key, too. Prints the same as `put`.
#[derive(Debug, clap::Args)]
pub(crate) struct DeleteArgs {
    /// The key
    key: String,
    #[command(flatten)]
    write: WriteArgs,
}

/// Add to a number
///
/// Prints the new number to stdout, and what `put` prints to stderr. A key without a value counts as 0, and a
/// TTL stays as it is. Each increment is made once, even if the command has to send it again.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv incr visits
  katakv incr stock -3")]
pub(crate) struct IncrArgs {
    /// The key
    key: String,
    /// What to add
    #[arg(default_value_t = 1, allow_negative_numbers = true)]
    by: i64,
    #[command(flatten)]
    write: WriteArgs,
}

/// Add to the end of a value
///
/// Prints the new length in bytes to stdout, and what `put` prints to stderr. A key without a value counts as empty,
/// and a TTL stays as it is. It is done once, even if the command has to send it again. The value may reach 64 KiB.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv extend log 'started; '")]
pub(crate) struct ExtendArgs {
    /// The key
    key: String,
    /// What to add
    #[arg(allow_negative_numbers = true)]
    value: String,
    #[command(flatten)]
    write: WriteArgs,
}

/// Set a key if its version is the expected one
///
/// Compare-and-swap: `get` prints a key's version, and every write changes it. If the key has another version
/// now, nothing is changed and the exit code is 8. Prints the same as `put`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv cas greeting hello --expect absent
  katakv cas greeting hi --expect e1:7")]
pub(crate) struct CasArgs {
    #[command(flatten)]
    put: Put,
    /// The version that the key must have, or `absent`
    #[arg(long, value_name = "VERSION", value_parser = parse_expected_version)]
    expect: Expected,
    #[command(flatten)]
    write: WriteArgs,
}

/// A key and its new value.
#[derive(Debug, clap::Args)]
struct Put {
    /// The key
    key: String,
    /// The new value
    #[arg(allow_negative_numbers = true)]
    value: String,
    /// Delete the key after this time (500ms, 30s, 15m, 12h, 7d), unless it is written again before
    #[arg(long, value_name = "TIME")]
    ttl: Option<Ttl>,
}

/// What every command that writes has in common.
#[derive(Debug, clap::Args)]
pub(crate) struct WriteArgs {
    /// When the write is acknowledged
    #[arg(long, value_enum, default_value_t = Level::Quorum)]
    level: Level,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    session: SessionArgs,
}

/// The version that a key must have; `None` if it must be absent. (Clap would take a plain `Option` for an
/// argument that may be left out.)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Expected(pub(crate) Option<EntryId>);

/// Parses `absent`, or a version as `get` prints it.
pub(crate) fn parse_expected_version(text: &str) -> Result<Expected, String> {
    match text {
        "absent" => Ok(Expected(None)),
        version => match version.parse() {
            Ok(version) => Ok(Expected(Some(version))),
            Err(_) => Err("a version looks like e2:7, or is `absent`".to_owned()),
        },
    }
}

/// The change that sets `key` to `value`.
pub(crate) fn put_op(key: Bytes, value: Bytes, ttl: Option<Ttl>) -> Op {
    match ttl {
        Some(ttl) => put_with_ttl(key, value, ttl.duration()),
        None => Op::Put { key, value },
    }
}

impl Put {
    fn op(self) -> Op {
        put_op(self.key.as_str().into(), self.value.as_str().into(), self.ttl)
    }
}

pub(crate) async fn put(args: PutArgs) -> Result<Code, CliError> {
    args.write.send(Vec::new(), vec![args.put.op()]).await
}

pub(crate) async fn delete(args: DeleteArgs) -> Result<Code, CliError> {
    let key = args.key.as_str().into();
    args.write.send(Vec::new(), vec![Op::Delete { key }]).await
}

pub(crate) async fn incr(args: IncrArgs) -> Result<Code, CliError> {
    let key = args.key.as_str().into();
    let by = args.by;
    args.write.send(Vec::new(), vec![Op::Increment { key, by }]).await
}

pub(crate) async fn extend(args: ExtendArgs) -> Result<Code, CliError> {
    let key = args.key.as_str().into();
    let value = args.value.as_str().into();
    args.write.send(Vec::new(), vec![Op::Extend { key, value }]).await
}

pub(crate) async fn cas(args: CasArgs) -> Result<Code, CliError> {
    let key = args.put.key.as_str().into();
    let Expected(version) = args.expect;
    let condition = Condition { key, version };
    args.write.send(vec![condition], vec![args.put.op()]).await
}

impl WriteArgs {
    /// Makes the changes together if all conditions hold, and prints the write. There is at least one change.
    /// After an increment or an extension only its result goes to stdout.
    pub(crate) async fn send(&self, conditions: Vec<Condition>, ops: Vec<Op>) -> Result<Code, CliError> {
        let client = self.target.client(None)?;
        let partition = Partition::of_key(ops[0].key());
        let transaction = Transaction { conditions, ops };
        let send = async |session: &mut Session| {
            let written = client.transact(session, transaction.clone(), self.level.into());
            written.await.map_err(|error| error_with_key(error, &transaction))
        };
        let print = |written: WriteResponse, session: &Session| {
            let details = format!("{}\ntoken {session}", describe_write(&written, partition));
            match written.value {
                Some(value) => {
                    print::note(details);
                    print::result(value)
                }
                None => print::result(details),
            }
        };
        self.session.run(&client, send, print).await
    }
}

/// Converts the error of a transaction, and puts the affected key in front of its message.
fn error_with_key(error: Error, transaction: &Transaction) -> CliError {
    let key = match &error {
        Error::Conflict { condition, .. } => {
            let condition = transaction.conditions.get(*condition as usize);
            condition.map(|condition| &condition.key)
        }
        Error::NotANumber { op, .. } | Error::Overflow { op, .. } | Error::TooLong { op, .. } => {
            transaction.ops.get(*op as usize).map(Op::key)
        }
        _ => None,
    };
    let mut error = CliError::from(error);
    if let Some(key) = key {
        error.message = format!("{key:?}: {}", error.message);
    }
    error
}

/// Describes a write, as in `e1:3 of p2 on 2 copies, acknowledged by n0`.
pub(super) fn describe_write(written: &WriteResponse, partition: Partition) -> String {
    let WriteResponse { at, copies, node, .. } = written;
    let plural = if *copies == 1 { "copy" } else { "copies" };
    format!("{at} of {partition} on {copies} {plural}, acknowledged by {node}")
}

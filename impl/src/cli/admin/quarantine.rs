//! `quarantine`: operations that a failover truncated, kept on the disks of the nodes that had them.

use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::Subcommand;
use katakv_client::client::{Client, Error, Reapplied, Reapply, Session, any_key_in};
use katakv_core::{Entry, EntryId, Epoch, NodeId, Partition, Payload};
use katakv_policy::bootstrap::epochs::is_after_restore;
use katakv_storage::disk::directory;
use katakv_wire::text::{self, Lines};
use katakv_wire::wire::HistoryId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Show writes that a failover truncated, and apply them again
///
/// A failover can truncate a write that was acknowledged at level `leader`. The nodes that had the write keep
/// it in quarantine. `list` and `export` exit with 5 if a node does not answer.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  katakv quarantine list
  katakv quarantine export > lost.jsonl
  katakv quarantine apply lost.jsonl")]
pub(crate) enum Command {
    /// List every operation, with its node, partition and entry
    List {
        #[command(flatten)]
        target: Target,
    },
    /// Print each operation once, as a line of JSON
    Export {
        #[command(flatten)]
        target: Target,
    },
    /// Apply exported operations again, except where a key has changed since
    ///
    /// Applies them in the order in which they were written, at level `quorum`. An operation is skipped if
    /// one of its keys was written or deleted after the failover: then the exit code is 1. It is safe to run this again:
    /// nothing is applied twice, because a file beside FILE lists what was applied to this cluster. So FILE
    /// cannot be a pipe.
    Apply {
        /// The output of `export`
        file: PathBuf,
        /// Also create the keys that may have been deleted since. Once the leader has compacted its log, it cannot tell
        /// these from keys that never existed
        #[arg(long)]
        recreate: bool,
        /// This cluster was restored from a backup of the cluster that has lost the operations. Without this flag, the
        /// operations of another cluster are refused
        #[arg(long)]
        restored: bool,
        #[command(flatten)]
        target: Target,
    },
}

/// A lost entry, and the new entry that has applied it again.
#[derive(Debug, Serialize, Deserialize)]
struct Applied {
    partition: Partition,
    lost: EntryId,
    at: EntryId,
}

/// The file that lists the operations already applied to a cluster. It is next to the exported file.
struct AppliedFile {
    path: PathBuf,
    file: File,
}

impl AppliedFile {
    /// Opens the list for this `history`, and has `reapply` remember its entries. Each history has its own
    /// list, because a cluster that is restored again may have the same id, but none of those entries.
    fn open(operations: &Path, history: HistoryId, reapply: &mut Reapply) -> Result<AppliedFile, CliError> {
        let path = directory::with_suffix(operations, &format!(".applied-to-{history}"));
        let opened = File::options().create(true).append(true).open(&path);
        let file = opened.map_err(add_file_name(&path))?;
        directory::sync_name(&path).map_err(add_file_name(&path))?;
        for Applied { partition, lost, at } in read_lines(&path)? {
            reapply.remember(partition, lost, at);
        }
        Ok(AppliedFile { path, file })
    }

    /// Appends a line and syncs it. A single write avoids leaving half a line.
    fn add(&mut self, applied: &Applied) -> Result<(), CliError> {
        let line = serde_json::to_string(applied).map_err(CliError::failed)? + "\n";
        let written = self.file.write_all(line.as_bytes());
        written
            .and_then(|()| self.file.sync_data())
            .map_err(add_file_name(&self.path))
    }
}

/// One exported operation.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Line {
    node: NodeId,
    partition: Partition,
    entry: Entry,
    /// The [`HistoryId`] in which the entry's id has a meaning. 0.9.0 did not export it.
    #[serde(default)]
    cluster: Option<String>,
}

pub(crate) async fn run(command: Command) -> Result<Code, CliError> {
    match command {
        Command::List { target } => {
            let list = async |line: Line| {
                let entry = line.entry.id;
                let operation = describe_operation(&line.entry.payload);
                print::result(format_args!(
                    "{} {} {entry} {operation}",
                    line.node, line.partition
                ))
            };
            for_each_quarantined(&target.client(None)?, list).await
        }
        Command::Export { target } => export(&target.client(None)?).await,
        Command::Apply {
            file,
            recreate,
            restored,
            target,
        } => {
            let client = target.client(None)?;
            let lines = read_operations(&file)?;
            check_origin(&file, &lines, &client, restored).await?;
            apply(&file, lines, Reapply::default().recreating(recreate), &client).await
        }
    }
}

async fn export(client: &Client) -> Result<Code, CliError> {
    // Export each operation once, although several replicas may have it.
    let mut exported = BTreeSet::new();
    let mut history = None;
    let code = for_each_quarantined(client, async |mut line: Line| {
        if !exported.insert((line.partition, line.entry.id)) {
            return Ok(Code::Ok);
        }
        if history.is_none() {
            history = Some(client.history(None, line.partition).await);
        }
        // The operations are worth saving even if no replica is fit to answer.
        if let Some(Ok(history)) = history {
            line.cluster = Some(history.to_string());
        }
        print::result(serde_json::to_string(&line).map_err(CliError::failed)?)
    })
    .await?;
    let Some(Err(error)) = history else {
        return Ok(code);
    };
    print::note(format_args!(
        "no replica has named the cluster's bootstrap: {error}\nSo `apply` cannot tell this cluster from a later one with its id, \
         and could overwrite newer values there. Export again when the replicas answer"
    ));
    Ok(Code::Unavailable)
}

/// Calls `print` with every operation in quarantine, node by node. Each line names only the id of the cluster.
async fn for_each_quarantined(
    client: &Client,
    mut print: impl AsyncFnMut(Line) -> Result<Code, CliError>,
) -> Result<Code, CliError> {
    let mut code = Code::Ok;
    let mut failed = |error: &dyn Display| {
        print::note(error);
        code = Code::Unavailable;
    };
    let status = client.status().await?;
    status.failures.iter().for_each(|error| failed(error));
    for status in status.nodes.into_iter().flatten() {
        let node = status.node;
        for partition in status.partitions.iter().map(|of| of.partition) {
            let mut next = Some(EntryId::ZERO);
            while let Some(from) = next {
                let page = match client.quarantine(node, partition, from).await {
                    Ok(page) => page,
                    // Give up at once, since every other node would deny it too.
                    Err(error @ Error::PermissionDenied { .. }) => return Err(error.into()),
                    Err(error) => {
                        failed(&format_args!("{partition} of {node}: {error}"));
                        break;
                    }
                };
                // Skip the registrations of clients, which have no operations. A client that lost one
                // registers again.
                let operations = page
                    .entries
                    .into_iter()
                    .filter(|entry| !entry.payload.ops().is_empty());
                for entry in operations {
                    print(Line {
                        node,
                        partition,
                        entry,
                        cluster: Some(status.cluster.to_string()),
                    })
                    .await?;
                }
                next = page.next;
            }
        }
    }
    Ok(code)
}

/// The operations of an export, in the order in which they were written.
fn read_operations(file: &Path) -> Result<Vec<Line>, CliError> {
    let mut lines: Vec<Line> = read_lines(file)?;
    // Different nodes may have lost operations of different failovers.
    lines.sort_by_key(|line| (line.partition, line.entry.id));
    Ok(lines)
}

async fn apply(
    file: &Path,
    lines: Vec<Line>,
    mut reapply: Reapply,
    client: &Client,
) -> Result<Code, CliError> {
    let partition = lines.first().map_or(Partition(0), |line| line.partition);
    let (history, _) = ask_leader(client, partition).await?;
    let mut applied = AppliedFile::open(file, history, &mut reapply)?;
    let mut code = Code::Ok;
    let mut printed = Ok(Code::Ok);
    for Line { partition, entry, .. } in lines {
        let result = match reapply.apply(client, &entry).await? {
            Reapplied::Done(at) => {
                let lost = entry.id;
                applied.add(&Applied { partition, lost, at })?;
                format!("applied as {at}")
            }
            Reapplied::DoneBefore(at) => format!("applied before, as {at}"),
            Reapplied::Changed { key, version } => {
                code = Code::Failed;
                match version {
                    Some(version) => format!("skipped, since {key} has changed and is at {version} now"),
                    None => {
                        format!(
                            "skipped, since {key} may have been deleted. --recreate writes all such keys of the file"
                        )
                    }
                }
            }
            Reapplied::WaitsFor(first) => {
                code = Code::Failed;
                format!(
                    "skipped, since it must follow {first}. Apply that one with --recreate, or remove its line from the file"
                )
            }
        };
        let operation = describe_operation(&entry.payload);
        // Keep applying operations even if stdout is closed.
        printed = printed.and(print::result(format_args!(
            "{partition} {} {operation}: {result}",
            entry.id
        )));
    }
    match code {
        Code::Ok => printed,
        skipped => Ok(skipped),
    }
}

/// Checks that the operations may be applied to this cluster. Versions show which keys have changed since an
/// operation only in the cluster that lost it, or in one restored from that cluster's backup. A cluster does
/// not record whose backup it came from, so the operator must say that it `is_restored`.
async fn check_origin(
    file: &Path,
    lines: &[Line],
    client: &Client,
    is_restored: bool,
) -> Result<(), CliError> {
    // The lines are sorted, so each partition's last one has the latest epoch.
    let origins = lines
        .iter()
        .filter_map(|it| Some(((it.cluster.as_ref()?, it.partition), it.entry.id.epoch)));
    for ((origin, partition), lost_in) in BTreeMap::from_iter(origins) {
        let origin: HistoryId = origin.parse().map_err(add_file_name(file))?;
        let (own, epoch) = ask_leader(client, partition).await?;
        if origin.merge(own).is_ok() {
            continue;
        }
        let advice = match (is_after_restore(lost_in, epoch), is_restored) {
            (true, true) => continue,
            (true, false) => "If this cluster was restored from a backup of that one, add --restored",
            (false, _) => "Write the values that you still need with `katakv put`",
        };
        return Err(add_file_name(file)(format!(
            "it is from the cluster {origin}, and this is {own}, so nothing tells which keys have changed since. \
             Nothing was applied. {advice}"
        )));
    }
    Ok(())
}

/// Asks the leader of `partition` for the cluster's history and the partition's epoch. Another replica may
/// not have joined the cluster yet, and would then name no bootstrap.
async fn ask_leader(client: &Client, partition: Partition) -> Result<(HistoryId, Epoch), Error> {
    let mut session = Session::default();
    let read = client
        .get_linearizable(&mut session, any_key_in(partition))
        .await?;
    let history = session
        .history()
        .expect("a reply binds its session to the cluster");
    Ok((history, read.at.epoch))
}

/// Reads a file with one JSON value per line.
fn read_lines<T: DeserializeOwned>(file: &Path) -> Result<Vec<T>, CliError> {
    let lines = std::fs::File::open(file).map(|file| Lines::new(file, usize::MAX));
    let mut all = Vec::new();
    for line in lines.map_err(add_file_name(file))? {
        let (number, line) = line.map_err(add_file_name(file))?;
        let parsed = text::content(&line).map(serde_json::from_str).transpose();
        let wrong =
            |error| add_file_name(file)(format!("line {number}: {error}").replace("at line 1 ", "at "));
        all.extend::<Option<T>>(parsed.map_err(wrong)?);
    }
    Ok(all)
}

/// Returns a function for `map_err` that adds the name of `file` to an error.
fn add_file_name<E: Display>(file: &Path) -> impl Fn(E) -> CliError {
    move |error| CliError::failed(format!("{}: {error}", file.display()))
}

/// An operation as text, without its client: `put a=1`, `if a is e1:2: put a=1 and delete b`.
pub(crate) fn describe_operation(payload: &Payload) -> String {
    match payload.transaction() {
        Some(transaction) => transaction.to_string(),
        None => payload.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Condition, Index, Op, Transaction};

    #[test]
    fn an_exported_line_keeps_all_bytes() {
        let bytes: Vec<u8> = (0..=255).collect();
        let key = bytes.as_slice().into();
        let id = EntryId::new(Epoch(2), Index(7));
        let (first, version) = ("a".into(), Some(id));
        let condition = Condition { key: first, version };
        let transaction = Transaction {
            conditions: vec![condition],
            ops: vec![Op::Delete { key }],
        };
        let payload = Payload::Transaction(transaction.into());
        assert!(describe_operation(&payload).starts_with("if a is e2:7: delete \\x00"));
        let line = Line {
            node: NodeId(1),
            partition: Partition(3),
            entry: Entry { id, payload },
            cluster: Some("00000000000000a7.5d0c31aa".to_owned()),
        };
        let text = serde_json::to_string(&line).unwrap();
        assert!(!text.contains('\n'));
        assert_eq!(serde_json::from_str::<Line>(&text).unwrap(), line);
    }
}

//! `check-data`: checks the disk of a stopped node.

use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_node::driver::{
    Driver, Inspection, OpenError, PartitionInspection, founding_file, inspect, owner_of,
};
use katakv_storage::store::StoreError;
use katakv_storage::wal::WalError;
use std::fmt::Write;
use std::path::PathBuf;

/// Check the disk of a stopped node
///
/// Reads the whole log and every key. Checks that no file is missing, the checksums, the order of the records, that log and store
/// belong together, and that each key's version is in the history of its partition. Exit code 7 if something
/// is damaged.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv check-data ./katakv-data/node0")]
pub(crate) struct Args {
    /// The node's data directory
    #[arg(value_name = "DIR")]
    data: PathBuf,
}

pub(crate) fn run(args: Args) -> Result<Code, CliError> {
    let inspection = inspect(&args.data).map_err(failure)?;
    print::result(report(&inspection))?;
    match Driver::check_directory(&args.data) {
        // A copy can be checked, too.
        Err(OpenError::Copy { .. }) => {
            print::note("this directory is a copy, or was set aside: a node starts from it only with --moved")
        }
        // `inspect` has found all other parts. The library alone writes neither `origin` nor `founding`.
        Err(OpenError::MissingPart { .. }) if matches!(founding_file::read(&args.data), Ok(None)) => {
            print::note("this directory lacks the file `origin`: a node does not start from it as it is")
        }
        checked => checked.map_err(failure)?,
    }
    match inspection.is_valid() {
        true => Ok(Code::Ok),
        false => Err(CliError::new(
            Code::Damaged,
            "the disk is damaged. `katakv rebuild` keeps the old data, and copies it from the other nodes",
        )),
    }
}

/// Damage has its own exit code. Other errors only keep the check from running.
pub(super) fn failure(error: OpenError) -> CliError {
    let cannot_check = matches!(
        error,
        OpenError::NoSuchDirectory { .. }
            | OpenError::Directory { .. }
            | OpenError::NotInitialized { .. }
            | OpenError::Wal(WalError::Io { .. } | WalError::InUse { .. } | WalError::UnknownVersion { .. })
            | OpenError::Store(StoreError::Thread(_))
    ) || matches!(&error, OpenError::Store(error) if error.is_other_format());
    let code = if cannot_check { Code::Failed } else { Code::Damaged };
    CliError::new(code, error)
}

fn report(inspection: &Inspection) -> String {
    let wal = &inspection.wal;
    let last_segment = wal.first_segment + wal.segments.saturating_sub(1);
    let mut text = format!(
        "{}\nlog   valid: segments {} to {last_segment}, records up to {}",
        owner_of(inspection.identity),
        wal.first_segment,
        wal.last_lsn
    );
    if let Some(torn) = &wal.torn_tail {
        let (file, bytes, offset) = (torn.file.display(), torn.bytes, torn.offset);
        let _ = write!(
            text,
            "\n      {file}: {bytes} bytes of an unfinished write at {offset}; the next start removes them"
        );
    }
    for partition in &inspection.partitions {
        let _ = write!(text, "\n{}", line(partition));
    }
    text
}

fn line(of: &PartitionInspection) -> String {
    let vote = of
        .hard
        .vote
        .map_or("no vote".to_owned(), |node| format!("vote for {node}"));
    let contents = match &of.store {
        Ok(store) => format!("{} keys of {} bytes", store.keys, store.bytes),
        Err(_) => "unreadable".to_owned(),
    };
    let verdict = match of.fault() {
        Some(fault) => format!("DAMAGED: {fault}"),
        None => "valid".to_owned(),
    };
    let unused = match of.unused_snapshots {
        0 => String::new(),
        unused => format!(", {unused} unused snapshots, which the next start removes"),
    };
    format!(
        "{:<5} {verdict}: {}, {vote}, log after {} to {}, applied {}, {contents}{unused}",
        of.partition.to_string(),
        of.hard.epoch,
        of.compacted,
        of.last,
        of.applied,
    )
}

//! `check-data`: checks the disk of a stopped node.

use crate::cli::exit::{CliError, Code, REBUILD_WARNING};
use crate::cli::print;
use katakv_node::driver::{Driver, Inspection, OpenError, PartitionInspection, inspect, owner_of};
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
    let advice =
        format!("`katakv rebuild` keeps the old data, and copies it from the other nodes. {REBUILD_WARNING}");
    let failed = |error| open_error_to_cli(error, &advice);
    let inspection = inspect(&args.data).map_err(failed)?;
    print::result(report(&inspection))?;
    // A program that calls `Driver::open` as a library creates a log and a store, but none of these metadata
    // files. Its directory also lacks the file `origin`, without being damaged.
    let is_of_library = ["founding", "layout", "version"]
        .iter()
        .all(|name| !args.data.join(name).exists());
    match Driver::check_directory(&args.data) {
        // A copy of a directory can be checked too, so this is only a note.
        Err(OpenError::Copy { .. }) => {
            print::note("this directory is a copy, or was set aside: a node starts from it only with --moved")
        }
        Err(OpenError::MissingPart { .. }) if is_of_library => {
            print::note("this directory lacks the file `origin`: a node does not start from it as it is")
        }
        checked => checked.map_err(failed)?,
    }
    if !inspection.is_valid() {
        return Err(CliError::new(
            Code::Damaged,
            format_args!("the disk is damaged. {advice}"),
        ));
    }
    Ok(Code::Ok)
}

/// Converts `error` for the command line. Damaged data gets the exit code `Damaged`, and `advice` is added to
/// the message. Any other error is an ordinary failure: the check could not run.
pub(super) fn open_error_to_cli(error: OpenError, advice: &str) -> CliError {
    let has_foreign_file = matches!(error, OpenError::Wal(WalError::WrongIdentity { .. }));
    if error.needs_rebuild() || has_foreign_file {
        CliError::new(Code::Damaged, format_args!("{error}\n{advice}"))
    } else {
        CliError::failed(error)
    }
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
        let file = torn.file.display();
        let bytes = torn.bytes;
        let offset = torn.offset;
        let _ = write!(
            text,
            "\n      {file}: {bytes} bytes of an unfinished write at {offset}; the next start removes them"
        );
    }
    for partition in &inspection.partitions {
        let _ = write!(text, "\n{}", describe_partition(partition));
    }
    text
}

fn describe_partition(of: &PartitionInspection) -> String {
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

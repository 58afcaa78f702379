//! `scan`: all keys with a prefix.

use super::{ReadArgs, leader_read_error, set_bytes};
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::{Cursor, any_key_in};
use katakv_core::Partition;
use katakv_core::limits::SCAN_KEYS_MAX;
use katakv_wire::session::Session;
use serde_json::json;

/// Read all keys that begin with PREFIX
///
/// Prints a key and its value per line, separated by a tab. Bytes that are not printable ASCII are escaped.
///
/// Keys are spread over the partitions by a hash: the output is sorted within a partition, not as a whole.
/// Each partition is read in pages, and each page shows one state of the partition. A write during the scan
/// may be missing.
///
/// The scan includes every write that was acknowledged at level `quorum` or `all` before it began. With a session, it
/// includes what that session has seen.
///
/// If there are more than --limit keys, a cursor for the next scan is printed to stderr.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv scan user.
  katakv scan user. --limit 100 --session s.txt
  katakv scan user. --limit 100 --cursor kvc1:...
  katakv scan user. --stale
  katakv scan user. --json")]
pub(crate) struct Args {
    /// What the keys begin with; "" for all keys
    prefix: String,
    /// The most keys to print [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Go on where an earlier scan of the same prefix ended
    #[arg(long, value_name = "CURSOR")]
    cursor: Option<Cursor>,
    #[command(flatten)]
    read: ReadArgs,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let ReadArgs { json, session, .. } = &args.read;
    let client = args.read.target.client(args.read.prefer)?;
    let mut cursor = args.cursor;
    let mut left = args.limit.unwrap_or(u64::MAX);
    let is_linearizable = args.read.is_linearizable();
    let scan = async |session: &mut Session| {
        let mut caught_up = None;
        loop {
            let partition = cursor.as_ref().map_or(Partition(0), |cursor| cursor.partition);
            if is_linearizable && caught_up.replace(partition) != Some(partition) {
                // A linearizable read gives the session the leader's position. From then on any replica may
                // answer.
                let newest = client.get_linearizable(session, any_key_in(partition)).await;
                newest.map_err(|error| with_cursor(leader_read_error(error), cursor.as_ref()))?;
            }
            let keys_max = left.min(SCAN_KEYS_MAX.into()) as u32;
            let prefix = args.prefix.as_str();
            let page = if args.read.stale {
                client.scan_stale(prefix, cursor.as_ref(), keys_max).await
            } else {
                client.scan(session, prefix, cursor.as_ref(), keys_max).await
            };
            let page = page.map_err(|error| with_cursor(error.into(), cursor.as_ref()))?;
            for (key, found) in &page.items {
                if *json {
                    let mut line = json!({ "version": found.version.to_string() });
                    set_bytes(&mut line, "key", key);
                    set_bytes(&mut line, "value", &found.value);
                    print::json(&line)?;
                } else {
                    print::result(format_args!("{key}\t{}", found.value))?;
                }
            }
            left -= page.items.len() as u64;
            cursor = page.next;
            if cursor.is_none() || left == 0 {
                return Ok(cursor.clone());
            }
        }
    };
    let print = |next: Option<Cursor>, session: &Session| {
        match next {
            Some(next) if *json => {
                print::result(json!({ "cursor": next.to_string() }))?;
            }
            Some(next) => print::note(format_args!("to go on: --cursor {next}")),
            None => {}
        }
        print::note(format_args!("token {session}"));
        Ok(Code::Ok)
    };
    session.run(&client, scan, print).await
}

/// Adds the `cursor` to `error`, so that the next scan need not print the earlier keys again.
fn with_cursor(mut error: CliError, cursor: Option<&Cursor>) -> CliError {
    if let Some(cursor) = cursor.filter(|_| error.code != Code::Failed) {
        error.message += &format!("\nTo go on from here: --cursor {cursor}");
    }
    error
}

//! `export`: keys as JSON Lines.

use super::Progress;
use super::deadlines::Deadlines;
use super::output::Output;
use super::record::Record;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use crate::cli::process::shutdown;
use futures_util::future::try_join_all;
use katakv_client::client::{Client, Error, any_key_in};
use katakv_core::limits::SCAN_KEYS_MAX;
use katakv_core::{Bytes, Partition, Versioned};
use katakv_wire::replacement::{self, Replacement};
use katakv_wire::session::Session;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

/// How many keys are read at a time.
const READS_MAX: usize = 256;

/// Up to this many keys of a partition, reading each again is cheaper than fetching its [`Deadlines`].
const REREAD_KEYS_MAX: usize = 16;

/// Write keys, values and deadlines as JSON Lines
///
/// Each line is one key: {"key":"a","value":"1","expires_ms":1800000000000}. What is not UTF-8 stands in
/// `key_base64` or `value_base64`. `expires_ms` counts from 1970, and is there if the key has a time to live.
///
/// The export has every write that was acknowledged at level quorum before it began. Later ones may be in it or not: for
/// one state of each partition, use `katakv backup`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv export keys.jsonl
  katakv export --prefix user. | jq -r .key
  katakv export --router old:7100 | katakv import - --router new:7100")]
pub(crate) struct Args {
    /// The file, or - for stdout. An earlier one stays until the new one is complete, also behind a symbolic link
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Only the keys that begin with this
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let file = &args.file;
    let failed = |error: io::Error| match error.kind() {
        ErrorKind::BrokenPipe => CliError::new(Code::NotReported, ""),
        _ => CliError::failed(format!("cannot write {}: {error}", file.display())),
    };
    let write = async |to: &mut File| {
        let mut output = Output::new(to);
        let exported =
            async { export(&args.target.client(None)?, &args.prefix, &mut output, failed).await }.await;
        let ended = output.end(exported.is_ok());
        exported.and_then(|progress| ended.map(|()| progress).map_err(failed))
    };
    let progress = if file == Path::new("-") {
        // Write to the descriptor directly. `Stdout` would write whole lines, but `Output` must withhold the
        // end of its last line.
        write(&mut io::stdout().as_fd().try_clone_to_owned().map_err(failed)?.into()).await?
    } else if let Some(target) = file_to_replace(file).map_err(failed)? {
        let stopped = shutdown::requested_by_user()?;
        let mut replacement = Replacement::begin(&target, None).map_err(failed)?;
        let progress = tokio::select! {
            written = write(replacement.file()) => written?,
            () = stopped => return Err(CliError::failed(format!("the export was stopped, and {} is unchanged", file.display()))),
        };
        replacement.finish().map_err(failed)?;
        progress
    } else {
        write(&mut File::create(file).map_err(failed)?).await?
    };
    print::note(progress.text());
    Ok(Code::Ok)
}

/// The file to replace, behind any symbolic links. `None` for a pipe, a device or a descriptor such as `/dev/stdout`.
fn file_to_replace(path: &Path) -> io::Result<Option<PathBuf>> {
    match fs::metadata(path) {
        Ok(found) if !found.is_file() => return Ok(None),
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    // `canonicalize` would fail for a link to a file that does not exist yet.
    let Ok(next) = fs::read_link(path) else {
        return Ok(Some(path.to_owned()));
    };
    let folder = fs::canonicalize(replacement::folder_of(path))?;
    match folder.starts_with("/proc") {
        true => Ok(None),
        false => file_to_replace(&folder.join(next)),
    }
}

async fn export(
    client: &Client,
    prefix: &str,
    output: &mut Output<&mut File>,
    failed: impl Fn(io::Error) -> CliError,
) -> Result<Progress, CliError> {
    let mut progress = Progress::new("exported");
    // Linearizable reads give the session each leader's position. From then on any replica may answer.
    let mut session = Session::default();
    for partition in Partition::all() {
        client
            .get_linearizable(&mut session, any_key_in(partition))
            .await?;
    }
    let mut cursor = None;
    // The current partition, the number of keys in its pages so far, and its deadlines.
    let mut partition = Partition(0);
    let mut keys = 0;
    let mut deadlines = None;
    let mut may_fetch = true;
    loop {
        let page = client
            .scan(&mut session, prefix, cursor.as_ref(), SCAN_KEYS_MAX)
            .await?;
        if page.partition != partition {
            (partition, keys, deadlines) = (page.partition, 0, None);
        }
        keys += page.items.len();
        if may_fetch && deadlines.is_none() && keys > REREAD_KEYS_MAX {
            // Ignore errors, such as a role that may not fetch deadlines. The export then reads each key
            // instead.
            deadlines = Deadlines::fetch(client, partition, prefix).await.ok();
            may_fetch = deadlines.is_some();
            // The page is read again, from a state that is no older than the deadlines.
            client
                .get_linearizable(&mut session, any_key_in(partition))
                .await?;
            continue;
        }
        for items in page.items.chunks(READS_MAX) {
            let records = records(client, &session, deadlines.as_ref(), items).await?;
            for record in &records {
                output.add(record).map_err(&failed)?;
            }
            progress.add(records.len());
        }
        cursor = page.next;
        if cursor.is_none() {
            return Ok(progress);
        }
    }
}

/// The records of scanned keys, in order. A key is read again if `deadlines` cannot answer for it.
async fn records(
    client: &Client,
    session: &Session,
    deadlines: Option<&Deadlines>,
    items: &[(Bytes, Versioned)],
) -> Result<Vec<Record>, Error> {
    let mut records = Vec::new();
    let mut reads = Vec::new();
    for (key, found) in items {
        match deadlines.and_then(|deadlines| deadlines.record(key, found)) {
            Some(record) => records.push(record),
            None => reads.push(read_record(client, session.clone(), key)),
        }
    }
    records.extend(try_join_all(reads).await?.into_iter().flatten());
    records.sort_by(|one, other| one.key.cmp(&other.key));
    Ok(records)
}

/// Reads the value and the deadline of `key` at one moment. The page of a scan has no deadlines.
async fn read_record(client: &Client, mut session: Session, key: &Bytes) -> Result<Option<Record>, Error> {
    let found = client.get(&mut session, key.clone()).await?;
    let key = key.clone();
    let expires_ms = found.expires_ms;
    Ok(found.value.map(|value| Record {
        key,
        value,
        expires_ms,
    }))
}

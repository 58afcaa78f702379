//! `import`: keys from JSON Lines, or from Redis.

use super::record::{LINE_BYTES_MAX, Record};
use super::redis;
use super::writer::Writer;
use crate::cli::args::input;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_platform::unix_ms;
use katakv_wire::text::{self, Lines};
use std::path::{Path, PathBuf};
use std::thread;
use tokio::sync::mpsc::{Sender, channel};

/// Read keys from JSON Lines, or copy the strings of a Redis server
///
/// The lines are those of `katakv export`: {"key":"a","value":"1","expires_ms":1800000000000}, with `key_base64` or
/// `value_base64` for what is not UTF-8. Each key is put at level quorum, and replaces one that exists. A key whose
/// deadline has passed by this machine's clock is left out.
///
/// After an interruption, run the same command again. A bad line ends the import with exit code 2: all lines before it are
/// imported, and none after it.
///
/// From a Redis Cluster it copies every primary. It fails unless it can establish that it has seen all keys: the user of
/// Redis needs +@read and +info, and in a cluster +cluster|nodes. If it has to leave keys out, it copies the others, and
/// exits with code 1. Other databases count as left out, unless the address names a database.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv import keys.jsonl
  gunzip -c keys.jsonl.gz | katakv import -
  katakv import --from-redis localhost:6379
  REDISCLI_AUTH=secret katakv import \\
      --from-redis rediss://user@cache.example.com:6380/2")]
pub(crate) struct Args {
    /// The file, or - for stdin
    #[arg(required_unless_present = "from_redis", conflicts_with = "from_redis")]
    file: Option<PathBuf>,
    /// Copy the strings of this server with their times to live, and count the keys of other types: HOST:PORT, unix:PATH,
    /// or a URL. The password may be in REDISCLI_AUTH, and the authority for rediss:// in SSL_CERT_FILE
    #[arg(long, value_name = "ADDR")]
    from_redis: Option<String>,
    /// Succeed although keys of Redis are left out: other types, strings beyond the limits, or other databases
    #[arg(long, requires = "from_redis")]
    partial: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let mut writer = Writer::new(args.target.client(None)?);
    let imported = match (args.file, args.from_redis) {
        (Some(file), _) => import_file(file, &mut writer).await.map(|()| 0),
        (None, address) => redis::copy(&address.unwrap_or_default(), &mut writer).await,
    };
    print::note(writer.summary());
    match imported? {
        left_out if left_out > 0 && !args.partial => Err(CliError::failed(format!(
            "the import is PARTIAL: it has left out {left_out} of the keys, as listed above. Keep the Redis server until you \
             have them elsewhere. If you do not need them, add --partial"
        ))),
        _ => Ok(Code::Ok),
    }
}

async fn import_file(file: PathBuf, writer: &mut Writer) -> Result<(), CliError> {
    // Read on another thread. A pipe may block for long, and the connections need this thread meanwhile.
    let (sender, mut parts) = channel(2);
    let reader = thread::Builder::new().spawn(move || read_records(&file, &sender));
    let reader = reader.map_err(CliError::failed)?;
    while let Some(records) = parts.recv().await {
        for record in records {
            writer.add(record).await?;
        }
    }
    writer.flush().await?;
    reader.join().expect("reading does not panic")
}

/// Sends the records up to the first bad line, in parts of about a megabyte.
fn read_records(file: &Path, parts: &Sender<Vec<Record>>) -> Result<(), CliError> {
    let lines = Lines::new(input::open(file)?, LINE_BYTES_MAX);
    let mut part = Vec::new();
    let mut bytes = 0;
    let mut result = Ok(());
    for line in lines {
        let record = line
            .map_err(|error| error.to_string())
            .and_then(|(number, line)| {
                bytes += line.len();
                let record = text::content(&line).map(parse).transpose();
                record.map_err(|why| format!("line {number}: {why}"))
            });
        match record {
            Ok(record) => part.extend(record),
            Err(why) => {
                let name = input::name(file);
                let why = format!(
                    "{name}: {why}\nThe lines before it are imported. Correct it or export anew, and run the import again"
                );
                result = Err(CliError::new(Code::Usage, why));
                break;
            }
        }
        if bytes >= 1 << 20 {
            bytes = 0;
            if parts.blocking_send(std::mem::take(&mut part)).is_err() {
                break;
            }
        }
    }
    // If the receiver is gone, the import has already failed for another reason.
    let _ = parts.blocking_send(part);
    result
}

fn parse(line: &str) -> Result<Record, String> {
    let record = Record::from_line(line)?;
    record.exceeded_limit(unix_ms()).map_or(Ok(record), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_in_parts_of_about_a_megabyte() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let line = format!("{{\"key\":\"k\",\"value\":\"{}\"}}\n\n", "v".repeat(400 << 10));
        std::fs::write(&file, line.repeat(5)).unwrap();
        let (sender, mut parts) = channel(99);
        read_records(file.path(), &sender).unwrap();
        let lengths = std::iter::from_fn(|| Some(parts.try_recv().ok()?.len()));
        assert_eq!(Vec::from_iter(lengths), [3, 2]);
    }
}

//! Reads the strings of a Redis server, or of each primary of its cluster. It changes nothing there.

use super::record::Record;
use super::survey::{Info, primaries};
use super::writer::Writer;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_core::Bytes;
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_platform::unix_ms;
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, ConnectionAddr, ConnectionInfo, FromRedisValue, IntoConnectionInfo, RedisError,
    cmd, pipe,
};
use std::collections::BTreeMap;
use std::env;
use std::fmt::Display;
use std::time::Duration;

/// How many keys a SCAN is asked for.
const SCAN_KEYS: usize = 1000;
/// How many bytes of values are read at a time.
const READ_BYTES_MAX: usize = 8 << 20;
const TIMEOUT: Duration = Duration::from_secs(30);
/// How many of the keys that exceed KataKV's limits are named in the output.
const NAMED_KEYS_MAX: u64 = 10;
const BEYOND_LIMITS: &str = "string beyond the limits";

struct Source {
    connection: MultiplexedConnection,
    /// The server's address, without the password.
    server: ConnectionAddr,
    /// How many keys were left out, by their type.
    left_out: BTreeMap<String, u64>,
}

fn failed(server: &ConnectionAddr, why: impl Display) -> CliError {
    CliError::failed(format!(
        "Redis at {server}: {why}\nThe import is not complete. It is safe to run it again"
    ))
}

/// A short text for `error`. A pipeline has an error for each of its commands, and only the first is shown.
fn short_message(error: RedisError) -> String {
    let whole = error.to_string();
    let first = error.into_server_errors().and_then(|errors| {
        let (_, first) = errors.first()?;
        Some(format!(
            "{} {}",
            first.code(),
            first.details().unwrap_or_default()
        ))
    });
    format!("{:.200}", first.unwrap_or(whole))
}

/// Copies the strings of the Redis server or cluster at `address`. Returns how many keys were left out.
pub(super) async fn copy(address: &str, writer: &mut Writer) -> Result<u64, CliError> {
    let target = connection_info(address)?;
    let mut source = Source::connect(target.clone()).await?;
    let info = match source.info().await {
        Ok(info) => info,
        Err(doubt) => return source.copy(writer).await.and(Err(doubt)),
    };
    if info.is_cluster() {
        return copy_cluster(source, address, &target, writer).await;
    }
    info.check_in_sync().map_err(|why| source.failed(why))?;
    let left_out = note_other_databases(&info, address, &target) + source.copy(writer).await?;
    let info = source.info().await?;
    info.check_in_sync().map_err(|why| source.failed(why))?;
    Ok(left_out)
}

async fn copy_cluster(
    mut first: Source,
    address: &str,
    target: &ConnectionInfo,
    writer: &mut Writer,
) -> Result<u64, CliError> {
    let nodes = match first.nodes().await {
        Ok(nodes) => nodes,
        Err(doubt) => return first.copy(writer).await.and(Err(doubt)),
    };
    let mut left_out = 0;
    for primary in primaries(&nodes).map_err(|why| first.failed(why))? {
        let mut source = Source::connect(primary.connection_info(target)).await?;
        print::note(format_args!(
            "copying {}, a primary of the Redis Cluster",
            source.server
        ));
        // Since Valkey 9 a cluster may have several databases. Each primary counts only its own keys.
        left_out += note_other_databases(&source.info().await?, address, target);
        left_out += source.copy(writer).await?;
        // Check that the primary still has the same slots. Otherwise its keys may have moved to a primary
        // that was copied earlier.
        let now = primaries(&source.nodes().await?).map_err(|why| source.failed(why))?;
        if !now
            .iter()
            .any(|own| own.address.is_none() && own.slots == primary.slots)
        {
            return Err(source.failed("its slots have changed during the import"));
        }
    }
    Ok(left_out)
}

/// Prints a note for each other database that has keys. Returns the number of those keys, or 0 if the user
/// has chosen a database.
fn note_other_databases(info: &Info, address: &str, target: &ConnectionInfo) -> u64 {
    let own = target.redis_settings().db();
    let mut left_out = 0;
    for (other, keys) in info.databases().filter(|(other, _)| *other != own) {
        let advice = how_to_select(address, target, other);
        print::note(format_args!(
            "left out: {keys} in database {other}. To copy it, {advice}"
        ));
        left_out += u64::from(keys);
    }
    let is_chosen = own != 0
        || address
            .split(['?', '&'])
            .any(|part| part.ends_with("/0") || part == "db=0");
    if is_chosen { 0 } else { left_out }
}

fn how_to_select(address: &str, target: &ConnectionInfo, database: i64) -> String {
    let prefix = match target.addr() {
        ConnectionAddr::Unix(_) if address.contains('?') => "&db=",
        ConnectionAddr::Unix(_) => "?db=",
        _ => "/",
    };
    let own = format!("{prefix}{}", target.redis_settings().db());
    match address.ends_with(&own) {
        true => format!("replace {own} in the address with {prefix}{database}"),
        false => format!("end the address with {prefix}{database}"),
    }
}

fn connection_info(address: &str) -> Result<ConnectionInfo, CliError> {
    let url = match (address.contains("://"), address.strip_prefix("unix:")) {
        (true, _) => address.to_owned(),
        (false, Some(path)) => {
            let path = std::path::absolute(path).map_err(CliError::usage)?;
            format!("unix://{}", path.display())
        }
        (false, None) => format!("redis://{address}"),
    };
    let wrong = |_| {
        CliError::new(
            Code::Usage,
            "--from-redis takes HOST:PORT, unix:PATH, or redis://USER@HOST:PORT/DATABASE",
        )
    };
    let info = url.into_connection_info().map_err(wrong)?;
    let settings = info.redis_settings().clone();
    Ok(match env::var("REDISCLI_AUTH") {
        Ok(password) if settings.password().is_none() && !password.is_empty() => {
            info.set_redis_settings(settings.set_password(password))
        }
        _ => info,
    })
}

impl Source {
    async fn connect(info: ConnectionInfo) -> Result<Source, CliError> {
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT));
        let server = info.addr().clone();
        let connecting = async {
            redis::Client::open(info)?
                .get_multiplexed_async_connection_with_config(&config)
                .await
        };
        Ok(Source {
            connection: connecting
                .await
                .map_err(|error| failed(&server, short_message(error)))?,
            server,
            left_out: BTreeMap::new(),
        })
    }

    fn failed(&self, why: impl Display) -> CliError {
        failed(&self.server, why)
    }

    async fn info(&mut self) -> Result<Info, CliError> {
        let question =
            "whether it is one node of a cluster, is a replica out of sync, or has other databases";
        self.query_server_fact(question, &["info"]).await.map(Info)
    }

    async fn nodes(&mut self) -> Result<String, CliError> {
        self.query_server_fact("which other primaries its cluster has", &["cluster", "nodes"])
            .await
    }

    async fn query_server_fact(&mut self, question: &str, command: &[&str]) -> Result<String, CliError> {
        let answer = cmd(&command[0].to_uppercase())
            .arg(&command[1..])
            .query_async(&mut self.connection)
            .await;
        answer.map_err(|error| {
            let server = &self.server;
            let why = short_message(error);
            let right = command.join("|");
            CliError::failed(format!(
                "Redis at {server}: cannot establish {question}: {why}\n\
                 So keys may be missing. Run the import again as a user with +{right}"
            ))
        })
    }

    /// Copies what a scan of this connection finds. Returns how many keys it has left out.
    async fn copy(&mut self, writer: &mut Writer) -> Result<u64, CliError> {
        let server = self.server.clone();
        let failed = |error| failed(&server, short_message(error));
        let mut cursor = 0_u64;
        loop {
            let mut scan = cmd("SCAN");
            let scan = scan
                .arg(cursor)
                .arg("COUNT")
                .arg(SCAN_KEYS)
                .query_async(&mut self.connection);
            let keys: Vec<Vec<u8>>;
            (cursor, keys) = scan.await.map_err(failed)?;
            for keys in self.string_key_batches(keys).await.map_err(failed)? {
                for record in self.read(keys).await.map_err(failed)? {
                    writer.add(record).await?;
                }
            }
            if cursor == 0 {
                break;
            }
        }
        for (kind, count) in &self.left_out {
            print::note(format_args!("left out: {count} of type {kind}"));
        }
        writer.flush().await?;
        Ok(self.left_out.values().sum())
    }

    /// Sends each of the `commands` for each of the `keys` in one pipeline, and returns the answers key by
    /// key.
    async fn query_each_key<T: FromRedisValue>(
        &mut self,
        commands: &[&str],
        keys: &[Vec<u8>],
    ) -> Result<Vec<T>, RedisError> {
        let mut pipeline = pipe();
        for key in keys {
            for command in commands {
                pipeline.cmd(command).arg(key);
            }
        }
        match keys.is_empty() {
            true => Ok(Vec::new()),
            false => pipeline.query_async(&mut self.connection).await,
        }
    }

    /// The keys of the strings that are not too large, in parts that fit into memory.
    async fn string_key_batches(&mut self, keys: Vec<Vec<u8>>) -> Result<Vec<Vec<Vec<u8>>>, RedisError> {
        let mut strings = Vec::new();
        for (kind, key) in self
            .query_each_key::<String>(&["TYPE"], &keys)
            .await?
            .into_iter()
            .zip(keys)
        {
            match kind.as_str() {
                "string" => strings.push(key),
                // The key has disappeared since the scan.
                "none" => {}
                _ => *self.left_out.entry(kind).or_default() += 1,
            }
        }
        let mut sized = Vec::new();
        for (length, key) in self
            .query_each_key::<usize>(&["STRLEN"], &strings)
            .await?
            .into_iter()
            .zip(strings)
        {
            if length > VALUE_BYTES_MAX {
                let why = format!("its value has {length} bytes, and may have {VALUE_BYTES_MAX}");
                self.leave_out(&key.into(), &why);
                continue;
            }
            sized.push((key, length));
        }
        Ok(batch_by_size(sized))
    }

    async fn read(&mut self, keys: Vec<Vec<u8>>) -> Result<Vec<Record>, RedisError> {
        let found = self
            .query_each_key::<(Option<Vec<u8>>, i64)>(&["GET", "PTTL"], &keys)
            .await?;
        let mut records = Vec::new();
        let now_ms = unix_ms();
        for (key, found) in keys.into_iter().zip(found) {
            // A TTL of -1 means that the key does not expire, and -2 that it has expired between the two
            // commands.
            let (Some(value), ttl_ms @ -1..) = found else {
                continue;
            };
            let record = Record {
                key: key.into(),
                value: value.into(),
                expires_ms: u64::try_from(ttl_ms).ok().map(|ttl_ms| now_ms + ttl_ms),
            };
            match record.exceeded_limit(now_ms) {
                Some(why) => self.leave_out(&record.key, &why),
                None => records.push(record),
            }
        }
        Ok(records)
    }

    fn leave_out(&mut self, key: &Bytes, why: &str) {
        let count = self.left_out.entry(BEYOND_LIMITS.to_owned()).or_default();
        *count += 1;
        if *count <= NAMED_KEYS_MAX {
            print::note(format_args!("left out {:.100}: {why}", key.to_string()));
        }
    }
}

/// Groups keys, given with the lengths of their values, into parts that are small enough to read together.
fn batch_by_size<K>(sized: impl IntoIterator<Item = (K, usize)>) -> Vec<Vec<K>> {
    let mut parts = Vec::<Vec<K>>::new();
    let mut bytes = 0;
    for (key, length) in sized {
        bytes += length;
        match parts.last_mut() {
            Some(part) if bytes <= READ_BYTES_MAX => part.push(key),
            _ => {
                parts.push(vec![key]);
                bytes = length;
            }
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_together_up_to_a_bound() {
        let lengths = [READ_BYTES_MAX - 1, 1, 1, 2, READ_BYTES_MAX];
        assert_eq!(batch_by_size((0..).zip(lengths)), [&[0, 1][..], &[2, 3], &[4]]);
    }

    #[test]
    fn the_advice_for_another_database_selects_it() {
        for address in [
            "localhost:1",
            "localhost:1/3",
            "unix:/r.sock",
            "unix:/r.sock?db=3",
            "unix:///r.sock?user=a",
        ] {
            let advice = how_to_select(address, &connection_info(address).unwrap(), 2);
            let followed = match Vec::from_iter(advice.split(' '))[..] {
                ["replace", old, .., new] => address.replace(old, new),
                [.., end] => format!("{address}{end}"),
                [] => unreachable!(),
            };
            assert_eq!(
                connection_info(&followed).unwrap().redis_settings().db(),
                2,
                "{followed}"
            );
        }
    }
}

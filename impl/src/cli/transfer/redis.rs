//! Reads the strings of a Redis server. It changes nothing there.

use super::record::Record;
use super::writer::Writer;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_core::Bytes;
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_platform::unix_ms;
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, ConnectionInfo, FromRedisValue, IntoConnectionInfo, RedisError, cmd, pipe,
};
use std::collections::BTreeMap;
use std::env;
use std::time::Duration;

/// How many keys a SCAN is asked for.
const SCAN_KEYS: usize = 1000;
/// How many bytes of values are read at a time.
const READ_BYTES_MAX: usize = 8 << 20;
const TIMEOUT: Duration = Duration::from_secs(30);
/// How many of the keys that no cluster can hold are named.
const NAMED_MAX: u64 = 10;
const BEYOND_LIMITS: &str = "string beyond the limits";

struct Source {
    connection: MultiplexedConnection,
    /// How many keys were left out, by their type.
    left_out: BTreeMap<String, u64>,
}

pub(super) async fn copy(address: &str, writer: &mut Writer) -> Result<(), CliError> {
    let info = connection_info(address)?;
    // Not `address`: it may have a password.
    let (server, database) = (info.addr().to_string(), info.redis_settings().db());
    let failed = |error: RedisError| {
        let why =
            format!("Redis at {server}: {error}\nThe import is not complete. It is safe to run it again");
        CliError::failed(why)
    };
    let mut source = Source::connect(info).await.map_err(failed)?;
    source.say_what_is_elsewhere(database).await;
    let mut cursor = 0_u64;
    loop {
        let mut scan = cmd("SCAN");
        let scan = scan
            .arg(cursor)
            .arg("COUNT")
            .arg(SCAN_KEYS)
            .query_async(&mut source.connection);
        let keys: Vec<Vec<u8>>;
        (cursor, keys) = scan.await.map_err(failed)?;
        for keys in source.strings_in_parts(keys).await.map_err(failed)? {
            for record in source.read(keys).await.map_err(failed)? {
                writer.add(record).await?;
            }
        }
        if cursor == 0 {
            break;
        }
    }
    for (kind, count) in &source.left_out {
        print::note(format_args!("left out: {count} of type {kind}"));
    }
    writer.flush().await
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
    async fn connect(info: ConnectionInfo) -> Result<Source, RedisError> {
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT));
        let client = redis::Client::open(info)?;
        Ok(Source {
            connection: client
                .get_multiplexed_async_connection_with_config(&config)
                .await?,
            left_out: BTreeMap::new(),
        })
    }

    /// Names the keys that a SCAN of this connection does not see. A server may refuse to say.
    async fn say_what_is_elsewhere(&mut self, database: i64) {
        let info: String = cmd("INFO")
            .query_async(&mut self.connection)
            .await
            .unwrap_or_default();
        for (name, value) in info.lines().filter_map(|line| line.split_once(':')) {
            let other = name
                .strip_prefix("db")
                .and_then(|number| number.parse::<i64>().ok());
            if let Some(other) = other.filter(|other| *other != database) {
                let keys = value
                    .split(',')
                    .next()
                    .unwrap_or_default()
                    .trim_start_matches("keys=");
                print::note(format_args!(
                    "left out: {keys} in database {other}. To copy it, end the address with /{other}"
                ));
            } else if (name, value) == ("cluster_enabled", "1") {
                print::note("this is one node of a Redis Cluster: import from each of its primaries");
            }
        }
    }

    /// The answers to these commands, for one key after the other.
    async fn ask<T: FromRedisValue>(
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
    async fn strings_in_parts(&mut self, keys: Vec<Vec<u8>>) -> Result<Vec<Vec<Vec<u8>>>, RedisError> {
        let mut strings = Vec::new();
        for (kind, key) in self.ask::<String>(&["TYPE"], &keys).await?.into_iter().zip(keys) {
            match kind.as_str() {
                "string" => strings.push(key),
                // It is gone since the scan.
                "none" => {}
                _ => *self.left_out.entry(kind).or_default() += 1,
            }
        }
        let (mut parts, mut bytes) = (Vec::<Vec<Vec<u8>>>::new(), 0);
        for (length, key) in self
            .ask::<usize>(&["STRLEN"], &strings)
            .await?
            .into_iter()
            .zip(strings)
        {
            if length > VALUE_BYTES_MAX {
                let why = format!("its value has {length} bytes, and may have {VALUE_BYTES_MAX}");
                self.leave_out(&key.into(), &why);
                continue;
            }
            bytes += length;
            match parts.last_mut() {
                Some(part) if bytes <= READ_BYTES_MAX => part.push(key),
                _ => {
                    parts.push(vec![key]);
                    bytes = length;
                }
            }
        }
        Ok(parts)
    }

    async fn read(&mut self, keys: Vec<Vec<u8>>) -> Result<Vec<Record>, RedisError> {
        let found = self
            .ask::<(Option<Vec<u8>>, i64)>(&["GET", "PTTL"], &keys)
            .await?;
        let (mut records, now_ms) = (Vec::new(), unix_ms());
        for (key, found) in keys.into_iter().zip(found) {
            // -1: it does not expire. -2: it has expired between the two commands.
            let (Some(value), ttl_ms @ -1..) = found else {
                continue;
            };
            let record = Record {
                key: key.into(),
                value: value.into(),
                expires_ms: u64::try_from(ttl_ms).ok().map(|ttl_ms| now_ms + ttl_ms),
            };
            match record.beyond_limits(now_ms) {
                Some(why) => self.leave_out(&record.key, &why),
                None => records.push(record),
            }
        }
        Ok(records)
    }

    fn leave_out(&mut self, key: &Bytes, why: &str) {
        let count = self.left_out.entry(BEYOND_LIMITS.to_owned()).or_default();
        *count += 1;
        if *count <= NAMED_MAX {
            print::note(format_args!("left out {:.100}: {why}", key.to_string()));
        }
    }
}

//! How the port behaves: the section `[redis]` of the configuration.

use katakv_core::AckLevel;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// How a node or a router serves clients of Redis. It is the section `[redis]` of the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct RedisSettings {
    /// What the reads of a new connection include.
    pub reads: Reads,
    /// The level at which the writes of a new connection are acknowledged.
    #[serde(deserialize_with = "level")]
    pub level: AckLevel,
    /// Whether a transaction may have keys of several partitions. Each partition executes its part
    /// atomically.
    pub split_transactions: bool,
    /// Whether the commands of a pipeline keep their order only within each partition.
    pub split_pipelines: bool,
    /// Whether clients may run scripts. Without scripts, the server starts no other process.
    pub scripts: bool,
}

/// What a read includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reads {
    /// Every write that was acknowledged to anybody at level `quorum`. The leader answers.
    Leader,
    /// What this connection has written and read. Any replica answers.
    Session,
}

impl Default for RedisSettings {
    fn default() -> RedisSettings {
        RedisSettings {
            reads: Reads::Leader,
            level: AckLevel::Quorum,
            split_transactions: false,
            split_pipelines: false,
            scripts: true,
        }
    }
}

pub(crate) fn level_named(name: &str) -> Result<AckLevel, &'static str> {
    let mut levels = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].into_iter();
    let level = levels.find(|level| level.to_string().eq_ignore_ascii_case(name));
    level.ok_or("a level is leader, quorum or all")
}

fn level<'de, D: Deserializer<'de>>(deserializer: D) -> Result<AckLevel, D::Error> {
    level_named(&String::deserialize(deserializer)?).map_err(D::Error::custom)
}

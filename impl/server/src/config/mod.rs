//! The configuration file: one for a whole cluster, in TOML.
//!
//! ```
//! # use katakv_server as katakv;
//! use katakv_server::config::{ConfigFile, EXAMPLE};
//! use katakv_core::NodeId;
//!
//! let file: ConfigFile = EXAMPLE.parse()?;
//! let server = file.server(NodeId(1), "./data".into());
//! assert_eq!(server.timing.heartbeat.as_millis(), 50);
//!
//! let misspelt = EXAMPLE.replace("heartbeat_ms", "hartbeat_ms");
//! let error = misspelt.parse::<ConfigFile>().unwrap_err();
//! assert_eq!(error.to_string(), "unknown key `timing.hartbeat_ms`: did you mean `timing.heartbeat_ms`?");
//! # Ok::<(), katakv_server::config::ConfigError>(())
//! ```
//!
//! [`EXAMPLE`] explains every key; `katakv config` prints it.

pub mod typed;
mod unknown_keys;
mod values;

use crate::server::{ConnectionBounds, RedisSettings, ServerConfig};
use katakv_client::client::ReadPreference;
use katakv_core::NodeId;
use katakv_node::config::ScrubSettings;
use katakv_wire::placement::{Nodes, Placement, PlacementError};
use katakv_wire::security::SecuritySettings;
use katakv_wire::wire::ClusterId;
use katakv_wire::{Address, text};
use serde::Deserialize;
use std::io::ErrorKind;
use std::num::{NonZeroU32, NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use values::{from_text, one_or_more, unless_empty};

/// A file with every key, its meaning and its default value.
pub const EXAMPLE: &str = include_str!("example.toml");

/// The maximum size of a configuration file. The file may be a pipe or a device that never ends.
const FILE_BYTES_MAX: usize = 1 << 20;

/// Why a file is not a valid configuration. Correct it; `katakv config` prints an example.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot be read: {0}")]
    Read(#[from] std::io::Error),
    /// The file is too long: it never ends, or it is not a configuration.
    #[error("is longer than {FILE_BYTES_MAX} bytes, which no configuration is")]
    TooLong,
    /// The file has a key that does not exist.
    #[error("unknown key `{key}`: {suggestion}")]
    UnknownKey {
        /// The key, with its section.
        key: String,
        /// A hint at the key that may have been meant.
        suggestion: String,
    },
    /// The file is not TOML, a required key is missing, or a value has the wrong type. The message has line
    /// and column.
    #[error("{0}")]
    Toml(#[from] toml::de::Error),
    /// The nodes and the placement do not fit together.
    #[error(transparent)]
    Placement(#[from] PlacementError),
}

/// A configuration file. What it leaves out has a default value.
#[derive(Clone, Debug, Deserialize)]
pub struct ConfigFile {
    /// The cluster's id.
    #[serde(deserialize_with = "from_text")]
    pub cluster: ClusterId,
    nodes: Option<Vec<Address>>,
    /// Nodes of a running cluster, to ask for the others.
    #[serde(default, deserialize_with = "one_or_more")]
    pub join: Vec<Address>,
    placement: Option<Vec<Vec<u8>>>,
    #[serde(default)]
    redis_nodes: Vec<Address>,
    /// The settings of the node that reads this file.
    #[serde(default)]
    pub node: NodeSection,
    #[serde(default)]
    timing: TimingSection,
    #[serde(default)]
    limits: LimitsSection,
    #[serde(default)]
    wal: WalSection,
    #[serde(default)]
    disk: DiskSection,
    /// How each node scrubs its files.
    #[serde(default)]
    pub scrub: ScrubSettings,
    /// The bounds on the connections of each node and each router.
    #[serde(default)]
    pub connections: ConnectionBounds,
    /// The settings of a router.
    #[serde(default)]
    pub router: RouterSection,
    /// How nodes and routers serve clients of Redis.
    #[serde(default)]
    pub redis: RedisSettings,
    /// The credentials, and who needs them.
    #[serde(default)]
    pub security: SecuritySettings,
    /// The keys in the file that have a name from before 0.1.0, each with its current name.
    #[serde(skip)]
    pub former_keys: Vec<(&'static str, &'static str)>,
}

/// The table `[node]`.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct NodeSection {
    /// The node's id.
    pub id: Option<u8>,
    /// The node's data directory.
    pub data: Option<PathBuf>,
    #[serde(default, deserialize_with = "one_or_more")]
    listen: Vec<Address>,
    #[serde(default, deserialize_with = "unless_empty")]
    http: Option<Address>,
    #[serde(default, deserialize_with = "unless_empty")]
    redis: Option<Address>,
    #[serde(alias = "owners")]
    workers: Option<NonZeroUsize>,
}

#[derive(Clone, Debug, Default, Deserialize)]
struct TimingSection {
    heartbeat_ms: Option<NonZeroU32>,
    election_min_ms: Option<NonZeroU32>,
    election_max_ms: Option<NonZeroU32>,
    balance_after_ms: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
struct LimitsSection {
    window: Option<NonZeroU32>,
    append_entries_max: Option<NonZeroU32>,
    append_bytes_max: Option<NonZeroU32>,
    uncommitted_max: Option<NonZeroU32>,
    reads_waiting_max: Option<NonZeroU32>,
    leader_acks_max: Option<NonZeroU32>,
    #[serde(alias = "lives_max")]
    ttl_keys_max: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
struct WalSection {
    segment_bytes: Option<NonZeroU64>,
    checkpoint_bytes: Option<NonZeroU64>,
}

#[derive(Clone, Debug, Default, Deserialize)]
struct DiskSection {
    reserve_bytes: Option<u64>,
}

/// The table `[router]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct RouterSection {
    /// The addresses of the router's own protocol.
    #[serde(deserialize_with = "one_or_more")]
    pub listen: Vec<Address>,
    /// The address of the Redis port.
    #[serde(deserialize_with = "unless_empty")]
    pub redis: Option<Address>,
    /// The address of the status port.
    #[serde(deserialize_with = "unless_empty")]
    pub http: Option<Address>,
    /// How long the router tries a request.
    #[serde(alias = "deadline_ms")]
    pub timeout_ms: Option<NonZeroU32>,
    /// Which replica the router asks first for reads.
    #[serde(deserialize_with = "from_text")]
    pub prefer: ReadPreference,
}

impl ConfigFile {
    /// Reads the file at `path`.
    ///
    /// # Errors
    /// Returns a [`ConfigError`] if the file cannot be read or is not a valid configuration.
    pub fn load(path: &Path) -> Result<ConfigFile, ConfigError> {
        match text::read(std::fs::File::open(path)?, FILE_BYTES_MAX) {
            Err(error) if error.kind() == ErrorKind::FileTooLarge => Err(ConfigError::TooLong),
            text => text?.parse(),
        }
    }

    /// The nodes, and which partitions they hold at first. A file that has only `join` has no addresses: see [`Nodes::find`].
    pub fn nodes(&self) -> Nodes {
        self.parse_nodes().expect("parsing has checked the nodes")
    }

    fn parse_nodes(&self) -> Result<Nodes, PlacementError> {
        match &self.nodes {
            None => Ok(Nodes {
                addresses: Vec::new(),
                placement: Placement::THREE_NODES,
            }),
            Some(nodes) => Nodes::new(nodes.clone(), self.placement.as_deref()),
        }
    }

    /// The configuration of the node `id`, with its data in `data`.
    pub fn server(&self, id: NodeId, data: PathBuf) -> ServerConfig {
        let ConfigFile {
            node,
            timing,
            limits,
            wal,
            disk,
            security,
            ..
        } = self;
        let mut config = ServerConfig::new(self.cluster, id, self.nodes(), data);
        config.listen.clone_from(&node.listen);
        config.http.clone_from(&node.http);
        config.redis.clone_from(&node.redis);
        config.redis_nodes.clone_from(&self.redis_nodes);
        override_default(&mut config.workers, node.workers);
        override_default(&mut config.timing.heartbeat, timing.heartbeat_ms.map(ms));
        override_default(&mut config.timing.election_min, timing.election_min_ms.map(ms));
        override_default(&mut config.timing.election_max, timing.election_max_ms.map(ms));
        let balance_after = timing
            .balance_after_ms
            .map(|after| NonZeroU32::new(after).map(ms));
        override_default(&mut config.balance_after, balance_after);
        for (limit, value) in [
            (&mut config.limits.window, limits.window),
            (&mut config.limits.append_entries_max, limits.append_entries_max),
            (&mut config.limits.append_bytes_max, limits.append_bytes_max),
            (&mut config.limits.uncommitted_max, limits.uncommitted_max),
            (&mut config.limits.reads_waiting_max, limits.reads_waiting_max),
            (&mut config.limits.leader_acks_max, limits.leader_acks_max),
        ] {
            override_default(limit, value.map(NonZeroU32::get));
        }
        override_default(&mut config.ttl_keys_max, limits.ttl_keys_max);
        override_default(
            &mut config.wal.segment_bytes,
            wal.segment_bytes.map(NonZeroU64::get),
        );
        override_default(
            &mut config.checkpoint_bytes,
            wal.checkpoint_bytes.map(NonZeroU64::get),
        );
        override_default(&mut config.disk_reserve_bytes, disk.reserve_bytes);
        config.security.clone_from(security);
        config.connections = self.connections;
        config
    }
}

fn ms(ms: NonZeroU32) -> Duration {
    Duration::from_millis(ms.get().into())
}

/// Replaces a default value, if the file has another one.
fn override_default<T>(setting: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *setting = value;
    }
}

impl FromStr for ConfigFile {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<ConfigFile, ConfigError> {
        let wrong = <toml::de::Error as serde::de::Error>::custom::<String>;
        let text = &typed::rewrite_units_as_numbers(text).map_err(wrong)?;
        let former_keys = unknown_keys::check(&text.parse()?)?;
        // Parsed from the text, not from the table: only then do errors name the line.
        let mut file: ConfigFile = toml::from_str(text)?;
        for path in [&mut file.node.data, &mut file.security.credentials] {
            *path = path.take().map(typed::path).transpose().map_err(wrong)?;
        }
        if file.nodes.is_none() && file.join.is_empty() {
            return Err(wrong(
                "missing field `nodes`. For a cluster that runs already, `join` is enough".to_owned(),
            )
            .into());
        }
        file.parse_nodes()?;
        Ok(ConfigFile { former_keys, ..file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_wire::placement::Placement;
    use std::assert_matches;

    const MINIMAL: &str = r#"
        cluster = "0000000000000001"
        nodes = ["127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"]
    "#;

    #[test]
    fn an_empty_address_stands_for_none() {
        let redis = |section: &str, address: &str| {
            let text = format!("{MINIMAL}\n[{section}]\nredis = \"{address}\"");
            let file: ConfigFile = text.parse().unwrap();
            let node = file.server(NodeId(0), PathBuf::new()).redis;
            node.or(file.router.redis).map(|address| address.to_string())
        };
        for section in ["node", "router"] {
            assert_eq!(
                redis(section, "127.0.0.1:7104").as_deref(),
                Some("127.0.0.1:7104")
            );
            assert_eq!(redis(section, ""), None);
        }
    }

    #[test]
    fn the_example_has_the_default_values() {
        let server = |text: &str| {
            let file: ConfigFile = text.parse().unwrap();
            let (http, workers) = (None, NonZeroUsize::MIN);
            // These two have no fixed default.
            let config = ServerConfig {
                http,
                workers,
                ..file.server(NodeId(0), PathBuf::new())
            };
            (format!("{config:?}"), file.router.prefer, file.redis, file.scrub)
        };
        assert_eq!(server(EXAMPLE), server(MINIMAL));
        let example: ConfigFile = EXAMPLE.parse().unwrap();
        let timeout = example
            .router
            .timeout_ms
            .map(|ms| Duration::from_millis(ms.get().into()));
        assert_eq!(
            timeout,
            Some(katakv_client::client::ClientOptions::default().timeout)
        );
    }

    #[test]
    fn a_file_that_never_ends_is_an_error() {
        let error = ConfigFile::load(Path::new("/dev/zero")).unwrap_err();
        assert_matches!(error, ConfigError::TooLong);
    }

    #[test]
    fn errors_name_what_is_wrong() {
        for (line, expected) in [
            ("window = 64", "`limits.window`"),
            ("[timing]\nheartbeat_ms = 0", "nonzero"),
            ("[timing]\nheartbeat_ms = 'often'", "line 6"),
            ("[node]\nid = 300", "300"),
            ("[tining]", "`timing`"),
            ("[router]\nprefer = 'leader'", "nearest"),
            ("colour = 1", "unknown key `colour`"),
        ] {
            let error = format!("{MINIMAL}\n{line}").parse::<ConfigFile>();
            let error = error.expect_err(line).to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
        let not_hex = MINIMAL.replace("0000000000000001", "one");
        assert!(not_hex.parse::<ConfigFile>().is_err());
    }

    #[test]
    fn the_error_about_a_missing_placement_has_one_to_paste() {
        let four = MINIMAL.replace("7103\"", "7103\", \"127.0.0.1:7104\"");
        let error = four.parse::<ConfigFile>().unwrap_err().to_string();
        let (_, placement) = error.split_once('\n').unwrap();
        let file: ConfigFile = format!("{four}\n{placement}").parse().unwrap();
        assert_eq!(Ok(file.nodes().placement), Placement::spread(4));
    }

    #[test]
    fn credentials_are_those_of_the_directory_that_the_file_names() {
        for (line, expected) in [
            ("", None),
            ("credentials = ''", None),
            ("credentials = 'a/b'", Some("a/b")),
        ] {
            let file: ConfigFile = format!("{MINIMAL}\n[security]\n{line}").parse().unwrap();
            let config = file.server(NodeId(0), PathBuf::new());
            assert_eq!(config.security.credentials, expected.map(PathBuf::from), "{line}");
        }
    }

    #[test]
    fn zero_switches_the_balancing_off() {
        let text = format!("{MINIMAL}\n[timing]\nbalance_after_ms = 0");
        let file: ConfigFile = text.parse().unwrap();
        assert_eq!(file.server(NodeId(0), PathBuf::new()).balance_after, None);
    }
}

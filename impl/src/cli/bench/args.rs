//! The options of `bench`, and the workloads that they ask for.

use crate::bench::systems::ReadKind;
use crate::bench::{Workload, Write};
use crate::cli::args::level::Level;
use crate::cli::args::target::Target;
use crate::cli::args::typed;
use crate::cli::process::dev::{PORT_MAX, recording_args};
use clap::{ValueEnum, value_parser};
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// The options that apply only to a load, and so conflict with `--restart` and `--pairs`.
const LOAD_ONLY_OPTIONS: [&str; 10] = [
    "against",
    "charts",
    "clients",
    "keys",
    "reads",
    "seconds",
    "shared",
    "value_bytes",
    "warm_up",
    "write",
];

/// Measure a cluster under load
///
/// Each client sends one request at a time. It has its own connections, unless --shared is given. --local and
/// --against start nodes on this machine for the run; they share its cores with the clients. --against then starts
/// three servers of another store, and runs the same load on them.
///
/// --clients, --value-bytes, --keys and --nodes take several numbers. Each is varied alone, while the others keep the
/// first number of their lists.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv bench                                  a running cluster, through its router
  katakv bench --local --clients 1,16,64,256    three nodes, started for the run
  katakv bench --local --reads 90 --read linearizable
  katakv bench --local --value-bytes 256,16,4096,65536 \\
      --keys 100000,1000 --charts
  katakv bench --local --nodes 3,5,9            the same load on larger clusters
  katakv bench --local --restart 1,64,1024      how long a start takes after `kill -9`
  katakv bench --local --pairs 1000000          memory, a restart and a rebuild with many keys
  katakv bench --against etcd,redis --rounds 5  needs a build with `--features against`

What an acknowledged write means:
  katakv, --level quorum    on disk on two of three nodes
  etcd                      on disk on two of three members
  redis                     on disk on the primary; with WAIT, one replica has received it, too")]
pub(crate) struct Args {
    /// How many clients
    #[arg(
        long, value_name = "N,...", value_delimiter = ',', default_value = "64",
        value_parser = value_parser!(u16).range(1..=1024)
    )]
    pub(super) clients: Vec<u16>,
    /// How long each run is measured, in seconds
    #[arg(long, value_name = "S", default_value_t = 5, value_parser = typed::seconds::<1, 3600>)]
    pub(super) seconds: u16,
    /// How long the load runs before that, in seconds
    #[arg(long, value_name = "S", default_value_t = 1, value_parser = typed::seconds::<0, 65535>)]
    pub(super) warm_up: u16,
    /// The size of a value
    #[arg(
        long, value_name = "BYTES,...", value_delimiter = ',', default_value = "256",
        value_parser = typed::bytes::<1_000_000>
    )]
    pub(super) value_bytes: Vec<u32>,
    /// How many different keys
    #[arg(
        long, value_name = "N,...", value_delimiter = ',', default_value = "100000",
        value_parser = value_parser!(u64).range(1..)
    )]
    pub(super) keys: Vec<u64>,
    /// How many percent of the operations are reads. With reads, every key is written first
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = value_parser!(u8).range(0..=100))]
    pub(super) reads: u8,
    /// What a write does. The results count each one as a put
    #[arg(long, value_enum, default_value_t = Write::Put)]
    pub(super) write: Write,
    /// When a write is acknowledged
    #[arg(long, value_enum, default_value_t = Level::Quorum)]
    pub(super) level: Level,
    /// What a read must see
    #[arg(long, value_enum, default_value_t = ReadKind::Session)]
    pub(super) read: ReadKind,
    /// Start nodes on this machine for the run
    #[arg(long, conflicts_with_all = ["router", "node"])]
    pub(super) local: bool,
    /// How many nodes to start: three to thirty
    #[arg(
        long,
        value_name = "N,...",
        value_delimiter = ',',
        default_value = "3",
        requires = "local"
    )]
    pub(super) nodes: Vec<u8>,
    /// Instead of a load, measure how long the nodes need until every replica serves again, when all of them were
    /// killed after so many MiB were written, in values of 64 KiB
    #[arg(
        long, value_name = "MIB,...", value_delimiter = ',', requires = "local",
        conflicts_with_all = LOAD_ONLY_OPTIONS,
        value_parser = value_parser!(u32).range(1..=65_536)
    )]
    pub(super) restart: Vec<u32>,
    /// Instead of a load, write so many pairs of 100 bytes. Then measure the memory of the nodes, a restart, and the
    /// rebuild of a node
    #[arg(
        long, value_name = "N", requires = "local", conflicts_with = "restart", conflicts_with_all = LOAD_ONLY_OPTIONS,
        value_parser = value_parser!(u64).range(1..=1_000_000_000)
    )]
    pub(super) pairs: Option<u64>,
    /// Measure these stores, too, on this machine
    #[arg(
        long, value_enum, value_name = "STORE,...", value_delimiter = ',',
        conflicts_with_all = ["router", "node"]
    )]
    pub(super) against: Vec<OtherStore>,
    /// Run all stores in turn so many times. The comparison has the median of the rounds
    #[arg(
        long, value_name = "N", default_value_t = 1, requires = "against", conflicts_with = "charts",
        value_parser = value_parser!(u8).range(1..)
    )]
    pub(super) rounds: u8,
    /// The directory for the data of started servers; created for the run, then deleted
    #[arg(long, value_name = "DIR", default_value = "./katakv-bench")]
    pub(super) data: PathBuf,
    /// The first port of the started nodes
    #[arg(
        long, value_name = "PORT", default_value_t = 7300,
        value_parser = value_parser!(u16).range(1..=PORT_MAX)
    )]
    pub(super) port: u16,
    /// Make the started nodes record every event in DIR, to measure what recording costs
    #[arg(long, value_name = "DIR", requires = "local")]
    pub(super) record: Option<PathBuf>,
    /// How many threads of a started node share its partitions [default: one for every two cores]
    #[arg(long, value_name = "N", requires = "local")]
    pub(super) workers: Option<NonZeroUsize>,
    /// Encrypt all connections of the started nodes, to measure what TLS costs
    #[arg(long, requires = "local")]
    pub(super) tls: bool,
    /// Let the clients share connections, as the tasks of one program do. Redis with WAIT cannot: a WAIT holds
    /// up its connection
    #[arg(long)]
    pub(super) shared: bool,
    /// Print JSON instead of a table
    #[arg(long)]
    pub(super) json: bool,
    /// Also print charts of what was varied, for a Markdown document that shows Mermaid charts
    #[arg(long, conflicts_with = "json")]
    pub(super) charts: bool,
    #[command(flatten)]
    pub(super) target: Target,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum OtherStore {
    /// Three members, with etcd's defaults. All clients share one connection to the leader
    Etcd,
    /// A primary that syncs its log before it answers, and two replicas
    Redis,
}

impl Args {
    /// A suffix for the system's name. It names the operations that a report counts as puts or gets although
    /// they are not, each after a comma.
    pub(super) fn system_name_suffix(&self) -> String {
        let write = self
            .write
            .to_possible_value()
            .filter(|_| self.write != Write::Put);
        let is_get = matches!(self.read, ReadKind::Session | ReadKind::Linearizable);
        let read = self.read.to_possible_value().filter(|_| !is_get);
        String::from_iter(write.iter().chain(&read).map(|it| format!(", {}", it.get_name())))
    }

    /// The workloads to measure: first the one with the first number of each list, then those that vary one
    /// number at a time. Large values come last, because the disk stays busy for a while after them.
    pub(super) fn workloads(&self) -> Vec<Workload> {
        let first = Workload {
            clients: usize::from(self.clients[0]),
            measured: Duration::from_secs(self.seconds.into()),
            warm_up: Duration::from_secs(self.warm_up.into()),
            keys: self.keys[0],
            value_bytes: self.value_bytes[0] as usize,
            reads_percent: self.reads,
            write: self.write,
        };
        let mut workloads = vec![first];
        workloads.extend(self.clients[1..].iter().map(|clients| Workload {
            clients: usize::from(*clients),
            ..first
        }));
        workloads.extend(
            self.keys[1..]
                .iter()
                .map(|keys| Workload { keys: *keys, ..first }),
        );
        workloads.extend(self.value_bytes[1..].iter().map(|bytes| Workload {
            value_bytes: *bytes as usize,
            ..first
        }));
        workloads
    }

    /// The options of the nodes that are started.
    pub(super) fn node_options(&self) -> Vec<OsString> {
        let mut options = recording_args(self.record.as_deref());
        if let Some(workers) = self.workers {
            options.extend(["--workers".into(), workers.to_string().into()]);
        }
        options
    }
}

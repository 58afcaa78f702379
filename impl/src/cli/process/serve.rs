//! `serve`: runs a node.

use crate::cli::args::node::NodeArgs;
use crate::cli::args::security::ServerSecurityArgs;
use crate::cli::args::target::nodes_at_addresses;
use crate::cli::args::typed;
use crate::cli::block_on;
use crate::cli::config::raise_small_reserve;
use crate::cli::exit::{CliError, Code, REBUILD_WARNING};
use crate::cli::process::shutdown;
use katakv_core::PARTITIONS;
use katakv_listener::listener::Listener;
use katakv_node::driver::{Driver, OpenError};
use katakv_node::event_log::EventLogConfig;
use katakv_node::peers::after_removal;
use katakv_server::server::{self, ServeError, ServerConfig};
use katakv_wire::Address;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// Run one node of a cluster
///
/// All nodes get the same addresses and the same cluster id. Each has its own --id and --data. On Ctrl-C or
/// SIGTERM the node transfers its leaderships to other nodes, and stops. Exit code 7 if its data is damaged, or a
/// copy: starting it again does not help.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example, the first of three nodes:
  katakv init --id 0 --data ./node0           (once)
  katakv serve --id 0 --data ./node0 \\
    --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103
The second one, with a file (`katakv config` prints an example):
  katakv serve --config cluster.toml --id 1 --data ./node1")]
pub(crate) struct Args {
    #[command(flatten)]
    node_args: NodeArgs,
    /// A node's address; repeat it for all nodes, in order of their ids
    #[arg(long, value_name = "ADDR", required_unless_present_any = ["config", "join"], conflicts_with = "join")]
    node: Vec<Address>,
    /// Listen here for peers and clients, and not at this node's own address in the list of nodes; repeat it for
    /// several addresses
    #[arg(long, value_name = "ADDR")]
    listen: Vec<Address>,
    /// Serve a status page, /metrics (for Prometheus), /livez, /readyz and /stopz over HTTP at this address
    #[arg(long, value_name = "ADDR")]
    http: Option<Address>,
    /// Listen for clients of Redis at this address
    #[arg(long, value_name = "ADDR")]
    redis: Option<Address>,
    /// How often a leader sends heartbeats, in milliseconds
    #[arg(long, value_name = "MS", value_parser = typed::ms)]
    heartbeat_ms: Option<u32>,
    /// The shortest election timeout, in milliseconds: a follower that hears no leader for that long
    /// campaigns
    #[arg(long, value_name = "MS", value_parser = typed::ms)]
    election_min_ms: Option<u32>,
    /// The longest election timeout, in milliseconds. Each timeout is random, between the shortest and the
    /// longest
    #[arg(long, value_name = "MS", value_parser = typed::ms)]
    election_max_ms: Option<u32>,
    /// Record every event of this node in DIR, for `katakv-conformance validate`. All nodes may share the
    /// directory
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Stop recording at this size, in MiB. The node goes on
    #[arg(long, value_name = "MIB", value_parser = typed::mib, default_value_t = 1024, requires = "record")]
    record_mib: u32,
    /// How many threads share the partitions [default: one for every two cores]
    #[arg(long, value_name = "N")]
    workers: Option<NonZeroUsize>,
    /// Reject writes, except deletes, while the disk has less free space than this, in MiB; 0 for no reserve
    #[arg(long, value_name = "MIB", value_parser = typed::mib)]
    disk_reserve_mib: Option<u32>,
    /// How many bytes a second the node reads in the background to find damaged files; 0 for none [default: 4MiB]
    #[arg(long, value_name = "SIZE", value_parser = typed::size)]
    scrub_rate: Option<u64>,
    /// The shortest time from the start of one scrub pass to the start of the next [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = typed::ms)]
    scrub_interval: Option<u32>,
    /// Serve although a table has a wrong checksum, so that values may be outdated. Only if no intact replica is left. A
    /// backup from this node is marked, and a node that is rebuilt from it gets its values, right or wrong
    #[arg(long)]
    accept_outdated: bool,
    #[command(flatten)]
    security: ServerSecurityArgs,
    /// Accept a data directory that was copied here, or set aside by `katakv rebuild`. Only if the node has not run anywhere since: the copy must
    /// have all that the node has promised
    #[arg(long)]
    moved: bool,
    /// Stop when stdin ends
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

pub(crate) fn run(args: Args) -> Result<Code, CliError> {
    let file = args.node_args.config.load()?;
    let mut config = args.node_args.server_config_of(file.as_ref())?;
    let redis = file.as_ref().map(|file| file.redis).unwrap_or_default();
    if !args.node.is_empty() {
        config.nodes = nodes_at_addresses(config.nodes.placement, &args.node)?;
    }
    let rebuild = format!(
        "katakv rebuild --id {} --data {} --cluster {}{}{}",
        config.id.0,
        config.data.display(),
        config.cluster,
        args.node_args.config.to_command_line(),
        args.node_args.join.to_command_line(),
    );
    if let Ok(layout) = config.read_layout()
        && layout.is_removed(config.id)
    {
        let id = config.id;
        let data = config.data.display();
        return Err(CliError::failed(format_args!(
            "{id} was removed from its cluster, and never runs again. {}: {data}",
            after_removal(id, &layout)
        )));
    }
    // Check the directory before using any address. An added node has the addresses only in its file
    // `layout`, so the loss of that file must be reported first.
    let checked = match Driver::check_directory(&config.data) {
        Err(lost @ OpenError::MissingPart { .. }) => return to_exit_code(Err(lost.into()), &rebuild),
        checked => checked.map_err(ServeError::from),
    };
    if config.nodes.addresses.is_empty() {
        args.node_args
            .find_nodes(&mut config, file.as_ref(), &args.security.credentials)?;
    }
    if !args.listen.is_empty() {
        config.listen = args.listen;
    }
    config.http = args.http.or(config.http);
    config.redis = args.redis.or(config.redis);
    let timing = &mut config.timing;
    for (timer, ms) in [
        (&mut timing.heartbeat, args.heartbeat_ms),
        (&mut timing.election_min, args.election_min_ms),
        (&mut timing.election_max, args.election_max_ms),
    ] {
        *timer = ms.map_or(*timer, |ms| Duration::from_millis(ms.into()));
    }
    config.record = args.record.map(|dir| EventLogConfig {
        dir,
        bytes_max: u64::from(args.record_mib) << 20,
    });
    config.workers = args.workers.unwrap_or(config.workers);
    if let Some(mib) = args.disk_reserve_mib {
        config.disk_reserve_bytes = u64::from(mib) << 20;
    }
    raise_small_reserve(&mut config);
    config.security = args.security.settings(config.security);
    config.join = args.node_args.join.addresses(file.as_ref());
    config.scrub = file.map(|file| file.scrub).unwrap_or_default();
    let scrub = &mut config.scrub;
    scrub.rate_bytes = args.scrub_rate.unwrap_or(scrub.rate_bytes);
    scrub.interval_ms = args.scrub_interval.unwrap_or(scrub.interval_ms);
    scrub.accept_outdated = args.accept_outdated;
    block_on(config.workers.get().min(PARTITIONS.into()), async {
        let stop = shutdown::requested(args.exit_with_parent)?;
        let accepted = if args.moved {
            accept_moved(&config).await
        } else {
            checked
        };
        let served = match accepted {
            Ok(()) => server::serve_with(config, redis, stop).await,
            Err(error) => Err(error),
        };
        to_exit_code(served, &rebuild)
    })
}

async fn accept_moved(config: &ServerConfig) -> Result<(), ServeError> {
    // Bind the node's address first. If the original node still runs there, this copy must not be accepted.
    Listener::bind_all(config.listen()?).await?;
    Ok(Driver::accept_moved(&config.data)?)
}

/// Converts the result of serving into an exit code and advice for the operator. `rebuild` is the command
/// that rebuilds this node.
fn to_exit_code(served: Result<(), ServeError>, rebuild: &str) -> Result<Code, CliError> {
    match served {
        Ok(()) => Ok(Code::Ok),
        // Leave the rebuild to the operator, because the damaged data may be worth examining.
        Err(error) if error.needs_rebuild() => Err(CliError::new(
            Code::Damaged,
            format_args!(
                "{error}\nThis node cannot serve. {REBUILD_WARNING}.\n\
                 Otherwise rebuild this node, and start it again:\n  {rebuild}"
            ),
        )),
        Err(error) => Err(CliError::failed(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Partition;
    use katakv_storage::store::StoreError;
    use katakv_storage::wal::WalError;
    use std::sync::Arc;

    /// Whatever keeps a process from starting may last for a while, as after a power failure.
    #[test]
    fn systemd_starts_a_process_again_until_it_runs() {
        for unit in [
            include_str!("../../../deploy/katakv-node.service"),
            include_str!("../../../deploy/katakv-router.service"),
        ] {
            assert!(
                unit.lines().any(|line| line == "StartLimitIntervalSec=0"),
                "{unit}"
            );
        }
    }

    /// It would read its whole log each time.
    #[test]
    fn systemd_does_not_start_a_damaged_node_again() {
        let unit = include_str!("../../../deploy/katakv-node.service");
        let setting = format!("RestartPreventExitStatus={}", Code::Damaged as u8);
        assert!(unit.lines().any(|line| line == setting), "{unit}");
    }

    /// `init` writes the file `origin` last. Without it, `init` has to run again.
    #[test]
    fn in_kubernetes_a_directory_that_is_not_finished_is_made_again() {
        let manifests = include_str!("../../../deploy/kubernetes.yaml");
        assert!(manifests.contains("test -e /var/lib/katakv/node/origin || katakv init"));
    }

    /// A rebuild gives up the data of this node.
    #[test]
    fn only_a_node_that_has_lost_data_is_to_be_rebuilt() {
        let dir = PathBuf::new;
        let damaged = || StoreError::Damaged {
            dir: dir(),
            partition: Partition(3),
        };
        let engine = |kind: std::io::ErrorKind| {
            OpenError::Store(StoreError::Engine {
                action: "read",
                dir: dir(),
                source: kind.into(),
            })
        };
        for (error, is_advised) in [
            (ServeError::Open(OpenError::NoSuchDirectory { dir: dir() }), false),
            (ServeError::Open(OpenError::Copy { dir: dir() }), true),
            (ServeError::Open(engine(std::io::ErrorKind::InvalidData)), true),
            (ServeError::Open(engine(std::io::ErrorKind::StorageFull)), false),
            (
                ServeError::Open(OpenError::StoreFailed(Arc::new(damaged()))),
                true,
            ),
            // The node has noticed it while it served.
            (WalError::MissingSegment { file: dir() }.into(), true),
            (WalError::Poisoned.into(), false),
            (ServeError::Store(Arc::new(damaged())), true),
            (ServeError::Store(Arc::new(StoreError::Panicked)), false),
        ] {
            let failed = to_exit_code(Err(error), "the command").unwrap_err();
            assert_eq!(failed.message.contains("the command"), is_advised, "{failed:?}");
            assert_eq!(failed.code == Code::Damaged, is_advised, "{failed:?}");
        }
    }
}

//! `backup`, `recover` and `restore`.

use crate::cli::args::bootstrap::BootstrapArgs;
use crate::cli::args::config_file::ConfigFileArg;
use crate::cli::args::join::JoinArg;
use crate::cli::args::security::CredentialsArgs;
use crate::cli::args::target::resolve_nodes;
use crate::cli::args::timeout::TimeoutArg;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use crate::cli::process::shutdown;
use katakv_client::client::{ClientOptions, Cluster, Error};
use katakv_core::{Limits, NodeId, Partition};
use katakv_node::driver::DriverConfig;
use katakv_server::ops::backup::{self, BackupError, Manifest, Marks, RecoverError};
use katakv_storage::disk::directory;
use katakv_storage::wal::WalConfig;
use katakv_wire::Address;
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use std::path::PathBuf;

/// Back up a running cluster into a directory
///
/// The cluster keeps taking writes. The backup has one state of each partition. The command prints
/// which one. If only a damaged node has a partition, or one that runs with --accept-outdated, the backup is marked as
/// partial, and the exit code is 7.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv backup ./monday \\
      --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103")]
pub(crate) struct BackupArgs {
    /// The directory for the backup: new or empty
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// A node's address; repeat it for all nodes, in order of their ids
    #[arg(long, value_name = "ADDR", required_unless_present_any = ["config", "join"])]
    node: Vec<Address>,
    #[command(flatten)]
    join: JoinArg,
    #[command(flatten)]
    config: ConfigFileArg,
    #[command(flatten)]
    timeout: TimeoutArg,
    #[command(flatten)]
    credentials: CredentialsArgs,
}

/// Make a backup from the disk of a stopped node, when the other disks are lost
///
/// The backup has everything in the node's log and store, also writes that were never acknowledged. The command prints
/// for each partition what may be missing, and changes nothing in DIR. Go on with `katakv restore`, under a new cluster
/// id. Name all nodes that are left, damaged ones too: each partition is taken from its newest intact copy. If a damaged
/// copy may be newer, the partition's line has a WARNING. If a partition has no intact copy, the command names the
/// damaged file and ends with code 7, without a backup unless you give --partial. If the directories are of several histories, as after a second bootstrap, it lists
/// them and ends with code 2.
///
/// The backup is marked as partial, and the exit code is 7, if it lacks a partition, or has one only from a table with a wrong
/// checksum, or from a replica that was being rebuilt. `katakv restore` then needs --partial.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv recover ./node0 --to ./recovered
  katakv restore ./recovered --id 0 --data ./new0 --cluster 0000000000000002   for each node")]
pub(crate) struct RecoverArgs {
    /// The data directory of a stopped node
    #[arg(value_name = "DIR", required = true)]
    data: Vec<PathBuf>,
    /// The directory for the backup: new or empty. It needs room for twice the data
    #[arg(long, value_name = "BACKUP", default_value = "recovered")]
    to: PathBuf,
    /// Save the intact partitions even if others have no intact copy
    ///
    /// If a partition is missing, its line says MISSING, and the exit code is still 7. The backup then has the file
    /// manifest.partial in place of manifest, with a line "missing N" for each such partition.
    #[arg(long)]
    partial: bool,
}

/// Create a node's data directory from a backup, or verify a backup
///
/// To restore a cluster, run this once for each node, with the same backup and the same new cluster id,
/// before you start any of them. The nodes then bootstrap their cluster, as new nodes do. A node that is
/// restored later begins as a learner. The command checks the checksums of the backup, and of the new
/// directory. Without --data, it only checks the backup.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv restore ./monday                                   checks the backup
  katakv restore ./monday --id 0 --data ./node0 \\
      --cluster 0000000000000002")]
pub(crate) struct RestoreArgs {
    /// The backup
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// The node's data directory: new or empty
    #[arg(long, value_name = "DIR", requires = "id")]
    data: Option<PathBuf>,
    /// The node's id
    #[arg(long, value_name = "N", requires = "data")]
    id: Option<u8>,
    // With more than three nodes, the configuration says which partitions the node holds.
    #[command(flatten)]
    config: ConfigFileArg,
    /// The restored cluster's id, in hexadecimal. Use a new one: then sessions of the old cluster are
    /// rejected [default: that of the configuration file, or 0000000000000001]
    #[arg(long, value_name = "HEX", requires = "data")]
    cluster: Option<ClusterId>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Accept a backup that is marked as partial. Its missing partitions will be empty, and its doubtful ones may be wrong
    #[arg(long)]
    partial: bool,
}

pub(crate) async fn backup(args: BackupArgs) -> Result<Code, CliError> {
    let file = args.config.load()?;
    let credentials = args.credentials.open(file.as_ref())?;
    let options = ClientOptions {
        timeout: args.timeout.get(),
        ..ClientOptions::default()
    };
    let (id, nodes) = resolve_nodes(&args.node, &args.join, file.as_ref(), options.timeout, || {
        Ok(credentials.clone())
    })?;
    let cluster = Cluster::new(nodes, options).with_credentials(credentials);
    let cluster = cluster
        .with_cluster_id(id)
        .with_join(args.join.addresses(file.as_ref()));
    let stopped = shutdown::requested(false)?;
    tokio::select! {
        created = backup::create(&cluster, &args.dir) => {
            let (manifest, marks) = created.map_err(to_cli_error)?;
            let printed = print_manifest(Ok(manifest));
            check_complete(&marks, false).and(printed)
        }
        () = stopped => Err(CliError::failed("the backup was stopped, and its files are removed. Run the command again")),
    }
}

pub(crate) fn recover(args: RecoverArgs) -> Result<Code, CliError> {
    let mut printed = Ok(Code::Ok);
    let recovered = backup::recover_with(&args.data, &args.to, args.partial, |partition| {
        if printed.is_ok() {
            printed = print::result(partition);
        }
    });
    let advice = format!(
        "No backup was made, because no other directory has an intact copy of this data. Name the directories of more nodes{}",
        if args.partial {
            ""
        } else {
            ". If there are none, try --partial: some partitions may be intact"
        }
    );
    let (saved, marks) = recovered.map_err(|error| match error {
        RecoverError::Node(error) => super::check_data::open_error_to_cli(error, &advice),
        RecoverError::Backup(error) => to_cli_error(error),
        error => CliError::new(Code::Usage, error),
    })?;
    printed?;
    let backup = args.to.display();
    let old = saved.cluster;
    print::note(format_args!(
        "The backup is in {backup}. Restore it for each node with `katakv restore`, under another cluster id than {old}.\n\
         If partitions have moved while all these nodes were away, their disks cannot show it, and any later write is missing"
    ));
    check_complete(&marks, false)
}

/// Fails if a backup is partial, unless that `is_accepted`.
fn check_complete(marks: &Marks, is_accepted: bool) -> Result<Code, CliError> {
    if marks.is_empty() {
        return Ok(Code::Ok);
    }
    let flaw = |what: &str, partitions: &[Partition]| {
        let names = Vec::from_iter(partitions.iter().map(Partition::to_string)).join(", ");
        (!partitions.is_empty()).then(|| format!("{what} {names}"))
    };
    let flaws = [
        flaw("it lacks all keys of", &marks.missing),
        flaw(
            "it may have outdated values, or lack any write, in",
            &marks.doubtful,
        ),
    ];
    let warning = format!(
        "this backup is PARTIAL: {}",
        Vec::from_iter(flaws.into_iter().flatten()).join(", and ")
    );
    if is_accepted {
        print::note(warning);
        return Ok(Code::Ok);
    }
    let advice = "To restore it all the same, use `katakv restore --partial`";
    Err(CliError::new(Code::Damaged, format_args!("{warning}. {advice}")))
}

pub(crate) fn restore(args: RestoreArgs) -> Result<Code, CliError> {
    let load = || Manifest::load_partial(&args.dir).map_err(to_cli_error);
    let Some((data, id)) = args.data.zip(args.id) else {
        let (manifest, marks) = load()?;
        print_manifest(backup::verify_against(&args.dir, manifest))?;
        return check_complete(&marks, args.partial);
    };
    let file = args.config.load()?;
    let configured = file.as_ref().map(|file| file.cluster);
    let cluster = args.cluster.or(configured).unwrap_or(ClusterId(1));
    let (Manifest { cluster: saved, .. }, marks) = load()?;
    check_complete(&marks, args.partial)?;
    if saved == cluster {
        return Err(CliError::new(
            Code::Usage,
            format_args!(
                "{saved} is the id of the cluster that was saved. A node that goes back to a backup has forgotten what it \
                 acknowledged since. To replace one node while all others are up, use `katakv rebuild`. To restore the whole cluster, choose a \
                 new --cluster"
            ),
        ));
    }
    let config = DriverConfig {
        cluster,
        id: NodeId(id),
        placement: file.map_or(Placement::THREE_NODES, |file| file.nodes().placement),
        limits: Limits::default(),
        wal: WalConfig::default(),
    };
    let data = directory::resolved(&data);
    print_manifest(backup::restore_with(
        &args.dir,
        &data,
        config,
        args.bootstrap.waits_for_all(),
    ))
}

fn print_manifest(manifest: Result<Manifest, BackupError>) -> Result<Code, CliError> {
    for of in &manifest.map_err(to_cli_error)?.partitions {
        print::result(format_args!(
            "{}  state of {}, {} items of {} bytes, checksum {:08x}",
            of.partition, of.last, of.items, of.bytes, of.items_crc
        ))?;
    }
    Ok(Code::Ok)
}

fn to_cli_error(error: BackupError) -> CliError {
    let code = match &error {
        BackupError::Unavailable {
            source: Error::PermissionDenied { .. },
            ..
        } => Code::Denied,
        BackupError::Damaged { .. } | BackupError::Mismatch { .. } | BackupError::Suspect { .. } => {
            Code::Damaged
        }
        BackupError::Unavailable { .. } => Code::Unavailable,
        _ => Code::Failed,
    };
    CliError::new(code, error)
}

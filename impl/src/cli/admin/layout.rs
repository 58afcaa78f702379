//! `node`, `move` and `balance`: change the nodes and the placement of a running cluster.

use super::transfer_leadership::parse_node_id;
use crate::cli::args::target::Target;
use crate::cli::args::typed;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::Subcommand;
use katakv_core::{NodeId, Partition};
use katakv_server::ops::layout::{self, Command, Failure};
use katakv_wire::Address;
use katakv_wire::placement::PlannedMove;
use std::sync::OnceLock;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Print what would be done, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Copy at most so many MiB a second; 0 for no limit
    #[arg(long, value_name = "MIB", value_parser = typed::mib, default_value_t = 100)]
    rate_mib: u32,
    #[command(flatten)]
    target: Target,
}

/// Add, remove or replace a node, or change its address, while the cluster serves
///
/// Each of these can be interrupted, and goes on when it is run again. They need the role `admin`. The first one also finishes the
/// upgrade of a cluster before wire version 15, as `katakv upgrade finish` does. Leave `nodes` in the configuration as it is: nodes, routers and clients follow by
/// themselves.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  katakv node add db4.example.com:7101                  says how to start the node
  katakv balance                                        gives it its share of the partitions
  katakv node replace 2 --by db5.example.com:7101       n2 may be dead
  katakv node address 3 db7.example.com:7101
  katakv node remove 1 --dry-run")]
pub(crate) enum NodeCommand {
    /// Give a new node its id. It holds nothing until `katakv balance` or `katakv move`
    ///
    /// If a node has this address already, it gets --redis, and stays if it was leaving.
    Add {
        /// Where the other nodes will reach it
        #[arg(value_name = "ADDR")]
        address: Address,
        /// Where clients of Redis Cluster will reach it, if the configuration has `redis_nodes`
        #[arg(long, value_name = "ADDR")]
        redis: Option<Address>,
        /// Then wait until it runs, and spread the partitions
        #[arg(long)]
        balance: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Give a node other addresses. It listens there from its next start on
    Address {
        /// The node, running or not
        #[arg(id = "changed", value_name = "N", value_parser = parse_node_id)]
        node: NodeId,
        /// Where the other nodes will reach it
        #[arg(value_name = "ADDR")]
        address: Address,
        /// Where clients of Redis Cluster will reach it [default: as before]
        #[arg(long, value_name = "ADDR")]
        redis: Option<Address>,
        #[command(flatten)]
        options: Options,
    },
    /// Mark a node as leaving, move all its partitions to the others, and remove it. Its id and its credentials never count again
    Remove {
        /// The node, running or not
        #[arg(id = "leaving", value_name = "N", value_parser = parse_node_id)]
        node: NodeId,
        #[command(flatten)]
        options: Options,
    },
    /// Add a node, wait until it runs, move all partitions of another node to it, and remove that one
    Replace {
        /// The node that leaves, running or not
        #[arg(id = "leaving", value_name = "N", value_parser = parse_node_id)]
        node: NodeId,
        /// Where the other nodes will reach the new one
        #[arg(long, value_name = "ADDR")]
        by: Address,
        /// Where clients of Redis Cluster will reach it, if the configuration has `redis_nodes`
        #[arg(long, value_name = "ADDR")]
        redis: Option<Address>,
        #[command(flatten)]
        options: Options,
    },
}

/// Move one replica of a partition to another node, while it serves
///
/// The new node catches up, then both groups decide together, then the old node removes its data. A move that has begun goes on
/// if this command is interrupted. It is refused if the partition has no majority, or if the new node is sick, is leaving
/// or does not answer.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv move p3 --from 1 --to 4
  katakv move p3 --undo               if n4 has failed on the way")]
pub(crate) struct MoveArgs {
    /// The partition
    #[arg(value_name = "PARTITION")]
    partition: Partition,
    /// The node that gives it up
    #[arg(long, value_name = "N", value_parser = parse_node_id, required_unless_present = "undo")]
    from: Option<NodeId>,
    /// The node that gets it
    #[arg(long, value_name = "N", value_parser = parse_node_id, required_unless_present = "undo")]
    to: Option<NodeId>,
    /// Undo the move in progress
    #[arg(long, conflicts_with_all = ["from", "to"])]
    undo: bool,
    #[command(flatten)]
    options: Options,
}

/// Spread the partitions evenly over the nodes, with as few moves as that takes
///
/// One partition moves at a time. The command can be interrupted, and goes on when it is run again. The nodes spread the leaders
/// by themselves.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv balance --dry-run
  katakv balance --rate-mib 20")]
pub(crate) struct BalanceArgs {
    #[command(flatten)]
    options: Options,
}

pub(crate) async fn run_node(command: NodeCommand) -> Result<Code, CliError> {
    let (command, options) = match command {
        NodeCommand::Add {
            address,
            redis,
            balance,
            options,
        } => (
            Command::Add {
                address,
                redis,
                balance,
            },
            options,
        ),
        NodeCommand::Address {
            node,
            address,
            redis,
            options,
        } => (Command::Readdress { node, address, redis }, options),
        NodeCommand::Remove { node, options } => (Command::Remove(node), options),
        NodeCommand::Replace {
            node,
            by,
            redis,
            options,
        } => (Command::Replace { node, by, redis }, options),
    };
    run(command, options).await
}

pub(crate) async fn run_move(args: MoveArgs) -> Result<Code, CliError> {
    let partition = args.partition;
    let command = match args.from.zip(args.to) {
        Some((from, to)) => Command::Move(PlannedMove { partition, from, to }),
        None => Command::Undo(partition),
    };
    run(command, args.options).await
}

pub(crate) async fn run_balance(args: BalanceArgs) -> Result<Code, CliError> {
    run(Command::Balance, args.options).await
}

/// Runs a command that changes the layout. The command continues even if its results cannot be printed.
async fn run(
    command: Command,
    Options {
        dry_run,
        rate_mib,
        target,
    }: Options,
) -> Result<Code, CliError> {
    let unreported = OnceLock::new();
    let result = &|line| {
        if let Err(error) = print::result(line) {
            unreported.get_or_init(|| error);
        }
    };
    let options = layout::Options {
        dry_run,
        rate_mib,
        result,
        note: &print::note,
    };
    match layout::run(target.client(None)?, command, options).await {
        Ok(()) => unreported.into_inner().map_or(Ok(Code::Ok), Err),
        Err(refused @ Failure::Refused(_)) => Err(CliError::failed(refused)),
        Err(Failure::Unavailable(why)) => Err(CliError::new(Code::Unavailable, why)),
        Err(Failure::OutcomeUnknown(why)) => Err(CliError::new(Code::OutcomeUnknown, why)),
        Err(Failure::Client(error)) => Err(error.into()),
    }
}

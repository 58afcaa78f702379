//! `node`, `move` and `balance`: change the nodes and the placement of a running cluster. `work.rs` carries out their plans.

mod work;

use super::transfer_leadership::node;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::Subcommand;
use katakv_common::Address;
use katakv_common::placement::{Plan, PlannedMove};
use katakv_core::{NodeId, Partition};
use work::{Options, Work};

/// Add, remove or replace a node while the cluster serves
///
/// Each of these can be interrupted, and goes on when it is run again. They need the role `admin`. The first one also finishes an
/// upgrade, as `katakv upgrade finish` does. Leave `nodes` in the configuration as it is: nodes, routers and clients follow by
/// themselves.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Examples:
  katakv node add db4.example.com:7101                  says how to start the node
  katakv balance                                        gives it its share of the partitions
  katakv node replace 2 --by db5.example.com:7101       n2 may be dead
  katakv node remove 1 --dry-run")]
pub(crate) enum NodeCommand {
    /// Give a new node its id. It holds nothing until `katakv balance` or `katakv move`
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
    /// Move all partitions of a node to the others, and remove it. Its id and its credentials never count again
    Remove {
        /// The node, running or not
        #[arg(id = "leaving", value_name = "N", value_parser = node)]
        node: NodeId,
        #[command(flatten)]
        options: Options,
    },
    /// Add a node, wait until it runs, move all partitions of another node to it, and remove that one
    Replace {
        /// The node that leaves, running or not
        #[arg(id = "leaving", value_name = "N", value_parser = node)]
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
/// if this command is interrupted. It is refused if the partition has no majority, or if the new node does not answer.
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
    #[arg(long, value_name = "N", value_parser = node, required_unless_present = "undo")]
    from: Option<NodeId>,
    /// The node that gets it
    #[arg(long, value_name = "N", value_parser = node, required_unless_present = "undo")]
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
    match command {
        NodeCommand::Add {
            address,
            redis,
            balance,
            options,
        } => {
            let mut work = Work::begin(&options, None).await?;
            let added = work.add(address, redis).await?;
            if balance {
                work.wait_for(added).await?;
                work.carry_out(Plan::to_balance(&work.layout)).await?;
            }
        }
        NodeCommand::Remove { node, options } => {
            let mut work = Work::begin(&options, Some(node)).await?;
            work.carry_out(Plan::to_empty(&work.layout, node, None).map_err(refused)?)
                .await?;
            work.remove(node).await?;
        }
        NodeCommand::Replace {
            node,
            by,
            redis,
            options,
        } => {
            let mut work = Work::begin(&options, Some(node)).await?;
            let is_done = work.layout.is_removed(node) && work.layout.node_at(&by).is_some();
            if work.layout.node_at(&by) == Some(node) {
                return Err(refused(format!(
                    "{by} is the address of {node} itself. For a new disk at the same address, use `katakv rebuild`"
                )));
            } else if work.layout.is_removed(node) && !is_done {
                return Err(refused(format!(
                    "{node} is removed already. Use `katakv node add`"
                )));
            }
            // Before anything is added.
            work.check_majorities(node)?;
            let heir = work.add(by, redis).await?;
            work.wait_for(heir).await?;
            work.carry_out(Plan::to_empty(&work.layout, node, Some(heir)).map_err(refused)?)
                .await?;
            work.remove(node).await?;
        }
    }
    Ok(Code::Ok)
}

pub(crate) async fn run_move(args: MoveArgs) -> Result<Code, CliError> {
    let partition = args.partition;
    let mut work = Work::begin(&args.options, args.from).await?;
    match args.from.zip(args.to) {
        Some((from, to)) => {
            let plan = Plan::to_move(&work.layout, PlannedMove { partition, from, to });
            work.carry_out(plan.map_err(refused)?).await?;
        }
        None => work.undo(partition).await?,
    }
    match args.options.dry_run {
        true => Ok(Code::Ok),
        false => print::result(format_args!(
            "{partition} is on {}",
            work.layout.members(partition)
        )),
    }
}

pub(crate) async fn run_balance(args: BalanceArgs) -> Result<Code, CliError> {
    let mut work = Work::begin(&args.options, None).await?;
    let plan = Plan::to_balance(&work.layout);
    match plan.moves.is_empty() {
        true => print::result("the partitions are spread evenly"),
        false => work.carry_out(plan).await.map(|()| Code::Ok),
    }
}

fn refused(why: String) -> CliError {
    CliError::failed(format_args!("refused: {why}"))
}

//! Changes the nodes and the placement of a running cluster, for the command line and for the simulation's operators.
//! `work.rs` carries out the steps, and `move_blockers.rs` says what stands in their way.

mod command;
mod move_blockers;
mod work;

pub use command::{Command, Failure, Options};

use Failure::Refused;
use katakv_client::client::Client;
use katakv_platform::tcp::BoxFuture;
use katakv_wire::placement::{Plan, PlannedMove};
use work::Work;

/// Runs `command` to its end. If the future is dropped, running the same command again continues where it has
/// stopped.
pub async fn run(client: Client, command: Command, options: Options<'_>) -> Result<(), Failure> {
    boxed(client, command, options).await
}

/// Boxes the future of [`run_command`], so that it is compiled only in this crate.
fn boxed(client: Client, command: Command, options: Options<'_>) -> BoxFuture<'_, Result<(), Failure>> {
    Box::pin(run_command(client, command, options))
}

async fn run_command(client: Client, command: Command, options: Options<'_>) -> Result<(), Failure> {
    let absent = match command {
        Command::Remove(node)
        | Command::Replace { node, .. }
        | Command::Readdress { node, .. }
        | Command::Move(PlannedMove { from: node, .. }) => Some(node),
        _ => None,
    };
    let mut work = Work::begin(client, options, absent).await?;
    match command {
        Command::Add {
            address,
            redis,
            balance,
        } => {
            let added = work.add(address, redis).await?;
            if balance {
                work.wait_for(added).await?;
                work.execute_plan(Plan::to_balance(&work.seen.layout)).await?;
            }
        }
        Command::Readdress { node, address, redis } => work.readdress(node, address, redis).await?,
        Command::Remove(node) => work.retire(node, None).await?,
        Command::Replace { node, by, redis } => {
            match work.seen.layout.node_at(&by) {
                Some(same) if same == node => {
                    return Err(Refused(format!(
                        "{by} is the address of {node} itself. For a new disk at the same address, use `katakv rebuild`"
                    )));
                }
                None if work.seen.layout.is_removed(node) => {
                    return Err(Refused(format!(
                        "{node} is removed already. Use `katakv node add`"
                    )));
                }
                // Check this before the new node is added.
                _ => work.seen.check_majorities(node)?,
            }
            let heir = work.add(by, redis).await?;
            work.wait_for(heir).await?;
            work.retire(node, Some(heir)).await?;
        }
        Command::Move(wanted) => {
            work.execute_plan(Plan::to_move(&work.seen.layout, wanted).map_err(Refused)?)
                .await?;
            work.show_members(wanted.partition);
        }
        Command::Undo(partition) => {
            work.undo_move(partition).await?;
            work.show_members(partition);
        }
        Command::Balance => match Plan::to_balance(&work.seen.layout) {
            plan if plan.moves.is_empty() => (options.result)("the partitions are spread evenly".into()),
            plan => work.execute_plan(plan).await?,
        },
    }
    Ok(())
}

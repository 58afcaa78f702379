//! Carries out a plan step by step, or only prints it. All that says how far it has come is in the cluster.

use super::refused;
use crate::cli::admin::status::table::size;
use crate::cli::args::target::Target;
use crate::cli::args::typed;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::{Client, ClusterStatus, Error, LayoutChange};
use katakv_common::Address;
use katakv_common::placement::{Layout, Plan, PlannedMove};
use katakv_common::wire::Status;
use katakv_common::wire::greeting::UPGRADES;
use katakv_core::{NodeId, Partition};
use std::num::NonZeroU64;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The first pause before a request is repeated. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// How often progress is shown.
const SHOWN_EVERY: Duration = Duration::from_secs(2);

/// For how long a step may be stuck before the command gives up.
const PATIENCE: Duration = Duration::from_secs(20);

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Print what would be done, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Copy at most so many MiB a second; 0 for no limit
    #[arg(long, value_name = "MIB", value_parser = typed::mib, default_value_t = 100)]
    rate_mib: u32,
    #[command(flatten)]
    target: Target,
}

pub(super) struct Work<'a> {
    options: &'a Options,
    client: Client,
    /// After the steps so far. In a dry run it has the node that would be added.
    pub(super) layout: Layout,
    status: ClusterStatus,
    /// The node that need not answer.
    leaving: Option<NodeId>,
    /// In a dry run: the node that would be waited for.
    awaited: Option<NodeId>,
    /// Whether it has seen to it that the nodes use a version which can change the layout.
    may_change: bool,
}

impl<'a> Work<'a> {
    pub(super) async fn begin(options: &'a Options, leaving: Option<NodeId>) -> Result<Work<'a>, CliError> {
        let client = options.target.client(None)?;
        let layout = client.layout().await?;
        if let Some(unknown) =
            leaving.filter(|node| layout.address(*node).is_none() && !layout.is_removed(*node))
        {
            return Err(refused(format!(
                "there is no node {unknown}. `katakv status` shows the nodes"
            )));
        }
        Ok(Work {
            options,
            status: client.status().await?,
            client,
            layout,
            leaving,
            awaited: None,
            may_change: false,
        })
    }

    fn status_of(&self, node: NodeId) -> Option<&Status> {
        self.status.nodes.get(usize::from(node.0))?.as_ref()
    }

    /// Lists a node, unless it is there, and says how to start it.
    pub(super) async fn add(&mut self, address: Address, redis: Option<Address>) -> Result<NodeId, CliError> {
        if self.options.dry_run {
            let is_new = self.layout.node_at(&address).is_none();
            let node = self.layout.imagine_node(address.clone());
            print::result(format_args!(
                "{} {node} at {address}",
                if is_new { "would add" } else { "there is" }
            ))?;
            return Ok(node);
        }
        let change = LayoutChange::Add {
            address: address.clone(),
            redis,
        };
        self.make(change, |layout| layout.node_at(&address).is_some())
            .await?;
        let node = self.layout.node_at(&address).expect("it was waited for");
        print::result(format_args!("{node} is at {address}"))?;
        let mut running = self.status.nodes.iter().flatten();
        if let (None, Some(other)) = (
            self.status_of(node),
            running.rfind(|other| Some(other.node) != self.leaving),
        ) {
            let join = self
                .layout
                .address(other.node)
                .map_or_else(String::new, Address::to_string);
            let options = format!(
                "--join {join} --cluster {} --id {} --data DIR",
                other.cluster, node.0
            );
            print::note(format_args!(
                "Start it there, with your other options for nodes:\n  katakv init {options}\n  katakv serve {options}\nWith TLS, \
                 `katakv certs DIR --nodes {}` makes its credentials.",
                u16::from(node.0) + 1
            ));
        }
        Ok(node)
    }

    /// Waits for as long as it takes somebody to start a new node.
    pub(super) async fn wait_for(&mut self, node: NodeId) -> Result<(), CliError> {
        self.awaited = Some(node).filter(|_| self.options.dry_run);
        let mut shown = Instant::now();
        while !self.options.dry_run && self.status_of(node).is_none() {
            if shown.elapsed() > 5 * SHOWN_EVERY {
                shown = Instant::now();
                print::note(format_args!("waiting until {node} runs"));
            }
            sleep(PAUSE_MAX).await;
            self.status = self.client.status().await?;
        }
        Ok(())
    }

    /// Why `partition` could not decide to move, by what its nodes have said.
    fn why_no_majority(&self, partition: Partition) -> Option<String> {
        let members = self.layout.members(partition).with_move(None);
        let counts = |node: NodeId| {
            let mut held = self.status_of(node).into_iter().flat_map(|node| &node.partitions);
            held.any(|held| held.partition == partition && held.counts())
        };
        let missing = members.all().filter(|node| !counts(*node));
        (!members.quorum(counts)).then(|| {
            format!(
                "{partition} has no majority, so it cannot decide to move: {} do not answer, have just started, or are being \
                 rebuilt. Bring one of them back. If their disks are lost, use `katakv recover`",
                Vec::from_iter(missing.map(|node| node.to_string())).join(" and ")
            )
        })
    }

    /// Refuses unless each partition of `node` can decide to move.
    pub(super) fn check_majorities(&self, node: NodeId) -> Result<(), CliError> {
        let mut held = Partition::all().filter(|partition| self.layout.holds(node, *partition));
        let why = held.find_map(|partition| self.why_no_majority(partition));
        why.map_or(Ok(()), |why| Err(refused(why)))
    }

    /// Why a move cannot be made now. Of the new group, the newcomer and one of a majority of the old one are a majority.
    fn why_not(&self, PlannedMove { partition, to, .. }: PlannedMove) -> Option<String> {
        let is_silent = self.status_of(to).is_none() && self.awaited != Some(to);
        let silent = || {
            format!(
                "{to} does not answer, and {partition} could not spare another replica there. Start it, or remove it"
            )
        };
        self.why_no_majority(partition).or_else(|| is_silent.then(silent))
    }

    pub(super) async fn carry_out(&mut self, plan: Plan) -> Result<(), CliError> {
        if let Some(why) = plan.moves.iter().find_map(|planned| self.why_not(*planned)) {
            return Err(refused(why));
        }
        for partition in plan.undone {
            self.undo(partition).await?;
        }
        for (done, planned) in plan.moves.iter().enumerate() {
            let began = Instant::now();
            if self.options.dry_run {
                print::result(format_args!("would move {planned}"))?;
                continue;
            }
            self.make_move(*planned).await?;
            let (done, all, seconds) = (done + 1, plan.moves.len(), began.elapsed().as_secs_f64());
            print::result(format_args!("{done} of {all}: moved {planned} in {seconds:.1} s"))?;
        }
        Ok(())
    }

    async fn make_move(&mut self, planned: PlannedMove) -> Result<(), CliError> {
        let PlannedMove { partition, from, to } = planned;
        let bytes_per_second = NonZeroU64::new(u64::from(self.options.rate_mib) << 20);
        let change = LayoutChange::Move {
            partition,
            from,
            to,
            bytes_per_second,
        };
        let is_done =
            |layout: &Layout| layout.members(partition).moving.is_none() && layout.holds(to, partition);
        let began = Instant::now();
        let mut was_possible = began;
        while !self.try_for(SHOWN_EVERY, &change, is_done).await? {
            self.status = self.client.status().await?;
            let seconds = began.elapsed().as_secs();
            match (self.why_not(planned), self.status_of(to)) {
                (None, Some(Status { disk_usage, .. })) => {
                    was_possible = Instant::now();
                    let bytes = size(disk_usage.wal + disk_usage.store);
                    print::note(format_args!(
                        "moving {planned}: {seconds} s, {to} has {bytes} in all"
                    ));
                }
                (why, _) if was_possible.elapsed() < PATIENCE => {
                    print::note(format_args!(
                        "moving {planned}: {seconds} s, {}",
                        why.unwrap_or_default()
                    ));
                }
                (why, _) => {
                    let next = format!(
                        "The move goes on by itself when it can. `katakv move {partition} --undo` ends it."
                    );
                    return Err(CliError::new(
                        Code::Unavailable,
                        format_args!("{}.\n{next}", why.unwrap_or_default()),
                    ));
                }
            }
        }
        Ok(())
    }

    pub(super) async fn undo(&mut self, partition: Partition) -> Result<(), CliError> {
        let is_done = |layout: &Layout| layout.members(partition).moving.is_none();
        if is_done(&self.layout) {
            return print::result(format_args!("{partition} does not move")).map(drop);
        } else if self.options.dry_run {
            return print::result(format_args!("would undo the move of {partition}")).map(drop);
        }
        self.make(LayoutChange::Undo(partition), is_done).await?;
        print::result(format_args!("the move of {partition} has ended")).map(drop)
    }

    /// Removes a node that holds nothing. If it runs, it gets some time to remove its data first.
    pub(super) async fn remove(&mut self, node: NodeId) -> Result<(), CliError> {
        if self.options.dry_run {
            return print::result(format_args!("would remove {node}")).map(drop);
        }
        let began = Instant::now();
        while !self.layout.is_removed(node) && began.elapsed() < PATIENCE / 4 {
            // Also the time for the last move to become known.
            sleep(PAUSE_MAX).await;
            self.status = self.client.status().await?;
            if self
                .status_of(node)
                .is_none_or(|status| status.partitions.is_empty())
            {
                break;
            }
        }
        self.make(LayoutChange::Remove(node), |layout| layout.is_removed(node))
            .await?;
        print::result(format_args!("{node} is removed")).map(drop)
    }

    async fn make(
        &mut self,
        change: LayoutChange,
        is_done: impl Fn(&Layout) -> bool,
    ) -> Result<(), CliError> {
        match self.try_for(PATIENCE, &change, is_done).await? {
            true => Ok(()),
            false => Err(CliError::new(
                Code::OutcomeUnknown,
                "no leader has committed the change so far. See `katakv status`, and run the command again",
            )),
        }
    }

    /// Asks for a change until the layout shows it, or the time is up. Returns whether it does.
    async fn try_for(
        &mut self,
        time: Duration,
        change: &LayoutChange,
        is_done: impl Fn(&Layout) -> bool,
    ) -> Result<bool, CliError> {
        let (began, mut pause) = (Instant::now(), PAUSE_MIN);
        while !is_done(&self.layout) && began.elapsed() < time {
            self.allow_changes().await?;
            sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
            match self.client.change_layout(change.clone()).await {
                Ok(layout) => drop(self.layout.merge(&layout)),
                Err(Error::Unavailable { .. }) => {}
                Err(Error::Invalid(why)) => return Err(refused(why)),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(is_done(&self.layout))
    }

    async fn allow_changes(&mut self) -> Result<(), CliError> {
        // A layout that has changed shows that the version is in use.
        if std::mem::replace(&mut self.may_change, true) || self.layout.version() > 0 {
            return Ok(());
        }
        let versions = self.client.versions().await?;
        if versions
            .nodes
            .iter()
            .flatten()
            .all(|node| node.state.active >= UPGRADES)
        {
            return Ok(());
        }
        self.client
            .allow_layout_changes(self.leaving)
            .await
            .map_err(|error| match error {
                // The usual advice is about keys.
                Error::OutcomeUnknown { attempts, .. } => CliError::new(Code::OutcomeUnknown, attempts),
                Error::Unavailable { attempts } => CliError::new(
                    Code::Unavailable,
                    format_args!(
                        "{attempts}.\nThe first change needs all nodes, except one that leaves. If one is gone for good, begin with \
                         `katakv node replace`."
                    ),
                ),
                error => error.into(),
            })?;
        print::note(format_args!(
            "the nodes use their newest version from now on, and cannot go back to an older program"
        ));
        Ok(())
    }
}

#[cfg(test)]
mod tests;

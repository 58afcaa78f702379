//! Carries out a plan step by step, or only prints it. All state about the plan's progress is kept in the
//! cluster.

use super::command::Failure::{self, Refused};
use super::command::Options;
use super::move_blockers::ObservedCluster;
use crate::ops::status::size;
use katakv_client::client::{Client, Error, LayoutChange};
use katakv_core::{NodeId, Partition};
use katakv_policy::node_list::NodeList;
use katakv_wire::Address;
use katakv_wire::placement::{Layout, Plan, PlannedMove};
use katakv_wire::wire::Status;
use std::num::NonZeroU64;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The first pause before a request is repeated. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// How often progress is shown.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// For how long a step may be stuck before the command gives up, unless the client's timeout is longer.
const STUCK_MAX: Duration = Duration::from_secs(20);

/// How long running nodes may take to connect to each other.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a node that holds nothing any more gets to remove its data, before it is removed from the cluster.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Work<'a> {
    options: Options<'a>,
    client: Client,
    pub(super) seen: ObservedCluster,
    /// The node that the command removes, replaces, readdresses or moves a replica from. It need not answer.
    absent: Option<NodeId>,
    /// Whether this command has finished the nodes' upgrade.
    has_upgraded: bool,
}

impl<'a> Work<'a> {
    pub(super) async fn begin(
        client: Client,
        options: Options<'a>,
        absent: Option<NodeId>,
    ) -> Result<Work<'a>, Failure> {
        let layout = client.layout().await?;
        if let Some(unknown) =
            absent.filter(|node| layout.address(*node).is_none() && !layout.is_removed(*node))
        {
            return Err(Refused(format!(
                "there is no node {unknown}. `katakv status` shows the nodes"
            )));
        }
        let mut work = Work {
            options,
            client,
            seen: ObservedCluster::new(layout),
            absent,
            has_upgraded: false,
        };
        work.refresh().await?;
        Ok(work)
    }

    fn stuck_max(&self) -> Duration {
        STUCK_MAX.max(self.client.timeout())
    }

    async fn refresh(&mut self) -> Result<(), Failure> {
        let client = &self.client;
        let (status, versions, health_reports) =
            tokio::join!(biased; client.status(), client.versions(), client.health_reports());
        self.seen.health_reports = health_reports;
        (self.seen.status, self.seen.versions) = (status?, versions?);
        Ok(())
    }

    /// Adds a node to the cluster's node list, unless it is listed already, and tells the operator how to
    /// start it.
    pub(super) async fn add(&mut self, address: Address, redis: Option<Address>) -> Result<NodeId, Failure> {
        let is_new = self.seen.layout.node_at(&address).is_none();
        let change = LayoutChange::Add {
            address: address.clone(),
            redis: redis.clone(),
        };
        self.change_node_list(change, |list| list.add(address.clone(), redis.clone()))
            .await?;
        let node = self.seen.layout.node_at(&address).expect("it was waited for");
        if self.options.dry_run {
            let would = if is_new { "would add" } else { "there is" };
            (self.options.result)(format!("{would} {node} at {address}"));
            return Ok(node);
        }
        (self.options.result)(format!("{node} is at {address}"));
        let mut running = self.seen.status.nodes.iter().flatten();
        if let (None, Some(other)) = (
            self.seen.status_of(node),
            running.rfind(|other| Some(other.node) != self.absent),
        ) {
            let join = self
                .seen
                .layout
                .address(other.node)
                .map_or_else(String::new, Address::to_string);
            let options = format!(
                "--join {join} --cluster {} --id {} --data DIR",
                other.cluster, node.0
            );
            (self.options.note)(format!(
                "Start it there, with your other options for nodes:\n  katakv init {options}\n  katakv serve {options}\nWith TLS, \
                 `katakv certs DIR --nodes {}` makes its credentials.",
                u16::from(node.0) + 1
            ));
        }
        Ok(node)
    }

    pub(super) async fn readdress(
        &mut self,
        node: NodeId,
        address: Address,
        redis: Option<Address>,
    ) -> Result<(), Failure> {
        let rule = |list: &mut NodeList<Address>| list.readdress(node, address.clone(), redis.clone());
        self.seen.layout.list().next(rule).map_err(Refused)?;
        if self.options.dry_run {
            (self.options.result)(format!("would list {node} at {address}"));
            return Ok(());
        }
        let change = LayoutChange::Readdress {
            node,
            address: address.clone(),
            redis: redis.clone(),
        };
        self.change_node_list(change, rule).await?;
        (self.options.result)(format!("{node} is at {address}"));
        (self.options.note)(format!(
            "Restart {node} if it does not listen there yet. If it is down now, start it once with --listen {address}"
        ));
        Ok(())
    }

    /// Requests `change` until `rule` would no longer alter the node list. A dry run only applies the rule to
    /// its own copy of the list.
    async fn change_node_list(
        &mut self,
        change: LayoutChange,
        rule: impl Fn(&mut NodeList<Address>) -> Result<(), String>,
    ) -> Result<(), Failure> {
        match self.options.dry_run {
            true => rule(self.seen.layout.imagine()).map_err(Refused),
            false => {
                self.make_change(change, |layout| layout.list().next(&rule) == Ok(None))
                    .await
            }
        }
    }

    /// Marks `node` as leaving, moves all that it holds to `heir` or to others, and removes it.
    pub(super) async fn retire(&mut self, node: NodeId, heir: Option<NodeId>) -> Result<(), Failure> {
        // Check all moves first, so that an impossible request does not leave the node marked as leaving.
        for planned in self.seen.plan_to_empty(node, heir)?.moves {
            self.wait_until_replica_unneeded(planned).await?;
        }
        if !self.options.dry_run {
            let is_noted = |layout: &Layout| {
                let marks = &layout.list().remarks.marks;
                marks.nodes.contains(&node)
                    && Partition::all().all(|partition| layout.noted(partition).1 == marks.version)
            };
            // A partition without a leader need not hold up the moves of the others. The removal waits for it.
            self.try_for(PROGRESS_INTERVAL, &LayoutChange::Leave(node), is_noted)
                .await?;
        }
        self.execute_plan(self.seen.plan_to_empty(node, heir)?).await?;
        self.remove(node).await
    }

    pub(super) fn show_members(&self, partition: Partition) {
        if !self.options.dry_run {
            (self.options.result)(format!(
                "{partition} is on {}",
                self.seen.layout.members(partition)
            ));
        }
    }

    /// Waits, without a time limit, until somebody has started the new `node`.
    pub(super) async fn wait_for(&mut self, node: NodeId) -> Result<(), Failure> {
        self.seen.awaited = self.options.dry_run.then_some(node);
        let mut shown = Instant::now();
        while !self.options.dry_run && self.seen.status_of(node).is_none() {
            if shown.elapsed() > 5 * PROGRESS_INTERVAL {
                shown = Instant::now();
                (self.options.note)(format!("waiting until {node} runs"));
            }
            sleep(PAUSE_MAX).await;
            self.refresh().await?;
            if self.seen.versions.removed.contains(&node) {
                return Err(Refused(format!("{node} was removed meanwhile")));
            }
        }
        Ok(())
    }

    pub(super) async fn execute_plan(&mut self, plan: Plan) -> Result<(), Failure> {
        self.seen.check(&plan)?;
        for partition in plan.undone {
            self.undo_move(partition).await?;
        }
        for (done, planned) in plan.moves.iter().enumerate() {
            let began = Instant::now();
            self.wait_until_replica_unneeded(*planned).await?;
            if self.options.dry_run {
                (self.options.result)(format!("would move {planned}"));
                continue;
            }
            self.make_move(*planned).await?;
            let done = done + 1;
            let all = plan.moves.len();
            let seconds = began.elapsed().as_secs_f64();
            (self.options.result)(format!("{done} of {all}: moved {planned} in {seconds:.1} s"));
        }
        Ok(())
    }

    /// Waits until the partition can do without the replica that leaves. A new node needs a moment to connect.
    async fn wait_until_replica_unneeded(&mut self, planned: PlannedMove) -> Result<(), Failure> {
        let began = Instant::now();
        while let Some(why) = self.seen.why_needed(planned) {
            if began.elapsed() >= CONNECT_TIMEOUT {
                return Err(Refused(why));
            }
            sleep(PAUSE_MAX).await;
            self.refresh().await?;
        }
        Ok(())
    }

    async fn make_move(&mut self, planned: PlannedMove) -> Result<(), Failure> {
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
        while !self.try_for(PROGRESS_INTERVAL, &change, is_done).await? {
            self.refresh().await?;
            let seconds = began.elapsed().as_secs();
            match (self.seen.why_move_blocked(planned), self.seen.status_of(to)) {
                (None, Some(Status { disk_usage, .. })) => {
                    was_possible = Instant::now();
                    let bytes = size(disk_usage.wal + disk_usage.store);
                    (self.options.note)(format!("moving {planned}: {seconds} s, {to} has {bytes} in all"));
                }
                (why, _) if was_possible.elapsed() < self.stuck_max() => {
                    (self.options.note)(format!(
                        "moving {planned}: {seconds} s, {}",
                        why.unwrap_or_default()
                    ));
                }
                (why, _) => {
                    let next = format!(
                        "The move goes on by itself when it can. `katakv move {partition} --undo` ends it."
                    );
                    return Err(Failure::Unavailable(format!(
                        "{}.\n{next}",
                        why.unwrap_or_default()
                    )));
                }
            }
        }
        Ok(())
    }

    pub(super) async fn undo_move(&mut self, partition: Partition) -> Result<(), Failure> {
        let is_done = |layout: &Layout| layout.members(partition).moving.is_none();
        if is_done(&self.seen.layout) {
            (self.options.result)(format!("{partition} does not move"));
            return Ok(());
        } else if self.options.dry_run {
            (self.options.result)(format!("would undo the move of {partition}"));
            return Ok(());
        }
        self.make_change(LayoutChange::Undo(partition), is_done).await?;
        (self.options.result)(format!("the move of {partition} has ended"));
        Ok(())
    }

    /// Removes a node that holds nothing. If it runs, it gets some time to remove its data first.
    async fn remove(&mut self, node: NodeId) -> Result<(), Failure> {
        if self.options.dry_run {
            (self.options.result)(format!("would remove {node}"));
            return Ok(());
        }
        let cleaned_up = timeout(CLEANUP_TIMEOUT, self.wait_until_empty(node)).await;
        cleaned_up.unwrap_or(Ok(()))?;
        self.make_change(LayoutChange::Remove(node), |layout| layout.is_removed(node))
            .await?;
        (self.options.result)(format!("{node} is removed"));
        Ok(())
    }

    /// Waits until `node` has no replica left, or does not answer.
    async fn wait_until_empty(&mut self, node: NodeId) -> Result<(), Failure> {
        loop {
            // This pause also gives the last move time to become known.
            sleep(PAUSE_MAX).await;
            self.refresh().await?;
            if self
                .seen
                .status_of(node)
                .is_none_or(|status| status.partitions.is_empty())
            {
                return Ok(());
            }
        }
    }

    async fn make_change(
        &mut self,
        change: LayoutChange,
        is_done: impl Fn(&Layout) -> bool,
    ) -> Result<(), Failure> {
        match self.try_for(self.stuck_max(), &change, is_done).await? {
            true => Ok(()),
            false => Err(Failure::OutcomeUnknown("the change is not committed so far: a partition may have no leader. See `katakv status`, and run the command again".into(),
            )),
        }
    }

    /// Requests `change` until the layout shows it, or until `time` has passed. Returns whether the layout
    /// shows it.
    async fn try_for(
        &mut self,
        time: Duration,
        change: &LayoutChange,
        is_done: impl Fn(&Layout) -> bool,
    ) -> Result<bool, Failure> {
        let began = Instant::now();
        let mut pause = PAUSE_MIN;
        while !is_done(&self.seen.layout) && began.elapsed() < time {
            self.upgrade_for(change).await?;
            sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
            match self.client.change_layout(change.clone()).await {
                Ok(layout) => drop(self.seen.layout.merge(&layout)),
                Err(Error::Unavailable { .. }) => {}
                Err(Error::Invalid(why)) => return Err(Refused(why)),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(is_done(&self.seen.layout))
    }

    /// Finishes the upgrade of nodes of 0.9.0 that still use a version without `change`.
    async fn upgrade_for(&mut self, change: &LayoutChange) -> Result<(), Failure> {
        // Take the highest active version, because the other nodes adopt a version that one node uses.
        let used = self
            .seen
            .versions
            .nodes
            .iter()
            .flatten()
            .map(|node| node.state.active)
            .max();
        if self.has_upgraded || used.is_none_or(|used| used >= change.since()) {
            return Ok(());
        }
        self.has_upgraded = true;
        self.client
            .allow_layout_changes(self.absent)
            .await
            .map_err(|error| match error {
                // Convert the error, because the client's usual advice for it is about keys.
                Error::OutcomeUnknown { attempts, .. } => Failure::OutcomeUnknown(attempts),
                Error::Unavailable { attempts } => Failure::Unavailable(format!(
                        "{attempts}.\nThis change needs all nodes, except one that leaves. If one is gone for good, begin with \
                         `katakv node replace`."
                    ),
                ),
                error => error.into(),
            })?;
        (self.options.note)(
            "the nodes use their newest version from now on, and cannot go back to an older program".into(),
        );
        self.refresh().await
    }
}

#[cfg(test)]
mod tests;

//! Steps that a server takes and the model does not have. None of them may change the replica's state.

use super::{RealCluster, compare, queries};
use crate::real::background::WORKERS;
use crate::real::mismatch::Mismatch;
use crate::real::node::{NodeError, node_index};
use crate::real::program::{Host, Program};
use anyhow::{bail, ensure};
use katakv_core::{Bytes, EntryId, Index, NodeId, Partition, RequestBody, Scan, SnapshotData, Store};
use katakv_model_actors::{Cluster, MemNode, Replica, State};
use katakv_model_trace::divergence;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::{self, Debug};
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServerStep {
    Store,
    Merge,
    Checkpoint { worker: usize },
    Log,
    Read,
    BrokenTransfer,
    PowerFailure { syncs_ago: usize },
}

/// Prints the step as the rest of a sentence that begins with the node's name.
impl fmt::Display for ServerStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServerStep::Store => write!(f, "runs its flusher and garbage collector to the next pause"),
            ServerStep::Merge => write!(f, "asks its store to merge all tables"),
            ServerStep::Checkpoint { worker } => {
                write!(f, "begins or finishes a checkpoint of worker {worker}")
            }
            ServerStep::Log => write!(
                f,
                "writes its waiting checkpoints, purges segments and seals its log"
            ),
            ServerStep::Read => write!(f, "answers gets, which fill its read cache"),
            ServerStep::BrokenTransfer => write!(f, "stores a part of a snapshot whose sender disconnects"),
            ServerStep::PowerFailure { syncs_ago: 0 } => {
                write!(f, "is recovered on a copy, as after a power failure")
            }
            ServerStep::PowerFailure { syncs_ago } => {
                write!(
                    f,
                    "is recovered on a copy, as after a power failure {syncs_ago} syncs ago"
                )
            }
        }
    }
}

/// What the model knows when a node takes a server step.
pub struct Moment<'a> {
    pub cluster: &'a Cluster,
    pub node: NodeId,
    /// The states of the trace so far. The last one is the present state.
    pub states: &'a [&'a State],
    /// False if the trace will need a crash to take this node's store back to its present tables.
    pub may_flush: bool,
}

impl Moment<'_> {
    fn state(&self) -> &State {
        self.states[self.states.len() - 1]
    }

    fn history(&self) -> impl Iterator<Item = &Replica> {
        self.states
            .iter()
            .map(|state| -> &Replica { state.replica(self.node) })
    }

    /// Every key that the node has ever had, including the deleted ones.
    fn keys(&self) -> BTreeSet<&Bytes> {
        self.history()
            .flat_map(|replica| replica.node().store().contents().data.keys())
            .collect()
    }
}

impl RealCluster {
    /// Starts nodes that can take server steps, for one trace in `partition`.
    pub fn with_background(
        data_dir: &Path,
        cluster: &Cluster,
        partition: Partition,
        segment_bytes: u64,
    ) -> Result<RealCluster, NodeError> {
        RealCluster::start_on_host(
            &Host::WithBackground { segment_bytes },
            data_dir,
            cluster,
            0,
            partition,
        )
    }

    /// Takes `step`. `compactable` is how far the driver has offered to compact this node's log since the
    /// model's last step: a checkpoint raises it, and a power failure checks it.
    pub fn server_step(
        &mut self,
        step: ServerStep,
        now: &Moment<'_>,
        compactable: &mut Index,
    ) -> anyhow::Result<()> {
        let partition = self.partition;
        let (background, driver) = self.nodes[node_index(now.node)]
            .background()
            .expect("the cluster has one");
        match step {
            ServerStep::Store => background.advance_store(now.may_flush),
            ServerStep::Merge => drop(driver.stores().remove_deleted_keys(u64::MAX)),
            ServerStep::Checkpoint { worker } => {
                let offered = background.checkpoint(driver, worker % WORKERS);
                let own = offered.into_iter().filter(|(of, _)| *of == partition);
                *compactable = own.map(|(_, to)| to).fold(*compactable, Index::max);
            }
            ServerStep::Log => background.advance_log()?,
            ServerStep::Read => {
                let mut bodies = queries(now.cluster, now.state());
                bodies.extend(
                    now.keys()
                        .into_iter()
                        .map(|key| RequestBody::StaleRead { key: key.clone() }),
                );
                self.query(now.cluster, now.state(), now.node, bodies)?;
            }
            ServerStep::BrokenTransfer => {
                let page = driver.stores().snapshot(partition).page(None, usize::MAX)?;
                let staging = driver.stores().staging();
                staging.put(partition, staging.begin(), &page.items)?;
            }
            ServerStep::PowerFailure { syncs_ago } => {
                // Copies the node's files as a power failure would leave them, possibly in the middle of a
                // sync, and starts a second node from the copy. That node must have everything that the model
                // says is durable. Its store must also hold every entry that the first node is ready to drop
                // from its log.
                compare_recovered(&background.recover_copy(partition, syncs_ago)?, now, *compactable)?;
            }
        }
        Ok(())
    }

    /// Compares the node's state. If the last step `has_touched_store`, also compares scans, and the versions that
    /// conditions would see. None of these fills the read cache, which would hide the memtable from later gets.
    pub fn compare_node(&mut self, now: &Moment<'_>, has_touched_store: bool) -> Result<(), Mismatch> {
        let real = &mut self.nodes[node_index(now.node)];
        if !has_touched_store {
            return compare(real, self.partition, now.state(), now.node);
        }
        if let Program::Here(node) = real.program() {
            node.forget_dumps();
        }
        compare(real, self.partition, now.state(), now.node)?;
        let (_, driver) = real.background().expect("the cluster has one");
        let scan = |prefix: &Bytes, after: Option<&Bytes>, keys_max| RequestBody::Scan {
            scan: Scan {
                prefix: prefix.clone(),
                after: after.cloned(),
                keys_max,
                bytes_max: u32::MAX,
            },
            seen: EntryId::ZERO,
        };
        let all = Bytes::from("");
        let mut scans = vec![scan(&all, None, 1)];
        for key in now.keys() {
            let model = now.state().replica(now.node).node().store().version(key);
            let real = driver.node(self.partition).store().version(key);
            ensure_equal(format_args!("the version of {key}"), model, real).map_err(NodeError::from)?;
            scans.extend([scan(key, None, 2), scan(&all, Some(key), 2)]);
        }
        self.query(now.cluster, now.state(), now.node, scans)
    }
}

/// Checks that a recovered replica has the model's synced records, and a store that the model has had.
fn compare_recovered(real: &MemNode, now: &Moment<'_>, compactable: Index) -> anyhow::Result<()> {
    let model = now.state().replica(now.node);
    let disk = model.disk();
    ensure_equal("the recovered epoch", disk.hard().epoch, real.epoch())?;
    ensure_equal("the recovered vote", disk.hard().vote, real.hard().vote)?;
    ensure_equal("the recovered log", disk.log(), real.log())?;

    let applied = real.applied();
    ensure!(
        applied.index >= compactable,
        "the driver would compact the log up to index {compactable}, but the recovered store ends at {applied}"
    );
    let expected = match disk.staged().map(|snapshot| (snapshot.last(), &snapshot.state)) {
        Some((last, SnapshotData::Inline(data))) if last == applied => Some(&**data),
        _ => {
            let mut stores = now.history().map(|replica| replica.node().store());
            stores
                .find(|store| store.applied() == applied)
                .map(|store| store.contents())
        }
    };
    ensure_equal(
        format_args!("the recovered store at {applied}"),
        expected,
        Some(real.store().contents()),
    )?;
    // An unsynced truncation may or may not have reached the quarantine on the disk.
    if disk.unsynced().is_empty() {
        let [model, real] = [model.node(), real].map(|node| node.store().in_quarantine());
        ensure_equal("the recovered quarantine", model, real)?;
    }
    Ok(())
}

/// The longest value that a mismatch prints in full. A longer one, such as a whole log, is shown only where
/// it differs.
const VALUE_BYTES_MAX: usize = 60;

fn ensure_equal<T: PartialEq + Debug>(what: impl fmt::Display, model: T, real: T) -> anyhow::Result<()> {
    if model != real {
        let mut sides = [&model, &real].map(|value| format!("{value:?}"));
        if sides.iter().any(|text| text.len() > VALUE_BYTES_MAX) {
            sides = divergence::of_values([&model, &real]);
        }
        let [model, real] = sides;
        bail!("{what} differs\n  model: {model}\n  node:  {real}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model_run::ModelRun;
    use crate::real::background::on_stepped_platform;
    use katakv_model_ui::trace_source;
    use std::assert_matches;

    #[test]
    fn background_work_that_removes_live_data_is_noticed() {
        let dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
        let trace = trace_source::walk("base with start=Leading,writes=1", 1, 0, 99).unwrap();
        let mut model = ModelRun::new(&trace).unwrap();
        model.follow(&trace);
        let cluster = &model.cluster;
        let now = Moment {
            cluster,
            node: NodeId(0),
            states: &[model.state_after(model.path.len())],
            may_flush: true,
        };
        assert_eq!(now.keys(), BTreeSet::from([cluster.key()]));
        on_stepped_platform(|| {
            let mut real = RealCluster::with_background(dir.path(), cluster, Partition(0), 300).unwrap();
            for step in &model.path {
                real.repeat_checked_step(cluster, &step.action, &step.transition)
                    .unwrap();
            }
            real.compare_node(&now, true).unwrap();
            let (background, driver) = real.nodes[0].background().unwrap();
            driver.stores().staging().discard(Partition(0), 0);
            (0..9).for_each(|_| background.advance_store(true));
            let recovered = background.recover_copy(Partition(0), 0).unwrap();
            let error = compare_recovered(&recovered, &now, Index::ZERO).unwrap_err();
            assert!(
                error
                    .to_string()
                    .starts_with("the recovered store at e1:2 differs"),
                "{error}"
            );
            assert_matches!(real.compare_node(&now, true), Err(Mismatch::State { .. }));
        });
    }
}

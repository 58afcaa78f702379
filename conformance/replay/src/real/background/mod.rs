//! A node's background work, which advances only when the harness says so: group commit, checkpoints, and the
//! store's flusher and garbage collector. All of it is the server's code.
//!
//! | file | what it holds |
//! |---|---|
//! | `platform` | tiny thresholds, and runtimes with a paused clock |
//! | `store_tasks` | the store's tasks, paused around their writes |
//! | `disk`, `synced` | which bytes and names of the log are synced |

/// Implements methods by calling those of the wrapped value.
macro_rules! forward {
    ($(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            self.0.$name($($argument),*)
        })*
    };
}

mod disk;
mod platform;
mod store_tasks;
mod synced;

pub use platform::on_stepped_platform;

use anyhow::{Context, bail, ensure};
use disk::NodeDisk;
use katakv_core::{Index, Partition};
use katakv_model_actors::MemNode;
use katakv_node::driver::{Compaction, Driver, DriverConfig, survey};
use katakv_node::lockstep::{Done, Lockstep};
use katakv_policy::data_dir::Part;
use katakv_storage::disk::directory;
use katakv_storage::wal::{GroupResult, Synced, WalHandle};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use store_tasks::{Pause, StoreTasks};
use tokio::runtime::Runtime;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

/// The number of workers among which the partitions are divided. Each worker makes its own checkpoints, and
/// all share the log.
pub const WORKERS: usize = 2;

/// How long group commit runs in one round: long enough to sync a group, and then to seal it.
const LOG_ROUND: Duration = Duration::from_secs(1);

/// The most turns that the harness waits for the store's tasks. They finish any work of a trace in far fewer.
const TURNS_MAX: usize = 1_000;

enum Submission {
    Record(Vec<u8>),
    Checkpoint(usize, Vec<(u8, Vec<u8>)>),
}

/// The background work of one node. Drop it before its [`Lockstep`], whose store would otherwise wait for a
/// paused flush.
pub struct Background {
    dir: PathBuf,
    config: DriverConfig,
    disk: Arc<NodeDisk>,
    store: StoreTasks,
    /// Group commit syncs whatever it gets, so a record waits here until the model syncs it.
    queue: VecDeque<Submission>,
    wal: WalHandle,
    wal_runtime: Runtime,
    reports: UnboundedReceiver<GroupResult>,
    compactions: [Option<Compaction>; WORKERS],
}

impl Background {
    /// Starts a node in `dir`. The caller must be within [`on_stepped_platform`].
    pub fn open(dir: &Path, config: DriverConfig) -> anyhow::Result<(Lockstep, Background, Vec<Done>)> {
        let disk = NodeDisk::new(dir.join("wal"))?;
        // List `wal/newest`, as in a directory that this release has initialized, so that recovery makes all
        // its checks.
        let mut survey = survey::of(dir)?;
        survey.listed = Some([Part::NewestSegment].into());
        let store_runtime = platform::runtime()?;
        let (node, wal, done) = {
            let _spawns_here = store_runtime.enter();
            disk.enter(|| Lockstep::open_detached(dir, &survey, config))?
        };
        let wal_runtime = platform::runtime()?;
        let (report, reports) = unbounded_channel();
        let wal = {
            let _spawns_here = wal_runtime.enter();
            WalHandle::start(wal, WORKERS, move |result| drop(report.send(result)))?
        };
        let background = Background {
            dir: dir.to_owned(),
            config,
            store: StoreTasks::new(store_runtime, Arc::clone(&disk.is_off))?,
            disk,
            queue: VecDeque::new(),
            wal,
            wal_runtime,
            reports,
            compactions: Default::default(),
        };
        // A node whose creation was interrupted is initialized again, and not recovered.
        if survey.may_be_new() {
            background.disk.synced().interrupted.clear();
        }
        Ok((node, background, done))
    }

    pub fn submit(&mut self, record: &[u8]) {
        self.queue.push_back(Submission::Record(record.to_vec()));
    }

    /// Gives group commit the oldest `records` records and the checkpoints before them, as one group. Group
    /// commit runs only until it reports them as synced.
    pub fn commit(&mut self, partition: Partition, records: u32) -> anyhow::Result<()> {
        if records == 0 {
            return Ok(());
        }
        let partition = partition.0;
        for _ in 0..records {
            self.release_checkpoints()?;
            if let Some(Submission::Record(record)) = self.queue.pop_front() {
                self.wal.append(vec![(partition, record)])?;
            }
        }
        let report = async { tokio::time::timeout(LOG_ROUND, self.reports.recv()).await };
        let report = self
            .disk
            .enter(|| self.wal_runtime.block_on(report))
            .ok()
            .flatten();
        let expected = [Synced { partition, records }];
        ensure!(
            matches!(&report, Some(GroupResult::Synced { synced, .. }) if *synced == expected),
            "group commit does not report the sync of {records} records of {partition}.\nIts report: {report:?}"
        );
        // The model's disk has changed, so earlier power failures cannot be compared with it any more.
        self.disk.synced().interrupted.clear();
        Ok(())
    }

    fn release_checkpoints(&mut self) -> anyhow::Result<()> {
        let is_checkpoint = |next: &mut Submission| matches!(next, Submission::Checkpoint(..));
        while let Some(Submission::Checkpoint(worker, records)) = self.queue.pop_front_if(is_checkpoint) {
            self.wal.checkpoint(worker, records)?;
        }
        Ok(())
    }

    /// Lets group commit write the checkpoints that wait behind no record, purge segments, and seal the log.
    pub fn advance_log(&mut self) -> anyhow::Result<()> {
        self.release_checkpoints()?;
        self.disk
            .enter(|| platform::run_for(&self.wal_runtime, LOG_ROUND));
        match self.reports.try_recv() {
            Ok(report) => {
                bail!("group commit reports a result, although it has got no record.\nIts report: {report:?}")
            }
            Err(_) => Ok(()),
        }
    }

    /// Runs the store's tasks to their next pause. Unless they `may_write`, they stop before their next write.
    pub fn advance_store(&mut self, may_write: bool) {
        if may_write || self.store.paused != Pause::BeforeWrite {
            self.store.advance();
        }
    }

    /// Runs the store's tasks only until the driver would let a worker compact all that is applied.
    pub fn sync_store(&mut self, driver: &Driver) -> anyhow::Result<()> {
        let compaction = driver.begin_compaction();
        for _ in 0..TURNS_MAX {
            if driver.compactable(&compaction, 0, |_| None).is_some() {
                return Ok(());
            }
            self.store.advance();
        }
        let cause = driver.stores().failure().map(|error| format!(": {error}"));
        bail!("the store never finishes a sync{}", cause.unwrap_or_default())
    }

    /// Finishes the compaction of `worker` if the store is ready, queues its checkpoint, and begins the next
    /// compaction. Returns how far the driver would compact each log. The logs are not compacted here,
    /// because that is a step of the model.
    pub fn checkpoint(&mut self, driver: &Driver, worker: usize) -> Vec<(Partition, Index)> {
        let begun = self.compactions[worker].get_or_insert_with(|| driver.begin_compaction());
        let Some(compactable) = driver.compactable(begun, 0, |_| None) else {
            return Vec::new();
        };
        let finished = std::mem::replace(begun, driver.begin_compaction());
        if let Some(mut records) = driver.checkpoint(finished) {
            records.retain(|(tag, _)| usize::from(*tag) % WORKERS == worker);
            self.queue.push_back(Submission::Checkpoint(worker, records));
        }
        compactable
    }

    /// Cuts the power. If a checkpoint is next in the queue, the power fails while the log writes it.
    pub fn cut_power(mut self) -> anyhow::Result<()> {
        self.disk.synced().interrupted.clear();
        if matches!(self.queue.front(), Some(Submission::Checkpoint(..))) {
            self.advance_log()?;
        }
        let halfway = self.disk.synced().interrupted.len().div_ceil(2);
        Ok(self.write_log(&self.dir, halfway)?)
    }

    /// Recovers a second node from what a power failure would leave of this one, and returns its replica.
    pub fn recover_copy(&self, partition: Partition, syncs_ago: usize) -> anyhow::Result<MemNode> {
        let copy = self.dir.with_extension("copy");
        directory::remove(&copy)?;
        copy_dir(&self.dir.join("store"), &copy.join("store"))?;
        self.write_log(&copy, syncs_ago)?;
        let (mut node, mut background, _) = Background::open(&copy, self.config)?;
        // Recovery leaves garbage to the collector, which must spare the live data.
        let idle = (0..TURNS_MAX).find(|_| {
            background.store.advance();
            background.store.paused == Pause::Idle
        });
        idle.context("the recovered store never becomes idle")?;
        Ok(node.state(partition)?)
    }

    fn write_log(&self, node_dir: &Path, syncs_ago: usize) -> io::Result<()> {
        let dir = node_dir.join("wal");
        directory::remove(&dir)?;
        fs::create_dir(&dir)?;
        let image = self.disk.synced().crash_image(syncs_ago);
        image
            .iter()
            .try_for_each(|(name, bytes)| fs::write(dir.join(name), bytes))
    }
}

fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Limits, NodeId};
    use katakv_node::lockstep::Setup;

    #[test]
    fn a_crash_interrupts_a_flush_and_discards_what_was_not_synced() {
        let dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
        let setup = Setup {
            dir: dir.path().to_owned(),
            id: NodeId(0),
            limits: Limits::default(),
        };
        let unsynced = setup.dir.join("wal/unsynced");
        on_stepped_platform(|| {
            let (node, mut background, _) = Background::open(&setup.dir, setup.config()).unwrap();
            let ticket = node.driver().stores().request_sync();
            for _ in 0..2 {
                background.advance_store(false);
                assert_eq!(background.store.paused, Pause::BeforeWrite);
            }
            fs::write(&unsynced, "").unwrap();
            background.cut_power().unwrap();
            assert!(!node.driver().stores().synced(ticket));
            assert!(!unsynced.exists());
        });
    }
}

//! Makes the data directory of a node: for a new node, or for one that has lost its disk or found it damaged.
//!
//! An empty directory does not say why it is empty. If a node took a lost disk for a new one, it would vote a
//! second time in an epoch, and forget writes that it has acknowledged (see `rebuild/` of the core). So a
//! node serves only from a directory that an operator has initialized once, with [`Driver::init`] or
//! [`Driver::rebuild`]. The directory must be complete, and must not be a copy of the one where the node has
//! run (see `origin.rs`). If the operator takes a lost disk for a new one, the node finds out from its peers.

use super::{
    Driver, DriverConfig, OpenError, Output, bootstrap_file, data_dir, layout_file, origin, survey,
    version_file,
};
use katakv_codec as codec;
use katakv_core::rebuild;
use katakv_policy::bootstrap::Origin;
use katakv_policy::data_dir::{Condition, Flaw, Part};
use katakv_storage::disk::{directory, disk};
use katakv_storage::store::Stores;
use katakv_storage::wal::Wal;
use katakv_wire::placement::Layout;
use std::path::{Path, PathBuf};

/// How a new node takes part in the bootstrap.
#[derive(Debug, Default)]
pub struct InitOptions {
    /// Whether the node waits for all others, without a timeout.
    pub waits_for_all: bool,
    /// Whether the cluster begins in a random epoch, so that its keys never get a version that an earlier
    /// cluster has issued.
    pub skips_epochs: bool,
    /// The cluster's layout, for an added node that the configuration file does not list. Such a node needs it to start.
    pub layout: Option<Layout>,
}

impl Driver {
    /// Checks that `dir` is a node's data directory, has all its parts, and is not a copy.
    ///
    /// # Errors
    /// [`OpenError::NotInitialized`], [`OpenError::MissingPart`] or [`OpenError::Copy`].
    pub fn check_directory(dir: &Path) -> Result<(), OpenError> {
        survey::refusal(dir, survey::of(dir)?.condition())
    }

    /// Accepts the copy in `dir` as the node's own directory. This is safe only if the node has not run
    /// anywhere since the copy was made.
    ///
    /// # Errors
    /// [`OpenError::NotInitialized`] or [`OpenError::MissingPart`].
    pub fn accept_moved(dir: &Path) -> Result<(), OpenError> {
        let survey = survey::of(dir)?;
        match survey.condition() {
            Condition::NeedsRebuild(Flaw::Copy) => {}
            condition => survey::refusal(dir, condition)?,
        }
        // Keep the list of metadata files that the file `origin` holds. The list differs between releases, so
        // the next start uses it to tell which release wrote the log and the store.
        origin::mark_with_files(dir, survey.listed).map_err(OpenError::directory(dir))
    }

    /// Opens the node in `dir` for a server. Like [`Driver::open`], but also fails if a metadata file is
    /// lost, and adds the files `founding` and `version` to a directory of an older release. The returned
    /// `Origin` is the content of `founding`: what the node knows about its cluster's bootstrap.
    pub fn start(
        dir: &Path,
        config: DriverConfig,
        outputs: &mut Vec<Output>,
    ) -> Result<(Driver, Wal, Origin), OpenError> {
        let survey = survey::of(dir)?;
        survey::check_parts(dir, &survey)?;
        let (driver, wal) = Driver::open_surveyed(dir, &survey, config, outputs)?;
        // Make any snapshot that recovery has installed durable. If an older release received the snapshot,
        // it lacks the row that marks it as complete. `origin::renew` below marks the directory as written by
        // this release, so after a crash the next start would refuse to install that snapshot again.
        driver.stores().flush()?;
        let stored_origin = bootstrap_file::open(dir, &driver)?;
        version_file::create(dir)
            .and_then(|()| data_dir::mark_finished(dir))
            .map_err(OpenError::directory(dir))?;
        origin::renew(dir);
        Ok((driver, wal, stored_origin))
    }

    /// Makes `dir` the directory of a node that has never run. The node bootstraps a cluster only together
    /// with all its peers, and that cluster begins in epoch 1, as in the model.
    ///
    /// # Errors
    /// [`OpenError::AlreadyInitialized`] if `dir` is not empty. Nothing is changed then. The leftovers of an
    /// interrupted attempt do not count as content.
    pub fn init(dir: &Path, config: DriverConfig) -> Result<(), OpenError> {
        let options = InitOptions {
            waits_for_all: true,
            ..InitOptions::default()
        };
        Driver::init_with(dir, config, options)
    }

    /// Whether the bootstrap of the node in `dir` waits for every node, without a timeout.
    pub fn waits_for_all(dir: &Path) -> bool {
        directory::exists(&dir.join(survey::name(Part::WaitsForAll)))
    }

    /// Switches the bootstrap timeout off, in a directory that is being made.
    pub fn wait_for_all(dir: &Path) -> Result<(), OpenError> {
        let mark = dir.join(survey::name(Part::WaitsForAll));
        let marked = disk()
            .write(&mark, &[])
            .and_then(|()| directory::sync_name(&mark));
        marked.map_err(OpenError::directory(dir))
    }

    /// Like [`Driver::init`], with these `options`.
    pub fn init_with(dir: &Path, config: DriverConfig, options: InitOptions) -> Result<(), OpenError> {
        if !data_dir::is_unused(dir)? {
            return Err(OpenError::AlreadyInitialized { dir: dir.to_owned() });
        }
        // If the placement gives this node no partition, the node was added to a running cluster.
        let is_added = config.partitions().next().is_none();
        let origin = bootstrap_file::new_origin(config.placement.checksum(), is_added, options.skips_epochs);
        data_dir::make(dir, &origin, || {
            Driver::open(dir, config, &mut Vec::new())?;
            if options.waits_for_all {
                Driver::wait_for_all(dir)?;
            }
            write_layout(dir, config, options.layout)
        })
    }

    /// Makes `dir` the directory of a node that has lost its data. Each of its replicas becomes a learner
    /// with `rebuild_id`, which must differ from the id of every earlier rebuild in the cluster.
    ///
    /// The old content is not deleted, but moved beside `dir`, or below it if `dir` is a mount point. Returns
    /// the new path of that content, which from then on counts as a copy.
    ///
    /// If the machine stops during this call, no node serves from `dir` until the call is repeated.
    ///
    /// # Errors
    /// [`OpenError`]; [`WalError::InUse`](katakv_storage::wal::WalError::InUse) if the node still runs.
    pub fn rebuild(dir: &Path, config: DriverConfig, rebuild_id: u64) -> Result<Option<PathBuf>, OpenError> {
        Driver::rebuild_with(dir, config, rebuild_id, None)
    }

    /// As [`Driver::rebuild`], with a `layout` as in [`InitOptions`].
    pub fn rebuild_with(
        dir: &Path,
        config: DriverConfig,
        rebuild_id: u64,
        layout: Option<Layout>,
    ) -> Result<Option<PathBuf>, OpenError> {
        config.check()?;
        let old_dir = data_dir::set_aside(dir)?;
        let origin = bootstrap_file::new_origin(config.placement.checksum(), true, false);
        data_dir::make(dir, &origin, || {
            let (mut wal, _) = Wal::open(&dir.join("wal"), config.identity(), config.wal, |_, _, _| Ok(()))?;
            let record = codec::encode(&rebuild(rebuild_id));
            for partition in config.partitions() {
                wal.append(partition.0, &record)?;
            }
            wal.seal()?;
            Stores::open(&dir.join("store"), config.identity())?;
            write_layout(dir, config, layout)
        })?;
        Ok(old_dir)
    }
}

fn write_layout(dir: &Path, config: DriverConfig, layout: Option<Layout>) -> Result<(), OpenError> {
    let Some(layout) = layout else { return Ok(()) };
    layout_file::write(dir, config.placement, layout).map_err(OpenError::directory(dir))
}

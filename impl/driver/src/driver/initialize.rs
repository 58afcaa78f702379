//! Makes the data directory of a node: for a new node, or for one that has lost its disk or found it damaged.
//!
//! An empty directory does not say why it is empty. If a node took a lost disk for a new one, it would vote a
//! second time in an epoch, and forget writes that it has acknowledged (see `life/` of the core). So a
//! node serves only from a directory that an operator has initialized once, with [`Driver::init`] or
//! [`Driver::rebuild`]. It must be whole, and no copy of the directory where the node has run (`origin.rs`). If the
//! operator takes a lost disk for a new one, the node finds out from its peers.

use super::{Driver, DriverConfig, OpenError, data_dir, founding_file, layout_file, origin, version_file};
use katakv_codec as codec;
use katakv_core::rebuild;
use katakv_storage::disk::{directory, disk, small_file};
use katakv_storage::store::Stores;
use katakv_storage::wal::Wal;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

impl Driver {
    /// Checks that `dir` is the directory of a node, with all its parts, and no copy of it.
    ///
    /// # Errors
    /// [`OpenError::NotInitialized`], [`OpenError::MissingPart`] or [`OpenError::Copy`].
    pub fn check_directory(dir: &Path) -> Result<(), OpenError> {
        check_parts(dir)?;
        match origin::is_marked(dir).map_err(OpenError::directory(dir))? {
            true => Ok(()),
            false => Err(OpenError::Copy { dir: dir.to_owned() }),
        }
    }

    /// Makes a directory that was copied here the one where its node runs. Only right if the node has not run
    /// anywhere since it was copied.
    ///
    /// # Errors
    /// [`OpenError::NotInitialized`] or [`OpenError::MissingPart`].
    pub fn accept_moved(dir: &Path) -> Result<(), OpenError> {
        check_parts(dir)?;
        origin::mark(dir).map_err(OpenError::directory(dir))
    }

    /// Makes `dir` the directory of a node that has never run.
    ///
    /// # Errors
    /// [`OpenError::AlreadyInitialized`], if it is not empty. Then nothing is changed. What an earlier attempt has left
    /// does not count.
    pub fn init(dir: &Path, config: DriverConfig) -> Result<(), OpenError> {
        Driver::init_with(dir, config, false)
    }

    /// As [`Driver::init`]. The node will found a cluster only when all its peers have said that they are new, too.
    ///
    /// # Errors
    /// As [`Driver::init`].
    pub fn init_waiting_for_all(dir: &Path, config: DriverConfig) -> Result<(), OpenError> {
        Driver::init_with(dir, config, true)
    }

    #[doc(hidden)]
    pub fn waits_for_all(dir: &Path) -> bool {
        directory::exists(&dir.join(WAITS_FOR_ALL))
    }

    fn init_with(dir: &Path, config: DriverConfig, waits_for_all: bool) -> Result<(), OpenError> {
        if !data_dir::is_vacant(dir).map_err(OpenError::directory(dir))? {
            return Err(OpenError::AlreadyInitialized { dir: dir.to_owned() });
        }
        data_dir::make(dir, || {
            Driver::open(dir, config, &mut Vec::new())?;
            if waits_for_all {
                let mark = dir.join(WAITS_FOR_ALL);
                let marked = disk()
                    .write(&mark, &[])
                    .and_then(|()| directory::sync_name(&mark));
                marked.map_err(OpenError::directory(dir))?;
            }
            Ok(())
        })
    }

    /// Makes `dir` the directory of a node that has lost its data: each of its replicas is a learner of
    /// `rebuild_id`, a number that no earlier rebuild in the cluster had. The old content is not deleted. It is moved
    /// beside `dir`, or below it if `dir` is a mount point, and that path is returned.
    ///
    /// If the machine stops during this, no node serves from `dir` until this is called again.
    ///
    /// # Errors
    /// [`OpenError`]; [`WalError::InUse`](katakv_storage::wal::WalError::InUse) if the node still runs.
    pub fn rebuild(dir: &Path, config: DriverConfig, rebuild_id: u64) -> Result<Option<PathBuf>, OpenError> {
        config.check()?;
        let old_dir = data_dir::set_aside(dir)?;
        data_dir::make(dir, || {
            let (mut wal, _) = Wal::open(&dir.join("wal"), config.identity(), config.wal, |_, _, _| Ok(()))?;
            let record = codec::encode(&rebuild(rebuild_id));
            for partition in config.partitions() {
                wal.append(partition.0, &record)?;
            }
            wal.seal()?;
            Stores::open(&dir.join("store"), config.identity())?;
            Ok::<_, OpenError>(())
        })?;
        Ok(old_dir)
    }
}

/// In a directory of [`Driver::init_waiting_for_all`].
const WAITS_FOR_ALL: &str = "waits-for-all";

/// Checks that nothing is missing in a data directory.
fn check_parts(dir: &Path) -> Result<(), OpenError> {
    if data_dir::is_vacant(dir).map_err(OpenError::directory(dir))? {
        return Err(OpenError::NotInitialized { dir: dir.to_owned() });
    }
    check_small_files(dir)?;
    // The versions before the parts: the directory of another one may have other parts.
    version_file::read(dir)?;
    let [wal, store] = ["wal", "store"].map(|part| dir.join(part));
    let has_segment = Wal::exists(&wal)?;
    let is_lost = |part: &Path| directory::is_empty(part).unwrap_or(true);
    let missing = match () {
        () if !has_segment => wal,
        () if is_lost(&store) => store,
        () if !directory::exists(&dir.join(origin::FILE)) => dir.join(origin::FILE),
        () => return Ok(()),
    };
    Err(OpenError::MissingPart { part: missing })
}

/// Checks the checksums of the small files that exist in a data directory.
pub(super) fn check_small_files(dir: &Path) -> Result<(), OpenError> {
    let files = [
        founding_file::FILE,
        layout_file::FILE,
        origin::FILE,
        version_file::FILE,
    ]
    .map(|name| dir.join(name));
    let is_damaged =
        |file: &PathBuf| small_file::read(file).is_err_and(|error| error.kind() == ErrorKind::InvalidData);
    match files.into_iter().find(is_damaged) {
        Some(part) => Err(OpenError::MissingPart { part }),
        None => Ok(()),
    }
}

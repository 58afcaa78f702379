//! Makes the data directory of a node: for a new node, or for one that has lost its disk or found it damaged.
//!
//! An empty directory does not say why it is empty. If a node took a lost disk for a new one, it would vote a
//! second time in an epoch, and forget writes that it has acknowledged (see `life/` of the core). So a
//! node serves only from a directory that an operator has initialized once, with [`Driver::init`] or
//! [`Driver::rebuild`]. It must be whole, and no copy of the directory where the node has run (`origin.rs`). If the
//! operator takes a lost disk for a new one, the node finds out from its peers.

use super::{Driver, DriverConfig, OpenError, founding_file, layout_file, origin, version_file};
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
        if !is_unfinished(dir) && !directory::is_empty(dir).map_err(OpenError::directory(dir))? {
            return Err(OpenError::AlreadyInitialized { dir: dir.to_owned() });
        }
        let unfinished = dir.join(UNFINISHED);
        directory::create(dir)
            .and_then(|()| disk().write(&unfinished, &[]))
            .and_then(|()| directory::sync_name(&unfinished))
            .and_then(|()| directory::remove(&dir.join("wal")))
            .and_then(|()| directory::remove(&dir.join("store")))
            .map_err(OpenError::directory(dir))?;
        Driver::open(dir, config, &mut Vec::new())?;
        if waits_for_all {
            let mark = dir.join(WAITS_FOR_ALL);
            let marked = disk()
                .write(&mark, &[])
                .and_then(|()| directory::sync_name(&mark));
            marked.map_err(OpenError::directory(dir))?;
        }
        origin::mark(dir)
            .and_then(|()| disk().remove_file(&unfinished))
            .map_err(OpenError::directory(dir))
    }

    /// Makes `dir` the directory of a node that has lost its data: each of its replicas is a learner of
    /// `rebuild_id`, a number that no earlier rebuild in the cluster had. The old content is renamed, not
    /// deleted; its new path is returned.
    ///
    /// If the machine stops during this, `dir` has its old or its new content, or does not exist. Then no node
    /// serves from it.
    ///
    /// # Errors
    /// [`OpenError`]; [`WalError::InUse`](katakv_storage::wal::WalError::InUse) if the node still runs.
    pub fn rebuild(dir: &Path, config: DriverConfig, rebuild_id: u64) -> Result<Option<PathBuf>, OpenError> {
        config.check()?;
        let new_dir = directory::with_suffix(dir, ".rebuilding");
        directory::remove(&new_dir)
            .and_then(|()| directory::create(&new_dir))
            .map_err(OpenError::directory(&new_dir))?;
        let (mut wal, _) = Wal::open(&new_dir.join("wal"), config.identity(), config.wal, |_, _, _| {
            Ok(())
        })?;
        let record = codec::encode(&rebuild(rebuild_id));
        for partition in config.partitions() {
            wal.append(partition.0, &record)?;
        }
        wal.seal()?;
        drop(wal);
        Stores::open(&new_dir.join("store"), config.identity())?;
        origin::mark(&new_dir).map_err(OpenError::directory(&new_dir))?;
        let old_dir = set_aside(dir)?;
        // The sync covers both new names.
        disk()
            .rename(&new_dir, dir)
            .and_then(|()| directory::sync_name(dir))
            .map_err(OpenError::directory(dir))?;
        Ok(old_dir)
    }
}

/// In a directory that [`Driver::init`] is making.
const UNFINISHED: &str = "unfinished";

/// In a directory of [`Driver::init_waiting_for_all`].
const WAITS_FOR_ALL: &str = "waits-for-all";

/// Whether [`Driver::init`] has begun to make `dir`, and has not come to its end. No node has run there.
fn is_unfinished(dir: &Path) -> bool {
    directory::exists(&dir.join(UNFINISHED)) && !directory::exists(&dir.join(origin::FILE))
}

/// Checks that nothing is missing in a data directory.
fn check_parts(dir: &Path) -> Result<(), OpenError> {
    if is_unfinished(dir) || directory::is_empty(dir).map_err(OpenError::directory(dir))? {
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

/// Renames the old content of a data directory, so that somebody can examine it.
fn set_aside(dir: &Path) -> Result<Option<PathBuf>, OpenError> {
    if directory::is_empty(dir).map_err(OpenError::directory(dir))? {
        return match disk().remove_dir(dir) {
            Err(error) if directory::exists(dir) => Err(OpenError::directory(dir)(error)),
            _ => Ok(None),
        };
    }
    // Held until the end, so that this fails if a node still runs there.
    let _lock = Wal::lock(&dir.join("wal"))?;
    let old_dir = (1..)
        .map(|number| directory::with_suffix(dir, &format!(".lost-{number}")))
        .find(|old_dir| !directory::exists(old_dir))
        .expect("there are more numbers than directories");
    disk().rename(dir, &old_dir).map_err(OpenError::directory(dir))?;
    Ok(Some(old_dir))
}

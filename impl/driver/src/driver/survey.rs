//! Finds out which parts of a data directory are intact, damaged or missing. The parts are the log, the
//! store, and a few small metadata files. One of those files, `origin`, lists the other metadata files, and
//! tells the directory from a copy of it (see `origin.rs`).
//!
//! This module does the I/O. From its findings, [`Survey::condition`] decides whether the directory is
//! unused, is complete, or must be rebuilt from the node's peers.

use super::{OpenError, bootstrap_file, data_dir, layout_file, origin, version_file};
use katakv_policy::data_dir::{Condition, Flaw, Part, Survey};
use katakv_storage::disk::{Depth, directory, disk};
use katakv_storage::store::Stores;
use katakv_storage::wal::{Wal, WalError};
use katakv_wire::wire::greeting::BOOTSTRAPS;
use std::path::Path;

/// The metadata files whose existence is recorded in the file `origin`, so that losing one is noticed.
pub(super) const TRACKED_FILES: [Part; 5] = [
    Part::NewestSegment,
    Part::Bootstrap,
    Part::Layout,
    Part::Version,
    Part::WaitsForAll,
];

/// The path of `part`, relative to the data directory.
pub(super) fn name(part: Part) -> &'static str {
    match part {
        Part::Log => "wal",
        Part::NewestSegment => "wal/newest",
        Part::Store => "store",
        Part::Bootstrap => bootstrap_file::FILE,
        Part::Layout => layout_file::FILE,
        Part::Version => version_file::FILE,
        Part::WaitsForAll => "waits-for-all",
        Part::Origin => origin::FILE,
    }
}

/// Surveys which parts `dir` has, without changing or locking anything. A missing or damaged metadata file is
/// a finding of the survey, and not an error.
///
/// # Errors
/// Fails if a file cannot be read, or has the format of a later release or of one before 0.1.0.
pub fn of(dir: &Path) -> Result<Survey, OpenError> {
    let mut survey = Survey::default();
    if data_dir::list_entries(dir)
        .map_err(OpenError::directory(dir))?
        .is_empty()
    {
        return Ok(survey);
    }
    survey.has_content = true;
    survey.is_unfinished = directory::exists(&dir.join(data_dir::UNFINISHED));
    let exists = |part| directory::exists(&dir.join(name(part)));

    // Read the file `version` first. The read fails if the directory requires a later release, whose other
    // files this program might mistake for damaged ones.
    let version = version_file::read(dir).map(|state| exists(Part::Version).then_some(state));
    let version = record_read(&mut survey, Part::Version, version.map_err(OpenError::from))?;
    survey.has_promised_bootstrap_file =
        version.is_some_and(|state| state.promised >= version_file::FIRST_WITH_BOOTSTRAP_FILE);
    survey.has_promised_bootstraps = version.is_some_and(|state| state.promised >= BOOTSTRAPS);
    // Check only that these parts exist. `stopped.rs` validates the contents of the log and the store.
    for (part, is_there) in [
        (Part::Log, Wal::exists(&dir.join(name(Part::Log)))?),
        (Part::NewestSegment, exists(Part::NewestSegment)),
        (Part::Store, exists(Part::Store)),
        (Part::WaitsForAll, exists(Part::WaitsForAll)),
    ] {
        survey.intact.extend(is_there.then_some(part));
    }
    survey.bootstrap = record_read(&mut survey, Part::Bootstrap, bootstrap_file::read(dir))?;
    record_read(&mut survey, Part::Layout, layout_file::read(dir))?;
    let mark = origin::read(dir).map_err(|error| WalError::io("read", &dir.join(origin::FILE))(error).into());
    if let Some(mark) = record_read(&mut survey, Part::Origin, mark)? {
        survey.is_copy = mark.is_copy;
        survey.listed = mark.listed;
    }
    Ok(survey)
}

/// Records in `survey` whether the `read` of a metadata file found it intact or damaged. Returns the file's
/// content, or `None` if the file is missing or damaged. Other errors are passed on.
fn record_read<T>(
    survey: &mut Survey,
    part: Part,
    read: Result<Option<T>, OpenError>,
) -> Result<Option<T>, OpenError> {
    match read {
        Ok(Some(_)) => survey.intact.insert(part),
        Err(error) if error.needs_rebuild() => {
            survey.damaged.insert(part);
            return Ok(None);
        }
        Ok(None) | Err(_) => false,
    };
    read
}

/// Succeeds if a node may start from a directory in `condition`. Otherwise returns the reason as an error.
pub fn refusal(dir: &Path, condition: Condition) -> Result<(), OpenError> {
    let dir = dir.to_owned();
    match condition {
        Condition::Whole => Ok(()),
        Condition::Unused => Err(OpenError::NotInitialized { dir }),
        Condition::NeedsRebuild(Flaw::Copy) => Err(OpenError::Copy { dir }),
        Condition::NeedsRebuild(Flaw::Lacks(part)) => Err(OpenError::MissingPart {
            part: dir.join(name(part)),
        }),
    }
}

/// Fails if a part of `dir` is missing or damaged, or if the command that created `dir` was interrupted.
/// Unlike `refusal`, this check allows the three cases below.
pub(super) fn check_parts(dir: &Path, survey: &Survey) -> Result<(), OpenError> {
    match survey.condition() {
        // A program that uses the node as a library may start it in an empty directory, without `init`.
        Condition::Unused if !survey.has_content => Ok(()),
        // A directory that was started without `init` never got the file `origin`.
        Condition::NeedsRebuild(Flaw::Lacks(Part::Origin)) if survey.damaged.is_empty() => Ok(()),
        // `check-data` must be able to inspect a copy. `serve` refuses copies in `Driver::check_directory`.
        Condition::NeedsRebuild(Flaw::Copy) => Ok(()),
        condition => refusal(dir, condition),
    }
}

/// Fails if `dir` has lost its log or its store. The file `wal/newest` counts as part of the log.
pub(super) fn check_log_and_store(dir: &Path, survey: &Survey) -> Result<(), OpenError> {
    match survey.condition() {
        lost @ Condition::NeedsRebuild(Flaw::Lacks(Part::Log | Part::NewestSegment | Part::Store)) => {
            refusal(dir, lost)
        }
        _ => Ok(()),
    }
}

/// Returns an error if a running node has lost one of these files: `origin`, `wal/newest`, a log segment, or
/// a table or the manifest of the store.
///
/// Losing the oldest segment looks like a purge from here, so the open log checks for that itself. I/O errors
/// that show no loss or damage are ignored, and left for the node's reads and writes to report.
pub fn lost_file(dir: &Path) -> Option<OpenError> {
    let check = || -> Result<(), OpenError> {
        for part in [Part::Origin, Part::NewestSegment].map(|part| dir.join(name(part))) {
            if !disk().exists(&part).map_err(OpenError::directory(dir))? {
                return Err(OpenError::MissingPart { part });
            }
        }
        Wal::check_files(&dir.join(name(Part::Log)))?;
        Ok(Stores::check_files(&dir.join(name(Part::Store)), Depth::Names)?)
    };
    let look = || check().err().filter(OpenError::needs_rebuild);
    // Check twice, because a concurrent log purge or compaction may delete a file in the middle of a check.
    // The second check no longer expects such a file, so the same error twice means a real loss.
    let first = look()?;
    look().filter(|second| second.to_string() == first.to_string())
}

//! Looks at the files of a data directory. The core's [`Survey::condition`] then says what the directory is.

use super::{OpenError, data_dir, founding_file, layout_file, origin, version_file};
use katakv_common::wire::greeting::{BOOTSTRAPS, FOUNDINGS};
use katakv_core::data_dir::{Condition, Flaw, Part, Survey};
use katakv_storage::disk::{Depth, directory, disk};
use katakv_storage::store::Stores;
use katakv_storage::wal::{Wal, WalError};
use std::path::Path;

/// The small files that `origin` lists if a directory has them.
pub(super) const LISTED: [Part; 5] = [
    Part::NewestSegment,
    Part::Founding,
    Part::Layout,
    Part::Version,
    Part::WaitsForAll,
];

/// The name of a part in its directory.
pub(super) fn name(part: Part) -> &'static str {
    match part {
        Part::Log => "wal",
        Part::NewestSegment => "wal/newest",
        Part::Store => "store",
        Part::Founding => founding_file::FILE,
        Part::Layout => layout_file::FILE,
        Part::Version => version_file::FILE,
        Part::WaitsForAll => "waits-for-all",
        Part::Origin => origin::FILE,
    }
}

/// What is in `dir`. This changes and locks nothing.
///
/// # Errors
/// A file cannot be read, or is in the format of a later release or of one before 0.1.0.
pub fn of(dir: &Path) -> Result<Survey, OpenError> {
    let mut survey = Survey::default();
    if data_dir::content(dir)
        .map_err(OpenError::directory(dir))?
        .is_empty()
    {
        return Ok(survey);
    }
    survey.has_content = true;
    survey.is_unfinished = directory::exists(&dir.join(data_dir::UNFINISHED));
    let exists = |part| directory::exists(&dir.join(name(part)));

    // The file `version` is read first. It refuses the directory of a later release, which may have other parts.
    let version = version_file::read(dir).map(|state| exists(Part::Version).then_some(state));
    let version = note(&mut survey, Part::Version, version.map_err(OpenError::from))?;
    survey.has_promised_foundings = version.is_some_and(|state| state.promised >= FOUNDINGS);
    survey.has_promised_bootstraps = version.is_some_and(|state| state.promised >= BOOTSTRAPS);
    // `stopped.rs` looks inside the log and the store.
    for (part, is_there) in [
        (Part::Log, Wal::exists(&dir.join(name(Part::Log)))?),
        (Part::NewestSegment, exists(Part::NewestSegment)),
        (Part::Store, exists(Part::Store)),
        (Part::WaitsForAll, exists(Part::WaitsForAll)),
    ] {
        survey.intact.extend(is_there.then_some(part));
    }
    survey.founding = note(&mut survey, Part::Founding, founding_file::read(dir))?;
    note(&mut survey, Part::Layout, layout_file::read(dir))?;
    let mark = origin::read(dir).map_err(|error| WalError::io("read", &dir.join(origin::FILE))(error).into());
    if let Some(mark) = note(&mut survey, Part::Origin, mark)? {
        survey.is_copy = mark.is_copy;
        survey.listed = mark.listed;
    }
    Ok(survey)
}

/// Adds a small file to the intact or the damaged parts, unless it is missing.
fn note<T>(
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

/// The error with which a node refuses the directory `dir` in this condition.
pub fn refusal(dir: &Path, condition: Condition) -> Result<(), OpenError> {
    let dir = dir.to_owned();
    match condition {
        Condition::Whole => Ok(()),
        Condition::Vacant => Err(OpenError::NotInitialized { dir }),
        Condition::NeedsRebuild(Flaw::Copy) => Err(OpenError::Copy { dir }),
        Condition::NeedsRebuild(Flaw::Lacks(part)) => Err(OpenError::MissingPart {
            part: dir.join(name(part)),
        }),
    }
}

/// Fails if `dir` has lost a part, or is half made. A program that embeds a node may begin with an empty directory, and so need
/// not have the file `origin`. A copy passes, since `check-data` reads copies; `Driver::check_directory` refuses it.
pub(super) fn check_parts(dir: &Path, survey: &Survey) -> Result<(), OpenError> {
    match survey.condition() {
        Condition::Vacant if !survey.has_content => Ok(()),
        Condition::NeedsRebuild(Flaw::Lacks(Part::Origin)) if survey.damaged.is_empty() => Ok(()),
        Condition::NeedsRebuild(Flaw::Copy) => Ok(()),
        condition => refusal(dir, condition),
    }
}

/// Fails if `dir` has lost its log or its store.
pub(super) fn check_log_and_store(dir: &Path, survey: &Survey) -> Result<(), OpenError> {
    match survey.condition() {
        lost @ Condition::NeedsRebuild(Flaw::Lacks(Part::Log | Part::NewestSegment | Part::Store)) => {
            refusal(dir, lost)
        }
        _ => Ok(()),
    }
}

/// Looks whether a running node has lost `origin`, a table or the manifest of its store, or a segment after its
/// oldest one. The open log checks that one itself. Other errors are left to the node's reads and writes.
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
    // A purge or a compaction may remove a file during a look. Nothing refers to that file afterwards, so a
    // file that the next look misses too is really lost.
    let first = look()?;
    look().filter(|second| second.to_string() == first.to_string())
}

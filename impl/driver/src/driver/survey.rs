//! Looks at the files of a data directory. The core's [`Survey::condition`] then says what the directory is.

use super::{OpenError, data_dir, founding_file, layout_file, origin, version_file};
use katakv_common::wire::greeting::FOUNDINGS;
use katakv_core::data_dir::{Condition, Flaw, Part, Survey};
use katakv_storage::disk::directory;
use katakv_storage::wal::{Wal, WalError};
use std::io::ErrorKind;
use std::path::Path;

/// The small files that `origin` lists if a directory has them.
pub(super) const LISTED: [Part; 4] = [Part::Founding, Part::Layout, Part::Version, Part::WaitsForAll];

/// The name of a part in its directory.
pub(super) fn name(part: Part) -> &'static str {
    match part {
        Part::Log => "wal",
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

    // The versions first: the directory of another release may have other parts.
    let version = version_file::read(dir).map(|state| exists(Part::Version).then_some(state));
    let version = note(&mut survey, Part::Version, version.map_err(OpenError::from))?;
    survey.has_promised_foundings = version.is_some_and(|state| state.promised >= FOUNDINGS);
    let has_store = directory::is_empty(&dir.join(name(Part::Store))).is_ok_and(|is_empty| !is_empty);
    for (part, is_there) in [
        (Part::Log, Wal::exists(&dir.join(name(Part::Log)))?),
        (Part::Store, has_store),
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
    let is_damage = |error: &OpenError| match error {
        OpenError::Wal(WalError::Io { source, .. }) => source.kind() == ErrorKind::InvalidData,
        error => matches!(error, OpenError::MissingPart { .. }),
    };
    match read {
        Ok(Some(_)) => survey.intact.insert(part),
        Err(error) if is_damage(&error) => {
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
        Condition::Whole | Condition::Older => Ok(()),
        Condition::Vacant => Err(OpenError::NotInitialized { dir }),
        Condition::NeedsRebuild(Flaw::Copy) => Err(OpenError::Copy { dir }),
        Condition::NeedsRebuild(Flaw::Lacks(part)) => Err(OpenError::MissingPart {
            part: dir.join(name(part)),
        }),
    }
}

/// Fails if `dir` has lost a part, or is half made. A program that embeds a node may begin with an empty directory, and so need
/// not have the file `origin`.
pub(super) fn check_parts(dir: &Path) -> Result<(), OpenError> {
    let survey = of(dir)?;
    match survey.condition() {
        Condition::Vacant if !survey.has_content => Ok(()),
        Condition::NeedsRebuild(Flaw::Lacks(Part::Origin)) if survey.damaged.is_empty() => Ok(()),
        Condition::NeedsRebuild(Flaw::Copy) => Ok(()),
        condition => refusal(dir, condition),
    }
}

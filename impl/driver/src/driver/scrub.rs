//! The scrub: verifies the tables and closed log segments of a running node, one file at a time.
//!
//! A pass goes from the newest file of each kind to the oldest. So it ends however fast the node writes, and
//! one [`FileId`] says how far it has come. The file `scrub` keeps that position and the findings across
//! restarts. If that file is missing, the node still starts, and begins a new pass.

use katakv_storage::disk::{disk, small_file};
use katakv_storage::immutable::{self, Correction, FileId};
use katakv_storage::wal::Identity;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

const FILE: &str = "scrub";

/// The scrub's progress and findings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// When the last complete pass ended, in Unix milliseconds.
    pub completed_ms: Option<u64>,
    /// The file that the current pass has verified last.
    position: Option<FileId>,
    /// The damaged files that the node still uses, and those whose damage may have spread.
    pub findings: Vec<Finding>,
}

/// A file that is damaged or unreadable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    id: FileId,
    /// The path within the data directory.
    pub file: String,
    /// Whether the table has a wrong checksum, although all its blocks are valid. The node may then have
    /// applied entries to outdated values without noticing, so such a finding lasts until a rebuild.
    #[serde(default)]
    pub can_spread: bool,
}

/// The result of [`State::step`].
#[derive(Debug)]
pub struct Verified {
    /// The size of the file.
    pub bytes: u64,
    /// A correction of the file's checksum, which the caller should save.
    pub correction: Option<Correction>,
}

impl State {
    /// Reads the state that was saved in the data directory `dir`. Returns the default state if the file is
    /// missing, damaged or unreadable.
    pub fn load(dir: &Path) -> State {
        let file = dir.join(FILE);
        let saved = small_file::read(&file).and_then(|text| toml::from_str(&text).map_err(io::Error::other));
        saved.unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                tracing::warn!(%error, "cannot read {}: the scrub forgets its findings, and starts a new pass", file.display());
            }
            State::default()
        })
    }

    /// Returns a table of the data directory `dir` whose damage may have spread, and which has since been
    /// compacted or repaired. No checksum shows that damage any more.
    pub fn hidden_damage(dir: &Path, identity: Identity) -> Option<PathBuf> {
        let still_shows = |finding: &Finding| {
            let mut files = immutable::list(dir).into_iter().flatten();
            let table = files.find(|file| file.id() == finding.id);
            table.is_some_and(|table| matches!(table.verify(identity), Ok(Some(_))))
        };
        let mut findings = State::load(dir).findings.into_iter();
        let hidden = findings.find(|finding| finding.can_spread && !still_shows(finding))?;
        Some(dir.join(hidden.file))
    }

    /// Whether any finding is about a table.
    pub fn has_damaged_table(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| matches!(finding.id, FileId::Table(_)))
    }

    /// Adds a finding for a table whose damage was noticed outside the scrub. The next pass verifies that
    /// finding like any other.
    pub fn add_table(&mut self, table: u64) {
        let id = FileId::Table(table);
        if self.findings.iter().all(|finding| finding.id != id) {
            self.findings.push(Finding {
                id,
                file: format!("store/tables/{table}"),
                can_spread: false,
            });
        }
    }

    /// Like [`State::add_table`], for a table that has valid blocks but a wrong checksum. Such damage can
    /// spread.
    pub fn add_stale_table(&mut self, table: u64) {
        self.add_table(table);
        let findings = self.findings.iter_mut();
        findings.for_each(|finding| finding.can_spread |= finding.id == FileId::Table(table));
    }

    /// Whether the node may hold outdated values.
    pub fn is_suspect(&self) -> bool {
        self.findings.iter().any(|finding| finding.can_spread)
    }

    /// Saves the state durably. The caller must hold the lock of `dir`.
    pub fn save(&self, dir: &Path) -> io::Result<()> {
        small_file::write(&dir.join(FILE), &toml::to_string(self).map_err(io::Error::other)?)
    }

    /// Verifies the next file of the pass. If none is left, completes the pass and returns `None`.
    ///
    /// # Errors
    /// The files cannot be listed, or the next one cannot be verified yet. The state is unchanged then.
    pub fn step(&mut self, dir: &Path, identity: Identity, unix_ms: u64) -> io::Result<Option<Verified>> {
        let mut left = immutable::list(dir)?;
        left.retain(|file| self.position.is_none_or(|position| file.id() < position));
        let Some(file) = left.into_iter().max_by_key(|file| file.id()) else {
            self.position = None;
            self.completed_ms = Some(unix_ms);
            return Ok(None);
        };
        let bytes = disk().metadata(&file.path).map_or(0, |file| file.bytes);
        let id = file.id();
        let verified = file.verify(identity);
        // If this file already has a finding that can spread, do not try to prove its checksum mismatch
        // harmless. That search is slow, and would fail again.
        let has_searched = self
            .findings
            .iter()
            .any(|finding| finding.id == id && finding.can_spread);
        let can_spread = has_searched || matches!(verified, Ok(Some(_)));
        let (correction, damage) = match verified {
            Ok(None) => (None, None),
            Ok(Some(mismatch)) => match (!has_searched).then(|| mismatch.prove()).flatten() {
                None => (None, Some(ErrorKind::InvalidData.into())),
                correction => (correction, None),
            },
            Err(error) if immutable::is_transient(&error) => return Err(error),
            Err(error) => (None, Some(error)),
        };

        // A file that was compacted or purged, even during the read, no longer matters, unless its damage can spread.
        let in_use = immutable::list(dir)?;
        let is_in_use = |id| in_use.iter().any(|file| file.id() == id);
        self.findings
            .retain(|finding| finding.can_spread || finding.id != id && is_in_use(finding.id));
        let is_listed = self.findings.iter().any(|finding| finding.id == id);
        if let Some(error) = damage.filter(|_| !is_listed && (can_spread || is_in_use(id))) {
            let what = match error.kind() {
                _ if can_spread => "is damaged, and may hold outdated values".to_owned(),
                ErrorKind::InvalidData => "is damaged".to_owned(),
                _ => format!("cannot be read: {error}"),
            };
            tracing::error!(
                "scrub: {} {what}. Check the disk. The node goes on, and `katakv status` says what to do",
                file.path.display()
            );
            let file = file
                .path
                .strip_prefix(dir)
                .unwrap_or(&file.path)
                .display()
                .to_string();
            self.findings.push(Finding { id, file, can_spread });
        }
        self.position = Some(id);
        Ok(Some(Verified { bytes, correction }))
    }
}

//! The ways to damage a data directory. The cases are derived from a listing of the directory, so a file that
//! a later release adds is covered automatically.

use super::directories::replace_folder;
use katakv_testkit::samples::files;
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tempfile::TempDir;

#[derive(Clone, Debug)]
pub enum Harm {
    Deleted,
    /// The file is cut to this length, which may be 0.
    Truncated(usize),
    /// One bit changes in the byte at this offset.
    Flipped(usize),
    /// As `Flipped`, in a table, and the file times do not show it.
    Rotted(usize),
    /// The file keeps its length, and has only zeros.
    Zeroed,
    /// The file is overwritten with the content of the file at the given path.
    Replaced(PathBuf),
    /// The folder loses all its files. Its folders stay, and it gets a `lost+found`.
    Emptied,
    /// An earlier copy replaces the folder.
    RolledBack(Arc<TempDir>),
}

#[derive(Clone, Debug)]
pub struct Damage {
    /// Relative to the data directory.
    pub path: PathBuf,
    pub harm: Harm,
}

impl Damage {
    fn new(path: &Path, harm: Harm) -> Damage {
        Damage {
            path: path.to_owned(),
            harm,
        }
    }

    pub fn rollback(store: Arc<TempDir>) -> Damage {
        Damage::new("store".as_ref(), Harm::RolledBack(store))
    }

    pub fn apply(&self, dir: &Path) {
        let path = dir.join(&self.path);
        // In place, so that `origin` stays the same file.
        let edit = |change: &dyn Fn(&mut Vec<u8>)| {
            let mut content = fs::read(&path).unwrap();
            change(&mut content);
            fs::write(&path, content).unwrap();
        };
        // The running node may already have removed the file.
        let remove = |file: &Path| assert!(fs::remove_file(file).is_ok() || !file.exists());
        match &self.harm {
            Harm::Deleted => remove(&path),
            Harm::Truncated(length) => edit(&|content| content.truncate(*length)),
            Harm::Flipped(offset) => edit(&|content| {
                // Wrap the offset: the file `origin` is rewritten in each copy of a directory, and may be
                // shorter than the one for which the offset was chosen.
                let offset = offset % content.len();
                content[offset] ^= 1 << (offset % 8);
            }),
            Harm::Rotted(offset) => {
                Damage::new(&self.path, Harm::Flipped(*offset)).apply(dir);
                hide_changes(dir);
            }
            Harm::Zeroed => edit(&|content| content.fill(0)),
            Harm::Replaced(other) => drop(fs::copy(other, &path).unwrap()),
            Harm::Emptied => {
                names(&path).iter().for_each(|file| remove(&path.join(file)));
                fs::create_dir(path.join("lost+found")).unwrap();
            }
            Harm::RolledBack(earlier) => replace_folder(&path, earlier.path()),
        }
    }
}

/// Makes the tables of the data directory `dir` look untouched, as after a fault beneath the file system. A test cannot
/// set a change time, so this dates the manifest, with which the store compares it.
pub fn hide_changes(dir: &Path) {
    for manifest in names(dir)
        .iter()
        .filter(|name| name.to_string_lossy().starts_with("store/v"))
    {
        // A running node may have replaced the manifest by a newer one.
        if let Ok(manifest) = fs::File::open(dir.join(manifest)) {
            manifest
                .set_modified(UNIX_EPOCH + Duration::from_secs(4_000_000_000))
                .unwrap();
        }
    }
}

/// The files below `dir`, relative to it, in order.
fn names(dir: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            found.extend(names(&entry.path()).iter().map(|below| name.join(below)));
        } else {
            found.insert(name);
        }
    }
    found
}

/// Returns one damage that deletes each file, and one that empties each folder.
fn deletions(dir: &Path) -> Vec<Damage> {
    let files = names(dir);
    let folders = BTreeSet::from_iter(files.iter().filter_map(|file| file.parent()));
    let emptied = folders
        .into_iter()
        .map(|folder| Damage::new(folder, Harm::Emptied));
    let deleted = files.iter().map(|file| Damage::new(file, Harm::Deleted));
    emptied.chain(deleted).collect()
}

/// The cases in which files disappear: each deletion, and any number of the oldest or of the newest segments.
pub fn losses(dir: &Path) -> Vec<Vec<Damage>> {
    let mut segments = deletions(dir);
    let mut cases = Vec::from_iter(segments.iter().map(|one| vec![one.clone()]));
    segments.retain(|damage| {
        damage
            .path
            .extension()
            .is_some_and(|extension| extension == "seg")
    });
    for count in 2..=segments.len() {
        cases.push(segments[..count].to_vec());
        cases.push(segments[segments.len() - count..].to_vec());
    }
    cases
}

/// Every damage to one file or folder.
pub fn singles(dir: &Path) -> Vec<Damage> {
    let mut all = deletions(dir);
    for (file, content) in files(dir).iter().filter(|(_, content)| !content.is_empty()) {
        let file = file.strip_prefix(dir).unwrap();
        // Most of a segment may be free space, so the offsets are chosen among the bytes that are in use.
        let used = Vec::from_iter((0..content.len()).filter(|offset| content[*offset] != 0));
        let mut offsets = BTreeSet::from([0, content.len() - 1]);
        offsets.extend(
            [1, 5, 9]
                .iter()
                .filter_map(|tenths| used.get(used.len() * tenths / 10)),
        );
        for offset in offsets {
            all.extend([Harm::Truncated(offset), Harm::Flipped(offset)].map(|harm| Damage::new(file, harm)));
            if file.starts_with("store/tables") {
                all.push(Damage::new(file, Harm::Rotted(offset)));
            }
        }
        all.push(Damage::new(file, Harm::Zeroed));
    }
    let tables = Vec::from_iter(
        names(dir)
            .into_iter()
            .filter(|file| file.starts_with("store/tables")),
    );
    for [older, table] in tables.array_windows() {
        all.push(Damage::new(table, Harm::Replaced(dir.join(older))));
    }
    all
}

/// Two damages to different files.
pub fn pair(singles: &[Damage], rng: &mut impl RngExt) -> Vec<Damage> {
    loop {
        let [one, other] = singles.sample_array(rng).unwrap();
        // Hiding the change of one table would also hide that a program has replaced another.
        let is_hidden = [&one, &other]
            .iter()
            .any(|damage| matches!(damage.harm, Harm::Rotted(_)));
        if !is_hidden && !one.path.starts_with(&other.path) && !other.path.starts_with(&one.path) {
            return vec![one, other];
        }
    }
}

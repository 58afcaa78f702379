//! Tells a node's own data directory from a copy of it.
//!
//! A copy lacks what the node has promised since it was made. So each data directory has a file named `origin`,
//! which says which file it is itself: its inode, and when it was created. In a copied or restored directory that
//! is another file. A directory that is renamed, or whose disk is mounted elsewhere, keeps its files.
//! A running node replaces the file from time to time: `directory_watch.rs` says why.

use katakv_storage::disk::{self, File, Mode, disk, small_file};
use serde::{Deserialize, Serialize};
use std::io::{self, Write};
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The file's name.
pub const FILE: &str = "origin";

const COMMENT: &str = "# This file tells the node's own directory from a copy. Do not edit or replace it.\n";

/// Which file a file is.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Origin {
    inode: u64,
    /// In nanoseconds since the Unix epoch, if the file system says it.
    created_ns: Option<u64>,
    /// May change when the machine restarts, so it proves only that the file system is the same.
    device: u64,
    /// In hexadecimal digits, if it has a number of its own. It counts only without `created_ns`.
    file_system: Option<String>,
}

impl Origin {
    fn of(file: &dyn File) -> io::Result<Origin> {
        let metadata = file.metadata()?;
        let since = metadata
            .created
            .and_then(|created| created.duration_since(UNIX_EPOCH).ok());
        Ok(Origin {
            inode: metadata.inode,
            created_ns: since.and_then(|since| since.as_nanos().try_into().ok()),
            device: metadata.device,
            file_system: metadata.file_system.map(|id| format!("{id:x}")),
        })
    }

    fn is_same_file(&self, other: &Origin) -> bool {
        self.inode == other.inode
            && match (self.created_ns, other.created_ns) {
                (Some(own), Some(other)) => own == other,
                _ => self.device == other.device || !self.is_on_other_file_system(other),
            }
    }

    fn is_on_other_file_system(&self, other: &Origin) -> bool {
        self.file_system.is_some() && self.file_system != other.file_system
    }
}

/// Makes `dir` the directory where its node runs.
pub fn mark(dir: &Path) -> io::Result<()> {
    // A crash must not leave a file without content. Under its final name it is still the same file.
    let unfinished = dir.join("origin.unfinished");
    let mut file = disk().open(&unfinished, Mode::Create)?;
    let text = toml::to_string(&Origin::of(&*file)?).expect("numbers are TOML");
    file.write_all(small_file::with_checksum(&[COMMENT, &text].concat()).as_bytes())?;
    file.sync_all()?;
    let marked = dir.join(FILE);
    disk().rename(&unfinished, &marked)?;
    disk().sync(dir)
}

/// Whether `dir` is the directory that was marked, and no copy.
pub fn is_marked(dir: &Path) -> io::Result<bool> {
    let path = dir.join(FILE);
    let marked = toml::from_str::<Origin>(&disk::read_text(&path)?);
    let now = Origin::of(&*disk().open(&path, Mode::Read)?)?;
    Ok(marked.is_ok_and(|marked| marked.is_same_file(&now)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_number_that_was_used_again_belongs_to_another_file() {
        let file = |created_ns, device| Origin {
            inode: 1,
            created_ns,
            device,
            file_system: Some(device.to_string()),
        };
        assert!(
            file(Some(5), 1).is_same_file(&file(Some(5), 2)),
            "a disk may move"
        );
        assert!(!file(Some(5), 1).is_same_file(&file(Some(6), 1)));
        assert!(
            file(None, 1).is_same_file(&file(Some(6), 1)),
            "only the disk is known"
        );
        assert!(!file(None, 1).is_same_file(&file(None, 2)));
        let moved = Origin {
            device: 2,
            ..file(None, 1)
        };
        assert!(
            file(None, 1).is_same_file(&moved),
            "the device has another number"
        );
        let unknown = Origin {
            file_system: None,
            ..file(None, 1)
        };
        assert!(unknown.is_same_file(&moved), "only the inode is known");
    }

    #[test]
    fn a_copy_is_told_from_a_renamed_directory() {
        let parent = tempfile::tempdir().unwrap();
        let [dir, moved, copy] = ["dir", "moved", "copy"].map(|name| parent.path().join(name));
        fs::create_dir(&dir).unwrap();
        mark(&dir).unwrap();
        assert!(is_marked(&dir).unwrap());
        fs::rename(&dir, &moved).unwrap();
        assert!(is_marked(&moved).unwrap());
        fs::create_dir(&copy).unwrap();
        fs::copy(moved.join(FILE), copy.join(FILE)).unwrap();
        assert!(!is_marked(&copy).unwrap());
        mark(&copy).unwrap();
        assert!(is_marked(&copy).unwrap());
    }
}

//! Reads the manifest of a tree, and verifies its checksum.
//!
//! ```text
//!   current      | number of the manifest 8 | its checksum 16 | kind of checksum 1 |
//!   v<number>    the manifest: lists each table with the checksum of its whole file
//!   tables/<id>  see `table_file.rs`
//! ```

use super::error::{add_file_name, damage_error, is_damage};
use super::table_file::{TableFile, read_array};
use std::fs::{self, File};
use std::io::{self, ErrorKind::InvalidData};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_128;

/// Whether `dir` holds a store from before 0.1.0, which had a journal.
pub(super) fn has_journal(dir: &Path) -> bool {
    dir.join("version").exists() && !dir.join("current").exists()
}

/// The current manifest of a tree.
pub(crate) struct Manifest {
    pub file: PathBuf,
    /// The sorted runs, newest first. The tables of a run are in key order.
    pub runs: Vec<Vec<TableFile>>,
}

impl Manifest {
    /// Reads the manifest that the file `current` names, and verifies it against the checksum there.
    pub(crate) fn read(dir: &Path) -> io::Result<Manifest> {
        if has_journal(dir) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let current = dir.join("current");
        let fields =
            File::open(&current).and_then(|mut file| Ok((read_array(&mut file)?, read_array(&mut file)?)));
        let (number, checksum) = fields.map_err(add_file_name(&current))?;
        let file = dir.join(format!("v{}", u64::from_le_bytes(number)));
        match fs::read(&file) {
            Ok(content) if xxh3_128(&content) == u128::from_le_bytes(checksum) => {
                let runs = listed_runs(&file, &content)?;
                Ok(Manifest { file, runs })
            }
            Err(error) if !is_damage(&error) => Err(error),
            _ => Err(damage_error(format_args!(
                "{} or {}",
                file.display(),
                current.display()
            ))),
        }
    }

    pub(crate) fn tables(self) -> impl Iterator<Item = TableFile> {
        self.runs.into_iter().flatten()
    }
}

fn listed_runs(manifest: &Path, content: &[u8]) -> io::Result<Vec<Vec<TableFile>>> {
    let sections = sfa::Reader::from_reader(&mut io::Cursor::new(content)).map_err(|_| InvalidData)?;
    let section = sections.toc().section(b"tables").ok_or(InvalidData)?;
    let list = &mut content.get(section.pos() as usize..).ok_or(InvalidData)?;
    let mut runs = Vec::new();
    for _level in 0..u8::from_le_bytes(read_array(list)?) {
        for _run in 0..u8::from_le_bytes(read_array(list)?) {
            let mut run = Vec::new();
            for _table in 0..u32::from_le_bytes(read_array(list)?) {
                let id = u64::from_le_bytes(read_array(list)?);
                let _kind_of_checksum: [u8; 1] = read_array(list)?;
                let checksum = u128::from_le_bytes(read_array(list)?);
                let _sequence_number: [u8; 8] = read_array(list)?;
                let manifest = manifest.to_owned();
                run.push(TableFile {
                    manifest,
                    id,
                    checksum,
                });
            }
            runs.push(run);
        }
    }
    Ok(runs)
}

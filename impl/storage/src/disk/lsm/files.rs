//! Checks the files of a tree without changing any, and names the one that is missing or damaged.
//!
//! The crate `lsm-tree` does too little of that. It begins a new tree if `current` is missing. It does not
//! verify the manifest's checksum, and removes every table that the manifest does not list, so one flipped bit
//! could lose data without an error. And its errors name no file.
//!
//! ```text
//!   current      | number of the manifest 8 | its checksum 16 | kind of checksum 1 |
//!   v<number>    the manifest: lists each table with the checksum of its whole file
//!   tables/<id>  | blocks | table of contents | ... its checksum 16 | its offset 8 | its length 8 |
//! ```

use crate::disk::Depth;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::ErrorKind::{InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound, UnexpectedEof};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

/// The size of a table file's trailer: the checksum, offset and length of its table of contents.
const TRAILER_BYTES: i64 = 32;

/// Whether a new LSM tree may be created in `dir`: it has no tables, no file `current`, and no older store.
pub(super) fn is_vacant(dir: &Path) -> io::Result<bool> {
    let has_tables = fs::read_dir(dir.join("tables")).is_ok_and(|mut tables| tables.next().is_some());
    Ok(!has_tables && !fs::exists(dir.join("current"))? && !has_journal(dir))
}

/// Whether `dir` is a store from before 0.1.0.
fn has_journal(dir: &Path) -> bool {
    dir.join("version").exists()
}

/// Succeeds if `dir` has a valid manifest, and every table that the manifest lists.
pub(in crate::disk) fn check(dir: &Path, depth: Depth) -> io::Result<()> {
    if has_journal(dir) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let manifest = Manifest::read(dir)?;
    for (table, checksum) in manifest.tables {
        let checked = match depth {
            Depth::Names => fs::metadata(&table).map(drop),
            Depth::Trailers if is_untouched(&table, &manifest.file) => check_trailer(&table),
            Depth::Trailers | Depth::Contents => File::open(&table).and_then(|file| verify(file, checksum)),
        };
        checked.map_err(in_file(&table))?;
    }
    Ok(())
}

/// Whether the timestamps show that `table` is unchanged since `manifest` was written. Tables are immutable,
/// so a newer timestamp may mean that another program has replaced the file. The caller then verifies the
/// whole file's checksum, since even a table of another store has a valid trailer.
fn is_untouched(table: &Path, manifest: &Path) -> bool {
    let (Ok(table), Ok(manifest)) = (fs::metadata(table), fs::metadata(manifest)) else {
        return false;
    };
    (table.ctime(), table.ctime_nsec()) < (manifest.mtime(), manifest.mtime_nsec())
}

/// Whether a read error means that the file is lost or damaged. Other errors may be transient.
fn is_damage(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        InvalidData | InvalidInput | UnexpectedEof | NotFound | IsADirectory | NotADirectory
    )
}

/// For `map_err`: puts the name of `file` into an error that shows damage.
pub(super) fn in_file(file: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        if is_damage(&error) {
            damaged(file.display())
        } else {
            error
        }
    }
}

fn damaged(what: impl Display) -> io::Error {
    io::Error::new(InvalidData, format!("{what} is missing or damaged"))
}

/// The current manifest of a tree.
pub(super) struct Manifest {
    pub file: PathBuf,
    /// The path and the checksum of each table.
    pub tables: Vec<(PathBuf, u128)>,
}

impl Manifest {
    /// Reads the manifest that the file `current` names, and verifies it against the checksum there.
    pub(super) fn read(dir: &Path) -> io::Result<Manifest> {
        let current = dir.join("current");
        let fields = File::open(&current).and_then(|mut file| Ok((next(&mut file)?, next(&mut file)?)));
        let (number, checksum) = fields.map_err(in_file(&current))?;
        let file = dir.join(format!("v{}", u64::from_le_bytes(number)));
        match fs::read(&file) {
            Ok(content) if xxh3_128(&content) == u128::from_le_bytes(checksum) => {
                let tables = listed_tables(dir, &content)?;
                Ok(Manifest { file, tables })
            }
            Err(error) if !is_damage(&error) => Err(error),
            _ => Err(damaged(format_args!(
                "{} or {}",
                file.display(),
                current.display()
            ))),
        }
    }
}

fn listed_tables(dir: &Path, manifest: &[u8]) -> io::Result<Vec<(PathBuf, u128)>> {
    let sections = sfa::Reader::from_reader(&mut io::Cursor::new(manifest)).map_err(|_| InvalidData)?;
    let section = sections.toc().section(b"tables").ok_or(InvalidData)?;
    let list = &mut manifest.get(section.pos() as usize..).ok_or(InvalidData)?;
    let mut tables = Vec::new();
    for _level in 0..u8::from_le_bytes(next(list)?) {
        for _run in 0..u8::from_le_bytes(next(list)?) {
            for _table in 0..u32::from_le_bytes(next(list)?) {
                let id = u64::from_le_bytes(next(list)?);
                let _kind_of_checksum: [u8; 1] = next(list)?;
                let checksum = u128::from_le_bytes(next(list)?);
                let _sequence_number: [u8; 8] = next(list)?;
                tables.push((dir.join(format!("tables/{id}")), checksum));
            }
        }
    }
    Ok(tables)
}

/// Verifies the checksum of a table file's table of contents. `lsm-tree` allocates memory according to a
/// count in there before it verifies the checksum, so a flipped bit could abort the process.
fn check_trailer(table: &Path) -> io::Result<()> {
    let mut file = File::open(table)?;
    file.seek(SeekFrom::End(-TRAILER_BYTES))?;
    let checksum = u128::from_le_bytes(next(&mut file)?);
    let offset = u64::from_le_bytes(next(&mut file)?);
    let length = u64::from_le_bytes(next(&mut file)?);
    file.seek(SeekFrom::Start(offset))?;
    verify(file.take(length), checksum)
}

fn verify(content: impl Read, checksum: u128) -> io::Result<()> {
    let mut content = BufReader::new(content);
    let mut hasher = Xxh3::new();
    while let count @ 1.. = content.fill_buf()?.len() {
        hasher.update(content.buffer());
        content.consume(count);
    }
    if hasher.digest128() != checksum {
        return Err(InvalidData.into());
    }
    Ok(())
}

fn next<const N: usize>(from: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}

//! The files of an event log: one for each start of a node.
//!
//! ```text
//! n0-00000001.events    from the first recorded start of node 0 to its end
//! n0-00000002.events    from its second start
//!
//! file  := magic 8 | version 4 | CRC-32C 4 | block ...        a block holds encoded events: see `blocks.rs`
//! ```
//! The checksum is that of magic and version. Files before version 11 lack it.
//!
//! A killed process may leave the beginning of a block at the end of the file. Everything else that is wrong
//! is damage, and the error says where.

use super::event::Event;
use katakv_codec::{self as codec, DecodeError};
use katakv_core::NodeId;
use katakv_storage::blocks::{self, BlockError};
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const MAGIC: [u8; 8] = *b"katakvTP";
/// The version of the file format. It changes when the encoding of any event or the protocol changes.
const VERSION: u32 = 13;
/// The version that release 0.1.0 wrote. Its events have the same encoding.
const VERSION_7: u32 = 7;
/// The first version whose header has a checksum.
const VERSION_11: u32 = 11;
/// Where the checksum of the header begins.
const CHECKSUM_AT: usize = 12;

/// The header of a file in `version`, if that has a checksum.
fn header(version: u32) -> Vec<u8> {
    let checked = [&MAGIC[..], &version.to_le_bytes()].concat();
    [&checked[..], &crc32c::crc32c(&checked).to_le_bytes()].concat()
}

/// Why an event log cannot be read or created.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum EventLogError {
    /// The operating system refused an operation. Check the directory and its disk.
    #[error("{}: {source}", file.display())]
    Io { file: PathBuf, source: io::Error },
    /// This is not an event log. Name the directory that `--record` got.
    #[error("{}: not the event log of a node", file.display())]
    NotAnEventLog { file: PathBuf },
    /// Another version of the program wrote it. Use that version.
    #[error("{}: version {found}, where this build reads up to {VERSION}. Use the version of the program that wrote it", file.display())]
    UnknownVersion { file: PathBuf, found: u32 },
    /// Bytes in the middle have changed. The blocks before are good.
    #[error("{}: block {block} (at byte {offset}) is damaged", file.display())]
    Damaged {
        file: PathBuf,
        block: usize,
        offset: u64,
    },
    /// An intact block holds something that is no event.
    #[error("{}: event {event} does not decode: {source}", file.display())]
    Decode {
        file: PathBuf,
        event: usize,
        source: DecodeError,
    },
    /// A file is missing between others of the same node, or a node has none.
    #[error("{}: missing, though other event logs need it. Put those of all nodes into one directory", file.display())]
    Missing { file: PathBuf },
}

impl EventLogError {
    pub(crate) fn io(file: &Path) -> impl Fn(io::Error) -> EventLogError {
        |source| EventLogError::Io {
            file: file.to_owned(),
            source,
        }
    }
}

/// The event logs of `node` in `dir`, in the order of its starts.
///
/// # Errors
/// [`EventLogError::Io`] or [`EventLogError::Missing`].
pub fn files(dir: &Path, node: NodeId) -> Result<Vec<PathBuf>, EventLogError> {
    let prefix = format!("{node}-");
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(EventLogError::io(dir))? {
        let name = entry.map_err(EventLogError::io(dir))?.file_name();
        let number = name.to_str().and_then(|name| {
            let number = name.strip_prefix(&prefix)?.strip_suffix(".events")?;
            number.parse::<u32>().ok()
        });
        found.extend(number);
    }
    found.sort_unstable();
    let mut numbers = found.iter().zip(1..);
    if let Some((_, missing)) = numbers.find(|(number, expected)| *number != expected) {
        let file = path(dir, node, missing);
        return Err(EventLogError::Missing { file });
    }
    Ok(found.into_iter().map(|number| path(dir, node, number)).collect())
}

fn path(dir: &Path, node: NodeId, number: u32) -> PathBuf {
    dir.join(format!("{node}-{number:08}.events"))
}

/// Writes a new file, block by block.
#[derive(Debug)]
pub struct EventLogWriter {
    file: File,
}

impl EventLogWriter {
    /// Creates the file of `node`'s next start in `dir`, and the directory if it is missing.
    ///
    /// # Errors
    /// [`EventLogError`]: nothing is recorded.
    pub fn create(dir: &Path, node: NodeId) -> Result<EventLogWriter, EventLogError> {
        // Only the owner gets access, because event logs hold everything that clients write.
        let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
        created.map_err(EventLogError::io(dir))?;
        let path = path(dir, node, files(dir, node)?.len() as u32 + 1);
        let create = || {
            // The directory may be older, and open to other users.
            let mut file = File::options()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&path)?;
            file.write_all(&header(VERSION))?;
            Ok(file)
        };
        let file = create().map_err(EventLogError::io(&path))?;
        Ok(EventLogWriter { file })
    }

    /// Adds a block of encoded events.
    ///
    /// # Errors
    /// The operating system's error. Then the file ends with an incomplete block.
    pub fn block(&mut self, events: &[u8]) -> io::Result<()> {
        katakv_platform::current().writes_output();
        blocks::write(&mut self.file, events)
    }

    /// Adds events as one block. Tests use this to make or change an event log.
    ///
    /// # Errors
    /// As [`EventLogWriter::block`].
    pub fn events(&mut self, events: &[Event]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for event in events {
            codec::encode_into(&mut bytes, event);
        }
        self.block(&bytes)
    }
}

/// Reads one file, event by event.
#[derive(Debug)]
pub struct EventLogReader {
    version: u32,
    path: PathBuf,
    file: BufReader<File>,
    /// Where the next block begins.
    offset: u64,
    blocks: usize,
    events: usize,
    block: Vec<u8>,
    /// Where the next event begins in `block`.
    position: usize,
    is_truncated: bool,
}

impl EventLogReader {
    /// Opens a file.
    ///
    /// # Errors
    /// [`EventLogError`].
    pub fn open(path: &Path) -> Result<EventLogReader, EventLogError> {
        let file = File::open(path).map_err(EventLogError::io(path))?;
        let mut file = BufReader::with_capacity(1 << 18, file);
        let known = Vec::from_iter((VERSION_11..=VERSION).map(header));
        let mut found = Vec::new();
        let read = (&mut file).take(known[0].len() as u64).read_to_end(&mut found);
        read.map_err(EventLogError::io(path))?;
        let (checked, checksum) = found.split_at(CHECKSUM_AT.min(found.len()));
        // One damaged byte leaves one half of the header intact, so damage is not taken for an older file.
        let shares_half = |own: &Vec<u8>| checked == &own[..CHECKSUM_AT] || checksum == &own[CHECKSUM_AT..];
        let offset = if known.contains(&found) {
            found.len() as u64
        } else if known.iter().any(shares_half) {
            let (file, block, offset) = (path.to_owned(), 0, 0);
            return Err(EventLogError::Damaged { file, block, offset });
        } else {
            CHECKSUM_AT as u64
        };
        file.seek(SeekFrom::Start(offset))
            .map_err(EventLogError::io(path))?;
        let version = checked
            .strip_prefix(&MAGIC)
            .and_then(|version| version.try_into().ok());
        match version.map(u32::from_le_bytes) {
            Some(version @ VERSION_7..=VERSION) => Ok(EventLogReader {
                version,
                path: path.to_owned(),
                file,
                offset,
                blocks: 0,
                events: 0,
                block: Vec::new(),
                position: 0,
                is_truncated: false,
            }),
            Some(found) => Err(EventLogError::UnknownVersion {
                file: path.to_owned(),
                found,
            }),
            None => Err(EventLogError::NotAnEventLog {
                file: path.to_owned(),
            }),
        }
    }

    /// The next event, or `None` at the end.
    ///
    /// # Errors
    /// [`EventLogError`].
    pub fn next_event(&mut self) -> Result<Option<Event>, EventLogError> {
        while self.position == self.block.len() {
            if !self.next_block()? {
                return Ok(None);
            }
        }
        let decoded = codec::decode_prefix(&self.block[self.position..]);
        let (event, read) = decoded.map_err(|source| EventLogError::Decode {
            file: self.path.clone(),
            event: self.events,
            source,
        })?;
        self.position += read;
        self.events += 1;
        Ok(Some(event))
    }

    fn next_block(&mut self) -> Result<bool, EventLogError> {
        match blocks::read(&mut self.file, u32::MAX) {
            Ok(Some(block)) => {
                self.offset += blocks::HEADER_BYTES + block.len() as u64;
                self.blocks += 1;
                (self.block, self.position) = (block, 0);
                Ok(true)
            }
            Ok(None) => Ok(false),
            Err(BlockError::Truncated) => {
                self.is_truncated = true;
                Ok(false)
            }
            Err(BlockError::Damaged) => Err(EventLogError::Damaged {
                file: self.path.clone(),
                block: self.blocks,
                offset: self.offset,
            }),
            Err(BlockError::Io(source)) => Err(EventLogError::io(&self.path)(source)),
        }
    }

    /// Whether the file ends within a block.
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// The version of the file.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// The path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// How many events were read.
    pub fn events(&self) -> usize {
        self.events
    }
}

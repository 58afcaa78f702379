//! Reads a file from the disk itself, where the file system allows that. The page cache may still hold a good copy
//! of a damaged file, and a check of all files would evict the pages that a node needs.

use super::{File, Mode, disk};
use std::io::{self, BufRead, Read};
use std::ops::Range;
use std::path::Path;

/// The alignment of direct I/O, in memory and in the file.
const ALIGNMENT: usize = 4096;
/// A sync of the log may have to wait behind one read of this size.
const READ_BYTES: usize = 256 << 10;

pub(crate) struct UncachedReader {
    file: Box<dyn File>,
    bytes_left: u64,
    memory: Vec<u8>,
    /// The bytes of the last read that are not consumed yet.
    unread: Range<usize>,
}

impl UncachedReader {
    pub(crate) fn open(path: &Path) -> io::Result<UncachedReader> {
        let file = disk().open(path, Mode::Read)?;
        file.bypass_page_cache(ALIGNMENT as u64);
        Ok(UncachedReader {
            bytes_left: file.metadata()?.bytes,
            file,
            memory: vec![0; READ_BYTES + ALIGNMENT],
            unread: 0..0,
        })
    }
}

impl BufRead for UncachedReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        let buffer = aligned_buffer(&mut self.memory, READ_BYTES);
        // The end of the file is not aligned, so some file systems refuse a read there.
        if self.unread.is_empty() && self.bytes_left > 0 {
            self.unread = 0..self.file.read(buffer)?;
            self.bytes_left = self.bytes_left.saturating_sub(self.unread.end as u64);
        }
        Ok(&buffer[self.unread.clone()])
    }

    fn consume(&mut self, count: usize) {
        self.unread.start += count;
    }
}

impl Read for UncachedReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

/// Returns `bytes` bytes of `memory` that are aligned for direct I/O. Extends `memory` with zeros if necessary.
pub(crate) fn aligned_buffer(memory: &mut Vec<u8>, bytes: usize) -> &mut [u8] {
    memory.resize(memory.len().max(bytes + ALIGNMENT), 0);
    let address = memory.as_ptr().addr();
    &mut memory[address.next_multiple_of(ALIGNMENT) - address..][..bytes]
}

//! Writes a segment in whole blocks, bypassing the page cache (`O_DIRECT`).
//!
//! The log is read only at startup, so its pages would only push others out of the cache. Filling those pages
//! and writing them back also takes more processor time than a direct write.
//!
//! Such a write covers whole blocks, from memory that is aligned to a block. So it repeats the beginning of its first
//! block, if that has any, and ends with zeros. The disk gets the same bytes as it would from the page cache.
//!
//! ```text
//!   the file    | synced records 000 | flushed | new records ... | ... |0000000|000000000000000|
//!   one write                        |<--------------------------------------->|
//! ```

use std::io;

use super::format::{self, Layout};
use crate::disk::File;
use crate::disk::uncached::aligned_buffer;
use katakv_platform::Mechanism;

const BLOCK_BYTES: usize = format::BLOCK_BYTES as usize;

/// How many zeros preallocation writes at once. A sync of the current segment may have to wait for one such
/// write.
const ZEROS_BYTES: usize = 1 << 20;

/// Appends to a file that holds only zeros after the appended bytes.
#[derive(Debug)]
pub(super) struct BlockWriter {
    pub(super) file: Box<dyn File>,
    /// The alignment of writes, or 1 if the file is written through the page cache.
    block_bytes: usize,
    /// The offset of the first block that is not full.
    offset: u64,
    /// The bytes that the block at `offset` already holds.
    partial: Vec<u8>,
    /// The buffer for one write, with spare room for aligning it.
    memory: Vec<u8>,
}

impl BlockWriter {
    /// Creates a writer that appends to `file`, which holds `written` and then zeros. The writer uses the
    /// page cache only if the file system does not support direct writes.
    pub(super) fn new(file: Box<dyn File>, written: &[u8], layout: Layout) -> BlockWriter {
        let is_direct = file.bypass_page_cache(layout.block_bytes);
        if is_direct {
            Mechanism::DirectWrites.reached();
        }
        let block_bytes = if is_direct { layout.block_bytes as usize } else { 1 };
        let (full, partial) = written.split_at(written.len() - written.len() % block_bytes);
        BlockWriter {
            file,
            block_bytes,
            offset: full.len() as u64,
            partial: partial.to_vec(),
            memory: Vec::new(),
        }
    }

    /// The offset at which the next bytes are appended.
    pub(super) fn end(&self) -> u64 {
        self.offset + self.partial.len() as u64
    }

    /// Appends `bytes` with one write.
    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let used = self.partial.len() + bytes.len();
        let blocks = aligned_buffer(&mut self.memory, used.next_multiple_of(self.block_bytes));
        blocks[..self.partial.len()].copy_from_slice(&self.partial);
        blocks[self.partial.len()..used].copy_from_slice(bytes);
        blocks[used..].fill(0);
        self.file.write_all_at(blocks, self.offset)?;
        let full = used - used % self.block_bytes;
        self.offset += full as u64;
        blocks[full..used].clone_into(&mut self.partial);
        Ok(())
    }

    /// Moves the writer to `offset`, which must be the start of a block.
    pub(super) fn seek(&mut self, offset: u64) {
        self.offset = offset;
        self.partial.clear();
    }

    /// Fills the first `bytes` bytes of a new file with zeros.
    pub(super) fn fill_with_zeros(&self, bytes: u64) -> io::Result<()> {
        let mut memory = vec![0; bytes.min(ZEROS_BYTES as u64) as usize + BLOCK_BYTES];
        for offset in (0..bytes).step_by(ZEROS_BYTES) {
            let length = (bytes - offset).min(ZEROS_BYTES as u64) as usize;
            self.file
                .write_all_at(aligned_buffer(&mut memory, length), offset)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_what_was_appended_and_then_zeros() {
        // The blocks of the second one are too small to be written past the page cache.
        for segment_bytes in [ZEROS_BYTES + 8 * BLOCK_BYTES, 8 * BLOCK_BYTES + 1] {
            let layout = Layout::new(segment_bytes as u64);
            let file_bytes = layout.file_bytes as usize;
            let named = tempfile::NamedTempFile::new().unwrap();
            let file = Box::new(named.reopen().unwrap());
            let (mut writer, mut written) = (BlockWriter::new(file, &[], layout), Vec::new());
            writer.fill_with_zeros(file_bytes as u64).unwrap();
            for (byte, count) in (1..).zip([1, BLOCK_BYTES - 1, 3 * BLOCK_BYTES + 7, 5, 9, BLOCK_BYTES]) {
                if byte == 5 {
                    writer = BlockWriter::new(Box::new(named.reopen().unwrap()), &written, layout);
                }
                writer.append(&vec![byte; count]).unwrap();
                written.extend(vec![byte; count]);
                assert_eq!(writer.end(), written.len() as u64);
                let mut expected = written.clone();
                expected.resize(file_bytes, 0);
                assert!(std::fs::read(named.path()).unwrap() == expected, "after {byte}");
            }
        }
    }
}

//! Keeps a [`Sample`] up to date. Tables never change, so each is sampled once, and each pair is compared once.

use super::error::{ensure_intact, io_error, map_read_error};
use crate::disk::sample::{RowState, Sample, SampledRow, TableSample};
use lsm_tree::coding::Decode;
use lsm_tree::table::block::{BlockType, Header};
use lsm_tree::table::filter::standard_bloom;
use lsm_tree::table::util::SliceIndexes;
use lsm_tree::table::{Block, BlockHandle, DataBlock, IndexBlock};
use lsm_tree::{SeqNo, Slice, Table};
use std::collections::BTreeSet;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io;
use std::io::ErrorKind::InvalidData;
use std::os::unix::fs::FileExt;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The smallest distance between sampled rows, in bytes. It is four times the usual size of a block, so that
/// even a small tree is not read in full.
const STRIDE_MIN: u64 = 16 << 10;

/// The size from which a block is sampled without reading its rows. A block ends with the row that fills its
/// 4 KiB. So a block of this size consists mostly of its last row, whose key is in the index.
const LARGE_BLOCK_BYTES: u32 = 16 << 10;

/// Updates `sample` to cover exactly these `tables`, which come newest first. Returns whether any table was
/// newly sampled.
pub(super) fn update(sample: &mut Sample, tables: &[&Table]) -> io::Result<bool> {
    let bytes: u64 = tables.iter().map(|table| table.metadata.file_size).sum();
    let stride = (bytes / Sample::ROWS).max(STRIDE_MIN);
    let listed = BTreeSet::from_iter(tables.iter().map(|table| table.id()));
    // Drop the samples of removed tables. Also drop those that are too sparse now because the tree has
    // shrunk.
    sample
        .0
        .retain(|id, drawn| listed.contains(id) && drawn.stride <= 2 * stride);

    let mut newer = Vec::new();
    let mut newer_and_new = Vec::new();
    for table in tables.iter().copied() {
        let drawn = match sample.0.entry(table.id()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(TableSample {
                stride,
                rows: sample_rows(table, stride).map_err(|error| map_read_error(table)(error.into()))?,
                is_new: true,
            }),
        };
        for row in &mut drawn.rows {
            note_if_superseded(row, if drawn.is_new { &newer } else { &newer_and_new })?;
        }
        newer.push(table);
        newer_and_new.extend(drawn.is_new.then_some(table));
    }
    sample.0.values_mut().for_each(|drawn| drawn.is_new = false);
    Ok(!newer_and_new.is_empty())
}

/// Notes whether one of the `newer` tables overwrites or removes the row. Their filters answer for most keys.
fn note_if_superseded(row: &mut SampledRow, newer: &[&Table]) -> io::Result<()> {
    for table in newer {
        let may_change_state = match row.state {
            RowState::Live => true,
            RowState::Overwritten => table.tombstone_count() > 0,
            RowState::Removed => false,
        };
        if may_change_state && table.metadata.key_range.contains_key(&row.key) {
            let found = table.get(&row.key, SeqNo::MAX, standard_bloom::Builder::get_hash(&row.key));
            match found.map_err(map_read_error(table))? {
                Some(found) if found.is_tombstone() => row.state = RowState::Removed,
                Some(_) => row.state = RowState::Overwritten,
                None => {}
            }
        }
    }
    Ok(())
}

/// Draws the row at one random offset in each `stride` bytes of the table. This bypasses the cache of blocks.
fn sample_rows(table: &Table, stride: u64) -> io::Result<Vec<SampledRow>> {
    let offset = |part: u64| part * stride + xxh3_64_with_seed(&part.to_le_bytes(), table.id()) % stride;
    let offsets = Vec::from_iter(
        (0..)
            .map(offset)
            .take_while(|offset| *offset < table.metadata.file_size),
    );
    if offsets.is_empty() {
        return Ok(Vec::new());
    }
    let file = File::open(&*table.path)?;
    let reader = TableReader { table, file };
    let blocks = reader.data_blocks()?;
    let row_at = |offset| {
        let begun = blocks.partition_point(|(block, _)| *block.offset() <= offset);
        let (block, last_key) = blocks[..begun].last().ok_or(InvalidData)?;
        let (key, state) = match block.size() {
            LARGE_BLOCK_BYTES.. => (last_key.clone(), RowState::Live),
            _ => reader.row_at(*block, offset)?,
        };
        Ok(SampledRow {
            key,
            bytes: stride,
            uncompressed_bytes: stride.saturating_mul(reader.uncompressed_bytes(*block)?)
                / u64::from(block.size()),
            state,
        })
    };
    offsets.into_iter().map(row_at).collect()
}

struct TableReader<'a> {
    table: &'a Table,
    file: File,
}

impl TableReader<'_> {
    /// Returns each data block with its last key, in order.
    fn data_blocks(&self) -> io::Result<Vec<(BlockHandle, Slice)>> {
        let top = self.read_index_block(self.table.regions.tli)?;
        if self.table.regions.index.is_none() {
            return Ok(top);
        }
        let mut blocks = Vec::new();
        for (part, _) in top {
            blocks.extend(self.read_index_block(part)?);
        }
        Ok(blocks)
    }

    /// Returns the blocks that one index block lists, each with its last key.
    fn read_index_block(&self, handle: BlockHandle) -> io::Result<Vec<(BlockHandle, Slice)>> {
        let index = IndexBlock::new(self.block(handle, BlockType::Index)?);
        let listed = index.iter().map(|item| {
            let last_key = whole_key(&index.inner, item.prefix, item.end_key);
            (BlockHandle::new(item.offset, item.size), last_key)
        });
        Ok(listed.collect())
    }

    /// The row of this block that is at `offset` in the file.
    fn row_at(&self, handle: BlockHandle, offset: u64) -> io::Result<(Slice, RowState)> {
        let block = DataBlock::new(self.block(handle, BlockType::Data)?);
        // The block may have been compressed.
        let within = (offset - *handle.offset()) * block.inner.size() as u64 / u64::from(handle.size());
        let row = block
            .iter()
            .reduce(|row, next| if next.key.0 as u64 <= within { next } else { row });
        let row = row.ok_or(InvalidData)?;
        let state = match row.value_type.is_tombstone() {
            true => RowState::Removed,
            false => RowState::Live,
        };
        Ok((whole_key(&block.inner, row.prefix, row.key), state))
    }

    fn uncompressed_bytes(&self, handle: BlockHandle) -> io::Result<u64> {
        let mut header = [0; Header::serialized_len()];
        self.file.read_exact_at(&mut header, *handle.offset())?;
        let header = Header::decode_from(&mut &header[..]).map_err(io_error)?;
        Ok(header.uncompressed_length.into())
    }

    fn block(&self, handle: BlockHandle, kind: BlockType) -> io::Result<Block> {
        let compression = match kind {
            BlockType::Data => self.table.metadata.data_block_compression,
            _ => self.table.metadata.index_block_compression,
        };
        let block = Block::from_file(&self.file, handle, compression).map_err(io_error)?;
        ensure_intact(block.header.block_type == kind).map(|()| block)
    }
}

/// Copies a key out of a block, where it may share a prefix with an earlier key.
fn whole_key(block: &Block, prefix: Option<SliceIndexes>, rest: SliceIndexes) -> Slice {
    let part = |SliceIndexes(start, end)| &block.data[start..end];
    [prefix.map(part).unwrap_or_default(), part(rest)].concat().into()
}

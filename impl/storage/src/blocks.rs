//! Reads and writes files of blocks, each with its length and checksum. Event logs and backups use this
//! format.
//!
//! ```text
//! block := length 4 | crc 4 | bytes        integers are little-endian
//! ```

use std::io::{self, Read, Write};

/// The size of a block's header: the length and the checksum.
pub const HEADER_BYTES: u64 = 8;

/// Why a block cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BlockError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the file ends within a block")]
    Truncated,
    #[error("a block is damaged")]
    Damaged,
}

pub fn write(file: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    file.write_all(&length.to_le_bytes())?;
    file.write_all(&crc32c::crc32c(bytes).to_le_bytes())?;
    file.write_all(bytes)
}

/// Reads the next block, which may have at most `bytes_max` bytes. Returns `None` at the end of the file.
pub fn read(file: &mut impl Read, bytes_max: u32) -> Result<Option<Vec<u8>>, BlockError> {
    let mut header = Vec::new();
    file.take(HEADER_BYTES).read_to_end(&mut header)?;
    let (length, crc) = match header[..] {
        [] => return Ok(None),
        [a, b, c, d, e, f, g, h] => (u32::from_le_bytes([a, b, c, d]), u32::from_le_bytes([e, f, g, h])),
        _ => return Err(BlockError::Truncated),
    };
    if length > bytes_max {
        return Err(BlockError::Damaged);
    }
    let mut bytes = Vec::new();
    file.take(length.into()).read_to_end(&mut bytes)?;
    match bytes.len() == length as usize {
        false if has_a_whole_block(&bytes, crc) => Err(BlockError::Damaged),
        false => Err(BlockError::Truncated),
        true if crc32c::crc32c(&bytes) != crc => Err(BlockError::Damaged),
        true => Ok(Some(bytes)),
    }
}

/// Whether the `rest` of a file contains a complete block: it begins with bytes whose checksum is `crc`, or
/// it ends with another valid block. If so, the length field before `rest` is damaged, and the file was not
/// truncated.
fn has_a_whole_block(rest: &[u8], crc: u32) -> bool {
    let mut of_beginnings = rest.chunks(1).scan(0, |so_far, byte| {
        *so_far = crc32c::crc32c_append(*so_far, byte);
        Some(*so_far)
    });
    let is_block = |end: &[u8]| match end.split_first_chunk::<8>() {
        Some((&[a, b, c, d, e, f, g, h], bytes @ [_, ..])) => {
            u32::from_le_bytes([a, b, c, d]) as usize == bytes.len()
                && u32::from_le_bytes([e, f, g, h]) == crc32c::crc32c(bytes)
        }
        _ => false,
    };
    of_beginnings.any(|of_beginning| of_beginning == crc) || (0..rest.len()).any(|at| is_block(&rest[at..]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_wrong_header_is_damage_and_only_a_short_file_is_cut_off() {
        let mut file = Vec::new();
        write(&mut file, b"first").unwrap();
        let second = file.len();
        write(&mut file, b"second").unwrap();
        for (block, bit) in [0, second]
            .into_iter()
            .flat_map(|block| (0..64).map(move |bit| (block, bit)))
        {
            let mut file = file[block..].to_vec();
            file[bit / 8] ^= 1 << (bit % 8);
            assert_matches!(
                read(&mut &file[..], u32::MAX),
                Err(BlockError::Damaged),
                "bit {bit}"
            );
        }
        for end in 1..second {
            assert_matches!(
                read(&mut &file[..end], u32::MAX),
                Err(BlockError::Truncated),
                "{end}"
            );
        }
        file[..8].fill(0xff);
        assert_matches!(read(&mut &file[..], u32::MAX), Err(BlockError::Damaged));
    }

    #[test]
    fn a_block_is_read_if_it_is_whole_and_not_too_long() {
        let mut file = Vec::new();
        write(&mut file, b"12345").unwrap();
        for (bytes_max, fits) in [(4, false), (5, true), (6, true)] {
            let read = read(&mut &file[..], bytes_max);
            match fits {
                true => assert_eq!(read.unwrap(), Some(b"12345".to_vec())),
                false => assert_matches!(read, Err(BlockError::Damaged)),
            }
        }
        file.pop();
        assert_matches!(read(&mut &file[..], 5), Err(BlockError::Truncated));
        assert_eq!(read(&mut &file[..0], 5).unwrap(), None);
    }
}

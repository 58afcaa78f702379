//! What a crash does to the bytes of a real log.

use katakv_storage::wal::Appended;
use std::fs::OpenOptions;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;

/// The garbage that a crash leaves after the last surviving record. A disk may write the blocks of unsynced
/// data in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tail {
    /// Half of the oldest lost record, then zeros.
    Torn,
    /// The oldest lost record with zeros in its payload, and the later ones intact: recovery must not take
    /// them.
    Zeroed,
    /// The last surviving record once more: recovery must not take it twice.
    Repeated,
}

/// The end of a log at the moment of a crash.
pub struct CrashPoint {
    /// Where the lost records begin.
    start: u64,
    /// The bytes of the lost records.
    lost: Vec<u8>,
    /// The length of the oldest lost record, in bytes.
    oldest: usize,
    /// The bytes of the last surviving record, if it is in the same segment.
    last: Vec<u8>,
}

impl CrashPoint {
    /// Reads the end of the log from `segment`. That segment must hold the `lost` records, or the `last`
    /// surviving record if none is lost.
    pub fn read(segment: &Path, last: Option<Appended>, lost: &[Appended]) -> io::Result<CrashPoint> {
        let (first, end) = match (lost, last) {
            ([first, ..], _) => (first.start, lost[lost.len() - 1].end),
            ([], Some(last)) => (last.end, last.end),
            ([], None) => unreachable!("one of them has named the segment"),
        };
        assert!(
            lost.iter().all(|record| record.segment == lost[0].segment),
            "the unsynced records of a trace are in one segment"
        );
        let mut file = OpenOptions::new().read(true).open(segment)?;
        let mut read = |from: u64, to: u64| -> io::Result<Vec<u8>> {
            let mut bytes = vec![0; (to - from) as usize];
            file.seek(SeekFrom::Start(from))?;
            file.read_exact(&mut bytes)?;
            Ok(bytes)
        };
        let is_before =
            |last: &Appended| last.end == first && lost.iter().all(|lost| lost.segment == last.segment);
        let last = last.filter(is_before);
        Ok(CrashPoint {
            start: first,
            lost: read(first, end)?,
            oldest: lost.first().map_or(0, |first| (first.end - first.start) as usize),
            last: last.map_or(Ok(Vec::new()), |last| read(last.start, last.end))?,
        })
    }

    /// The kinds of garbage that the lost records can leave. The result is empty if no record is lost.
    pub fn partial_tails(&self) -> &'static [Tail] {
        match self.lost[..] {
            [] => &[],
            _ => &[Tail::Torn, Tail::Zeroed],
        }
    }

    /// Writes `tail` behind the surviving records.
    pub fn write_tail(&self, segment: &Path, tail: Tail) -> io::Result<()> {
        let mut bytes = match tail {
            Tail::Torn => self.lost[..self.oldest / 2].to_vec(),
            Tail::Zeroed => {
                let mut bytes = self.lost.clone();
                // Keep the first half of the record, which holds its length.
                bytes[self.oldest / 2..self.oldest].fill(0);
                bytes
            }
            Tail::Repeated => self.last.clone(),
        };
        bytes.resize(bytes.len().max(self.lost.len()), 0);
        let mut file = OpenOptions::new().write(true).open(segment)?;
        file.seek(SeekFrom::Start(self.start))?;
        file.write_all(&bytes)
    }

    /// Whether recovery has left only zeros behind the surviving records.
    pub fn is_erased(&self, segment: &Path) -> io::Result<bool> {
        let mut bytes = vec![0; self.lost.len().max(self.last.len())];
        let mut file = OpenOptions::new().read(true).open(segment)?;
        file.seek(SeekFrom::Start(self.start))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes.iter().all(|byte| *byte == 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_storage::wal::Lsn;
    use std::fs;

    /// Otherwise recovery would have nothing to cut.
    #[test]
    fn each_tail_leaves_something_behind_the_surviving_records() {
        // Each record has eight bytes, and each number here stands for four.
        let bytes = |numbers: &[u8]| numbers.iter().flat_map(|byte| [*byte; 4]).collect::<Vec<u8>>();
        let record = |number| Appended {
            lsn: Lsn(number),
            segment: 0,
            start: 8 * number,
            end: 8 * (number + 1),
        };
        let file = tempfile::NamedTempFile::new().unwrap();
        let segment = file.path();
        fs::write(segment, bytes(&[1, 1, 2, 2, 3, 3])).unwrap();
        let point = CrashPoint::read(segment, Some(record(0)), &[record(1), record(2)]).unwrap();
        for (tail, left) in [
            (Tail::Torn, [1, 1, 2, 0, 0, 0]),
            (Tail::Zeroed, [1, 1, 2, 0, 3, 3]),
            (Tail::Repeated, [1, 1, 1, 1, 0, 0]),
        ] {
            point.write_tail(segment, tail).unwrap();
            assert_eq!(fs::read(segment).unwrap(), bytes(&left), "{tail:?}");
            assert!(!point.is_erased(segment).unwrap(), "{tail:?}");
        }
        fs::write(segment, bytes(&[1, 1, 0, 0, 0, 0])).unwrap();
        assert!(point.is_erased(segment).unwrap());
        assert_eq!(point.partial_tails(), [Tail::Torn, Tail::Zeroed]);

        let nothing_lost = CrashPoint::read(segment, Some(record(0)), &[]).unwrap();
        assert_eq!(nothing_lost.partial_tails(), []);

        // The last surviving record ends at the same offset, but in the segment before.
        let in_next_segment = Appended {
            segment: 1,
            ..record(1)
        };
        let point = CrashPoint::read(segment, Some(record(0)), &[in_next_segment]).unwrap();
        point.write_tail(segment, Tail::Repeated).unwrap();
        assert!(point.is_erased(segment).unwrap());
    }
}

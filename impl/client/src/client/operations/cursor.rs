//! The cursor of a scan, which says where the scan continues. It can be printed and parsed.
//!
//! A hash spreads the keys over the partitions. A scan reads one partition after the other, each in the order
//! of its keys. The cursor holds the partition, the last key that was read there, and the position of the
//! state that was read. The next page of that partition reads the same state or a later one, even in another
//! session.

use katakv_core::{Bytes, EntryId, Epoch, Index, PARTITIONS, Partition};
use katakv_wire::wire::HistoryId;
use std::fmt;
use std::str::FromStr;

/// Where a scan continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The cluster and bootstrap that have issued the cursor.
    pub history: HistoryId,
    /// The partition in which the scan continues.
    pub partition: Partition,
    /// The last key that was read in that partition; `None` at the beginning of the partition.
    pub after: Option<Bytes>,
    /// The last entry of the state that was read; [`EntryId::ZERO`] at the beginning of the partition.
    pub at: EntryId,
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let EntryId { epoch, index } = self.at;
        write!(f, "kvc1:{}:{}:{epoch}.{index}:", self.history, self.partition)?;
        match &self.after {
            Some(after) => f.write_str(&hex::encode(&after[..])),
            None => f.write_str("-"),
        }
    }
}

/// The text is not a printed cursor. Start the scan again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a cursor: it looks like kvc1:CLUSTER:p3:e2.17:6b6579, as `scan` prints it")]
pub struct InvalidCursor;

impl FromStr for Cursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Cursor, InvalidCursor> {
        parse_cursor(text).ok_or(InvalidCursor)
    }
}

fn parse_cursor(text: &str) -> Option<Cursor> {
    let parts: Vec<&str> = text.split(':').collect();
    let ["kvc1", history, partition, at, after] = parts[..] else {
        return None;
    };
    let (epoch, index) = at.strip_prefix('e')?.split_once('.')?;
    let partition = partition.strip_prefix('p')?.parse().ok()?;
    Some(Cursor {
        history: history.parse().ok()?,
        partition: Some(partition)
            .filter(|partition| *partition < PARTITIONS)
            .map(Partition)?,
        after: match after {
            "-" => None,
            digits => Some(hex::decode(digits).ok()?.into()),
        },
        at: EntryId::new(Epoch(epoch.parse().ok()?), Index(index.parse().ok()?)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_cursor_can_be_parsed() {
        for after in [None, Some("".into()), Some(vec![0, 0xff, b':'].into())] {
            let cursor = Cursor {
                history: if after.is_some() { "a7.1" } else { "a7" }.parse().unwrap(),
                partition: Partition(3),
                after,
                at: EntryId::new(Epoch(2), Index(17)),
            };
            assert_eq!(cursor.to_string().parse(), Ok(cursor));
        }
    }

    #[test]
    fn any_other_text_is_refused() {
        for wrong in [
            "",
            "kvc1",
            "kvc2:a7:p3:e2.17:-",
            "kvc1:a7:p10:e2.17:-",
            "kvc1:a7:p3:e2:-",
            "kvc1:a7:p3:e2.17:6",
            "kvc1:a7:p3:e2.17:6x",
            "kvc1:a7:p3:e2.17:-:",
            "kvc1:a7:p3:e2.17:é",
        ] {
            assert_eq!(wrong.parse::<Cursor>(), Err(InvalidCursor), "{wrong}");
        }
    }
}

//! The write-ahead log (WAL) of one node. What [`Wal::sync`] has reported survives any crash.
//!
//! One log serves all partitions of a node, so one sync makes the records of all of them durable
//! ([`WalHandle`]). To the log a record is a partition and some bytes.
//!
//! # Guarantees
//! A record passes through three states. Every name in this module says which one it means:
//!
//! - *appended*: the record is in memory and has its place in the order, its [`Lsn`] ([`Wal::append`]);
//! - *flushed*: the operating system has it. It survives a crash of the process, not of the machine;
//! - *synced*: the disk has it. It survives both. Only [`Wal::sync`] reports this.
//!
//! A crash keeps every synced record, and any part of the bytes that were appended later. [`Wal::open`]
//! replays the records in order up to the first one that did not survive, and cuts the rest. So the caller
//! sees all synced records, then perhaps some that were not synced, and never a gap.
//!
//! # Files
//! ```text
//! wal-00000001.seg              wal-00000002.seg              wal-00000003.seg
//! +--------+----+----+----+--+  +--------+----+----+--------+  +---------------------+
//! | header |  1 |  2 |  3 |00|  | header |  4 |  5 |00000000|  |000000000000000000000|
//! +--------+----+----+----+--+  +--------+----+----+--------+  +---------------------+
//!  valid to its end: it was      the last segment: only its     preallocated: it has no
//!  synced before the next began  end can be torn                header, so no records
//!
//! header  | magic 8 | version 4 | segment 8 | identity 16 | first lsn 8 | crc 4 |
//! record  | length 4 | crc 4 | lsn 8 | synced_through 8 | partition 1 | payload |
//! ```
//! A segment has a fixed size and is filled with zeros when it is created, so a sync need not update the
//! file's metadata. A record lies in one segment. To *rotate*, the log syncs the old segment, writes and
//! syncs the header of the next one, and only then appends records there. Recovery relies on two
//! consequences: a segment whose successor has a header is valid to its end, and where there is a record
//! there was a synced header. Before a segment gets its first record, the file `newest` records its number
//! and its size. So a log that has lost its newest segments, or the end of one, does not merely look shorter.
//!
//! A write that a power failure interrupts may ruin every block that it touches. So **no write covers a block with
//! synced records**: after each sync the rest of the block stays empty, and the next group begins in a new one. The
//! header has a block of its own, and a repair writes a copy of the segment. A log of 0.1.0 has no such gaps, and keeps
//! its format until it is [fenced](Wal::fence).
//!
//! The CRC of a record is seeded with the number of its segment. So bytes that a former segment left in a
//! reused file are never taken for records of this one.
//!
//! # Purge
//! From time to time the caller appends checkpoints: records that replace all earlier ones. Then
//! [`Wal::purge_before`] removes the segments before them, the oldest first, and syncs each removal before
//! the next. So the log may begin with any segment, and is complete from there on. The caller checks that the
//! checkpoints are there: it gets the lsn of the first record, which is 1 only if nothing was purged.
//!
//! # Torn tail or damage?
//! Both look the same at first: where the record with lsn `x` should be, there is an invalid one. Every power
//! failure leaves a torn tail, and it can be cut. Damage is the loss of a synced record, and must not be cut:
//! the node would forget a vote or an acknowledged write and not know it.
//!
//! Valid records after `x` do not prove damage. The disk may write the pages of a group that is not synced in
//! any order, so a crash can keep the end of the group and lose its beginning. What counts is whether `x` had
//! been *synced*. So every record has a field `synced_through`: the lsn up to which the log was synced when
//! the record was appended.
//!
//! ```text
//!          synced        in flight at the crash
//!    ... [ 7 | 8 ]    [ 9 |  x  | 11 | 12 ]      11 and 12 have synced_through = 8: 10 was not synced.
//!                           10                   A torn tail: cut from 10 on.
//!
//!    ... [ 7 |  x ]   [ 9 | 10 | 11 | 12 ]       9 has synced_through = 8: 8 was synced.
//!                8                               Damage: do not open, change nothing.
//! ```
//! The rule: an invalid record `x` is damage if a later segment has a header, or if a valid record after it
//! has `synced_through >= x`. Otherwise it is a torn tail, and everything from `x` on is cut.
//!
//! No record follows the last group. So a log that is idle for 50 ms, or stops, writes a *seal* after that
//! group. Like a later record, the seal proves that the group was synced. The next group replaces the seal.
//!
//! # Limits
//! - Damage to a group that was synced just before a crash, and not sealed, looks like a torn tail. It is cut, and
//!   [`TornTail`] reports it unless only zeros are left. Replication has to make up for it.
//! - If the last records and their seal turn into zeros, the log looks as it did before they were written. The caller
//!   must keep the synced position elsewhere.
//! - Without `newest`, the log looks like that of an older release. The caller must know whether it had the file.
//! - A disk whose blocks are larger than 4 KiB must not ruin the parts of them that are not written.
//!
//! # Where things are
//! `format.rs` has the bytes, `segment.rs` the files, and `blocks.rs` writes them. `log.rs` appends, syncs, rotates
//! and purges; `group_commit.rs` does it for all workers. To open a log, `open.rs` calls `newest.rs` and
//! `headers.rs` (which segments there are), `recovery.rs` (which records are valid) and `repair.rs` (cuts the
//! torn tail). `versions.rs` deals with the logs of older releases.
//!
//! # Example
//! ```
//! # use katakv_storage as katakv;
//! use katakv_storage::wal::{Identity, Lsn, Wal, WalConfig};
//!
//! let data_dir = tempfile::tempdir()?;
//! let dir = data_dir.path().join("wal");
//! let node = Identity(*b"cluster-a/node-1");
//!
//! let (mut wal, _) = Wal::open(&dir, node, WalConfig::default(), |_, _, _| unreachable!("the log is new"))?;
//! wal.append(3, b"vote")?;
//! wal.append(7, b"entry")?;
//! assert_eq!(wal.sync()?, Lsn(2)); // one sync for both partitions
//! wal.append(3, b"only appended")?;
//! drop(wal); // like a crash: this flushes nothing
//!
//! let mut replayed = Vec::new();
//! let (_, report) = Wal::open(&dir, node, WalConfig::default(), |_lsn, partition, payload| {
//!     replayed.push((partition, payload.to_vec()));
//!     Ok(())
//! })?;
//! assert_eq!(replayed, [(3, b"vote".to_vec()), (7, b"entry".to_vec())]);
//! assert_eq!(report.torn_tail, None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod blocks;
mod directory;
mod error;
mod format;
mod group_commit;
mod headers;
mod log;
mod newest;
mod open;
mod recovery;
mod repair;
mod segment;
#[cfg(test)]
mod tests;
mod versions;

pub use error::{DamagedPart, ReplayError, WalError};
pub use format::{Identity, Lsn, PAYLOAD_BYTES_MAX};
pub use group_commit::{GroupResult, Synced, WalHandle};
pub use log::{Appended, Wal, WalConfig};
pub use open::ScannedLog;
pub use recovery::{RecoveryReport, TornTail};
pub(crate) use recovery::{closed_segments, verify_closed};

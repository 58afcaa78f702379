//! Watches the free space on the disk.
//!
//! If a write fails because the disk is full, the process has to end, because nobody knows what the disk has.
//! So the node stops before, step by step:
//!
//! | free | the node |
//! |---|---|
//! | less than the reserve | refuses its clients' writes that need room; deletes and expiry go on |
//! | less than half of it | refuses such writes also as a follower |
//! | less than a quarter of it | only lets keys expire, because an overdue key cannot be read |
//! | less than a sixteenth of it | writes nothing new at all |
//!
//! At the first step a node tells its peers. A leader whose followers have all reached that step refuses such
//! writes, too. Until then the followers accept them. The remaining space holds the writes in flight and the
//! store's compactions. The node still answers reads. It leads only if no other replica is fit: see the
//! module `health`.

use super::bounds;
use katakv_core::{Entry, Epoch, Message, Op, Payload, RequestBody, Transaction};
use katakv_platform as platform;
use katakv_storage::disk::disk;
use katakv_wire::wire::DiskUsage;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use tokio::time::Instant;

/// The free space, as it was measured last.
#[derive(Debug)]
pub struct DiskSpace {
    /// The data directory.
    data: PathBuf,
    reserve_bytes: u64,
    /// How many quarters of the reserve are free, rounded down, and at most [`ALL_QUARTERS`].
    free_quarters: AtomicU8,
    has_room_for_expiry: AtomicBool,
    disk_usage: Mutex<DiskUsage>,
    checked: Mutex<Option<Instant>>,
}

const ALL_QUARTERS: u8 = 4;

impl Default for DiskSpace {
    fn default() -> DiskSpace {
        DiskSpace {
            data: PathBuf::new(),
            reserve_bytes: 0,
            free_quarters: AtomicU8::new(ALL_QUARTERS),
            has_room_for_expiry: AtomicBool::new(true),
            disk_usage: Mutex::default(),
            checked: Mutex::default(),
        }
    }
}

impl DiskSpace {
    /// Measures the file system that holds the data directory `data`, or will hold it.
    pub fn of(data: &Path, reserve_bytes: u64) -> Arc<DiskSpace> {
        let disk_space = DiskSpace {
            data: data.to_owned(),
            reserve_bytes,
            ..DiskSpace::default()
        };
        disk_space.measure_files();
        disk_space.check();
        Arc::new(disk_space)
    }

    fn free_quarters(&self) -> u8 {
        self.free_quarters.load(Ordering::Relaxed)
    }

    /// Whether the node accepts only writes that make room.
    pub(crate) fn is_low(&self) -> bool {
        self.free_quarters() < ALL_QUARTERS
    }

    pub(crate) fn has_room_for_expiry(&self) -> bool {
        self.has_room_for_expiry.load(Ordering::Relaxed)
    }

    /// Whether the node writes nothing new, except for expiries.
    pub(crate) fn is_full(&self) -> bool {
        self.free_quarters() < 1
    }

    /// Whether there is room for a client's request. A request without changes registers a client, which may
    /// want to delete.
    pub(crate) fn has_room_for(&self, request: &RequestBody) -> bool {
        match request.write_level() {
            None => true,
            Some(_) if self.is_full() => false,
            Some(_) => !self.is_low() || !may_increase_usage(request.ops(), request.transaction()),
        }
    }

    /// How many bytes the store may write to reclaim space. `None` unless the disk is low but not full.
    pub(crate) fn bytes_to_make_room(&self) -> Option<u64> {
        let free_bytes = self.disk_usage().free?;
        (self.is_low() && !self.is_full()).then_some(free_bytes / 2)
    }

    pub fn disk_usage(&self) -> DiskUsage {
        *self.disk_usage.lock()
    }

    /// Whether to drop `message`, because the disk is full and handling it may append a record. The network
    /// could have lost it, too, so the protocol repeats what matters.
    pub(crate) fn must_drop(&self, message: &Message, own: Epoch) -> bool {
        let makes_no_record = match message {
            Message::Append { entries, .. } => entries.is_empty(),
            Message::Appended { .. }
            | Message::Rejected { .. }
            | Message::Confirm { .. }
            | Message::Confirmed { .. }
            | Message::PreVote { .. }
            | Message::Restarted { .. } => true,
            _ => false,
        };
        let is_expiry = |entry: &Entry| matches!(entry.payload, Payload::Expire { .. });
        match (self.free_quarters(), message) {
            // A dismissal costs one small record, and then the replica frees all of its space.
            (_, Message::Dismissed { .. }) => false,
            (0, Message::Append { epoch, entries, .. }) if self.has_room_for_expiry() => {
                *epoch > own || !entries.iter().all(is_expiry)
            }
            (0, _) => !(makes_no_record && message.epoch() <= own),
            (1, Message::Append { entries, .. }) => entries
                .iter()
                .any(|entry| may_increase_usage(entry.payload.ops(), entry.payload.transaction())),
            _ => false,
        }
    }

    fn measure_files(&self) {
        let (wal, store) = ["wal", "store"]
            .map(|dir| directory_bytes(&self.data.join(dir)))
            .into();
        let mut disk_usage = self.disk_usage.lock();
        (disk_usage.wal, disk_usage.store) = (wal, store);
    }

    /// Measures what is free, unless that was done just now. It is called before something is written, so an
    /// idle node need not wake up for it.
    pub(crate) fn check(&self) {
        let mut checked = self.checked.lock();
        if checked.is_some_and(|checked| checked.elapsed() < bounds::DISK_CHECK_INTERVAL) {
            return;
        }
        *checked = Some(Instant::now());
        // Unlock first, so that other callers do not wait for the disk.
        drop(checked);
        match disk().free_bytes(&self.data) {
            Ok(free_bytes) => self.set_free(free_bytes, self.reserve_bytes),
            // Without a measurement, the first write that fails ends the node.
            Err(error) => {
                self.disk_usage.lock().free = None;
                tracing::warn!(%error, "cannot find out how much of the disk is free");
            }
        }
    }

    pub fn set_free(&self, free_bytes: u64, reserve_bytes: u64) {
        self.disk_usage.lock().free = Some(free_bytes);
        self.has_room_for_expiry
            .store(free_bytes >= reserve_bytes / 16, Ordering::Relaxed);
        // Hysteresis: a low disk needs a little more free space to recover, or the state would flap.
        let reserve_bytes = match self.is_low() {
            true => reserve_bytes.saturating_add(reserve_bytes / 16),
            false => reserve_bytes,
        };
        let all = ALL_QUARTERS.into();
        let free_quarters = free_bytes
            .checked_div(reserve_bytes / all)
            .map_or(all, |free| free.min(all));
        let before = self.free_quarters.swap(free_quarters as u8, Ordering::Relaxed);
        let low = free_quarters < all;
        if low != (before < ALL_QUARTERS) {
            if low {
                tracing::error!(
                    free_bytes,
                    reserve_bytes,
                    "the disk is nearly full: rejecting writes, except deletes"
                );
            } else {
                tracing::info!(free_bytes, "the disk has space again: accepting writes");
            }
        }
    }
}

/// Whether a write with the changes `ops` may increase the disk usage. `transaction` is set if the write is
/// one. A transaction without changes takes room in the log, and frees none.
pub(crate) fn may_increase_usage(ops: &[Op], transaction: Option<&Transaction>) -> bool {
    transaction.is_some_and(|transaction| transaction.ops.is_empty())
        || ops.iter().any(|op| !matches!(op, Op::Delete { .. }))
}

/// How many bytes the files in `dir` and below take. Files that appear or disappear during this may be counted
/// or not.
pub fn directory_bytes(dir: &Path) -> u64 {
    let paths = disk().list(dir).into_iter().flatten();
    paths
        .filter_map(|path| Some((disk().metadata(&path).ok()?, path)))
        .map(|(metadata, path)| match metadata.is_dir {
            true => directory_bytes(&path),
            false => metadata.bytes,
        })
        .sum()
}

/// Measures the node's files again and again.
pub async fn watch_files(disk_space: Arc<DiskSpace>) {
    loop {
        tokio::time::sleep(bounds::FILES_MEASURED_EVERY).await;
        let disk_space = Arc::clone(&disk_space);
        // Measuring blocks, because there may be thousands of files on a busy disk.
        platform::blocking(move || disk_space.measure_files()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{AckLevel, Bytes, Condition, Entries, EntryId, Index};
    use std::fs;
    use std::sync::mpsc;
    use std::time::Duration;

    #[test]
    fn on_a_full_disk_only_messages_that_need_a_write_are_dropped() {
        let own = Epoch(2);
        let append = |epoch, entries: Vec<Entry>| Message::Append {
            epoch,
            prev: EntryId::ZERO,
            commit: Index::ZERO,
            entries: Entries::from(entries),
            durable: Index::ZERO,
        };
        let entry = Entry {
            id: EntryId::new(own, Index(1)),
            payload: Payload::Barrier,
        };
        let members = katakv_core::Members::new([1, 2, 3].map(katakv_core::NodeId));
        let removal = Message::Dismissed {
            epoch: Epoch(3),
            at: EntryId::ZERO,
            members,
        };
        let answered = [
            removal,
            append(own, vec![]),
            Message::Restarted { epoch: Epoch(1) },
        ];
        let written = [
            append(own, vec![entry]),
            append(Epoch(3), vec![]),
            Message::Vote { epoch: own },
            Message::PreVoted { epoch: own },
        ];
        let dir = tempfile::tempdir().unwrap();
        let missing = dir.path().join("not/there/yet");
        let (roomy, full) = (DiskSpace::of(&missing, 0), DiskSpace::of(&missing, u64::MAX));
        assert!(!roomy.is_full() && full.is_full());
        for message in answered {
            assert!(!full.must_drop(&message, own), "{message}");
        }
        for message in written {
            assert!(full.must_drop(&message, own), "{message}");
            assert!(!roomy.must_drop(&message, own), "{message}");
        }
        let (time_ms, keys_max) = (1, 1);
        let expiry = vec![Entry {
            id: EntryId::new(own, Index(1)),
            payload: Payload::Expire { time_ms, keys_max },
        }];
        for (free_bytes, epoch, is_dropped) in [(100, own, false), (100, Epoch(3), true), (99, own, true)] {
            full.set_free(free_bytes, 1600);
            assert_eq!(full.must_drop(&append(epoch, expiry.clone()), own), is_dropped);
        }
        full.set_free(1, 0);
        assert!(!full.is_full());

        let put = Op::Put {
            key: "k".into(),
            value: "v".into(),
        };
        let delete = Op::Delete { key: "k".into() };
        // It has no changes: it takes room in the log, and frees none.
        let empty = Payload::Transaction(Transaction::default().into());
        let [put, delete, empty] = [Payload::Op(put), Payload::Op(delete), empty].map(|payload| Entry {
            id: EntryId::new(own, Index(1)),
            payload,
        });
        for (free_quarters, drops_put) in [(3, false), (2, false), (1, true)] {
            roomy.free_quarters.store(free_quarters, Ordering::Relaxed);
            for entry in [&put, &empty] {
                assert_eq!(roomy.must_drop(&append(own, vec![entry.clone()]), own), drops_put);
            }
            assert!(!roomy.must_drop(&append(own, vec![delete.clone()]), own));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_free_space_is_checked_once_in_each_interval() {
        let disk_space = DiskSpace::of(Path::new("/"), 0);
        disk_space.set_free(0, 100);
        for is_full in [true, false] {
            disk_space.check();
            assert_eq!(disk_space.is_full(), is_full);
            tokio::time::advance(bounds::DISK_CHECK_INTERVAL).await;
        }
    }

    #[test]
    fn the_files_are_measured_again_and_again_on_a_thread_that_may_block() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1)
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        let data = tempfile::tempdir().unwrap();
        let disk_space = DiskSpace::of(data.path(), 0);
        fs::create_dir(data.path().join("wal")).unwrap();
        fs::write(data.path().join("wal/segment"), "12345").unwrap();
        runtime.block_on(async {
            let (release, released) = mpsc::channel::<()>();
            tokio::task::spawn_blocking(move || released.recv());
            tokio::spawn(watch_files(Arc::clone(&disk_space)));
            for _ in 0..10 {
                tokio::time::advance(bounds::FILES_MEASURED_EVERY).await;
            }
            assert_eq!(disk_space.disk_usage().wal, 0, "the only such thread is busy");
            drop(release);
            let measured = async {
                while disk_space.disk_usage().wal != 5 {
                    tokio::time::sleep(bounds::FILES_MEASURED_EVERY).await;
                }
            };
            let measured = tokio::time::timeout(Duration::from_secs(60), measured).await;
            assert!(measured.is_ok(), "it is free");
        });
    }

    #[test]
    fn a_disk_that_was_low_needs_a_little_more_than_before() {
        let disk_space = DiskSpace::default();
        let is_low = |free_bytes| {
            disk_space.set_free(free_bytes, 1600);
            assert_eq!(disk_space.disk_usage().free, Some(free_bytes));
            disk_space.is_low()
        };
        assert!(!is_low(1600) && is_low(1599));
        assert_eq!(disk_space.bytes_to_make_room(), Some(799));
        assert!(is_low(1600) && is_low(1699) && !is_low(1700));
        assert_eq!(disk_space.bytes_to_make_room(), None);
        assert!(is_low(500) && !disk_space.is_full());
        assert!(is_low(399) && disk_space.is_full());
        assert_eq!(disk_space.bytes_to_make_room(), None);
    }

    #[test]
    fn a_nearly_full_disk_has_room_for_what_makes_room() {
        let write = |op| RequestBody::Write {
            op,
            level: AckLevel::Quorum,
        };
        let (key, value) = (Bytes::from("k"), Bytes::from("v"));
        let put = write(Op::Put {
            key: key.clone(),
            value,
        });
        let makes_room = [write(Op::Delete { key: key.clone() }), RequestBody::Register];
        let only_conditions = RequestBody::Transact {
            transaction: Transaction {
                conditions: vec![Condition {
                    key: key.clone(),
                    version: None,
                }],
                ops: Vec::new(),
            },
            level: AckLevel::Quorum,
        };
        let read = RequestBody::StaleRead { key };
        let disk_space = DiskSpace::default();
        for (free_quarters, low, full) in [(4, false, false), (3, true, false), (0, true, true)] {
            disk_space.free_quarters.store(free_quarters, Ordering::Relaxed);
            assert!(disk_space.has_room_for(&read));
            assert_eq!(disk_space.has_room_for(&put), !low);
            assert_eq!(disk_space.has_room_for(&only_conditions), !low);
            for request in &makes_room {
                assert_eq!(disk_space.has_room_for(request), !full, "{request}");
            }
        }
    }
}

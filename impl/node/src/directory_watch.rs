//! Keeps the file `origin` newer than any copy of it, and ends the node if its files disappear.
//!
//! `rsync` and `cp -a` put a backup back without touching a file that has not changed. If `origin` never changed, it would
//! survive that, and vouch for the old log beside it. So a node replaces `origin` when it starts, when it stops, and at
//! intervals while it writes its log. A restored `origin` then names a file that no longer exists.

use crate::dir_lock::DirWriter;
use crate::driver::synced_file::SyncedFile;
use crate::driver::{OpenError, origin, survey};
use katakv_platform::blocking;
use katakv_storage::disk::disk;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How often the node checks that its directory still exists.
const CHECK_PAUSE: Duration = Duration::from_secs(2);
/// The number of checks between two renewals of `origin`, if the node writes. A renewal costs three syncs.
const CHECKS_PER_RENEWAL: u64 = 5;

/// Watches the data directory of a running node.
#[derive(Debug)]
pub(crate) struct DirectoryWatch {
    /// `None` if the directory has no valid `origin`. A program that embeds a node need not use one.
    dir: Option<PathBuf>,
    /// The device and inode of the log's directory. The node's lock keeps that directory open, so no other gets its number.
    log_inode: Option<(u64, u64)>,
    writer: DirWriter,
    synced_file: Option<Arc<SyncedFile>>,
    has_written: AtomicBool,
}

impl DirectoryWatch {
    /// Creates the watch for `dir`, after the node's start has replaced `origin` there. This blocks.
    pub(crate) fn begin(dir: PathBuf, writer: DirWriter) -> DirectoryWatch {
        DirectoryWatch {
            log_inode: inode(&dir.join("wal")),
            dir: origin::is_marked(&dir)
                .is_ok_and(|is_marked| is_marked)
                .then_some(dir),
            writer,
            synced_file: None,
            has_written: AtomicBool::new(false),
        }
    }

    /// Makes each renewal of `origin` sync this file, too.
    pub(crate) fn with_synced_file(self, synced_file: Arc<SyncedFile>) -> DirectoryWatch {
        let synced_file = Some(synced_file);
        DirectoryWatch { synced_file, ..self }
    }

    /// The log has been synced.
    pub(crate) fn note_write(&self) {
        self.has_written.store(true, Ordering::Relaxed);
    }

    /// Watches the data directory, and returns an error once a file is lost. The node must then stop: it
    /// could still write to its open files, but would acknowledge writes that no restart can recover.
    pub(crate) async fn run(&self) -> OpenError {
        loop {
            if let Some(lost) = self.poll_for_lost_file(CHECKS_PER_RENEWAL).await {
                return lost;
            }
            // The renewal can hang, or wait behind another write that hangs, so the watch keeps looking.
            tokio::select! {
                biased;
                () = self.renew_if_written() => {}
                Some(lost) = self.poll_for_lost_file(u64::MAX) => return lost,
            }
        }
    }

    /// Looks for a lost file up to `looks` times, with a pause before each look.
    async fn poll_for_lost_file(&self, looks: u64) -> Option<OpenError> {
        for _ in 0..looks {
            tokio::time::sleep(CHECK_PAUSE).await;
            if let Some(lost) = self.lost_file().await {
                return Some(lost);
            }
        }
        None
    }

    /// Looks once whether a file is lost, or another directory has taken the place of the node's own.
    pub(crate) async fn lost_file(&self) -> Option<OpenError> {
        let dir = self.dir.clone()?;
        let log_inode = self.log_inode;
        blocking(move || survey::lost_file(&dir).or_else(|| replaced(dir.join("wal"), log_inode?))).await
    }

    /// Replaces `origin` if the log has changed since the last time.
    pub(crate) async fn renew_if_written(&self) {
        if self.dir.is_some() && self.has_written.swap(false, Ordering::Relaxed) {
            // `renew` logs its own errors, and a node that has stopped has nothing to renew.
            let synced_file = self.synced_file.clone();
            let renewed = self.writer.write(move |dir| {
                synced_file.inspect(|file| file.sync());
                origin::renew(dir);
                Ok(())
            });
            let _ = renewed.await;
        }
    }
}

fn inode(path: &Path) -> Option<(u64, u64)> {
    Some(disk().metadata(path).ok()?.id())
}

/// Returns an error if the path `part` now leads to another inode than the `original` one.
fn replaced(part: PathBuf, original: (u64, u64)) -> Option<OpenError> {
    (inode(&part)? != original).then_some(OpenError::MissingPart { part })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ServerConfig;
    use crate::dir_lock::DirLock;
    use crate::driver::Driver;
    use katakv_core::NodeId;
    use katakv_wire::wire::ClusterId;
    use std::assert_matches;
    use std::fs;
    use std::net::SocketAddr;
    use std::pin::pin;
    use tokio::time::{advance, resume, timeout};

    const RENEWED_EVERY: Duration = CHECK_PAUSE.saturating_mul(CHECKS_PER_RENEWAL as u32);

    fn init(dir: &Path) {
        let nodes = [SocketAddr::from(([127, 0, 0, 1], 1)); 3];
        let config = ServerConfig::new(ClusterId(1), NodeId(0), nodes, dir.to_owned());
        Driver::init(dir, config.driver()).unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_notices_that_a_file_of_its_log_or_its_store_was_deleted() {
        for name in [
            "wal/wal-00000001.seg",
            "wal/newest",
            "store/current",
            "store/tables/0",
        ] {
            let dir = tempfile::tempdir().unwrap();
            init(dir.path());
            let watch = DirectoryWatch::begin(dir.path().to_owned(), DirWriter::default());
            fs::remove_file(dir.path().join(name)).unwrap();
            let lost = timeout(2 * CHECK_PAUSE, watch.run()).await.expect(name);
            assert!(lost.needs_rebuild() && lost.to_string().contains(name), "{lost}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_copy_that_is_written_over_the_directory_is_noticed_once_the_node_has_started_or_written() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(origin::FILE);
        // As `cp -a` does: the file keeps its inode.
        let passes = |copy: &[u8]| {
            let present = fs::read(&file).unwrap();
            fs::write(&file, copy).unwrap();
            let passes = origin::is_marked(dir.path()).unwrap();
            fs::write(&file, present).unwrap();
            passes
        };
        init(dir.path());
        let before_the_start = fs::read(&file).unwrap();
        origin::renew(dir.path());
        let lock = DirLock::of(dir.path());
        let watch = DirectoryWatch::begin(dir.path().to_owned(), lock.writer());
        assert!(!passes(&before_the_start));

        let while_it_runs = fs::read(&file).unwrap();
        assert!(timeout(2 * RENEWED_EVERY, watch.run()).await.is_err());
        assert!(passes(&while_it_runs), "an idle node writes nothing");
        watch.note_write();
        assert!(
            timeout(RENEWED_EVERY - CHECK_PAUSE / 2, watch.run())
                .await
                .is_err()
        );
        assert!(passes(&while_it_runs));
        assert!(timeout(RENEWED_EVERY + CHECK_PAUSE, watch.run()).await.is_err());
        assert!(!passes(&while_it_runs));

        fs::write(&file, before_the_start).unwrap();
        watch.note_write();
        watch.renew_if_written().await;
        assert!(!origin::is_marked(dir.path()).unwrap(), "a copy stays one");
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_notices_a_lost_file_while_its_renewal_waits_behind_a_hung_write() {
        let dir = tempfile::tempdir().unwrap();
        init(dir.path());
        let lock = DirLock::of(dir.path());
        let _hung_write = lock.begin_hung_write().await;
        let watch = DirectoryWatch::begin(dir.path().to_owned(), lock.writer());
        watch.note_write();
        let mut running = pin!(watch.run());
        // The renewal clears the flag when it begins. While a thread blocks, the paused clock moves only by hand.
        while watch.has_written.load(Ordering::Relaxed) {
            tokio::select! {
                lost = &mut running => panic!("nothing is lost yet: {lost}"),
                () = advance(CHECK_PAUSE) => {}
            }
        }
        fs::remove_file(dir.path().join("wal/newest")).unwrap();
        advance(CHECK_PAUSE).await;
        // The real clock only ends the test if the watch has stopped looking.
        resume();
        let lost = timeout(Duration::from_secs(60), running).await.unwrap();
        assert!(lost.to_string().contains("wal/newest"), "{lost}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_notices_that_its_directory_was_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let unmarked = DirectoryWatch::begin(dir.path().to_owned(), DirWriter::default());
        origin::mark(dir.path()).unwrap();
        let watch = DirectoryWatch::begin(dir.path().to_owned(), DirWriter::default());
        dir.close().unwrap();
        let ended = timeout(2 * CHECK_PAUSE, watch.run()).await;
        assert_matches!(ended, Ok(OpenError::MissingPart { .. }));
        assert!(timeout(RENEWED_EVERY, unmarked.run()).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_notices_that_a_complete_directory_has_replaced_its_own() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("data");
        init(&dir);
        let _lock = DirLock::of(&dir.join("wal"));
        let watch = DirectoryWatch::begin(dir.clone(), DirWriter::default());
        fs::remove_dir_all(&dir).unwrap();
        init(&dir);
        let lost = timeout(2 * CHECK_PAUSE, watch.run()).await.unwrap();
        assert!(
            lost.needs_rebuild() && lost.to_string().contains("data/wal"),
            "{lost}"
        );
    }
}

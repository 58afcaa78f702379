//! Makes a backup of a running cluster.

use super::files::{self, Writer};
use super::{BackupError, Manifest, Marks, PartitionManifest, manifest};
use katakv_client::client::{AttemptError, Attempts, Cluster, Error, any_key_in};
use katakv_core::{Bytes, Index, NodeId, Partition, REPLICAS, Refusal, Reply, RequestBody};
use katakv_storage::disk::directory;
use katakv_wire::connection::backoff::Backoff;
use katakv_wire::wire::{ClientReply, ClientRequest, Response};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// How often the copy of a partition may break off after it has begun.
const INTERRUPTIONS_MAX: u32 = 50;

/// Writes a snapshot of every partition into `dir`, which must be empty or not exist. Each snapshot has every
/// write that was acknowledged before the call. The snapshot comes from the leader if possible, and otherwise
/// from another replica. A partition is marked as doubtful if its node may hold outdated values.
///
/// # Errors
/// `Io`, `NotEmpty`, `Unavailable` or `Suspect`. After an error, or if the future is dropped, nothing of the
/// backup is left in `dir`.
pub async fn create(cluster: &Cluster, dir: &Path) -> Result<(Manifest, Marks), BackupError> {
    let unfinished = UnfinishedBackup::claim(dir)?;
    let (manifest, marks) = write(cluster, dir).await?;
    unfinished.finish(&manifest, &marks)?;
    Ok((manifest, marks))
}

/// A guard for the directory of an unfinished backup. Dropping it removes the backup's files, so that the
/// next backup finds the directory empty.
pub(super) struct UnfinishedBackup<'a>(&'a Path);

impl<'a> UnfinishedBackup<'a> {
    /// Checks that `dir` is empty, and claims it so that no other backup writes there.
    pub(super) fn claim(dir: &'a Path) -> Result<UnfinishedBackup<'a>, BackupError> {
        directory::create(dir).map_err(BackupError::io("create", dir))?;
        if !directory::is_empty(dir).map_err(BackupError::io("list", dir))? {
            return Err(BackupError::NotEmpty { dir: dir.to_owned() });
        }
        // This file makes a concurrent backup find the directory in use. Without it, a backup that fails
        // would remove the files of both.
        let [.., unfinished] = manifest::paths(dir);
        fs::File::create_new(&unfinished).map_err(BackupError::io("create", &unfinished))?;
        Ok(UnfinishedBackup(dir))
    }

    /// Stores the manifest, which completes the backup, and releases the claim on the directory.
    pub(super) fn finish(self, manifest: &Manifest, marks: &Marks) -> Result<(), BackupError> {
        manifest.store(self.0, marks)?;
        let [.., claim] = manifest::paths(self.0);
        fs::remove_file(&claim).map_err(BackupError::io("remove", &claim))?;
        std::mem::forget(self);
        Ok(())
    }
}

impl Drop for UnfinishedBackup<'_> {
    fn drop(&mut self) {
        let states = Partition::all().map(|partition| files::path(self.0, partition));
        // Remove the manifest first: without it, nobody takes the other files for a backup.
        for file in manifest::paths(self.0).into_iter().chain(states) {
            // Ignore errors, because most of the files may not exist. If one cannot be removed, the next
            // backup reports that the directory is not empty.
            let _ = fs::remove_file(file);
        }
    }
}

async fn write(cluster: &Cluster, dir: &Path) -> Result<(Manifest, Marks), BackupError> {
    let unavailable = |partition| move |source| BackupError::Unavailable { partition, source };
    let id = cluster.identify().await.map_err(unavailable(Partition(0)))?;
    let mut partitions = Vec::new();
    let mut marks = Marks::default();
    for partition in Partition::all() {
        let (copied, is_doubtful) = match copy_partition(cluster, dir, partition).await {
            Err(BackupError::Unavailable { .. }) if are_all_replicas_suspect(cluster, partition).await => {
                return Err(BackupError::Suspect { partition });
            }
            copied => copied?,
        };
        partitions.push(copied);
        marks.doubtful.extend(is_doubtful.then_some(partition));
    }
    let cluster = id;
    Ok((Manifest { cluster, partitions }, marks))
}

async fn are_all_replicas_suspect(cluster: &Cluster, partition: Partition) -> bool {
    let replicas = cluster.layout().replicas(partition);
    for node in replicas {
        if cluster.suspects_old_values(node).await != Some(true) {
            return false;
        }
    }
    true
}

/// Copies `partition` from one of its replicas. Returns the manifest of the copy, and whether that replica's
/// node may hold outdated values.
async fn copy_partition(
    cluster: &Cluster,
    dir: &Path,
    partition: Partition,
) -> Result<(PartitionManifest, bool), BackupError> {
    let (applied, nodes) = find_replicas(cluster, partition)
        .await
        .map_err(|source| BackupError::Unavailable { partition, source })?;
    let mut attempts = Attempts::default();
    let mut backoff = Backoff::new(cluster.timeout());
    let mut breaks = 0;
    let mut doubtful = BTreeSet::new();
    // Each node is asked at least once. The timeout restarts after a copy that has broken off.
    loop {
        let mut has_begun = false;
        for node in nodes {
            match copy_from_node(cluster, dir, (partition, applied), node, &mut has_begun).await? {
                // Ask after the copy, because the node may have found damage while it was sending.
                Ok(manifest) => match cluster.may_hold_old_values(node).await {
                    // Accept a doubtful copy only in the next round, after the other nodes have been tried.
                    Some(true) if doubtful.insert(node) => {}
                    Some(is_doubtful) => return Ok((manifest, is_doubtful)),
                    None => {
                        let why = "it does not say whether its values are sound. A release before 0.9.0 needs its own program";
                        attempts.record(node, AttemptError::Rejected(Error::Invalid(why.to_owned())));
                    }
                },
                Err(error) => attempts.record(node, error),
            }
        }
        if has_begun && breaks < INTERRUPTIONS_MAX {
            (backoff, breaks) = (Backoff::new(cluster.timeout()), breaks + 1);
        }
        backoff.wait().await;
        if backoff.remaining().is_none() {
            break;
        }
    }
    let source = attempts.error(false);
    Err(BackupError::Unavailable { partition, source })
}

/// Returns the index up to which the leader has applied the log, and the partition's nodes with the leader
/// first. The log up to that index has every write that was acknowledged before, and must be in the backup.
/// The index comes from a linearizable read, which a majority confirms. The status of some nodes would not
/// do, because other nodes may know more.
async fn find_replicas(
    cluster: &Cluster,
    partition: Partition,
) -> Result<(Index, [NodeId; REPLICAS]), Error> {
    let key = any_key_in(partition);
    let confirmed = cluster
        .request(partition, &RequestBody::LinearizableRead { key }, 0)
        .await?;
    let Reply::Value { at, .. } = confirmed.reply else {
        return Err(Error::unanswered(AttemptError::UnexpectedReply, false));
    };
    let mut nodes = cluster.layout().replicas(partition);
    nodes.sort_by_key(|node| *node != confirmed.node);
    Ok((at.index, nodes))
}

/// Copies the snapshot of one node, page by page. The inner error says why the node does not send it.
/// `has_begun` is set when the node has sent a page.
async fn copy_from_node(
    cluster: &Cluster,
    dir: &Path,
    (partition, applied): (Partition, Index),
    node: NodeId,
    has_begun: &mut bool,
) -> Result<Result<PartitionManifest, AttemptError>, BackupError> {
    let mut writer: Option<Writer> = None;
    let mut snapshot = None;
    let mut after = None;
    loop {
        let request = ClientRequest::SnapshotPage {
            partition,
            snapshot,
            after: after.clone(),
        };
        let (named, epoch_history, items, is_last) = match cluster.call(node, request).await {
            Ok(ClientReply::SnapshotPage {
                snapshot,
                epoch_history,
                items,
                is_last,
            }) => (snapshot, epoch_history, items, is_last),
            // Give up, because every other node would deny the permission too.
            Ok(ClientReply::Failed(source @ Error::PermissionDenied { .. })) => {
                return Err(BackupError::Unavailable { partition, source });
            }
            // The node has restarted, or has closed the snapshot.
            Ok(ClientReply::Failed(error)) => return Ok(Err(AttemptError::Rejected(error))),
            Ok(ClientReply::Partition(Response {
                reply: Reply::Refused(refusal),
                ..
            })) => return Ok(Err(AttemptError::Refused(refusal))),
            Ok(_) => return Ok(Err(AttemptError::UnexpectedReply)),
            Err(error) => return Ok(Err(error)),
        };
        snapshot = Some(named);
        // A follower may be behind.
        if let Some(epoch_history) = &epoch_history
            && epoch_history.last().index < applied
        {
            let applied = epoch_history.last();
            // Ask for the page after all keys. That is the last one, so the node closes the snapshot.
            let after = Some(Bytes::from(&[u8::MAX][..]));
            let close = ClientRequest::SnapshotPage {
                partition,
                snapshot,
                after,
            };
            let _ = cluster.call(node, close).await;
            return Ok(Err(AttemptError::Refused(Refusal::NotCaughtUp { applied })));
        }
        let writer = match &mut writer {
            Some(writer) => writer,
            None => writer.insert(Writer::create(dir, partition, epoch_history.unwrap_or_default())?),
        };
        writer.page(&items)?;
        *has_begun = true;
        after = items.last_key().map(Into::into).or(after);
        if is_last {
            break;
        }
    }
    let writer = writer.expect("there was a page");
    Ok(Ok(writer.finish()?))
}

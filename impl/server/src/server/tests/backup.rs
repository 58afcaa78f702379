use super::{CLUSTER, Cluster, bind, client_options, guarded, value};
use crate::ops::backup::{self, BackupError};
use katakv_client::client::{self, ClientOptions};
use katakv_core::{AckLevel, EntryId, Limits, NodeId, Partition};
use katakv_node::driver::{DriverConfig, inspect};
use katakv_storage::wal::WalConfig;
use katakv_wire::placement::Placement;
use std::assert_matches;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use tokio::time::timeout;

async fn write_all(cluster: &Cluster, round: &str) {
    for n in 0..60 {
        let key = format!("key-{n}");
        cluster
            .put(&key, &format!("{key} {round}"), AckLevel::Quorum)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_a_running_cluster_can_be_restored_and_every_changed_byte_is_detected() {
    let mut cluster = Cluster::start().await;
    write_all(&cluster, "before").await;
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("backup");
    let nodes = client::Cluster::new(cluster.addrs, client_options());
    let (manifest, ()) =
        guarded(async { tokio::join!(backup::create(&nodes, &dir), write_all(&cluster, "during")) }).await;
    let (manifest, _) = manifest.unwrap();
    assert_eq!(manifest.partitions.iter().map(|of| of.items).sum::<u64>(), 60);
    let again = backup::create(&nodes, &dir).await;
    assert_matches!(again, Err(BackupError::NotEmpty { .. }));
    assert_eq!(backup::verify(&dir).unwrap(), manifest);

    for index in 0..3 {
        cluster.stop(index).await;
        let data = cluster.data_dir.path().join(index.to_string());
        let config = DriverConfig {
            cluster: CLUSTER,
            id: NodeId(index as u8),
            placement: Placement::THREE_NODES,
            limits: Limits::default(),
            wal: WalConfig::default(),
        };
        let error = backup::restore(&dir, &data, config).unwrap_err();
        assert_matches!(error, BackupError::NotEmpty { .. });
        fs::remove_dir_all(&data).unwrap();
        assert_eq!(backup::restore(&dir, &data, config).unwrap(), manifest);
        assert!(inspect(&data).unwrap().is_valid());
    }
    for index in 0..3 {
        cluster.restart(index).await;
    }
    for n in 0..60 {
        let key = format!("key-{n}");
        let leader = cluster.leader(Partition::of_key(key.as_bytes())).await;
        let found = value(cluster.client(leader).await.get(&key, EntryId::ZERO, 0).await).unwrap();
        let expected = [format!("{key} before"), format!("{key} during")];
        assert!(expected.contains(&found), "{found}");
    }
    write_all(&cluster, "after").await;
    cluster.stop_all().await;

    for file in fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().path()) {
        let bytes = fs::read(&file).unwrap();
        for index in (0..bytes.len()).step_by(13) {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            fs::write(&file, changed).unwrap();
            assert!(backup::verify(&dir).is_err(), "{} byte {index}", file.display());
        }
        fs::write(&file, &bytes[..bytes.len() - 1]).unwrap();
        let cut = backup::verify(&dir);
        assert!(
            cut.is_err() || file.ends_with("manifest"),
            "{} cut",
            file.display()
        );
        fs::write(&file, &bytes).unwrap();
    }
    assert_eq!(backup::verify(&dir).unwrap(), manifest);
}

/// A partition is read page by page, and a page has about 256 KiB.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_has_every_page_of_a_partition() {
    let cluster = Cluster::start().await;
    let value = "v".repeat(100_000);
    for n in 0..8 {
        cluster
            .put(&format!("{{large}}{n}"), &value, AckLevel::Quorum)
            .await;
    }
    let data_dir = tempfile::tempdir().unwrap();
    let nodes = client::Cluster::new(cluster.addrs, client_options());
    let (manifest, _) = guarded(backup::create(&nodes, data_dir.path())).await.unwrap();
    let partition = Partition::of_key(b"{large}0");
    assert_eq!(manifest.partitions[usize::from(partition.0)].items, 8);
    let metadata = fs::metadata(data_dir.path().join("p0.state")).unwrap();
    assert_eq!(
        metadata.permissions().mode() & 0o777,
        0o600,
        "other users cannot read it"
    );
    cluster.stop_all().await;
}

/// The node that answers may lack writes that the others have acknowledged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_there_is_no_backup() {
    let mut cluster = Cluster::start().await;
    write_all(&cluster, "before").await;
    cluster.stop(0).await;
    cluster.stop(1).await;
    let data_dir = tempfile::tempdir().unwrap();
    let options = ClientOptions {
        timeout: Duration::from_millis(500),
        ..ClientOptions::default()
    };
    let nodes = client::Cluster::new(cluster.addrs, options);
    let error = guarded(backup::create(&nodes, data_dir.path()))
        .await
        .unwrap_err();
    assert_matches!(error, BackupError::Unavailable { .. });
    assert!(backup::verify(data_dir.path()).is_err());
    cluster.stop_all().await;
}

/// One that fails removes its files, and must not remove those of the other.
#[tokio::test]
async fn a_directory_takes_one_backup_at_a_time() {
    let (silent, dir) = (bind().await, tempfile::tempdir().unwrap());
    let nodes = client::Cluster::new([silent.local_addr().unwrap(); 3], ClientOptions::default());
    let first = backup::create(&nodes, dir.path());
    tokio::pin!(first);
    let waits = timeout(Duration::ZERO, &mut first).await.is_err();
    assert!(waits, "no node answers");
    let second = guarded(backup::create(&nodes, dir.path())).await;
    assert_matches!(second, Err(BackupError::NotEmpty { .. }));
}

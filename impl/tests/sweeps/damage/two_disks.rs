//! `recover` with two directories that are both damaged.

use super::directories::{self, Directory, Kind};
use super::follower::Follower;
use super::harm::{Damage, Harm};
use katakv_core::{Op, Partition, Payload};
use katakv_server::ops::backup;
use katakv_server::ops::backup::{Manifest, Marks, RecoverError};
use katakv_testkit::cli::Cli;
use katakv_testkit::samples::files;
use std::fs;

/// Writes a value that fills a block of a table, and names its partition.
fn write_marker(node: &mut Follower, partition: u8) {
    let epoch = node.elect(Partition(partition));
    for key in ["a", "b", "c", "d", "e", "f"] {
        let value = format!("<{partition}{key}>").repeat(600);
        let (key, value) = (key.into(), value.as_str().into());
        node.append(Partition(partition), epoch, Payload::Op(Op::Put { key, value }));
    }
}

/// Flips a bit in the middle of the partition's rows.
fn damage(directory: &Directory, partition: u8) {
    let marker = format!("<{partition}d>");
    let mut tables = files(&directory.path().join("store/tables")).into_iter();
    let damage = tables.find_map(|(path, content)| {
        let harm = Harm::Flipped(content.windows(4).position(|bytes| bytes == marker.as_bytes())?);
        Some(Damage { path, harm })
    });
    damage.unwrap().apply(&directory.path());
}

/// A directory that a rebuild has set aside, and a copy of it that has gone on with `more`.
fn older_and_newer(more: fn(&mut Follower)) -> [Directory; 2] {
    let mut newer = directories::make(Kind::Original);
    newer.run(|node| {
        (0..5).for_each(|partition| write_marker(node, partition));
        node.checkpoint();
    });
    let older = newer.copy();
    fs::rename(older.path().join("origin"), older.path().join("origin.set-aside")).unwrap();
    newer.run(more);
    [older, newer]
}

/// The backup, and the partitions whose line has a warning.
pub fn recover(directories: &[&Directory]) -> Result<(Manifest, Vec<u8>), RecoverError> {
    let (to, mut warned) = (tempfile::tempdir().unwrap(), Vec::new());
    let paths = Vec::from_iter(directories.iter().map(|directory| directory.path()));
    let manifest = backup::recover(&paths, to.path(), |done| {
        warned.extend(
            done.to_string()
                .contains("WARNING")
                .then_some(done.manifest.partition.0),
        );
    })?;
    Ok((manifest, warned))
}

#[test]
fn damage_in_different_partitions_loses_nothing_and_in_the_same_one_is_refused() {
    let [older, newer] = older_and_newer(|node| node.write(1));
    let whole = recover(&[&newer]).unwrap();
    damage(&older, 1);
    damage(&newer, 3);
    assert_eq!(recover(&[&older, &newer]).unwrap(), whole);
    assert_eq!(recover(&[&newer, &older]).unwrap(), whole);
    damage(&older, 3);
    let error = recover(&[&older, &newer]).unwrap_err().to_string();
    assert!(error.contains("node/store/tables/"), "{error}");
}

#[test]
fn an_older_copy_is_never_taken_without_a_warning() {
    let [older, newer] = older_and_newer(|node| {
        node.write(5);
        node.checkpoint();
    });
    let [(old, _), (mut expected, _)] = [&older, &newer].map(|one| recover(&[one]).unwrap());
    expected.partitions[3] = old.partitions[3];
    damage(&newer, 3);
    assert_eq!(recover(&[&older, &newer]).unwrap(), (expected, vec![3]));
}

#[test]
fn a_missing_partition_costs_the_later_ones_none_of_their_warnings() {
    // The node has p0 to p4, and then p8.
    let mut newer = directories::make(Kind::Original);
    newer.run(|node| {
        node.join(Partition(8));
        node.write(1);
    });
    let older = newer.copy();
    fs::rename(older.path().join("origin"), older.path().join("origin.set-aside")).unwrap();
    fs::write(newer.path().join("store/current"), "damaged").unwrap();
    let to = tempfile::tempdir().unwrap();
    let mut lines = Vec::new();
    let paths = [older.path(), newer.path()];
    backup::recover_with(&paths, to.path(), true, |done| lines.push(done.to_string())).unwrap();
    let after_missing = lines.iter().skip_while(|line| !line.contains("MISSING"));
    let saved = Vec::from_iter(after_missing.filter(|line| !line.contains("MISSING")));
    assert!(!saved.is_empty(), "{lines:#?}");
    assert!(
        saved.iter().all(|line| line.contains("may be older")),
        "{lines:#?}"
    );
}

#[tokio::test]
async fn a_partial_backup_has_the_intact_partitions_and_passes_nowhere_for_a_complete_one() {
    let [_, last] = older_and_newer(|_| {});
    let (whole, _) = recover(&[&last]).unwrap();
    damage(&last, 3);
    let (cli, to) = (Cli::new(""), tempfile::tempdir().unwrap());
    let saved = to.path().join("saved");
    let recover = format!("recover {} --to {}", last.path().display(), saved.display());
    cli.run(&recover, 7).await.notes("--partial");
    assert!(Manifest::load_partial(&saved).is_err());
    cli.run(&format!("{recover} --partial"), 7)
        .await
        .notes("lacks all keys of p3");

    let (partial, Marks { missing, .. }) = Manifest::load_partial(&saved).unwrap();
    for (found, whole) in partial.partitions.iter().zip(&whole.partitions) {
        let is_damaged = whole.partition == Partition(3);
        assert_eq!(found != whole, is_damaged);
        assert_eq!(
            missing.contains(&whole.partition),
            is_damaged || whole.last == Default::default()
        );
    }
    assert!(
        fs::read_to_string(saved.join("manifest.partial"))
            .unwrap()
            .contains("\nmissing 3\n")
    );
    assert!(!saved.join("manifest").exists() && backup::verify(&saved).is_err());
    let node = format!(
        "--id 0 --cluster 00000000000000aa --data {}",
        to.path().join("new").display()
    );
    for target in ["", &node] {
        for (flag, code) in [("", 7), ("--partial", 0)] {
            let restore = format!("restore {} {target} {flag}", saved.display());
            cli.run(&restore, code).await.notes("PARTIAL");
        }
    }
}

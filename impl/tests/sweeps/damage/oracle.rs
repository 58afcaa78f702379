//! Checks how a node handles damage. Two outcomes are correct. Either the node refuses to run, names a
//! damaged file, asks for a rebuild, and leaves the files as they are. Or its epoch, vote, log and every key
//! are intact, in every partition. `check-data` must come to the same verdict, and `recover` must lose nothing or refuse.

use super::directories::Directory;
use super::follower::{Follower, Keys};
use super::harm::{Damage, Harm};
use katakv_core::{Entry, EntryId, Epoch, Log, NodeId, Partition, Payload, Store, StoreData};
use katakv_node::driver::{Driver, OpenError, inspect};
use katakv_server::ops::backup;
use katakv_server::ops::backup::Manifest;
use katakv_testkit::samples::files;
use std::collections::BTreeMap;

pub enum Verdict {
    Refused,
    Intact,
}

/// The durable state of a replica, which must survive a restart.
#[derive(Debug, PartialEq)]
struct Replica {
    epoch: Epoch,
    vote: Option<NodeId>,
    compacted: EntryId,
    entries: Vec<Entry>,
    /// The store once it has applied the whole log.
    data: StoreData,
}

/// Commits each log, and reads every key both in a scan and by itself.
fn read_back(mut node: Follower) -> Result<BTreeMap<Partition, Replica>, OpenError> {
    let mut replicas = BTreeMap::new();
    for partition in node.driver.partitions() {
        let hard = node.driver.node(partition).hard();
        let log = node.driver.node(partition).log();
        let compacted = log.compacted();
        let entries = log.entries_after(compacted.index, usize::MAX, usize::MAX);
        node.append(partition, Epoch(hard.epoch.0 + 1), Payload::Barrier);

        let mut data = node.driver.stores().dump(partition)?;
        let store = node.driver.node(partition).store();
        data.data
            .retain(|key, value| store.get(key).as_ref() == Some(value));
        if let Some(failure) = node.driver.stores().failure() {
            return Err(failure.into());
        }
        let replica = Replica {
            epoch: hard.epoch,
            vote: hard.vote,
            compacted,
            entries,
            data,
        };
        replicas.insert(partition, replica);
    }
    Ok(replicas)
}

pub fn passes_check_data(directory: &Directory) -> bool {
    let is_valid = inspect(&directory.path()).is_ok_and(|inspection| inspection.is_valid());
    is_valid && Driver::check_directory(&directory.path()).is_ok()
}

fn recover(directory: &Directory) -> Option<Manifest> {
    backup::recover(
        &[directory.path()],
        &directory.path().with_file_name("backup"),
        drop,
    )
    .ok()
}

fn ensure(holds: bool, otherwise: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| otherwise.to_owned())
}

/// What an undamaged directory holds.
pub struct Expected {
    replicas: BTreeMap<Partition, Replica>,
    backup: Manifest,
}

impl Expected {
    /// Reads the expected state from an undamaged `directory`. Asserts that its node starts, and has every
    /// committed key.
    pub fn of(directory: &Directory) -> Expected {
        let copy = directory.copy();
        let backup = recover(&copy).expect(&copy.name);
        assert!(passes_check_data(&copy), "{}", copy.name);
        let replicas = Follower::start(&copy.path(), copy.config).and_then(read_back);
        let replicas = replicas.expect(&copy.name);
        let mut keys = Keys::new();
        for (partition, replica) in &replicas {
            for (key, found) in &replica.data.data {
                keys.insert((*partition, key.clone()), found.value.clone());
            }
        }
        match &copy.keys {
            Some(committed) => assert_eq!(keys, *committed, "{}", copy.name),
            None => assert!(!keys.is_empty(), "{}", copy.name),
        }
        Expected { replicas, backup }
    }

    /// Runs the code of `recover`, `check-data` and `serve` on a directory with the damage `case`, and checks
    /// their results.
    pub fn check(&self, directory: &Directory, case: &[Damage]) -> Result<Verdict, String> {
        let path = directory.path();
        let before = files(&path);
        let backup = recover(directory);
        let passes = passes_check_data(directory);
        let started = Follower::start(&path, directory.config);
        let is_unchanged = started.is_ok() || files(&path) == before;
        // A start does not read the data blocks of the tables. Damage there is an error of the read that meets it.
        let served = started.and_then(read_back);

        let has_lost = served.as_ref().is_ok_and(|replicas| *replicas != self.replicas);
        ensure(!has_lost, "the node starts, and has lost data")?;
        let is_whole = backup.iter().all(|backup| *backup == self.backup);
        ensure(is_whole, "recover makes a backup that lacks data")?;
        ensure(is_unchanged, "the node is refused, but its files have changed")?;
        // `recover` needs only the log and the store.
        let spares_small_files = case
            .iter()
            .all(|damage| damage.path.starts_with("wal") || damage.path.starts_with("store"));
        // Nor does it need a table's filter, or the tables of a partition whose log is empty.
        let may_not_need_it = !passes && case.iter().any(|damage| damage.path.starts_with("store/tables"));
        ensure(
            backup.is_some() == passes || !spares_small_files || may_not_need_it,
            "recover and check-data disagree",
        )?;

        let Err(error) = served else {
            // `check-data` may be stricter than the node, since it also verifies table bytes that no read
            // uses.
            let is_inside_table = |damage: &Damage| {
                damage.path.starts_with("store/tables")
                    && matches!(damage.harm, Harm::Flipped(_) | Harm::Rotted(_))
            };
            ensure(
                passes || case.iter().any(is_inside_table),
                "only check-data refuses",
            )?;
            return Ok(Verdict::Intact);
        };
        ensure(!passes, &format!("check-data passes, but: {error}"))?;
        ensure(error.needs_rebuild(), &format!("no rebuild is advised: {error}"))?;
        // The error must name a damaged file. If the whole log is gone, its file names are unknown, so naming
        // the folder `wal` is enough.
        let message = error.to_string();
        let is_named = |damage: &Damage| {
            message.contains(damage.path.to_str().unwrap())
                || (damage.path.starts_with("wal") && message.contains("/wal is missing"))
        };
        ensure(
            case.iter().any(is_named),
            &format!("the file is not named: {error}"),
        )?;
        Ok(Verdict::Refused)
    }
}

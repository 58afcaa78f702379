//! Files of the log: as a damaged disk or another program has left them.

use super::node::config;
use katakv_node::driver::Driver;
use katakv_storage::store::Stores;
use katakv_storage::wal::{Wal, WalError};
use std::path::Path;

/// The input is records: partition, length in two bytes, little-endian, and content. Their checksums are right,
/// so they get as far as the protocol's recovery.
pub fn records(mut input: &[u8]) {
    let dir = super::data_dir();
    let (mut wal, _) = Wal::open(
        &dir.path().join("wal"),
        config().identity(),
        config().wal,
        |_, _, _| Ok(()),
    )
    .expect("the log is new");
    while let Some([partition, length @ ..]) = input.split_off(..3) {
        let length = usize::from(u16::from_le_bytes([length[0], length[1]])).min(input.len());
        let record = input.split_off(..length).expect("it is no longer than the rest");
        wal.append(*partition, record).expect("it fits into the log");
    }
    wal.sync().expect("the disk works");
    drop(wal);
    Stores::open(&dir.path().join("store"), config().identity()).expect("the store is new");
    let open = || Driver::open(dir.path(), config(), &mut Vec::new());
    let Ok((driver, wal)) = open() else { return };
    let status = driver.status();
    drop((driver, wal));
    let (again, _) = open().expect("what was recovered once is recovered again");
    assert_eq!(again.status(), status);
}

/// The input is the first segment of a log.
pub fn segment(input: &[u8]) {
    let dir = super::data_dir();
    std::fs::write(dir.path().join("wal-00000001.seg"), input).expect("there is room");
    if let Ok(records) = read_log(dir.path()) {
        let again = read_log(dir.path()).expect("a log that was repaired is valid");
        assert_eq!(again, records);
    }
}

/// Opens a log. Returns its records, each with its partition.
pub fn read_log(dir: &Path) -> Result<Vec<(u8, Vec<u8>)>, WalError> {
    let mut records = Vec::new();
    Wal::open(dir, config().identity(), config().wal, |_, partition, record| {
        records.push((partition, record.to_vec()));
        Ok(())
    })?;
    Ok(records)
}

//! The file `founding` in a data directory: what the node knows about the beginning of its cluster.

use super::{Driver, OpenError};
use katakv_codec as codec;
use katakv_core::{EntryId, HardState, Log, Origin};
use katakv_storage::disk::{self, directory};
use katakv_storage::wal::WalError;
use rand::Rng;
use std::io::{self, ErrorKind};
use std::path::Path;

const FILE: &str = "founding";
const COMMENT: &str =
    "# This file tells this node's cluster from another one with the same id. Do not edit or replace it.\n";

/// The origin of the node that `driver` has opened in `dir`. It is on the disk when this returns.
pub(crate) fn open(dir: &Path, driver: &Driver) -> Result<Origin, OpenError> {
    let stored = read(dir)?;
    let replicas = || driver.partitions().map(|partition| driver.node(partition));
    let origin = match &stored {
        Some(known @ Origin::Known(..)) => known.clone(),
        // An older program has run here, or has made the directory from a backup.
        _ if replicas().any(|replica| replica.log().last() != EntryId::ZERO) => Origin::unnamed(),
        Some(undecided) => undecided.clone(),
        // It was rebuilt, or added without any partition.
        None if replicas().all(|replica| !replica.membership().is_voter()) => Origin::Joining,
        None if replicas().any(|replica| replica.hard() != HardState::default()) => Origin::unnamed(),
        None => Origin::New {
            directory: katakv_platform::rng().random(),
            placement: driver.config.placement.checksum(),
        },
    };
    if stored.as_ref() != Some(&origin) {
        write(dir, &origin).map_err(WalError::io("write", &dir.join(FILE)))?;
    }
    Ok(origin)
}

fn read(dir: &Path) -> Result<Option<Origin>, OpenError> {
    let file = dir.join(FILE);
    match disk::read_text(&file).map(|text| parse(&text)) {
        Ok(Some(origin)) => Ok(Some(origin)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() != ErrorKind::InvalidData => {
            Err(WalError::io("read", &file)(error).into())
        }
        Ok(None) | Err(_) => Err(OpenError::MissingPart { part: file }),
    }
}

/// The last line has the origin and its checksum. A wrong bit would make the node a stranger in its own cluster.
fn parse(text: &str) -> Option<Origin> {
    let bytes = hex::decode(text.lines().last()?).ok()?;
    let (encoded, checksum) = bytes.split_last_chunk()?;
    (crc32c::crc32c(encoded) == u32::from_le_bytes(*checksum)).then(|| codec::decode(encoded).ok())?
}

/// Replaces the file, durably and atomically.
pub(crate) fn write(dir: &Path, origin: &Origin) -> io::Result<()> {
    let mut bytes = codec::encode(origin);
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    directory::replace_file(
        &dir.join(FILE),
        format!("{COMMENT}{}\n", hex::encode(bytes)).as_bytes(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Founding, NodeId};

    #[test]
    fn its_bytes_stay_and_damage_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        let new = |directory| Origin::New {
            directory,
            placement: 7,
        };
        let mut founding = Founding::new(NodeId(0), new(10), [NodeId(1)], false);
        founding.hear(NodeId(1), Some(new(11)), false);
        assert_eq!(read(dir.path()).unwrap(), None);
        for (origin, line) in [
            (new(10), "000a07c734ff0e"),
            (Origin::Joining, "0152d016a0"),
            (Origin::unnamed(), "020000010119b299d4"),
            (founding.origin().clone(), "0202000a010b0700004a1101a7"),
        ] {
            write(dir.path(), &origin).unwrap();
            let text = std::fs::read_to_string(dir.path().join(FILE)).unwrap();
            assert_eq!(text, format!("{COMMENT}{line}\n"));
            assert_eq!(read(dir.path()).unwrap(), Some(origin));
        }
        let text = std::fs::read_to_string(dir.path().join(FILE)).unwrap();
        std::fs::write(dir.path().join(FILE), text.replace("0a", "0b")).unwrap();
        assert!(matches!(read(dir.path()), Err(OpenError::MissingPart { .. })));
    }
}

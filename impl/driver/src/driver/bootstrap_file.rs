//! The file `founding` in a data directory: what the node knows about its cluster's bootstrap.

use super::{Driver, OpenError};
use katakv_codec as codec;
use katakv_core::{EntryId, HardState, Log};
use katakv_policy::bootstrap::{Logs, Origin, Pending, directory_id};
use katakv_storage::disk::small_file;
use katakv_storage::wal::WalError;
use rand::RngExt;
use std::io::{self, ErrorKind};
use std::path::Path;

pub(super) const FILE: &str = "founding";
const COMMENT: &str =
    "# This file tells this node's cluster from another one with the same id. Do not edit or replace it.\n";

/// Returns the bootstrap state (the `Origin`) of the node that `driver` has opened in `dir`. That state is
/// durable when this function returns.
pub(super) fn open(dir: &Path, driver: &Driver) -> Result<Origin, OpenError> {
    let stored = read(dir)?;
    let replicas = || driver.partitions().map(|partition| driver.node(partition));
    let logs = match () {
        () if replicas().any(|replica| replica.log().last() != EntryId::ZERO) => Logs::WithEntries,
        () if replicas().all(|replica| !replica.membership().is_voter()) => Logs::OfLearners,
        () if replicas().any(|replica| replica.hard() != HardState::default()) => Logs::WithEpochs,
        () => Logs::Empty,
    };
    let placement = driver.config.placement.checksum();
    let origin = Origin::at_start(stored.clone(), logs, placement, katakv_platform::rng().random());
    if stored != Some(as_stored(&origin)) {
        write(dir, &origin).map_err(WalError::io("write", &dir.join(FILE)))?;
    }
    Ok(origin)
}

/// Returns the bootstrap state for a new directory from `init`, `rebuild` or `restore`. [`Pending::new`] and
/// [`directory_id`] explain the arguments.
pub fn new_origin(basis: u32, is_rebuilt: bool, skips_epochs: bool) -> Origin {
    Origin::Pending(Pending::new(
        directory_id(katakv_platform::rng().random(), skips_epochs),
        basis,
        is_rebuilt,
    ))
}

/// Returns `origin` in the form in which the file stores it. Until the directory takes part in a bootstrap,
/// that is the form of wire version 14.
fn as_stored(origin: &Origin) -> Origin {
    let is_bound = matches!(origin, Origin::Pending(pending) if pending.is_bound());
    let former = origin.in_version_14().filter(|_| !is_bound);
    former.unwrap_or_else(|| origin.clone())
}

/// Reads the bootstrap state from the file in `dir`. Returns `None` if there is no such file.
pub fn read(dir: &Path) -> Result<Option<Origin>, OpenError> {
    let file = dir.join(FILE);
    match small_file::read(&file).map(|text| parse(&text)) {
        Ok(Some(origin)) => Ok(Some(origin)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() != ErrorKind::InvalidData => {
            Err(WalError::io("read", &file)(error).into())
        }
        Ok(None) | Err(_) => Err(OpenError::MissingPart { part: file }),
    }
}

/// Parses the file's last line, which holds the origin and its checksum. Without the checksum, one flipped
/// bit could make the node look like a member of another cluster.
fn parse(text: &str) -> Option<Origin> {
    let bytes = hex::decode(text.lines().last()?).ok()?;
    let (encoded, checksum) = bytes.split_last_chunk()?;
    (crc32c::crc32c(encoded) == u32::from_le_bytes(*checksum)).then(|| codec::decode(encoded).ok())?
}

/// Replaces the file, durably and atomically.
pub fn write(dir: &Path, origin: &Origin) -> io::Result<()> {
    let mut bytes = codec::encode(&as_stored(origin));
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    small_file::write(&dir.join(FILE), &format!("{COMMENT}{}\n", hex::encode(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::NodeId;
    use katakv_policy::bootstrap::{Bootstrap, Participant};
    use std::assert_matches;

    /// The origins of n0 after it has proposed a bootstrap, and after it has committed that.
    fn proposed_and_committed() -> [Origin; 2] {
        let mut nodes = [0, 1, 2].map(|id| {
            let participant = Participant::new(NodeId(id), [[0, 1, 2].map(NodeId)], 7, false, 99);
            Bootstrap::new(
                Origin::Pending(Pending::new(10 + u64::from(id), 7, false)),
                participant,
            )
        });
        let mut tell = |pairs: &[(u8, usize)]| {
            for (from, to) in pairs {
                let origin = nodes[usize::from(*from)].origin().clone();
                nodes[*to].hear(NodeId(*from), 0, origin);
            }
            nodes[0].origin().clone()
        };
        [
            tell(&[(1, 0), (2, 0)]),
            tell(&[(1, 2), (2, 1), (0, 1), (0, 2), (1, 0), (2, 0)]),
        ]
    }

    #[test]
    fn tokens_name_no_bootstrap_of_directories_from_0_9_0() {
        let [proposed, committed] = proposed_and_committed();
        assert_eq!(
            (proposed.name_in_tokens(), committed.name_in_tokens()),
            (None, None)
        );
    }

    #[test]
    fn its_bytes_stay_and_damage_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()).unwrap(), None);
        let [proposed, committed] = proposed_and_committed();
        let listed = parse("0202000a010b0700004a1101a7").unwrap();
        for (origin, line) in [
            (Origin::Pending(Pending::new(10, 7, false)), "000a07c734ff0e"),
            (Origin::Pending(Pending::new(10, 7, true)), "0152d016a0"),
            (Origin::unnamed(), "020000010119b299d4"),
            (listed, "0202000a010b0700004a1101a7"),
            (proposed, "030a070001630003000a010b020c005dbfe8d6"),
            (committed, "04630003000a010b020c01f7d87325"),
        ] {
            write(dir.path(), &origin).unwrap();
            let text = small_file::read(&dir.path().join(FILE)).unwrap();
            assert_eq!(text, format!("{COMMENT}{line}\n"));
            assert_eq!(read(dir.path()).unwrap(), Some(as_stored(&origin)));
        }
        // As 0.3.0 has written it, with a checksum only in the last line.
        let text = small_file::read(&dir.path().join(FILE)).unwrap();
        std::fs::write(dir.path().join(FILE), text.replace("0a", "0b")).unwrap();
        assert_matches!(read(dir.path()), Err(OpenError::MissingPart { .. }));
    }
}

//! The manifest: lines of text. The last one is the checksum of those before it.
//!
//! A *partial* backup lacks some partitions, or cannot vouch for them. Its manifest then has a line such as `missing 3` or
//! `doubtful 5` for each. That manifest has another file name, so that no script and no earlier release takes the backup for
//! complete.

use super::BackupError;
use katakv_core::{EntryId, Epoch, Index, PARTITIONS, Partition};
use katakv_storage::disk::disk;
use katakv_wire::replacement;
use katakv_wire::wire::ClusterId;
use katakv_wire::wire::greeting::Release;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::str::Lines;
use std::{fs, io};

const TITLE: &str = "katakv backup ";

/// The version of the format that this program writes. It follows the title on the manifest's first line.
pub(super) const FORMAT: u32 = 2;

/// What a backup holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The cluster that was backed up.
    pub cluster: ClusterId,
    /// Every partition, in order.
    pub partitions: Vec<PartitionManifest>,
}

/// What a backup holds of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionManifest {
    /// The partition.
    pub partition: Partition,
    /// The last entry whose changes the backup includes.
    pub last: EntryId,
    /// The number of items.
    pub items: u64,
    /// The total size of the items, in bytes.
    pub bytes: u64,
    /// The checksum of the items.
    pub items_crc: u32,
}

/// The partitions that make a backup partial.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marks {
    /// The partitions that the backup lacks. The manifest lists them as empty.
    pub missing: Vec<Partition>,
    /// The partitions that may have outdated values, or may lack writes of any level.
    pub doubtful: Vec<Partition>,
}

impl Marks {
    /// Whether the backup is complete.
    pub fn is_empty(&self) -> bool {
        self.missing.is_empty() && self.doubtful.is_empty()
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        let missing = self.missing.iter().map(|it| format!("missing {}\n", it.0));
        missing.chain(self.doubtful.iter().map(|it| format!("doubtful {}\n", it.0)))
    }

    fn parse(lines: Lines<'_>) -> Option<Marks> {
        let mut marks = Marks::default();
        for line in lines {
            match line.split_once(' ')? {
                ("missing", number) => marks.missing.push(Partition(number.parse().ok()?)),
                ("doubtful", number) => marks.doubtful.push(Partition(number.parse().ok()?)),
                _ => return None,
            }
        }
        Some(marks)
    }
}

impl PartitionManifest {
    /// Creates the manifest of a partition that has no items yet.
    pub(super) fn new(partition: Partition, last: EntryId) -> PartitionManifest {
        PartitionManifest {
            partition,
            last,
            items: 0,
            bytes: 0,
            items_crc: 0,
        }
    }

    /// Adds an item to the counts and the checksum. The result does not depend on the size of the pages.
    pub(super) fn add(&mut self, (key, row): (&[u8], &[u8])) {
        for part in [key, row] {
            self.items_crc = crc32c::crc32c_append(self.items_crc, &(part.len() as u64).to_le_bytes());
            self.items_crc = crc32c::crc32c_append(self.items_crc, part);
            self.bytes += part.len() as u64;
        }
        self.items += 1;
    }
}

/// Returns three paths: the manifest of a complete backup, the manifest of a partial one, and the file that
/// claims the directory until the manifest is stored.
pub(super) fn paths(dir: &Path) -> [PathBuf; 3] {
    ["manifest", "manifest.partial", "manifest.unfinished"].map(|name| dir.join(name))
}

/// The content of a manifest's file.
pub(super) struct ManifestFile {
    pub manifest: Manifest,
    /// The version of the file's format: 1, or [`FORMAT`].
    pub format: u32,
    pub marks: Marks,
}

impl Manifest {
    fn body(&self) -> String {
        let mut text = format!("{TITLE}{FORMAT}\ncluster {}\n", self.cluster);
        for of in &self.partitions {
            let EntryId { epoch, index } = of.last;
            let _ = writeln!(
                text,
                "partition {} epoch {} index {} items {} bytes {} crc {:08x}",
                of.partition.0, epoch.0, index.0, of.items, of.bytes, of.items_crc
            );
        }
        text
    }

    /// Returns a checksum of the initial state of a directory that is restored from this backup. `placement`
    /// is the checksum of the placement. The result always differs from the checksum of an empty directory.
    pub(super) fn initial_state_checksum(&self, placement: u32) -> u32 {
        let basis = crc32c::crc32c_append(placement, self.body().as_bytes());
        basis.wrapping_add((basis == placement).into())
    }

    /// Writes the manifest, durably and atomically.
    pub(super) fn store(&self, dir: &Path, marks: &Marks) -> Result<(), BackupError> {
        let mut body = self.body();
        body.extend(marks.lines());
        let text = format!("{body}manifest crc {:08x}\n", crc32c::crc32c(body.as_bytes()));
        let [complete, partial, _] = paths(dir);
        let file = if marks.is_empty() { complete } else { partial };
        // The names of the partitions' files must be durable first.
        let stored = disk()
            .sync(dir)
            .and_then(|()| replacement::replace(&file, &text, None));
        stored.map_err(BackupError::io("write", &file))
    }

    /// Reads the manifest of the backup in `dir`.
    ///
    /// # Errors
    /// `Io` if there is none, or if a later program wrote it. `Damaged` if it cannot be read, or if the backup is partial.
    pub fn load(dir: &Path) -> Result<Manifest, BackupError> {
        match Manifest::load_partial(dir)? {
            (manifest, marks) if marks.is_empty() => Ok(manifest),
            _ => Err(BackupError::damaged(
                dir,
                "some partitions are missing or doubtful",
            )),
        }
    }

    /// As [`Manifest::load`], but also accepts a partial backup, and returns its marks.
    pub fn load_partial(dir: &Path) -> Result<(Manifest, Marks), BackupError> {
        ManifestFile::load(dir).map(|stored| (stored.manifest, stored.marks))
    }
}

impl ManifestFile {
    pub(super) fn load(dir: &Path) -> Result<ManifestFile, BackupError> {
        let [complete, partial, _] = paths(dir);
        let file = if partial.exists() { partial } else { complete };
        let text = fs::read_to_string(&file).map_err(BackupError::io("read", &file))?;
        let damaged = |what: &str| BackupError::damaged(&file, what);
        // The last line ends with the checksum, in every format.
        let lines = text
            .trim_end_matches('\n')
            .rfind('\n')
            .map(|end| text.split_at(end + 1));
        let checked = lines.and_then(|(body, last)| {
            let crc = last.strip_prefix("manifest crc ").or(last.strip_prefix("crc "))?;
            Some((body, u32::from_str_radix(crc.trim_end_matches('\n'), 16)))
        });
        let (body, crc) = checked.ok_or_else(|| damaged("it has no checksum"))?;
        if crc != Ok(crc32c::crc32c(body.as_bytes())) {
            return Err(damaged("its checksum does not match"));
        }
        let mut lines = body.lines();
        let format = lines
            .next()
            .and_then(|title| title.strip_prefix(TITLE)?.parse().ok());
        let format = format.ok_or_else(|| damaged("it is not the manifest of a backup"))?;
        if format > FORMAT {
            let why = format!(
                "it has format version {format}, and katakv {} reads versions 1 to {FORMAT}. Use the version of the \
                 program that wrote it",
                Release::OWN
            );
            return Err(BackupError::io("read", &file)(io::Error::new(
                io::ErrorKind::Unsupported,
                why,
            )));
        }
        parse(lines, format).ok_or_else(|| damaged("one of its lines cannot be read"))
    }
}

fn parse(mut lines: Lines<'_>, format: u32) -> Option<ManifestFile> {
    let cluster = lines.next()?.strip_prefix("cluster ")?.parse().ok()?;
    let partitions = lines
        .by_ref()
        .take(PARTITIONS.into())
        .map(|line| parse_partition(line, format));
    let partitions = partitions.collect::<Option<Vec<_>>>()?;
    let is_complete = Partition::all().eq(partitions.iter().map(|of| of.partition));
    is_complete.then_some(ManifestFile {
        manifest: Manifest { cluster, partitions },
        format,
        marks: Marks::parse(lines)?,
    })
}

fn parse_partition(line: &str, format: u32) -> Option<PartitionManifest> {
    let words: Vec<&str> = line.split(' ').collect();
    #[rustfmt::skip]
    let [partition, epoch, index, items, bytes, crc] = match (format, &words[..]) {
        // Format 1 also has a checksum of the file. Ignore it, because the checksums of the blocks cover the
        // same bytes.
        (1, &["partition", p, "last", e, i, "items", n, "bytes", b, "file", _, "state", crc])
        | (FORMAT, &["partition", p, "epoch", e, "index", i, "items", n, "bytes", b, "crc", crc]) => [p, e, i, n, b, crc],
        _ => return None,
    };
    Some(PartitionManifest {
        partition: Partition(partition.parse().ok()?),
        last: EntryId::new(Epoch(epoch.parse().ok()?), Index(index.parse().ok()?)),
        items: items.parse().ok()?,
        bytes: bytes.parse().ok()?,
        items_crc: u32::from_str_radix(crc, 16).ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_manifest_is_read_as_it_was_written_and_refused_if_a_byte_has_changed() {
        let dir = tempfile::tempdir().unwrap();
        let of = |partition: Partition| PartitionManifest {
            partition,
            last: EntryId::new(Epoch(3), Index(u64::from(partition.0) * 1000)),
            items: 7,
            bytes: 1 << 40,
            items_crc: u32::from(partition.0),
        };
        let manifest = Manifest {
            cluster: ClusterId(7),
            partitions: Partition::all().map(of).collect(),
        };
        manifest.store(dir.path(), &Marks::default()).unwrap();
        assert_eq!(Manifest::load(dir.path()).unwrap(), manifest);
        let file = dir.path().join("manifest");
        let bytes = fs::read(&file).unwrap();
        for place in 0..bytes.len() - 1 {
            let mut changed = bytes.clone();
            changed[place] ^= 1;
            fs::write(&file, changed).unwrap();
            assert!(Manifest::load(dir.path()).is_err(), "byte {place}");
        }
        fs::remove_file(&file).unwrap();
        assert_matches!(Manifest::load(dir.path()), Err(BackupError::Io { .. }));
    }
}

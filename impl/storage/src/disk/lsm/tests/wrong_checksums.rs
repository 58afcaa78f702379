//! Tables with valid blocks under a wrong checksum: after short writes, and with stale sectors.

use super::super::manifest::Manifest;
use super::super::read_only::{DamagedTree, Trust};
use super::super::table_file::{TableFile, check_blocks};
use super::*;
use lsm_tree::checksum::ChecksummedWriter;
use std::io::Write as _;
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_128;

const ONE_CUT: &[usize] = &[4096];
/// More short writes than the search can find.
const MANY_CUTS: &[usize] = &[4096, 2 * 4096, 3 * 4096, 4 * 4096, 5 * 4096];
/// Times for a manifest. Its tables then look copied, or untouched whatever a test has written into them.
const COPIED: u64 = 0;
const UNTOUCHED: u64 = 4_000_000_000;

/// A disk that is briefly full whenever the file reaches one of the `cuts`.
struct ShortWrites<'a> {
    at: usize,
    cuts: &'a [usize],
}

impl io::Write for ShortWrites<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let next_cut = self.cuts.iter().find(|cut| **cut > self.at);
        let count = bytes.len().min(next_cut.map_or(usize::MAX, |cut| cut - self.at));
        self.at += count;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn new_tree() -> (TempDir, LsmTree) {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    (dir, tree)
}

fn large_row(byte: u8) -> InternalValue {
    InternalValue::from_components([0], vec![byte; 70_000], 0, ValueType::Value)
}

/// An unlisted table with one large row, under the checksum that the library computes for these `cuts`.
fn table_with(tree: &LsmTree, byte: u8, cuts: &[usize]) -> Table {
    let flushed = tree.tree.flush_to_tables([Ok(large_row(byte))].into_iter());
    let table = flushed.unwrap().unwrap().0.remove(0);
    let content = fs::read(&*table.path).unwrap();
    let mut writer = ChecksummedWriter::new(ShortWrites { at: 0, cuts });
    let ends = check_blocks(&content).unwrap().into_iter().map(|write| write.end);
    for end in ends.chain([content.len()]) {
        let at = writer.inner_mut().at;
        writer.write_all(&content[at..end]).unwrap();
    }
    with_checksum(tree, &table, writer.checksum().into_u128())
}

fn with_checksum(tree: &LsmTree, table: &Table, checksum: u128) -> Table {
    let file = TableFile {
        manifest: tree.tree.tree_config().path.join("v0"),
        id: table.id(),
        checksum,
    };
    file.open(&Arc::new(Cache::with_capacity_bytes(0)), None).unwrap()
}

/// Lists the `table` unchecked, as older releases do.
fn list(tree: &LsmTree, table: Table) -> TableFile {
    tree.register_tables(&[table]).unwrap();
    let manifest = Manifest::read(&tree.tree.tree_config().path).unwrap();
    manifest.tables().next().unwrap()
}

fn stopped_tree(cuts: &[usize]) -> (TempDir, TableFile) {
    let (dir, tree) = new_tree();
    (dir, list(&tree, table_with(&tree, 1, cuts)))
}

/// Gives the table's row another value, in a valid block.
fn make_stale(table: &Path) {
    let (_dir, tree) = new_tree();
    let former = fs::read(&*table_with(&tree, 9, &[]).path).unwrap();
    let mut file = fs::File::options().write(true).open(table).unwrap();
    file.write_all(&former[..check_blocks(&former).unwrap()[0].end])
        .unwrap();
}

fn correction_of_0_7_0(table: &TableFile) -> PathBuf {
    let actual = xxh3_128(&fs::read(table.path()).unwrap());
    table
        .dir()
        .join(format!("checksum-{:032x}-is-{actual:032x}", table.checksum))
}

/// Whether a node starts, whether `check-data` passes, and how far `recover` trusts the rows.
fn verdicts(table: &TableFile, manifest_time: u64) -> (bool, bool, Option<Trust>) {
    date_manifest(&table.manifest, manifest_time);
    let damaged = DamagedTree::open(table.dir()).unwrap();
    (
        LsmTree::open(table.dir()).is_ok(),
        files::check(table.dir(), Depth::Contents).is_ok(),
        damaged.range(&[0], &[1]).ok().map(|(_, trust)| trust),
    )
}

const ACCEPTED: (bool, bool, Option<Trust>) = (true, true, Some(Trust::Verified));
const REPORTED: (bool, bool, Option<Trust>) = (true, false, Some(Trust::Unproven));
const REFUSED: (bool, bool, Option<Trust>) = (false, false, None);

#[test]
fn a_few_short_writes_are_proven_by_repeating_them() {
    for cuts in [ONE_CUT, &[2 * 4096, 5 * 4096, 17 * 4096]] {
        let (_dir, table) = stopped_tree(cuts);
        assert_eq!(verdicts(&table, COPIED), ACCEPTED, "{cuts:?}");
    }
}

#[test]
fn neither_file_times_nor_a_correction_of_0_7_0_prove_a_table_but_both_let_the_node_start() {
    for (cuts, is_stale) in [(&[][..], true), (ONE_CUT, true), (MANY_CUTS, false)] {
        let (_dir, table) = stopped_tree(cuts);
        if is_stale {
            make_stale(&table.path());
        }
        assert_eq!(verdicts(&table, UNTOUCHED), REPORTED, "{cuts:?}");
        assert_eq!(verdicts(&table, COPIED), REFUSED, "{cuts:?}");
        fs::write(correction_of_0_7_0(&table), "").unwrap();
        assert_eq!(verdicts(&table, COPIED), REPORTED, "{cuts:?}");
    }
}

#[test]
fn a_node_starts_with_an_unproven_table_that_is_as_old_as_its_manifest() {
    let (dir, table) = stopped_tree(MANY_CUTS);
    let written = fs::metadata(table.path()).unwrap().modified().unwrap();
    fs::File::open(&table.manifest)
        .unwrap()
        .set_modified(written)
        .unwrap();
    LsmTree::open(dir.path()).unwrap();
}

#[test]
fn a_flush_lists_the_right_checksum_after_any_short_writes_and_refuses_stale_sectors() {
    let (_dir, tree) = new_tree();
    let mut written = RowDigest::default();
    written.add(&large_row(1));
    let check = |table| new_tables::check_flushed(&tree.tree, vec![table], &written);
    let listed = list(&tree, check(table_with(&tree, 1, MANY_CUTS)).unwrap().remove(0));
    assert_eq!(listed.checksum, xxh3_128(&fs::read(listed.path()).unwrap()));

    for cuts in [&[], MANY_CUTS] {
        let table = table_with(&tree, 1, cuts);
        make_stale(&table.path);
        assert_ne!(check(table).unwrap_err().kind(), InvalidData, "nothing is lost");
    }
}

#[test]
fn a_compaction_corrects_only_the_content_that_its_sources_have() {
    let (dir, tree) = new_tree();
    let merged = CompactionTables {
        sources: vec![table_with(&tree, 1, &[])],
        results: vec![table_with(&tree, 1, MANY_CUTS)],
        is_last_level: false,
    };
    let table = list(&tree, merged.results[0].clone());
    drop(tree);
    merged.check(dir.path()).unwrap();
    assert_eq!(verdicts(&table, COPIED), ACCEPTED);
    assert!(correction_of_0_7_0(&table).exists());

    make_stale(&table.path());
    assert_eq!(merged.check(dir.path()).unwrap_err().kind(), InvalidData);
    assert_eq!(verdicts(&table, COPIED), REFUSED);
}

#[test]
fn each_result_of_a_compaction_agrees_with_its_sources_despite_concurrent_flushes() {
    let (dir, tree) = new_tree();
    let mut random = StdRng::seed_from_u64(1);
    let mut flush = || {
        let first = random.random_range(0..8);
        write(
            &tree,
            (first..first + 9).map(|key| (key, random.random_bool(0.7).then(|| random.random()))),
        );
    };
    for level in [6, 5, 5, 6] {
        flush();
        let merged = tree.merge(|| {
            flush();
            tree.tree
                .compact(Arc::new(lsm_tree::compaction::PullDown(0, level)), NO_READERS)?;
            flush();
            Ok(())
        });
        let mut merged = merged.unwrap();
        assert_eq!(merged.results.len(), 1);
        merged.results[0] = with_checksum(&tree, &merged.results[0], 1);
        let before = files(dir.path()).len();
        merged.check(dir.path()).unwrap();
        assert_eq!(files(dir.path()).len(), before + 2);
    }
}

#[test]
fn the_scrub_postpones_only_the_tables_that_a_compaction_may_still_correct() {
    let (_dir, tree) = new_tree();
    let old = list(&tree, table_with(&tree, 1, ONE_CUT));
    let compaction = UncheckedTablesGuard::from_now_on(&tree.tree);
    let new = list(&tree, table_with(&tree, 2, ONE_CUT));
    assert!(!old.manifest.exists());
    assert!(files::verify(&old).unwrap().unwrap().prove().is_some());
    assert!(error::is_transient(&files::verify(&new).unwrap_err()));
    drop(compaction);
    assert!(files::verify(&new).unwrap().is_some());
}

#[test]
fn a_correction_is_deleted_at_the_first_start_without_its_table() {
    let (dir, table) = stopped_tree(ONE_CUT);
    let correction = files::verify(&table).unwrap().unwrap().prove().unwrap();
    correction.save().unwrap();
    let saved = || [correction.is_proven(), correction.is_known_to_0_7_0()].map(Result::unwrap);
    let foreign = dir.path().join("checksum-1-is-2");
    fs::write(&foreign, "").unwrap();
    LsmTree::open(dir.path()).unwrap().compact_all().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    assert_eq!(saved(), [true; 2], "the node has not accepted this manifest yet");
    tree.remove_leftovers().unwrap();
    assert_eq!(saved(), [false; 2]);
    assert!(foreign.exists());
}

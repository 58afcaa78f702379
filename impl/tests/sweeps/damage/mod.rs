//! The damage matrix: each kind of data directory with each kind of damage, on the real file system, with
//! the real LSM tree, and through the code of `serve`, `check-data` and `recover`.
//!
//! - `directories.rs` lists the directories, and `follower.rs` is the node that writes them
//! - `harm.rs` derives the damage from a listing of a directory
//! - `oracle.rs` says what must follow: a refusal that names the file, or a node that has lost nothing
//! - `scrub.rs` damages files under a running node, and `two_disks.rs` gives `recover` two damaged directories
//! - `stale.rs` damages a table so that each of its blocks stays valid
//!
//! By default the tests take a sample of the cases. With `LONG=1` they take every single damage and many more
//! pairs. `--nocapture` shows their numbers.

mod directories;
mod follower;
mod harm;
mod oracle;
mod scrub;
mod stale;
mod two_disks;

use directories::{Directory, Kind};
use harm::Damage;
use oracle::{Expected, Verdict};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

fn is_long() -> bool {
    std::env::var_os("LONG").is_some()
}

/// The results of the cases so far.
#[derive(Default)]
struct Tally {
    refused: usize,
    intact: usize,
    failures: Vec<String>,
}

impl Tally {
    fn count(&mut self, case: String, verdict: Result<Verdict, String>) {
        match verdict {
            Ok(Verdict::Refused) => self.refused += 1,
            Ok(Verdict::Intact) => self.intact += 1,
            Err(why) => self.failures.push(format!("{case}: {why}")),
        }
    }

    /// Damages a copy of the stopped `directory` for each case.
    fn try_stopped(&mut self, directory: &Directory, cases: impl IntoIterator<Item = Vec<Damage>>) {
        let expected = Expected::of(directory);
        for case in cases {
            let copy = directory.copy();
            case.iter().for_each(|damage| damage.apply(&copy.path()));
            self.count(format!("{}: {case:?}", copy.name), expected.check(&copy, &case));
        }
    }

    #[allow(clippy::print_stdout, reason = "the numbers are the result of a long run")]
    fn finish(self, name: &str) {
        let failed = self.failures.len();
        println!(
            "{name}: {} refused, {} intact, {failed} failed",
            self.refused, self.intact
        );
        assert!(self.failures.is_empty(), "{}", self.failures.join("\n"));
        assert!(self.refused > 0, "no damage has had an effect");
    }
}

fn matrix(kind: Kind) {
    let (singles, pairs) = if is_long() { (usize::MAX, 300) } else { (15, 15) };
    let mut rng = StdRng::seed_from_u64(kind as u64);
    let mut tally = Tally::default();
    for directory in directories::life_of(kind) {
        let all = harm::singles(&directory.path());
        let mut cases = harm::losses(&directory.path());
        cases.extend(
            directory
                .first_store
                .clone()
                .map(|store| vec![Damage::rollback(store)]),
        );
        cases.extend(all.sample(&mut rng, singles).map(|one| vec![one.clone()]));
        cases.extend((0..pairs).map(|_| harm::pair(&all, &mut rng)));
        tally.try_stopped(&directory, cases);
    }
    tally.finish(&format!("{kind:?}"));
}

#[test]
fn an_original_node_is_refused_or_intact() {
    matrix(Kind::Original);
}

#[test]
fn an_added_node_is_refused_or_intact() {
    matrix(Kind::Added);
}

#[test]
fn a_rebuilt_node_is_refused_or_intact() {
    matrix(Kind::Rebuilt);
}

#[test]
fn a_restored_node_is_refused_or_intact() {
    matrix(Kind::Restored);
}

/// These directories have segments of 16 MiB, so each case takes long.
#[test]
fn a_node_of_each_release_is_refused_or_intact() {
    let mut rng = StdRng::seed_from_u64(0);
    let mut tally = Tally::default();
    for directory in directories::of_releases() {
        let mut cases = harm::losses(&directory.path());
        cases.extend(harm::singles(&directory.path()).into_iter().map(|one| vec![one]));
        let count = if is_long() { usize::MAX } else { 3 };
        tally.try_stopped(&directory, cases.sample(&mut rng, count).cloned());
    }
    tally.finish("releases");
}

/// The node goes on writing, into files that it has open and that no longer have a name.
#[test]
fn a_node_whose_files_vanish_while_it_runs_is_refused_or_intact_at_its_next_start() {
    let mut tally = Tally::default();
    for kind in [Kind::Original, Kind::Added, Kind::Rebuilt, Kind::Restored] {
        let directory = directories::life_of(kind).pop().unwrap();
        let run_with = |case: &[Damage]| {
            let mut copy = directory.copy();
            let path = copy.path();
            copy.run(|node| {
                case.iter().for_each(|damage| damage.apply(&path));
                node.write(2);
            });
            copy
        };
        let expected = Expected::of(&run_with(&[]));
        for case in harm::losses(&directory.path()) {
            tally.count(
                format!("{kind:?}: {case:?}"),
                expected.check(&run_with(&case), &case),
            );
        }
    }
    tally.finish("running");
}

/// A read-only mount needs privileges. Instead, the folder's timestamp shows whether a file was renamed.
#[test]
fn check_data_leaves_a_leftover_table_alone() {
    let directory = directories::make(Kind::Original);
    let tables = directory.path().join("store/tables");
    std::fs::write(tables.join("99"), "left by a crash").unwrap();
    let folder = std::fs::File::open(tables).unwrap();
    folder.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(oracle::passes_check_data(&directory));
    assert_eq!(
        folder.metadata().unwrap().modified().unwrap(),
        std::time::UNIX_EPOCH
    );
}

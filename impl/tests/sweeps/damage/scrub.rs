//! The damage matrix under a running node: within one pass, the scrub finds what `check-data` finds.

use super::directories::{self, Directory, Kind};
use super::follower::Follower;
use super::harm::{self, Damage, Harm};
use super::oracle::passes_check_data;
use super::{Tally, Verdict, is_long};
use katakv_node::driver::scrub::State;
use katakv_storage::immutable;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// Runs one pass, and returns the damaged files. After each file, the scrub restarts and `between` runs.
pub fn pass(directory: &Directory, mut between: impl FnMut()) -> Vec<String> {
    let dir = directory.path();
    for _ in 0..1000 {
        let mut state = State::load(&dir);
        let verified = state.step(&dir, directory.config.identity(), 1).unwrap();
        state.save(&dir).unwrap();
        if verified.is_none() {
            return state.findings.into_iter().map(|finding| finding.file).collect();
        }
        between();
    }
    panic!("the pass does not end");
}

#[test]
fn the_scrub_names_each_damaged_table_and_closed_segment() {
    let mut tally = Tally::default();
    let mut directory = directories::make(Kind::Original);
    directory.run(|node| node.write(12));
    directory.run(|node| node.write(1));
    let files = immutable::list(&directory.path()).unwrap();
    let mut cases = harm::singles(&directory.path());
    // A deleted file ends the node.
    cases.retain(|case| {
        !matches!(case.harm, Harm::Deleted) && files.iter().any(|file| file.path.ends_with(&case.path))
    });
    for folder in ["wal", "store"] {
        let cases = Vec::from_iter(cases.iter().filter(|case| case.path.starts_with(folder)));
        assert!(!cases.is_empty());
        let count = if is_long() { usize::MAX } else { 25 };
        for case in cases.sample(&mut StdRng::seed_from_u64(0), count) {
            let copy = directory.copy();
            let node = Follower::start(&copy.path(), copy.config).unwrap();
            case.apply(&copy.path());
            let found = pass(&copy, || {});
            assert!(node.driver.stores().failure().is_none());
            node.stop();
            let verdict = match (passes_check_data(&copy), &found[..]) {
                (true, []) => Ok(Verdict::Intact),
                (false, [file]) if case.path.ends_with(file) => Ok(Verdict::Refused),
                (passes, _) => Err(format!("the scrub finds {found:?}; check-data passes: {passes}")),
            };
            tally.count(format!("{case:?}"), verdict);
        }
    }
    tally.finish("scrub");
}

#[test]
fn a_pass_ends_while_the_node_writes_and_a_purge_ends_a_finding() {
    let directory = directories::make(Kind::Original);
    let mut node = Follower::start(&directory.path(), directory.config).unwrap();
    node.write(12);
    let path = "wal/wal-00000001.seg";
    Damage {
        path: path.into(),
        harm: Harm::Zeroed,
    }
    .apply(&directory.path());
    assert_eq!(pass(&directory, || node.write(12)), [path]);
    node.checkpoint();
    assert!(pass(&directory, || {}).is_empty());
}

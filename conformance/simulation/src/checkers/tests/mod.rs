//! For each guarantee, answers that break it, and nearly the same ones that do not.
//!
//! A line has the guarantee, what happens first, what breaks it, and what does not. An operation begins with
//! its session.
//!
//! There are two keys: `put`, `get` and the others are about `k`, and `beside` writes the next key of its
//! partition. `elsewhere` reads another partition. A page says `after:k` if it begins there, and `until:k` if it ends there.

mod operation;

use super::{Excuses, broken_guarantees};
use crate::history::Operation;
use crate::plan::{Fault, FaultKind};
use operation::operation;
use std::time::Duration;

const CASES: &str = "
committed | 1 put a quorum e1:3 | 9 fate e1:3 truncated | 9 fate e1:3 committed
committed | 1 put a quorum e1:3 | 2 put b quorum e2:3 | 2 put b quorum e2:4
committed | 1 put a leader e1:3, 1 await e1:3 | 9 fate e1:3 truncated | 9 fate e1:3 committed
committed | | 1 put a all e1:3 | 1 put a quorum e1:3
state | 1 put a quorum e1:3, 1 put b quorum e1:4 | 2 stale a e1:3 at e1:4 | 2 stale a e1:3 at e1:3
state | 1 put a quorum e1:3 | 2 stale x e1:4 at e1:4 | 2 stale a e1:3 at e1:4
state | 1 put a quorum e1:3 | 2 stale - at e1:5 | 3 delete unknown, 2 stale - at e1:5
state | 1 ttl a e1:3, wait, wait, 2 stale - at e1:5 | 2 stale a e1:3 at e1:6 | 2 stale a e1:3 at e1:4
state | 1 put a quorum e1:3, 1 put b quorum e1:4 | 2 cas e1:3 c e1:5 | 2 cas e1:4 c e1:5
state | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page k=a@e1:3 at e1:4 | 2 page k=a@e1:3 at e1:3
linearizable | 1 put a quorum e1:3 | 2 linearizable - at e1:2 | 2 stale - at e1:2
linearizable | 1 put a quorum e1:4 | 2 put b quorum e1:3 | 2 put b quorum e1:5
session | 1 put a leader e1:3, 9 fate e1:3 truncated | 1 get - at e2:4 | 1 get LOST e1:3, 1 get - at e2:4
session | 1 get - at e1:5 | 1 get - at e1:4 | 2 get - at e1:4
session | 1 put a leader e1:3 | 2 get LOST e1:3 | 2 merge 1, 2 get LOST e1:3
session | 1 put a leader e1:3, 9 fate e1:3 truncated | 2 merge 1, 2 get - at e2:4 | 2 get - at e2:4
session | 1 put a leader e1:3, 9 fate e1:3 truncated | 1 confirm | 1 confirm e1:3
session | 1 put a leader e1:3, 9 fate e1:3 truncated, 1 put b leader e2:4 | 1 put c leader e2:5 | 1 get LOST e1:3
once | | 1 put a quorum unavailable, 2 stale a e1:3 at e1:3 | 1 put a quorum unknown, 2 stale a e1:3 at e1:3
once | 1 put a quorum e1:3 | 2 stale a e1:4 at e1:4 | 2 stale a e1:3 at e1:4
once | 1 put a quorum stepped-down e1:3 | 2 stale a e2:5 at e2:5 | 2 stale a e1:3 at e2:5
once | 1 add 2 e1:3 2, 1 add 3 unknown | 2 stale 4 e1:5 at e1:5, 2 stale 8 e1:6 at e1:6 | 2 stale 5 e1:5 at e1:5
once | 1 extend a; e1:3 2, 1 extend b; unknown | 2 stale a;a; e1:4 at e1:4 | 2 stale a;b; e1:4 at e1:4
once | 1 extend a; e1:3 2, 1 extend b; e1:4 4 | 2 stale b; e1:4 at e1:4 | 2 stale a;b; e1:4 at e1:4
quarantine | 1 put a leader e1:3, 9 fate e1:3 truncated | 0 quarantine | 0 quarantine e1:3
TTL | 1 ttl a e1:3 | 2 stale - at e1:5 | wait, 2 stale - at e1:5
TTL | 1 ttl a e1:3, wait, wait, wait | 2 linearizable a e1:3 at e1:5 | 2 stale a e1:3 at e1:5
TTL | 1 ttl a e1:3, wait, wait, wait | 2 linearizable a e1:3 at e2:5 | 2 linearizable - at e2:5
scan | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page l=b@e1:4 k=a@e1:3 at e1:4 | 2 page k=a@e1:3 l=b@e1:4 at e1:4
recovers | | 0 put a quorum unavailable | 1 put a quorum unavailable
committed | 1 put a quorum e1:3 | 1 get LOST e1:3 | 1 get a e1:3 at e1:3
state | 1 put a quorum e1:3 | 2 stale a e1:4 at e1:4 | 2 stale a e1:3 at e1:4
state | 1 put a quorum e1:3 | 2 cas e1:2 b conflict e1:4 e1:2 | 2 cas e1:2 b conflict e1:4 e1:3
state | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page l=b@e1:4 at e1:4 | 2 page after:k l=b@e1:4 at e1:4
state | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page k=a@e1:3 at e1:4 | 2 page until:k k=a@e1:3 at e1:4
state | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page until:k at e1:4 | 2 page prefix:l l=b@e1:4 at e1:4
linearizable | 1 put a quorum e1:3, 1 put b quorum e1:5 | 2 linearizable a e1:3 at e1:4 | 2 linearizable b e1:5 at e1:5
session | 1 get - at e1:5 | 1 page at e1:4 | 1 page at e1:5, 1 get - at e1:5
session | 1 get - at e2:5 | 1 get - at e1:6 | 1 get - at e2:6
session | 1 put a leader e1:3, 9 fate e1:3 truncated | 1 get - at e2:4 | 1 confirm e1:3, 1 get - at e2:4
session | 1 put a leader e1:5, 9 fate e2:4 committed | 1 get - at e2:9 | 1 get LOST e1:5, 1 get - at e2:9
session | 1 put a leader e2:3, 9 fate e1:4 committed | 1 get - at e2:9 | 1 get LOST e2:3, 1 get - at e2:9
once | | 1 add 2 e1:3 5 | 1 add 2 e1:3 2
scan | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page max:1 k=a@e1:3 l=b@e1:4 at e1:4 | 2 page max:2 k=a@e1:3 l=b@e1:4 at e1:4
scan | 1 put a quorum e1:3 | 2 page prefix:l k=a@e1:3 at e1:4 | 2 page prefix:k k=a@e1:3 at e1:4
scan | 1 put a quorum e1:3 | 2 page after:k k=a@e1:3 at e1:4 | 2 page after:k at e1:4
scan | | 2 page seen:e1:5 at e1:4 | 2 page seen:e1:5 at e1:5
scan | | 2 page next:2 at e1:4 | 2 page next:1 at e1:4
state | 1 put a quorum e1:3, 1 beside b e1:4 | 2 page after:k at e1:4 | 2 page after:k l=b@e1:4 at e1:4
session | 1 put a quorum e1:3, 2 cas e1:2 b conflict e1:5 e1:3 | 2 get a e1:3 at e1:4 | 2 get a e1:3 at e1:5
recovers | | 1 ask slowly | 1 ask slowly, 1 ask
committed | 1 put a quorum e2:3 | 2 put b quorum e1:4 | 2 put b quorum e2:4
committed | 1 put a quorum e1:3 | 9 fate e1:3 truncated | 9 fate e1:4 truncated
committed | 1 put a quorum e1:3 | 1 confirm e1:3 | 1 confirm
state | 1 put a quorum e1:3, 1 cas e1:3 c stepped-down e1:4, 9 fate e1:4 committed | 2 stale - at e1:5 | 2 stale a e1:3 at e1:5
state | 1 put a quorum e1:3 | 2 stale - at e1:5, 3 delete unknown | 3 delete unknown, 2 stale - at e1:5
state | 1 put a quorum unavailable | 2 stale x e1:4 at e1:4 | 2 stale - at e1:4
state | 1 put a quorum e1:3 | 2 stale x e1:3 at e1:4 | 2 stale a e1:3 at e1:4
state | 1 delete e1:3 | 2 stale x e1:3 at e1:4 | 2 stale - at e1:4
linearizable | 1 put a quorum e1:3 | 2 linearizable - at e1:2 | 2 linearizable a e1:3 at e1:3
linearizable | 1 linearizable - at e1:3 | 2 put b quorum e1:3 | 2 put b quorum e1:4
linearizable | | 1 put a quorum e1:5, 2 linearizable - at e1:4 | 1 put a leader e1:5, 9 fate e1:5 committed, 2 linearizable - at e1:4
session | 1 get - at e1:5 | 1 get - at e1:4 | 1 stale - at e1:4
session | 1 put a leader e1:3 | 1 get LOST e1:5 | 1 get LOST e1:3
session | 1 put a leader e1:3, 9 fate e1:3 truncated | 1 confirm e1:5 | 1 confirm e1:3
once | 1 add 2 e1:3 2, 1 add 3 unknown, 2 stale 5 e1:5 at e1:5 | 2 stale 3 e1:6 at e1:6 | 2 stale 5 e1:5 at e1:6
state | 1 put a quorum e1:3, 1 delete unknown, 2 stale - at e1:5, 1 put b quorum e1:6 | 2 stale - at e1:7 | 2 stale b e1:6 at e1:7
state | 1 put a quorum e1:3, 1 delete stepped-down e1:4, 9 fate e1:4 truncated | 2 stale - at e2:6 | 2 stale a e1:3 at e2:6
state | 1 put a quorum e1:3, 1 beside b e1:9, 3 delete unknown | 2 stale - at e1:9 | 2 stale - at e1:10
state | 1 put a quorum e1:3, 3 delete stepped-down e1:7 | 2 stale - at e1:5 | 2 stale a e1:3 at e1:5
state | 1 put a quorum e1:3, 1 delete stepped-down e1:4, 9 fate e1:4 committed, 1 put b quorum e1:5 | 2 stale - at e1:6 | 2 stale b e1:5 at e1:6
state | 1 put a quorum e1:3, 3 put b quorum unknown | 2 stale - at e1:5 | 3 ttl c unknown, 2 stale - at e1:5
state | 1 put a quorum e1:3, 3 put b quorum unknown | 2 stale x e1:5 at e1:5 | 2 cas e1:5 c e1:6
state | 1 put a quorum e1:3, 1 delete e1:4, 2 stale - at e1:5, 1 put b quorum e1:6 | 2 stale - at e1:7 | 3 delete unknown, 2 stale - at e1:7
state | 1 put a quorum e1:3, 1 delete unknown, 1 put b quorum e1:6, 1 delete unknown | 2 stale x e1:6 at e1:7 | 2 stale - at e1:7, 2 stale - at e1:5
state | 1 add 2 e1:3 2, 1 beside b e1:9, 3 add 3 unknown | 2 stale 5 e1:5 at e1:12 | 2 stale 5 e1:10 at e1:12
once | 1 extend a; e1:3 2, 1 beside b e1:9, 1 extend b; unknown | 2 stale a;b; e1:5 at e1:5 | 2 stale a;b; e1:10 at e1:10
state | 1 put a quorum e1:3, 3 delete unknown | 2 stale x e1:5 at e1:5 | 2 stale a e1:3 at e1:5
once | 1 add 2 e1:3 2, 1 beside b e1:9, 1 add 3 unknown | 2 stale 5 e1:5 at e1:5 | 2 stale 5 e1:10 at e1:10
TTL | 1 ttl a e1:3 | wait, wait, wait, 2 linearizable a e1:3 at e1:5 | wait, wait, 2 linearizable a e1:3 at e1:5
committed | 1 put a leader e1:3 | 1 await e1:3, 9 fate e1:3 truncated | 1 await e1:3 leader, 9 fate e1:3 truncated
session | 9 fate e1:2 committed, 1 put a leader e1:3, 3 delete e2:6 | 9 fate e2:3 committed, 1 get - at e2:9 | 1 get - at e2:9
once | 1 add 2 e1:3 2, 1 add 3 unknown, 2 stale 5 e1:5 at e1:5 | 2 stale 4 e1:6 at e1:6 | 2 stale 5 e1:5 at e1:6
scan | 1 put a quorum e1:3 | 2 page k=a@e1:3 k=a@e1:3 at e1:4 | 2 page k=a@e1:3 at e1:4
session | 1 get - at e1:5, 1 elsewhere e1:9 | 1 get - at e1:4 | 1 get - at e1:5
state | 3 add 3 unknown, 1 put b quorum e1:4 | 2 stale 3 e1:3 at e1:4 | 2 stale 3 e1:3 at e1:3
";
const CLOCKS: Excuses<'static> = Excuses {
    faults: &[],
    lasting: None,
    drift: Duration::from_millis(5),
    late: Duration::from_secs(1),
};

#[test]
fn each_guarantee_is_seen_broken_and_kept() {
    for case in CASES.trim().lines() {
        let [guarantee, before, wrong, right] = case.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{case}")
        };
        let wrong = broken(&[before, wrong]);
        let names = wrong.iter().filter_map(|violation| violation.lines().next());
        assert!(
            names.into_iter().any(|name| name.contains(guarantee)),
            "{case}: {wrong:#?}"
        );
        assert_eq!(broken(&[before, right]), [""; 0], "{case}");
    }
}

#[test]
fn a_silent_loss_is_reported_with_the_write_and_the_read() {
    let found = broken(&["1 put a leader e1:3, 9 fate e1:3 truncated, 1 get - at e2:4"]);
    assert!(
        found[0].contains("is lost, and the session was not told:\n  "),
        "{found:?}"
    );
}

/// A fault of a machine, from the first second to the given one.
fn fault(kind: FaultKind, machine: usize, ends: u64) -> [Fault; 1] {
    [Fault {
        number: 0,
        kind,
        begins: Duration::ZERO,
        ends: Duration::from_secs(ends),
        machine,
        other: 0,
        third: 0,
        severity: 1.0,
    }]
}

#[test]
fn beside_a_sick_node_everything_succeeds_and_no_read_is_old() {
    let faults = fault(FaultKind::HungDisk, 0, 60);
    let lasting = Some((Duration::ZERO, &faults[..]));
    for (operations, is_broken) in [
        ("1 put a quorum unavailable", true),
        ("1 put a quorum e1:3, wait, wait, wait, 2 get - at e1:2", true),
        ("1 put a quorum e1:3, wait, wait, 2 get - at e1:2", false),
    ] {
        assert_eq!(broken(&[operations]), [""; 0], "no fault stays");
        let found = broken_with(&[operations], Excuses { lasting, ..CLOCKS });
        assert_eq!(
            found.concat().contains("healthy majority"),
            is_broken,
            "{operations}"
        );
    }
}

#[test]
fn a_lost_disk_excuses_the_quarantine_of_its_own_node_until_it_is_rebuilt() {
    let operations = ["wait, wait, 1 put a leader e1:3, 9 fate e1:3 truncated, 0 quarantine"];
    for (machine, ends, is_excused) in [(1, 2, true), (1, 1, false), (2, 2, false)] {
        let faults = &fault(FaultKind::LostDisk, machine, ends);
        let found = broken_with(&operations, Excuses { faults, ..CLOCKS });
        assert_eq!(found.is_empty(), is_excused, "n{machine} until {ends}: {found:?}");
    }
}

/// What is broken when these operations happen one after the other, a second each.
fn broken(parts: &[&str]) -> Vec<String> {
    broken_with(parts, CLOCKS)
}

fn broken_with(parts: &[&str], excuses: Excuses<'_>) -> Vec<String> {
    let texts = parts
        .iter()
        .flat_map(|part| part.split(','))
        .map(str::trim)
        .filter(|text| !text.is_empty());
    let operations: Vec<Operation> = texts
        .enumerate()
        .map(|(number, text)| operation(number, text))
        .collect();
    broken_guarantees(&operations, excuses)
}

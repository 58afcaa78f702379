//! `katakv recover` may be run in any state, on any of the disks. The log that it keeps has what it says.

use katakv_core::{AckLevel, Correct, Epoch, Log, Salvage, Survivor, salvage};
use katakv_model_actors::{Cluster, State, scopes};
use katakv_model_search::graph::Graph;
use std::cell::Cell;

type Choice = fn(&[Survivor]) -> Option<Salvage>;

/// Whether a state of the scope has disks of which `choose` keeps a log without a write that it promises.
fn loses_a_write((scope, with): (&str, &str), choose: Choice) -> bool {
    let cluster = Cluster::new(scopes::chosen(scope, with).expect("it is a scope"), &Correct);
    let compared = Cell::new(0);
    let loses = |state: &State| {
        let disks = state.all().map(|replica| (replica.node().id(), replica.disk()));
        let all = Vec::from_iter(disks.map(|(id, disk)| Survivor::of(id, disk.hard(), disk.log())));
        (1..1u32 << all.len()).any(|bits| {
            let some = all.iter().enumerate().filter(|(place, _)| bits >> place & 1 == 1);
            let Some(kept) = choose(&Vec::from_iter(some.map(|(_, survivor)| *survivor))) else {
                return false;
            };
            let log = state.replica(kept.node).disk().log();
            let is_promised = |level| match kept.has_writes_at {
                Some(AckLevel::Quorum) => level != AckLevel::Leader,
                lowest => lowest == Some(level),
            };
            let promised = state.history.acks.iter().filter(|ack| is_promised(ack.level));
            let mut promised = promised.inspect(|_| compared.set(compared.get() + 1));
            promised.any(|ack| log.epoch_at(ack.at.index) != Some(ack.at.epoch))
        })
    };
    let mut is_lost = false;
    Graph::walk(&cluster, |_, _, transition| is_lost |= loses(&transition.state));
    assert!(compared.get() > 0, "{scope} acknowledges no such write");
    is_lost
}

/// A deposed leader may have a longer log than its successor.
const LONG_TAIL: (&str, &str) = (
    "crash-and-failover",
    "network=Ordered,disks=Immediate,crashes=0,writes=3,levels=[Quorum]",
);

#[test]
fn the_log_that_is_kept_has_every_write_that_it_promises() {
    for scope in [
        LONG_TAIL,
        (
            "crash-and-failover",
            "network=Ordered,writes=1,levels=[Quorum,All]",
        ),
        ("rebuild-quorum", "heartbeats=1,writes=1,levels=[Quorum,All]"),
        ("move-writes", "epochs=1,levels=[Quorum]"),
    ] {
        assert!(!loses_a_write(scope, salvage), "{scope:?}");
    }
}

#[test]
fn the_longest_log_may_lack_a_committed_write() {
    let longest: Choice = |survivors| {
        let mut survivors = survivors.to_vec();
        for survivor in &mut survivors {
            survivor.last.epoch = survivor.last.epoch.min(Epoch(1));
        }
        // Of two that are as long, it takes that of the first leader.
        survivors.reverse();
        salvage(&survivors)
    };
    assert!(loses_a_write(LONG_TAIL, longest));
}

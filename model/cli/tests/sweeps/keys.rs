//! No key of a scope is silently ignored.

use crate::bounds::{bounds, key, scope};
use crate::program::output;
use katakv_model_actors::{Scope, scopes};
use std::collections::BTreeSet;

/// A bound | other bounds beside which it takes effect | other bounds beside which it gets a warning or is
/// refused, if there are such. A dash stands for no other bounds.
const CASES: &str = "\
network=ordered             | writes=1 heartbeats=1
disks=deferred              | writes=1
start=fresh                 | -
epochs=2                    | -
heartbeats=1                | -
pre_votes=3                 | pre_vote=true epochs=2                  | epochs=2
writes=1                    | -                                       | batches=[2]
writes=1                    | CLIENT                                  | CLIENT ttl=1
writes=2                    | CLIENT batches=[2]                      | CLIENT batches=[3]
batches=[1,3]               | writes=3                                | writes=2
levels=[leader]             | writes=2                                | CLIENT
levels=[all]                | transactions=2                          | -
batches=[2]                 | writes=2                                | CLIENT
batches=[1,2]               | writes=2                                | writes=2 start=registered
deletes=true                | writes=2                                | writes=1
deletes=true                | client={writes=[all,all],reads=0}       | writes=2 increments=true
increments=true             | writes=2                                | -
transactions=1              | -                                       | CLIENT
reads=1                     | -
reads=1                     | CLIENT                                  | CLIENT network=duplicating
retries=1                   | start=registered writes=1               | start=registered
registrations=1             | start=registered                        | -
counts=true                 | start=registered writes=1               | start=registered
CLIENT                      | -                                       | start=registered
client={writes=[],reads=1}  | writes=1                                | -
handovers=1                 | CLIENT                                  | -
takes_turns=true            | CLIENT handovers=1                      | CLIENT
older_cluster=true          | start=fresh crashes=1 recall_attempts=1
sandbox=true                | no_ops=true                             | -
router=1                    | CLIENT                                  | -
ttl=1                       | writes=2                                | -
ttl=1                       | client={writes=[all,all],reads=0}       | writes=1 increments=true
ticks=1                     | -
expiries=1                  | writes=1 ttl=1 ticks=1                  | writes=1 ttl=2 ticks=1
crashes=1                   | -
stores=[kept,lost]          | crashes=1                               | -
losses=1                    | -
losses_at_once=true         | losses=2                                | -
unsteady=[1]                | losses=1 symmetry=false                 | -
unanswered=true             | crashes=1 recall_attempts=1 epochs=2    | crashes=1
unanswered=true             | crashes=1 recall_attempts=2 epochs=2    | recall_attempts=1
no_ops=true                 | -
transfers=1                 | epochs=2                                | -
sick=true                   | epochs=2 transfers=1                    | epochs=2
compactions=1               | -
moves=1                     | symmetry=false network=ordered          | -
nodes=5                     | MOVE                                    | -
leaving=[1]                 | MOVE                                    | -
moved=1                     | MOVE                                    | -
stage=last                  | MOVE                                    | -
undos=1                     | MOVE stage=joint                        | -
window=2                    | writes=2
append_entries_max=1        | writes=2 batches=[2]
append_bytes_max=1          | writes=2 batches=[2]
uncommitted_max=1           | writes=2
reads_waiting_max=1         | reads=2                                 | -
leader_acks_max=1           | writes=2 levels=[leader]                | writes=2
push_commit=true            | writes=1
pre_vote=true               | epochs=2
quorum_heartbeats=1         | heartbeats=2
transfer_heartbeats=2       | transfers=1 epochs=2 heartbeats=1       | heartbeats=1
quarantine=true             | writes=1 epochs=3
clients_max=1               | start=registered registrations=1        | -
expired_max=1               | writes=1 ttl=1 ticks=1 expiries=1       | -
recall_attempts=1           | crashes=1
recoverability=true         | -
symmetry=false              | start=fresh
drop_dead_messages=false    | writes=1 epochs=2
skip_no_op_deliveries=false | -";

/// What a user can see of a scope: the size of its graph, whether it recovers, and a path with two new entries.
fn behaviour(scope: &str, with: &str) -> Vec<String> {
    let (_, table, error) = output(&["check", scope, "--with", with, "--threads", "1"]);
    let row = table
        .lines()
        .nth(1)
        .unwrap_or_else(|| panic!("{scope}, {with}: {error}"));
    let counts = row.split("  ").filter(|cell| !cell.is_empty()).skip(1).take(2);
    let (_, path, _) = output(&["find", scope, "--with", with, "n0.last > 2"]);
    let steps = path.lines().filter(|line| line.starts_with("  "));
    counts
        .chain(row.matches("timers"))
        .chain(steps)
        .map(str::to_owned)
        .collect()
}

#[test]
fn every_key_takes_effect_or_is_named() {
    let mut untested = BTreeSet::from_iter(Scope::BASE.fields().keys().cloned());
    let mut ignored = Vec::new();
    for case in CASES.lines() {
        let cells = Vec::from_iter(case.split('|'));
        let bound = &bounds(cells[0])[0];
        untested.remove(key(bound));
        let effective = scope(cells[1]);
        if behaviour(&effective, bound) == behaviour(&effective, "") {
            ignored.push(case);
        }
        if let Some(cell) = cells.get(2) {
            let (code, _, error) = output(&["find", &scope(cell), "true", "--with", bound]);
            let is_valid = scopes::chosen(&scope(cell), bound).is_ok();
            assert_eq!(code, Some(if is_valid { 0 } else { 2 }), "{case}: {error}");
            assert!(error.contains(key(bound)), "{case}: {error}");
        }
    }
    assert!(
        ignored.is_empty() && untested.is_empty(),
        "{ignored:#?} {untested:?}"
    );
}

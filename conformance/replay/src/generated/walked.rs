//! Generates tests from long walks through the model. A walk needs no search, so no file stores these tests.

use super::{Case, Test, name};
use crate::interleaved::{Inserted, Schedule, WALKS, WORKLOADS, may_flush, walk};
use crate::real::ServerStep::{self, BrokenTransfer, Checkpoint, Log, Merge, PowerFailure, Read, Store};
use anyhow::Context;
use katakv_core::Log as _;
use katakv_model_actors::{Action, MemNode};
use katakv_model_trace::Trace;

const CHECKPOINTS: [ServerStep; 2] = [Checkpoint { worker: 0 }, Checkpoint { worker: 1 }];

/// Server steps that leave a piece of work half done, or just done.
const BACKGROUND_WORK: [(&str, &[&[ServerStep]]); 7] = [
    ("during flush", &[&[Store]]),
    ("as flush ends", &[&[Store, Store]]),
    ("during table merge", &[&[Merge, Store, Store, Store]]),
    ("during checkpoint", &[&CHECKPOINTS, &[Store]]),
    (
        "after rotation and purge",
        &[&CHECKPOINTS, &[Store, Store, Store], &CHECKPOINTS, &[Log]],
    ),
    ("with warm read cache", &[&[Read]]),
    ("after broken transfer", &[&[BrokenTransfer]]),
];

/// After the fault, the node answers reads, finishes its work, and must survive a power failure.
const STEPS_AFTER_FAULT: [&[ServerStep]; 3] = [
    &[Read, Store, Store, Store],
    &CHECKPOINTS,
    &[Log, PowerFailure { syncs_ago: 0 }, Read],
];

/// A step of the model that interrupts a node's work.
struct Fault {
    guarantee: &'static str,
    name: &'static str,
    /// Whether a step is this fault, given the step and its node's state before and after it.
    is: fn(&Action, &MemNode, &MemNode) -> bool,
}

const FAULTS: [Fault; 4] = [
    Fault {
        guarantee: "replication",
        name: "follower crashes",
        is: |action, before, _| {
            matches!(action, Action::Crash { .. }) && before.leader() != Some(before.id())
        },
    },
    Fault {
        guarantee: "failover",
        name: "leader crashes",
        is: |action, before, _| matches!(action, Action::Crash { .. }) && before.serving(),
    },
    Fault {
        guarantee: "failover",
        name: "write is rolled back",
        is: |_, before, after| before.store().in_quarantine().len() < after.store().in_quarantine().len(),
    },
    Fault {
        guarantee: "read-your-writes",
        name: "snapshot replaces the store",
        is: |_, before, after| after.log().compacted().index > before.applied().index,
    },
];

/// How many walks are searched for each fault.
const WALKS_SEARCHED: u64 = 1_000;

pub fn tests(guarantee: &str) -> Vec<Test> {
    let mut tests = Vec::new();
    let mut add = |words: &[&str], case: anyhow::Result<Case>| {
        let name = name(&[&[guarantee], words].concat());
        tests.push(Test {
            name,
            case: case.unwrap_or_else(Case::Outdated),
        });
    };
    for fault in FAULTS.iter().filter(|fault| fault.guarantee == guarantee) {
        let hit = (0..WALKS_SEARCHED).find_map(|number| fault.find_first_hit(walk(number)));
        for (during, work) in BACKGROUND_WORK {
            let hit = hit.clone().context("no walk through the model has this fault");
            let schedule = hit.and_then(|(trace, at)| interruption_schedule(work, trace, at));
            add(
                &[&format!("{} {during}", fault.name)],
                schedule.map(Case::ServerSteps),
            );
        }
    }
    for (number, (workload, _)) in (0..WALKS)
        .zip(WORKLOADS.iter().cycle())
        .filter(|_| guarantee == "replication")
    {
        add(
            &[
                &format!("{workload} survive background work"),
                &format!("walk {number}"),
            ],
            Schedule::of(walk(number)).map(Case::ServerSteps),
        );
    }
    tests
}

impl Fault {
    /// Finds the first step of `trace` at which this fault hits a node with unflushed changes. Returns the
    /// trace up to where that node has synced its log, and the index of that step.
    fn find_first_hit(&self, mut trace: Trace) -> Option<(Trace, usize)> {
        let states = trace.replay(&trace.cluster().ok()?).ok()?;
        let at = (0..trace.steps.len()).find(|at| {
            let node = trace.steps[*at].node();
            let [before, after] = [*at, at + 1].map(|taken| states[taken].replica(node));
            let has_crashed = trace.steps[..*at]
                .iter()
                .any(|step| matches!(step, Action::Crash { .. }) && step.node() == node);
            let has_changes = before.node().store().contents().data != before.flushed().contents().data;
            has_changes && !has_crashed && (self.is)(&trace.steps[*at], before.node(), after.node())
        })?;
        let node = trace.steps[at].node();
        let is_synced = |taken: &usize| states[*taken].replica(node).disk().unsynced().is_empty();
        trace.steps.truncate((at + 1..states.len()).find(is_synced)?);
        may_flush(node, &trace.steps[at..]).then_some((trace, at))
    }
}

/// Returns a schedule in which the step with index `at` interrupts `work`, which the step's node begins just
/// before. A copy of that node's disk must be able to recover at that moment.
fn interruption_schedule(work: &[&[ServerStep]], trace: Trace, at: usize) -> anyhow::Result<Schedule> {
    let node = trace.steps[at].node();
    let inserted = |after, steps: &[&[ServerStep]]| {
        steps
            .concat()
            .into_iter()
            .map(move |step| Inserted { after, node, step })
    };
    let server_steps = inserted(at, work)
        .chain(inserted(at, &[&[PowerFailure { syncs_ago: 0 }]]))
        .chain(inserted(trace.steps.len(), &STEPS_AFTER_FAULT))
        .collect();
    Ok(Schedule {
        server_steps,
        ..Schedule::of(trace)?
    })
}

//! Selects the outages that are tests. `katakv_simulation::outage` has all combinations, and runs them.

use super::{Case, Test, name};
use crate::interleaved::walk_in;
use crate::servers::ServerTrace;
use katakv_model_actors::{Action, State};
use katakv_model_trace::Trace;
use katakv_simulation::outage::{Load, Outage, Work};
use katakv_simulation::plan::FaultKind;
use katakv_simulation::replay::skip_reason_of_step;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A server's settings, with budgets for a long walk.
const SERVER_BOUNDS: &str =
    "server with network=Unordered,epochs=9,pre_votes=12,heartbeats=12,crashes=2,stores=[Kept,Lost]";

/// The scripted sessions follow a walk with one of these bounds.
const WALK_BOUNDS: [&str; 2] = [
    "writes=6,reads=2,levels=[Leader,Quorum,All],batches=[1,2]",
    "writes=0,client={writes=[Leader,Leader],reads=6}",
];

/// What an outage covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Goal {
    FaultAndWork(FaultKind, Work),
    FaultAndLoad(FaultKind, Load),
    WorkAndLoad(Work, Load),
    Fault(FaultKind),
    Work(Work),
    Load(Load),
    /// This goal and the next are for lasting outages. The goals above are for outages that end.
    LastingFaultAndWork(FaultKind, Work),
    LastingFaultAndTimeouts(FaultKind, u32),
}

fn goals(outage: &Outage) -> Vec<Goal> {
    let Outage { kind, work, load, .. } = *outage;
    let Some(timeouts) = outage.timeouts else {
        return vec![
            Goal::FaultAndWork(kind, work),
            Goal::FaultAndLoad(kind, load),
            Goal::WorkAndLoad(work, load),
            Goal::Fault(kind),
            Goal::Work(work),
            Goal::Load(load),
        ];
    };
    // These faults depend on the work. Each kind of work reads the tables, uses space and lets the followers'
    // logs differ in its own way.
    let depends_on_work = kind.fails_reads() || matches!(kind, FaultKind::FullDisk | FaultKind::OnlySends);
    let with_work = depends_on_work.then_some(Goal::LastingFaultAndWork(kind, work));
    with_work
        .into_iter()
        .chain([Goal::LastingFaultAndTimeouts(kind, timeouts)])
        .collect()
}

/// Whether the main job covers `goal`. The main job covers every fault, kind of work and load, and those
/// pairs whose two parts meet in the same code.
fn is_in_main_job(goal: Goal) -> bool {
    use FaultKind::*;
    use Work::{
        Checkpoint, Congestion, Election, Flush, Idleness, Recovery, Rotation, SnapshotInstall,
        SnapshotTransfer,
    };
    match goal {
        Goal::FaultAndWork(DiskError, work) => {
            matches!(work, Flush | Checkpoint | Rotation | Recovery | Work::Move)
        }
        Goal::FaultAndWork(AimedPowerFailure, work) => {
            matches!(work, Election | Rotation | Recovery | SnapshotInstall)
        }
        Goal::FaultAndWork(ConnectionReset, work) => matches!(work, SnapshotTransfer | Work::Move),
        Goal::FaultAndWork(LostSegment, work) => work == Rotation,
        // Soon after the start the log has only one segment.
        Goal::FaultAndWork(FlippedBit, work) => matches!(work, Flush | Rotation),
        Goal::FaultAndWork(DamagedTable, work) => work == Flush,
        Goal::FaultAndWork(kind, SnapshotTransfer) => matches!(kind, Kill | ColdBlock),
        // Failure detection has other timers in these states.
        Goal::FaultAndWork(kind, Idleness) => matches!(kind, Isolation | CutFromPeers),
        Goal::FaultAndWork(kind, Congestion) => kind == Kill,
        // This fault loses acknowledged writes, which every kind of client must report.
        Goal::FaultAndLoad(CutFromPeers, load) => !matches!(load, Load::Deletes | Load::LargeValues),
        // These faults make clients retry, and give up.
        Goal::FaultAndLoad(ConnectionReset | LostQuorum, load) => {
            matches!(load, Load::Transactions | Load::Pipelines)
        }
        Goal::FaultAndLoad(DamagedTable, load) => matches!(load, Load::Scans | Load::Transactions),
        // These clients set TTLs.
        Goal::FaultAndLoad(ClockJump | WrongClock, load) => load == Load::Transactions,
        // Only these clients demand that no operation fails.
        Goal::FaultAndLoad(kind, Load::Sessions) => {
            matches!(kind, Kill | Stop | Pause | HungDisk | CutLink | Isolation)
        }
        Goal::WorkAndLoad(Work::Rollback, load) => {
            matches!(load, Load::OnlyWrites | Load::Cookies | Load::Sessions)
        }
        Goal::WorkAndLoad(SnapshotInstall, load) => matches!(load, Load::Deletes | Load::Scans),
        Goal::FaultAndWork(..) | Goal::FaultAndLoad(..) | Goal::WorkAndLoad(..) => false,
        Goal::LastingFaultAndWork(FullDisk, work) => work == Flush,
        // The follower that times out first may lack the log to win.
        Goal::LastingFaultAndWork(OnlySends, work) => work == SnapshotTransfer,
        // On an idle node, only client requests run into the fault.
        Goal::LastingFaultAndWork(kind, work) => {
            kind == UnreadableTable && matches!(work, Idleness | SnapshotTransfer)
        }
        Goal::LastingFaultAndTimeouts(kind, 1) => matches!(
            kind,
            UnreadableTable
                | ReadErrors
                | DamagedTable
                | FullDisk
                | HungDisk
                | OnlyReceives
                | DeadConnections
        ),
        // A node must notice these faults by a timeout of its own, before an election can begin.
        Goal::LastingFaultAndTimeouts(kind, 10) => kind == HungDisk,
        Goal::LastingFaultAndTimeouts(kind, _) => matches!(kind, CrawlingSyncs | OnlySends),
        Goal::Fault(_) | Goal::Work(_) | Goal::Load(_) => true,
    }
}

/// Adds outages to `chosen` until they cover every feasible goal that `is_wanted`. Each added outage covers
/// as many open goals as possible. Ties go to the work and load that are rarest so far.
fn cover_goals(mut chosen: Vec<Outage>, is_wanted: fn(Goal) -> bool) -> Vec<Outage> {
    let mut candidates: BTreeMap<Goal, Vec<Outage>> = BTreeMap::new();
    for outage in Outage::all() {
        for goal in goals(&outage).into_iter().filter(|goal| is_wanted(*goal)) {
            candidates.entry(goal).or_default().push(outage);
        }
    }
    let mut covered = BTreeSet::from_iter(chosen.iter().flat_map(goals));
    for (goal, outages) in candidates {
        if covered.contains(&goal) {
            continue;
        }
        let best = outages.into_iter().min_by_key(|outage| {
            let open = goals(outage)
                .into_iter()
                .filter(|goal| is_wanted(*goal) && !covered.contains(goal));
            let pairs = open.filter(|goal| !matches!(goal, Goal::Work(_) | Goal::Load(_)));
            let same_work = chosen.iter().filter(|it| it.work == outage.work).count();
            let same_load = chosen.iter().filter(|it| it.load == outage.load).count();
            let is_repeated = covered.contains(&Goal::WorkAndLoad(outage.work, outage.load));
            // Prefer random clients to scripted ones: they cost less, and overlap with the work more often.
            (
                Reverse(pairs.count()),
                outage.load.follows_trace(),
                is_repeated,
                same_work + same_load,
            )
        });
        covered.extend(best.iter().flat_map(goals));
        chosen.extend(best);
    }
    chosen
}

fn main_job_outages() -> Vec<Outage> {
    cover_goals(Vec::new(), is_in_main_job)
}

/// Returns the guarantee that `outage` puts most at risk.
fn guarantee_at_risk(outage: &Outage) -> &'static str {
    match outage.work {
        _ if outage.timeouts.is_some() => "failover",
        Work::Election | Work::Congestion | Work::Idleness | Work::Move => "failover",
        Work::Rollback | Work::CatchUp | Work::SnapshotInstall => "read-your-writes",
        _ => "replication",
    }
}

fn name_of(outage: &Outage) -> String {
    name(&[
        guarantee_at_risk(outage),
        "outage",
        &outage.to_string(),
        "on servers",
    ])
}

/// Returns the test for `outage`. The outage's name decides its seed and its walk, so a test stays the same
/// when the selection changes.
fn test(outage: &Outage) -> Test {
    let seed = crc32c::crc32c(outage.to_string().as_bytes());
    let mut trace = if outage.load.follows_trace() {
        walk_server_trace(WALK_BOUNDS[seed as usize % WALK_BOUNDS.len()], seed.into())
    } else {
        ServerTrace::of(Trace::new("server", None, Vec::new()))
    };
    trace.servers.seed = seed;
    trace.servers.outage = Some(outage.to_string());
    Test {
        name: name_of(outage),
        case: Case::Servers(trace),
    }
}

fn walk_server_trace(bounds: &str, number: u64) -> ServerTrace {
    let servers_can_follow = |steps: &[Action], before: &State| {
        steps
            .split_last()
            .is_none_or(|(last, earlier)| skip_reason_of_step(earlier, before, last).is_none())
    };
    ServerTrace::of(walk_in(
        &format!("{SERVER_BOUNDS},{bounds}"),
        number,
        servers_can_follow,
    ))
}

/// The outages of `guarantee` that the main job runs.
pub(super) fn tests(guarantee: &str) -> Vec<Test> {
    main_job_outages()
        .iter()
        .filter(|it| guarantee_at_risk(it) == guarantee)
        .map(test)
        .collect()
}

/// Selects outages that cover every feasible pair, and returns the tests of those with `filter` in their
/// names.
pub fn all_pairs(filter: &str) -> Vec<Test> {
    let outages = cover_goals(main_job_outages(), |_| true);
    outages
        .iter()
        .filter(|it| name_of(it).contains(filter))
        .map(test)
        .collect()
}

/// Every feasible outage that has `filter` in its name. These tests run only if a user asks for them.
pub fn on_request(filter: &str) -> Vec<Test> {
    let outages = Outage::all();
    let wanted = outages.iter().filter(|it| name_of(it).contains(filter));
    wanted.map(test).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    #[test]
    fn the_main_job_has_every_kind_of_fault_and_all_pairs_take_few_runs() {
        let kinds = BTreeSet::from_iter(main_job_outages().iter().map(|it| it.kind));
        assert!(kinds.iter().eq(FaultKind::value_variants()), "{kinds:?}");
        let chosen = cover_goals(main_job_outages(), |_| true);
        let covered = |outages: &[Outage]| BTreeSet::from_iter(outages.iter().flat_map(goals));
        assert_eq!(covered(&chosen), covered(&Outage::all()));
        let faults_and_work = kinds.len() * Work::value_variants().len();
        assert!(chosen.len() < faults_and_work * 11 / 10, "{}", chosen.len());
    }

    #[test]
    fn an_outage_outside_the_main_job_runs_by_its_name() {
        let name = "replication::outage::clock_jump_during_flush_with_cookies::on_servers";
        let found = on_request(name).into_iter().map(|it| it.name);
        assert_eq!(Vec::from_iter(found), [name]);
    }
}

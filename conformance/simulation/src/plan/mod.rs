//! The plan of a run: how many nodes there are, and which faults come when. The seed decides all of it.
//!
//! No cluster is damaged beyond what the specification promises to survive: see `Fault::is_compatible_with`.

mod describe;
mod failovers;
mod fault;
mod lasting;
mod left_out;
mod moves;
mod seed;
mod settings;

pub use describe::describe;
pub use fault::{Fault, FaultKind};
pub use left_out::{LeftOut, Part};
pub use seed::Seed;
pub use settings::Settings;

use clap::ValueEnum;
use katakv_core::Limits;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

/// When the first fault may come. The cluster has elected its leaders by then.
const FIRST_FAULT_AFTER: Duration = Duration::from_secs(1);
/// How long a phase lasts. Each number of a seed draws the faults of one phase.
const PHASE_DURATION: Duration = Duration::from_secs(8);
/// The most faults that are drawn for one phase.
const FAULTS_MAX: usize = 10;
/// The shortest and the longest duration of a fault.
const FAULT_DURATION_MIN: Duration = Duration::from_millis(30);
const FAULT_DURATION_MAX: Duration = Duration::from_secs(4);
/// For how long a restarted node is busy with repairs and snapshots.
const NODE_RECOVERY_TIME: Duration = Duration::from_millis(500);
/// How long after the last fault the cluster has fully recovered, so that the lasting faults may begin.
const CLUSTER_RECOVERY_TIME: Duration = Duration::from_secs(6);
/// After how long a leader transfers a partition that another node should lead.
pub const BALANCE_AFTER: Duration = Duration::from_secs(2);
/// How many clients a run has. The last four are Redis clients.
const CLIENTS: u32 = 16;
/// The numbers of the web applications, which are the only clients of a `W` seed.
pub const WEB_CLIENTS: RangeInclusive<u32> = 17..=18;
const TIMER_FACTOR_MAX: u32 = 3;
/// The smallest size of a WAL segment.
pub const SEGMENT_BYTES: u64 = 16 << 10;

/// What happens in one run.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: Seed,
    pub nodes: usize,
    /// How many times longer than usual the protocol's timers are.
    pub timer_factor: u32,
    pub settings: Settings,
    pub clients: BTreeSet<u32>,
    /// The faults, in the order in which they were drawn.
    pub faults: Vec<Fault>,
    /// When all faults are over, and the clients end.
    pub ends: Duration,
    /// If the last faults are lasting ones: the time from which the earlier faults have no more effect.
    pub lasting_from: Option<Duration>,
    /// The nodes' setting of the same name.
    pub balance_after: Option<Duration>,
    /// The bounds of each replica.
    pub limits: Limits,
    /// The size of a WAL segment at the nodes that start from now on.
    pub segment_bytes: u64,
    /// In an operations run: what has happened, when, and in which phase. A fault has its phase's number.
    pub told: Vec<(Duration, usize, String)>,
}

impl Plan {
    /// The run of `seed`, without what is `left_out`.
    pub fn new(seed: &Seed, left_out: &LeftOut) -> Plan {
        let mut rng = StdRng::seed_from_u64(seed.first());
        let nodes = rng.random_range(2..=5).max(3);
        let timer_factor = rng.random_range(1..=TIMER_FACTOR_MAX);
        // The time limits of these runs' operations assume the usual timers.
        let timer_factor = if seed.is_lasting() || seed.is_web() {
            1
        } else {
            timer_factor
        };
        let balance_after = rng.random::<bool>().then_some(BALANCE_AFTER);
        let mut faults: Vec<Fault> = Vec::new();
        let mut begins = FIRST_FAULT_AFTER;
        let mut moves = moves::Moves::new(nodes);
        let (ending, staying) = seed
            .numbers()
            .split_at(seed.numbers().len() - usize::from(seed.is_lasting()));
        for number in ending {
            let mut rng = StdRng::seed_from_u64(*number);
            let mut drawn = draw(&mut rng, nodes, begins);
            // Consider the faults that need running peers first. Otherwise they would nearly always conflict
            // with an earlier one.
            drawn.sort_by_key(|fault| fault.peers_needed_span().is_none());
            drawn.extend(moves.draw(*number, begins..begins + PHASE_DURATION));
            for fault in drawn {
                if faults.iter().all(|earlier| earlier.is_compatible_with(&fault)) {
                    let number = faults.len();
                    faults.push(Fault { number, ..fault });
                }
            }
            begins += PHASE_DURATION;
        }
        let lasting_from = staying.first().map(|number| {
            let from = begins
                + if ending.is_empty() {
                    Duration::ZERO
                } else {
                    CLUSTER_RECOVERY_TIME
                };
            let mut drawn = lasting::draw(&mut StdRng::seed_from_u64(!number), nodes, from);
            drawn.extend(moves.draw(!number, from..from + lasting::PHASE_DURATION));
            faults.extend(
                (faults.len()..)
                    .zip(drawn)
                    .map(|(number, fault)| Fault { number, ..fault }),
            );
            begins = from + lasting::PHASE_DURATION;
            from
        });
        let mut clients = 1..=CLIENTS;
        if seed.is_web() {
            (faults, begins) = failovers::draw(&mut rng, nodes);
            clients = WEB_CLIENTS;
        }
        faults.retain(|fault| !left_out::has_fault(left_out, fault));
        let clients = clients.filter(|client| !left_out.contains(&Part::Client(*client)));
        let mut plan = Plan {
            told: Vec::new(),
            seed: seed.clone(),
            nodes,
            timer_factor,
            settings: Settings::of(seed),
            clients: clients.collect(),
            faults,
            ends: begins,
            lasting_from,
            balance_after,
            limits: Limits::of_server(),
            segment_bytes: SEGMENT_BYTES,
        };
        // An operations run is long, so it has one client in each application. It adds its nodes and faults
        // as it goes.
        if !seed.is_planned() {
            (plan.nodes, plan.timer_factor, plan.faults) = (0, 1, Vec::new());
            plan.clients.retain(|client| *client <= 2);
        }
        plan
    }

    /// A new cluster without faults or clients, for a caller that adds its own.
    pub fn manual(seed: u32, nodes: usize) -> Plan {
        let mut seeds = (u64::from(seed)..).map(Seed::new);
        let of_machines = seeds
            .find(|seed| !seed.has_former_bootstrap())
            .expect("most seeds bootstrap a new cluster");
        Plan {
            nodes,
            timer_factor: 1,
            faults: Vec::new(),
            ends: Duration::ZERO,
            balance_after: None,
            ..Plan::new(&of_machines, &LeftOut::new())
        }
    }

    /// Whether an operator moves a replica during the run.
    pub fn has_moves(&self) -> bool {
        self.faults.iter().any(|fault| fault.kind == FaultKind::Move)
    }

    /// The faults that end, and those that stay.
    pub fn ending_and_lasting(&self) -> (&[Fault], &[Fault]) {
        let ends = |fault: &Fault| self.lasting_from.is_none_or(|from| fault.begins < from);
        self.faults.split_at(self.faults.partition_point(ends))
    }
}

/// Draws the faults of a phase that begins at `begins`. Each phase has a few kinds only, so that one kind does
/// not always hide another.
fn draw(rng: &mut StdRng, nodes: usize, begins: Duration) -> Vec<Fault> {
    let kinds = FaultKind::value_variants().iter().copied();
    let not_drawn = [
        FaultKind::WrongClock,
        FaultKind::BlockedOutput,
        FaultKind::ColdBlock,
        FaultKind::Move,
    ];
    let kinds = kinds.filter(|kind| !not_drawn.contains(kind) && !FaultKind::ONLY_IN_OUTAGES.contains(kind));
    let kinds = kinds.filter(|kind| !FaultKind::ONLY_IN_LASTING_OUTAGES.contains(kind));
    let count = rng.random_range(1..=6);
    let mut kinds = kinds.sample(rng, count);
    // Draw this kind more often, because it has many disk calls to hit.
    kinds.extend(rng.random_ratio(1, 3).then_some(FaultKind::AimedPowerFailure));
    let mut faults = Vec::new();
    while faults.len() < FAULTS_MAX && rng.random_ratio(9, 10) {
        let kind = *kinds.choose(rng).expect("there is a kind");
        let machines = match kind.hits_only_nodes() {
            true => nodes,
            // The fault may also hit the router or the applications.
            false => nodes + 3,
        };
        // Choose three different machines.
        let mut others: Vec<usize> = (0..machines).collect();
        others.shuffle(rng);
        let from = begins + PHASE_DURATION.mul_f64(rng.random::<f64>());
        let ratio = FAULT_DURATION_MAX.as_secs_f64() / FAULT_DURATION_MIN.as_secs_f64();
        let lasts = FAULT_DURATION_MIN.mul_f64(ratio.powf(rng.random()));
        let severity = rng.random();
        // Damage that any read may meet costs its node the leadership long before a snapshot is read.
        let is_cold = kind == FaultKind::DamagedTable && severity < 0.5;
        let kind = if is_cold { FaultKind::ColdBlock } else { kind };
        let aiming = match kind {
            FaultKind::AimedPowerFailure | FaultKind::ColdBlock => 2 * fault::AIMED_RUN_TIME,
            _ => Duration::ZERO,
        };
        let fault = Fault {
            number: 0,
            kind,
            begins: from,
            ends: (from + aiming + lasts).min(begins + PHASE_DURATION),
            machine: others[0],
            other: others[1],
            third: others[2],
            severity,
        };
        // Sometimes a stop becomes a rolling restart.
        if kind == FaultKind::Stop && rng.random_ratio(1, 3) {
            let share = (begins + PHASE_DURATION - from) / nodes as u32;
            faults.extend((0..nodes).map(|machine| {
                let from = from + share * machine as u32;
                Fault {
                    machine,
                    begins: from,
                    ends: from + share / 2,
                    ..fault.clone()
                }
            }));
            continue;
        }
        faults.push(fault.clone());
        // Sometimes the node fails again while it recovers, usually soon after its restart.
        if (matches!(kind, FaultKind::Kill | FaultKind::PowerFailure) || kind.may_roll_back_disk())
            && rng.random_ratio(1, 2)
        {
            let from = fault.ends + NODE_RECOVERY_TIME.mul_f64(rng.random::<f64>().powi(3));
            let from = from.min(begins + PHASE_DURATION - FAULT_DURATION_MIN);
            let kinds = [FaultKind::Kill, FaultKind::PowerFailure];
            faults.push(Fault {
                kind: *kinds.choose(rng).expect("there are two"),
                begins: from,
                ends: from + FAULT_DURATION_MIN,
                ..fault
            });
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(seed: &Seed) -> Vec<Fault> {
        Plan::new(seed, &LeftOut::new()).faults
    }

    #[test]
    fn every_kind_of_fault_is_drawn() {
        let drawn = (1..=500).flat_map(|number| [Seed::new(number), Seed::new(number).lasting()]);
        let drawn = drawn.flat_map(|seed| faults(&seed));
        let drawn: BTreeSet<FaultKind> = drawn.map(|fault| fault.kind).collect();
        let all: BTreeSet<FaultKind> = FaultKind::value_variants().iter().copied().collect();
        let in_outages = FaultKind::ONLY_IN_OUTAGES.into_iter();
        let in_outages = in_outages.chain(FaultKind::ONLY_IN_LASTING_OUTAGES);
        assert_eq!(&all - &drawn, in_outages.collect());
    }

    #[test]
    fn faults_that_stay_leave_all_nodes_but_one_healthy() {
        for number in 1..=200 {
            let seed: Seed = format!("L{number}.7{number}").parse().unwrap();
            let plan = Plan::new(&seed, &LeftOut::new());
            let (ending, lasting) = plan.ending_and_lasting();
            assert!(
                ending
                    .iter()
                    .all(|fault| fault.ends + CLUSTER_RECOVERY_TIME <= lasting[0].begins)
            );
            let lasting = Vec::from_iter(lasting.iter().filter(|fault| fault.kind != FaultKind::Move));
            let is_of = |node, fault: &Fault| {
                fault.machine == node || (fault.kind, fault.other) == (FaultKind::CutLink, node)
            };
            assert!((0..plan.nodes).any(|node| lasting.iter().all(|fault| is_of(node, fault))));
            assert!(lasting.iter().all(|fault| fault.ends == plan.ends), "{seed}");
        }
    }

    #[test]
    fn a_continued_run_has_the_same_faults_and_then_others() {
        let seed = Seed::new(17);
        let texts = |seed: &Seed| -> Vec<String> {
            let faults = faults(seed);
            faults.iter().map(|fault| format!("{fault:?}")).collect()
        };
        let first = texts(&seed);
        let mut later = BTreeSet::new();
        for number in 1..=20 {
            let both = texts(&seed.continued(number));
            assert!(both.starts_with(&first), "{both:?}");
            later.insert(both[first.len()..].to_vec());
        }
        assert!(later.len() > 10, "{later:?}");
    }
}

//! Long paths through the model. A scope that can be exhausted has one or two writes, which leave a store little
//! to get wrong. These paths overwrite and delete keys, and let replicas fall behind until they need snapshots.

use super::schedule::realizable_prefix_len;
use katakv_core::{Correct, NodeId, Role, Timer};
use katakv_model_actors::{Action, CLIENT, Cluster, State, scopes};
use katakv_model_trace::Trace;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

const BOUNDS: &str = "epochs=9,heartbeats=20,compactions=12,crashes=4,push_commit=true,quarantine=true";

/// The workloads that the walks use in turn, each with its name and its bounds.
pub const WORKLOADS: [(&str, &str); 4] = [
    ("deletes", "start=Leading,writes=8,deletes=true,disks=Immediate"),
    (
        "transactions",
        "start=Leading,writes=5,transactions=3,deletes=true,stores=[Kept,Lost]",
    ),
    (
        "counters and expiry",
        "start=Registered,writes=8,counts=true,ttl=1,ticks=6,expiries=3,disks=Immediate,stores=[Kept,Lost]",
    ),
    ("overwrites", "start=Leading,writes=8"),
];

const STEPS: usize = 120;

/// The average number of steps after which a walk chooses again which replica is cut off.
const PHASE_STEPS: u32 = 16;

/// Returns a random walk. `number` is its seed, and chooses its workload.
pub fn walk(number: u64) -> Trace {
    let (_, workload) = WORKLOADS[number as usize % WORKLOADS.len()];
    walk_in(&format!("base with {BOUNDS},{workload}"), number, |steps, _| {
        realizable_prefix_len(steps) == steps.len()
    })
}

/// Returns a random walk through `scope`, with the seed `number`. The walk takes a step only if `allows`
/// accepts it. `allows` gets the steps including the new one, and the state before that step.
pub fn walk_in(scope: &str, number: u64, allows: fn(&[Action], &State) -> bool) -> Trace {
    let scope = scopes::by_name(scope).expect("the bounds are valid");
    let cluster = Cluster::new(scope, &Correct);
    let mut random = StdRng::seed_from_u64(number);
    let mut state = cluster.initial();
    let mut steps = Vec::new();
    let mut enabled = Vec::new();
    // At first no replica is cut off, so that a later snapshot has data to replace.
    let mut cut_off = CLIENT;
    cluster.enabled(&state, &mut enabled);
    while steps.len() < STEPS
        && let Ok(action) = enabled
            .choose_weighted(&mut random, |action| weight(action, &state, cut_off))
            .cloned()
    {
        enabled.retain(|other| *other != action);
        let transition = cluster.perform(&state, &action);
        steps.push(action);
        let Some(transition) = transition.filter(|_| allows(&steps, &state)) else {
            steps.pop();
            continue;
        };
        state = transition.state;
        enabled.clear();
        cluster.enabled(&state, &mut enabled);
        if random.random_ratio(1, PHASE_STEPS) {
            cut_off = NodeId(random.random_range(0..3));
        }
    }
    Trace::new(scope.name, None, steps)
}

/// Returns the relative probability of `action`. With equal weights, a walk would spend its crashes and
/// elections before anything is committed.
fn weight(action: &Action, state: &State, cut_off: NodeId) -> u32 {
    let mut connected = state
        .all()
        .map(|replica| replica.node())
        .filter(|node| node.id() != cut_off);
    let is_led = connected.any(|node| matches!(node.role(), Role::Leader(_)));
    match action {
        Action::Deliver { from, to, .. } if [from, to].contains(&&cut_off) => 1,
        Action::Deliver { .. } | Action::Sync { .. } => 2_000,
        Action::Timeout {
            node,
            timer: Timer::Election,
        } if *node == cut_off || is_led => 1,
        Action::Crash { node, .. } if *node == cut_off => 12,
        Action::Crash { .. } => 3,
        Action::Compact { node } if state.replica(*node).node().serving() => 200,
        Action::Compact { .. } => 10,
        Action::Write { node, .. } | Action::Idempotent { node, .. } if *node == cut_off => 20,
        Action::Write { .. } | Action::Idempotent { .. } | Action::Expire { .. } => 80,
        _ => 30,
    }
}

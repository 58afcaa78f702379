//! Checks recoverability: from every state, the replicas can recover once the faults stop.
//!
//! A state is *recovered* if a serving leader has every write that was acknowledged at quorum, the other two
//! replicas follow it and have applied its whole log, and all three are voters. No move is in progress, and a
//! fourth node has no data. Every state of a scope must lead to such a state by *fair* steps alone:
//! deliveries, syncs and timeouts, but no crashes or client requests.
//!
//! The search records the scope's graph, every state and every edge, and walks it backwards from the
//! recovered states. (Stateright's `eventually` misses cycles and paths that join, and its visitors see
//! states, not edges.)
//!
//! A scope's budgets run out: in its last epoch, no timer fires any more. So a *drained* state, which has
//! nothing to deliver or sync, is *repaired* beyond the budgets. Timers fire one at a time, and after each
//! one everything is delivered and synced. The state is recoverable if at most [`TIMERS_MAX`] timers, of any
//! replicas, are enough. Every other state leads to drained states by deliveries and syncs, which have no
//! budget. Each drained state is a state of the scope and is checked itself. So the search also finds a
//! cluster that gets stuck in only one of several orders.
//!
//! A random walk has no graph. So its state is drained, and then timers fire in random orders.
//!
//! `repair.rs` repairs a state. `drains.rs` is a shortcut that saves this second search where no state is
//! stuck.

mod drains;
mod repair;

pub(crate) use drains::DrainRecorder;

use crate::shortest;
use katakv_core::Log;
use katakv_model_actors::words::standing;
use katakv_model_actors::{Action, Cluster, MemNode, NetworkKind, State};
use katakv_model_process::text::joined;
use katakv_model_trace::Trace;
use repair::{Repair, drained};
use std::ops::ControlFlow;

/// How many timers may fire until the replicas have recovered.
pub const TIMERS_MAX: usize = 6;

/// The name of this check among the properties that catch mutants.
pub const NAME: &str = katakv_model_mutants::STUCK;

/// From which states of a scope the replicas can recover.
pub struct Recoverability {
    /// Unique states.
    pub states: usize,
    /// How many states do not lead to a recovered state.
    pub stuck: usize,
    /// The most timers that any state needs to recover.
    pub timers: usize,
    /// The shortest path to a stuck state.
    pub nearest: Option<Trace>,
}

/// Checks every state of the cluster's scope. `visit` gets the number of unique states so far and may end the
/// search, which then returns `None`. `mutant` is the name of the rules, for the trace.
pub fn analyze(
    cluster: &Cluster,
    mutant: Option<&str>,
    mut visit: impl FnMut(usize) -> ControlFlow<()>,
) -> Option<Recoverability> {
    let mut repair = Repair::new(cluster);
    let mut timers = 0;
    // Whether each state recovers, and the fair steps between states. Both use the states' indexes in
    // breadth-first order.
    let mut recovers = Vec::new();
    let mut steps = Vec::new();
    let reached = shortest::breadth_first(cluster, |met| {
        if met.is_new {
            visit(met.place + 1)?;
            let needed = repair.timers_needed(met.state);
            recovers.push(needed.is_some() || has_excluded_fair_step(cluster, met.state));
            timers = timers.max(needed.unwrap_or(0));
        }
        if let Some((from, step)) = &met.step
            && is_fair(step.action)
        {
            steps.push((*from as u32, met.place as u32));
        }
        ControlFlow::Continue(())
    });
    reached.exhaustive?;
    // A state recovers if a step leads to a state that recovers. Most steps lead to a higher index, so few
    // rounds are needed.
    let mut changed = true;
    while std::mem::take(&mut changed) {
        for (from, to) in steps.iter().rev() {
            if recovers[*to as usize] && !recovers[*from as usize] {
                recovers[*from as usize] = true;
                changed = true;
            }
        }
    }
    let nearest = recovers.iter().position(|recovers| !recovers);
    Some(Recoverability {
        states: recovers.len(),
        stuck: recovers.iter().filter(|recovers| !**recovers).count(),
        timers,
        nearest: nearest.map(|place| Trace::new(cluster.scope.name, mutant, reached.path(place))),
    })
}

fn is_fair(action: &Action) -> bool {
    matches!(
        action,
        Action::Deliver { .. } | Action::Sync { .. } | Action::Timeout { .. }
    )
}

/// Whether a user's constraint hides a fair step of `state`. That step might lead to a recovery, so such a
/// state must not be reported as stuck.
fn has_excluded_fair_step(cluster: &Cluster, state: &State) -> bool {
    if cluster.watchers.is_empty() {
        return false;
    }
    let mut actions = Vec::new();
    cluster.enabled(state, &mut actions);
    let mut fair = actions.iter().filter(|action| is_fair(action));
    fair.any(|action| cluster.follow(state, action).is_none() && cluster.perform(state, action).is_some())
}

/// Like [`without_repair`], but returns `None` unless the scope asks for recoverability. It checks single
/// states of a scope that is too large for [`analyze`].
pub(crate) fn steps_until_stuck(cluster: &Cluster, state: &State) -> Option<Vec<Action>> {
    cluster.scope.recoverability.then_some(())?;
    without_repair(cluster, state)
}

/// Drains `state`, and tries to repair it by firing timers in random orders. If that fails, returns the
/// deliveries and syncs that have drained it. Works in any scope.
pub fn without_repair(cluster: &Cluster, state: &State) -> Option<Vec<Action>> {
    let (steps, state) = match state.network().kind() {
        NetworkKind::Duplicating => (Vec::new(), state.clone()),
        _ => drained(cluster, state.clone()),
    };
    (!Repair::new(cluster).recovers_with_random_timers(&state)).then_some(steps)
}

/// Describes the state of each replica after one attempt to recover from `state`.
pub fn attempt_text(cluster: &Cluster, state: &State) -> Option<String> {
    let end = Repair::new(cluster).fire_each_timer(state)?;
    let nodes = end
        .all()
        .map(|replica| replica.node())
        .filter(|node| !node.is_empty_learner());
    let text = |node: &MemNode| {
        let moving = node
            .members()
            .moving
            .map(|_| format!(" and the members “{}”", node.members()));
        let id = node.id();
        let last = node.log().last();
        format!(
            "{id} {}, with a log up to {last}{}",
            standing(node),
            moving.unwrap_or_default()
        )
    };
    Some(format!(
        "To recover, all members must be voters that have applied the log of one leader, and no move may be \
         unfinished.\n\
         One attempt ends like this: {}.",
        joined(nodes.map(text), "; ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Correct, MembershipChange, NodeId};
    use katakv_model_actors::{ControlInput, Loss, scopes};
    use std::path::Path;

    #[test]
    fn a_joining_replica_that_gets_a_long_log_entry_by_entry_is_not_stuck() {
        let bounds = "start=Leading,disks=Immediate,symmetry=false,nodes=6,moves=4,moved=3,append_entries_max=1,window=4";
        let scope = scopes::chosen("base with recoverability=true", bounds).unwrap();
        let (cluster, node) = (Cluster::new(scope, &Correct), NodeId(4));
        let input = ControlInput::ChangeMembers(MembershipChange::Move {
            from: NodeId(5),
            to: NodeId(0),
        });
        let asked = cluster.perform(&cluster.initial(), &Action::Ask { node, input });
        assert_eq!(steps_until_stuck(&cluster, &asked.unwrap().state), None);
    }

    /// The bootstrap member's peers have left the group too, and know nothing of the partition.
    #[test]
    fn a_new_bootstrap_member_learns_from_the_layout_that_its_partition_has_moved() {
        let scope = scopes::find("moved-away with recoverability=true").unwrap();
        let cluster = Cluster::new(scope, &Correct);
        let lose = |state, (node, loss)| {
            let node = NodeId(node);
            cluster
                .perform(&state, &Action::Lose { node, loss })
                .unwrap()
                .state
        };
        let losses = [(0, Loss::Disk), (1, Loss::Disk), (2, Loss::ALL_RECORDS)];
        let state = losses.into_iter().fold(cluster.initial(), lose);
        assert_eq!(steps_until_stuck(&cluster, &state), None);
    }

    #[test]
    fn two_learners_of_three_are_stuck_and_a_leader_that_has_left_is_not() {
        let traces = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces");
        for (name, is_stuck) in [
            ("mutants/founder-is-doubted", true),
            ("saved/leader-that-has-left", false),
        ] {
            let trace = &Trace::read(&traces.join(name).with_extension("trace")).unwrap()[0];
            let cluster = trace.cluster().unwrap();
            let states = trace.replay(&cluster).unwrap();
            let last = states.last().unwrap();
            assert_eq!(steps_until_stuck(&cluster, last).is_some(), is_stuck, "{name}");
        }
    }
}

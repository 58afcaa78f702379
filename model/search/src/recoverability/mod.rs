//! Recoverability: from every state, the replicas can recover as soon as machines, disks and the network let
//! them.
//!
//! A state is *recovered* if a leader serves that has every write acknowledged at quorum, the other two
//! follow it and have applied all that it has, and all three are voters. No move is in progress, and a fourth node
//! has no data. Every state of a scope must lead to
//! such a state by *fair* steps alone: deliveries, syncs and timeouts; no crash, no client.
//!
//! The search records the scope's graph, every state and every edge, and walks it backwards from the
//! recovered states. (Stateright's `eventually` misses cycles and paths that join, and its visitors see
//! states, not edges.)
//!
//! A scope's budgets end: in its last epoch no timer fires any more. So a state with no message in flight and
//! nothing to sync is *repaired* beyond the budgets. Timers fire, one at a time, and after each everything is
//! delivered and synced. The state is recoverable if at most [`TIMERS_MAX`] timers are enough, of any
//! replicas. Every other state leads to such states by deliveries and syncs, which have no budget. Each of
//! those is a state of the scope and is checked itself, so the search finds what gets stuck in only one of
//! several orders.
//!
//! `repair.rs` repairs a state. `drains.rs` is a shortcut that saves this second search where no state is stuck.

mod drains;
mod repair;

pub(crate) use drains::Drains;

use crate::shortest;
use katakv_model_lib::{Action, System, Trace};
use repair::Repair;
use std::ops::ControlFlow;

/// How many timers may fire until the replicas have recovered.
pub const TIMERS_MAX: usize = 6;

/// Its name among the properties that catch mutants.
pub const NAME: &str = katakv_model_lib::mutants::STUCK;

/// From which states of a scope the replicas can recover.
pub struct Recoverability {
    /// Unique states.
    pub states: usize,
    /// How many of them do not lead to a recovered state.
    pub stuck: usize,
    /// How many timers are needed at most.
    pub timers: usize,
    /// The shortest path to a stuck state.
    pub nearest: Option<Trace>,
}

/// Checks every state of the system's scope. `visit` gets the number of unique states so far and may end the
/// search, which then returns `None`. `mutant` is the name of the rules, for the trace.
pub fn analyze(
    system: &System,
    mutant: Option<&str>,
    mut visit: impl FnMut(usize) -> ControlFlow<()>,
) -> Option<Recoverability> {
    let mut repair = Repair::new(system);
    let mut timers = 0;
    // By place in the order of the search: whether a state recovers, and the fair steps between states.
    let (mut recovers, mut steps) = (Vec::new(), Vec::new());
    let reached = shortest::breadth_first(system, |met| {
        if met.is_new {
            visit(met.place + 1)?;
            let needed = repair.timers_needed(met.state);
            recovers.push(needed.is_some());
            timers = timers.max(needed.unwrap_or(0));
        }
        if let Some((from, step)) = &met.step
            && let Action::Deliver { .. } | Action::Sync { .. } | Action::Timeout { .. } = step.action
        {
            steps.push((*from as u32, met.place as u32));
        }
        ControlFlow::Continue(())
    });
    reached.exhausted.then_some(())?;
    // A state recovers if a step leads to one that does. Most steps lead to a later place, so few rounds are
    // enough.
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
        nearest: nearest.map(|place| Trace::new(system.scope.name, mutant, reached.path(place))),
    })
}

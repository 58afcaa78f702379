//! Which faults may come next. [`survives`] of the core says what may overlap; this says how long each lasts in the model.

use crate::properties::{is_member, lacks_promise};
use crate::system::System;
use crate::system::action::Action;
use crate::world::losses::Loss;
use crate::world::replica::Replica;
use crate::world::state::State;
use katakv_core::{Epoch, Mishap, NodeId, Timer, survives};

impl System {
    /// Whether `action` is within the assumptions about faults in `state`, and befalls a replica that the scope lets it befall.
    #[doc(hidden)]
    pub fn assumes(&self, state: &State, action: &Action) -> bool {
        let (node, unsteady) = (action.node(), self.scope.unsteady);
        let is_fault = match action {
            Action::Timeout { timer, .. } => {
                *timer == Timer::Election && state.replica(node).node().epoch() > Epoch::ZERO
            }
            action => matches!(action, Action::Crash { .. } | Action::Lose { .. }),
        };
        if is_fault && !unsteady.is_empty() && !unsteady.contains(&node.0) {
            return false;
        }
        if self.scope.losses.0 == 0 || self.scope.losses_at_once {
            return true;
        }
        let goes_with = |node: NodeId, next: Mishap| {
            let mut lasting = state
                .all()
                .filter_map(|replica| Some((replica.node().id(), mishap(state, replica)?)));
            lasting.all(|lasting| survives(lasting, (node, next)))
        };
        match *action {
            Action::Crash { node, .. } => goes_with(node, Mishap::Restart),
            Action::Lose { node, loss } => match loss {
                Loss::Disk | Loss::Record | Loss::ALL_RECORDS => goes_with(node, Mishap::LostDisk),
                Loss::Latest(records) => {
                    goes_with(node, Mishap::OldDisk) && had_its_peers(state, node, records)
                }
            },
            Action::Timeout {
                node,
                timer: Timer::Election,
            } => {
                let replica = state.replica(node).node();
                // Only a founder's new replica gets timeouts. `model/check/tests/founding.rs` checks who is one.
                let is_held_back = replica.is_new() && state.ledger.has_lost_disk(node);
                let mut silent = replica.unanswered().filter(|_| replica.is_recalling());
                !is_held_back && silent.all(|peer| goes_with(peer, Mishap::Silence))
            }
            _ => true,
        }
    }
}

/// What a replica still suffers from.
fn mishap(state: &State, replica: &Replica) -> Option<Mishap> {
    let (node, id) = (replica.node(), replica.node().id());
    let is_voter = node.membership().is_voter();
    if state.ledger.has_gone_back(id) && is_voter {
        let is_old = !node.is_new() && lacks_promise(state, id, node.hard(), node.log());
        return (is_old.then_some(Mishap::OldDisk)).or(node.is_recalling().then_some(Mishap::LostDisk));
    }
    let has_lost = state.ledger.is_rebuilding(id) || state.ledger.has_gone_back(id);
    (has_lost && is_member(state, id)).then_some(Mishap::LostDisk)
}

/// Whether the peers of `node` have kept running since it wrote its last `records`, as far as that matters: none has ever
/// crashed, or one remembers something of these.
fn had_its_peers(state: &State, node: NodeId, records: u8) -> bool {
    let mut crashed = state.all().filter(|peer| peer.has_crashed());
    crashed.all(|peer| survives((node, Mishap::OldDisk), (peer.node().id(), Mishap::Restart)))
        || state.replica(node).disk().before(records).is_some_and(|earlier| {
            let (hard, log) = earlier.state();
            lacks_promise(state, node, hard, log)
        })
}

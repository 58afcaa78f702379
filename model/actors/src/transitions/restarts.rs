//! What becomes of the messages in flight when a node restarts, and when it asks its peers what it had promised.
//!
//! A restart removes no message that the node has sent. The core's [`Incarnations`] decides which messages a replica may still
//! get, as it does in the server. A refused message stays refused, so the model drops it at once.

use crate::system::System;
use crate::system::action::Action;
use crate::world::late::Late;
use crate::world::network::{Envelope, Msg, Network, NetworkKind};
use katakv_core::{Message, NodeId};
use katakv_policy::incarnation::Incarnations;
use std::sync::Arc;

impl System {
    /// The network after `action`, which has `taken` the message at that place and has sent `sent`.
    /// `None` if the action has nothing to do with earlier starts.
    pub(crate) fn network_across_starts(
        &self,
        before: &Network,
        action: &Action,
        taken: Option<usize>,
        sent: &[Arc<Envelope>],
    ) -> Option<Network> {
        match action {
            Action::Crash { node, .. } | Action::Lose { node, .. } => {
                Some(self.restarted(before, *node, sent))
            }
            Action::Deliver {
                msg: Msg::Peer(message),
                ..
            } if message.is_question() && before.has_late() => {
                Some(self.asked(before, taken?, message, sent))
            }
            _ => None,
        }
    }

    fn restarted(&self, before: &Network, node: NodeId, sent: &[Arc<Envelope>]) -> Network {
        let mut network = before.clone();
        if network.kind() == NetworkKind::Ordered {
            // The connections to the node break. The next ones cannot deliver what was on them.
            network.drop_where(|envelope| envelope.to == node);
        }
        // Without questions, the rules admit everything, so the start of a message does not matter.
        if self.scope.limits.recall_attempts > 0 {
            network.delay(|envelope| {
                let mut late = envelope.late;
                // Clients know nothing of starts.
                if !matches!(envelope.msg, Msg::Peer(_)) {
                    return late;
                }
                late.restarts = late.restarts.saturating_add((envelope.from == node).into());
                late.is_for_earlier_start |= envelope.to == node && envelope.is_answer();
                late
            });
            self.drop_refused(&mut network, node, &Incarnations::new(Late::PRESENT));
        }
        for envelope in sent {
            network.send(Arc::clone(envelope));
        }
        network
    }

    /// The `question` at `place` is delivered. The answer is for the start that has asked.
    fn asked(&self, before: &Network, place: usize, question: &Message, sent: &[Arc<Envelope>]) -> Network {
        let Envelope { from, to, late, .. } = *before.at(place);
        let mut receiver = Incarnations::new(Late::PRESENT);
        receiver.deliver(from, late.envelope(), question);
        let mut network = before.clone();
        network.take(place);
        self.drop_refused(&mut network, to, &receiver);
        let is_from_earlier_start = receiver.addressee(from) != Some(Late::PRESENT);
        for envelope in sent {
            network.send(envelope.delayed(Late {
                restarts: 0,
                is_for_earlier_start: is_from_earlier_start && envelope.is_answer(),
            }));
        }
        self.drop_refused(&mut network, from, &Incarnations::new(Late::PRESENT));
        network
    }

    /// Drops the messages to `node` that its `incarnations` refuse.
    fn drop_refused(&self, network: &mut Network, node: NodeId, incarnations: &Incarnations) {
        if self.has_former_nodes {
            return;
        }
        network.drop_where(|envelope| match &envelope.msg {
            Msg::Peer(message) if envelope.to == node => !incarnations.admits(
                self.rules.rules(),
                envelope.from,
                envelope.late.envelope(),
                message,
            ),
            _ => false,
        });
    }
}

impl Envelope {
    /// Whether a peer says in it what it remembers of the receiver.
    pub(super) fn is_answer(&self) -> bool {
        matches!(&self.msg, Msg::Peer(message) if message.is_answer())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scopes;
    use katakv_core::Sound;
    use std::collections::HashSet;

    /// The places of all messages that `action` could mean.
    fn equal_messages(network: &Network, action: &Action) -> Vec<Option<usize>> {
        let Action::Deliver { from, to, msg } = action else {
            return vec![None];
        };
        let is_meant = |place: &usize| {
            let envelope = network.at(*place);
            network.is_first(*place) && (envelope.from, envelope.to, &envelope.msg) == (*from, *to, msg)
        };
        (0..network.envelopes().len())
            .filter(is_meant)
            .map(Some)
            .collect()
    }

    /// How often there was a choice, and what properties can read in all states, if a delivery may take any of `places`.
    fn search(system: &System, places: fn(&Network, &Action) -> Vec<Option<usize>>) -> (usize, HashSet<u64>) {
        let mut choices = 0;
        let mut open = vec![system.initial()];
        let mut seen = HashSet::from([open[0].digest()]);
        let mut visible = HashSet::new();
        while let Some(state) = open.pop() {
            visible.insert(state.property_digest());
            let mut actions = Vec::new();
            system.enabled(&state, &mut actions);
            for action in &actions {
                let places = places(&state.network, action).into_iter();
                choices += usize::from(places.len() > 1);
                let transitions = places.filter_map(|taken| system.perform_taking(&state, action, taken));
                let states = transitions.map(|transition| transition.state);
                open.extend(states.filter(|state| seen.insert(state.digest())));
            }
        }
        (choices, visible)
    }

    #[test]
    fn delivering_one_of_equal_messages_hides_nothing_from_the_properties() {
        for network in ["Unordered", "Ordered"] {
            let scope = scopes::by_name(&format!("restored-late with network={network}")).unwrap();
            let system = System::new(scope, &Sound);
            let (_, reduced) = search(&system, |network, action| vec![action.place_in(network)]);
            let (choices, whole) = search(&system, equal_messages);
            assert!(choices > 100, "{network}: {choices}");
            assert!(
                reduced == whole,
                "{network}: properties see {} of {}",
                reduced.len(),
                whole.len()
            );
        }
    }
}

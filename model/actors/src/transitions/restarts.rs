//! What becomes of the messages in flight when a node restarts, and when it asks its peers in a rollback
//! check.
//!
//! A restart removes no message that the node has sent. [`Incarnations`] decides which messages a replica may
//! still get, as it does in the server. A refused message stays refused, so the model drops it at once.

use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::world::late::Late;
use crate::world::network::{Envelope, InFlight, Msg, Network, NetworkKind};
use katakv_core::{Message, NodeId};
use katakv_policy::incarnation::Incarnations;
use std::sync::Arc;

impl Cluster {
    /// The network after `action`, which has `taken` one message and has sent `sent`.
    /// `None` if the action has nothing to do with earlier starts.
    pub(crate) fn network_across_starts(
        &self,
        before: Network<'_>,
        action: &Action,
        taken: Option<&Arc<Envelope>>,
        sent: &[Arc<Envelope>],
    ) -> Option<InFlight> {
        let envelopes = match action {
            Action::Crash { node, .. } | Action::Lose { node, .. } => self.restarted(before, *node, sent),
            Action::Deliver {
                msg: Msg::Peer(message),
                ..
            } if message.is_question() && before.has(|it| it.late != Late::default()) => {
                self.in_flight_after_question(before, taken?, message, sent)
            }
            _ => return None,
        };
        Some(Network::of(before.kind(), envelopes))
    }

    fn restarted(&self, before: Network<'_>, node: NodeId, sent: &[Arc<Envelope>]) -> Vec<Arc<Envelope>> {
        let mut envelopes = Vec::from_iter(before.sorted().into_iter().cloned());
        if before.kind() == NetworkKind::Ordered {
            // The connections to the node break, and new connections do not deliver the messages of the old
            // ones.
            envelopes.retain(|envelope| envelope.to != node);
        }
        // Without the rollback check the rules accept every message, so it does not matter which start has
        // sent one.
        if self.scope.limits.recall_attempts > 0 {
            // Mark only messages between replicas, because clients know nothing of incarnations.
            for envelope in envelopes.iter_mut().filter(|it| matches!(it.msg, Msg::Peer(_))) {
                let mut late = envelope.late;
                late.restarts = late.restarts.saturating_add((envelope.from == node).into());
                late.is_for_earlier_start |= envelope.to == node && envelope.is_answer();
                if late != envelope.late {
                    *envelope = envelope.marked_late(late);
                }
            }
            self.drop_refused(
                &mut envelopes,
                node,
                &Incarnations::new(Late::CURRENT_INCARNATION),
            );
        }
        envelopes.extend_from_slice(sent);
        envelopes
    }

    /// The messages in flight after the rollback check's `question` in `taken` is delivered. The answer is
    /// addressed to the start of the node that has asked.
    fn in_flight_after_question(
        &self,
        before: Network<'_>,
        taken: &Arc<Envelope>,
        question: &Message,
        sent: &[Arc<Envelope>],
    ) -> Vec<Arc<Envelope>> {
        let Envelope { from, to, late, .. } = **taken;
        let mut receiver = Incarnations::new(Late::CURRENT_INCARNATION);
        receiver.deliver(from, late.envelope(), question);
        let mut envelopes = Vec::from_iter(before.sorted().into_iter().cloned());
        if before.kind() != NetworkKind::Duplicating {
            let place = envelopes.iter().position(|envelope| envelope == taken);
            envelopes.remove(place.expect("it was in flight"));
        }
        self.drop_refused(&mut envelopes, to, &receiver);
        let is_from_earlier_start = receiver.addressee(from) != Some(Late::CURRENT_INCARNATION);
        envelopes.extend(sent.iter().map(|envelope| {
            envelope.marked_late(Late {
                restarts: 0,
                is_for_earlier_start: is_from_earlier_start && envelope.is_answer(),
            })
        }));
        self.drop_refused(
            &mut envelopes,
            from,
            &Incarnations::new(Late::CURRENT_INCARNATION),
        );
        envelopes
    }

    /// Drops the messages to `node` that its `incarnations` refuse.
    fn drop_refused(&self, envelopes: &mut Vec<Arc<Envelope>>, node: NodeId, incarnations: &Incarnations) {
        if self.release.has_former_nodes {
            return;
        }
        envelopes.retain(|envelope| match &envelope.msg {
            Msg::Peer(message) if envelope.to == node => incarnations.admits(
                self.rules.rules(),
                envelope.from,
                envelope.late.envelope(),
                message,
            ),
            _ => true,
        });
    }
}

impl Envelope {
    /// Whether the message answers the receiver's rollback check.
    pub(super) fn is_answer(&self) -> bool {
        matches!(&self.msg, Msg::Peer(message) if message.is_answer())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{State, scopes};
    use katakv_core::Correct;
    use std::collections::HashSet;

    /// What a delivery may take. Any other action takes `None`.
    type Takes = for<'a> fn(&'a State, &Action) -> Vec<Option<&'a Arc<Envelope>>>;

    fn any_equal_message<'a>(state: &'a State, action: &Action) -> Vec<Option<&'a Arc<Envelope>>> {
        let Action::Deliver { from, to, msg } = action else {
            return vec![None];
        };
        let offered = state.actors.network.iter_deliverable().map(|it| it.msg);
        offered
            .filter(|it| (it.from, it.to, &it.msg) == (*from, *to, msg))
            .map(Some)
            .collect()
    }

    fn one_message<'a>(state: &'a State, action: &Action) -> Vec<Option<&'a Arc<Envelope>>> {
        match action {
            Action::Deliver { from, to, msg } => vec![state.network().find(*from, *to, msg)],
            _ => vec![None],
        }
    }

    /// How often there was a choice, and what properties can read in all states.
    fn search(cluster: &Cluster, takes: Takes) -> (usize, HashSet<u64>) {
        let mut choices = 0;
        let mut open = vec![cluster.initial()];
        let mut seen = HashSet::from([open[0].digest()]);
        let mut visible = HashSet::new();
        while let Some(state) = open.pop() {
            visible.insert(state.property_digest());
            let mut actions = Vec::new();
            cluster.enabled(&state, &mut actions);
            for action in &actions {
                let messages = takes(&state, action).into_iter();
                choices += usize::from(messages.len() > 1);
                let transitions =
                    messages.filter_map(|taken| cluster.perform_with_envelope(&state, action, taken));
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
            let cluster = Cluster::new(scope, &Correct);
            let (_, reduced) = search(&cluster, one_message);
            let (choices, whole) = search(&cluster, any_equal_message);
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

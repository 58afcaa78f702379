//! Properties of steps.
//!
//! Searches check states, not steps. So a step that violates one of these properties records that in the
//! state that it leads to, and the property holds in every state without such a record.

use super::{
    Property, deposed_never_acknowledges, dismissed_stays_out, forgotten_promises_never_count,
    learner_is_promoted, learner_never_counted, learner_never_votes, no_early_expiry, no_false_duplicate,
    no_needless_rebuild, no_write_during_transfer, only_a_leader_transfers, pre_vote_predicts_vote,
    publication_monotonic, refusals_change_nothing, sick_leader_steps_down, transfer_target_caught_up,
};
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::{State, StepViolations};
use crate::cluster::step::Step;

/// What must hold of every step.
pub(super) struct StepProperty {
    /// See [`Property`].
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    pub(super) source: &'static str,
    /// Explains a violating step in one sentence that names replicas and entries, without its full stop.
    pub(super) why: fn(&Cluster, &Step<'_>) -> Option<String>,
    /// Whether the property holds for a step.
    pub(super) holds: fn(&Cluster, &Step<'_>) -> bool,
}

/// Every step property. Add a new one at the end: the first sixteen are the bits of `History::broken`.
pub(super) const ALL: [StepProperty; 16] = [
    pre_vote_predicts_vote::PROPERTY,
    transfer_target_caught_up::PROPERTY,
    no_write_during_transfer::PROPERTY,
    only_a_leader_transfers::PROPERTY,
    deposed_never_acknowledges::PROPERTY,
    refusals_change_nothing::PROPERTY,
    learner_never_votes::PROPERTY,
    learner_never_counted::PROPERTY,
    learner_is_promoted::PROPERTY,
    no_false_duplicate::PROPERTY,
    publication_monotonic::PROPERTY,
    no_early_expiry::PROPERTY,
    forgotten_promises_never_count::PROPERTY,
    no_needless_rebuild::PROPERTY,
    sick_leader_steps_down::PROPERTY,
    dismissed_stays_out::PROPERTY,
];

const DEFAULT_REASON: &str = "a step on the way here has violated it";

/// The violations of `step` and of the steps before it, or `None` if there are none.
pub(crate) fn violations_after(cluster: &Cluster, step: &Step<'_>) -> Option<StepViolations> {
    let mut violations = step.before.step_violations.as_deref().cloned();
    for (index, property) in ALL.iter().enumerate() {
        if !(property.holds)(cluster, step) {
            let why = || (property.why)(cluster, step).unwrap_or_else(|| DEFAULT_REASON.to_owned());
            violations
                .get_or_insert_default()
                .entry(index)
                .or_insert_with(why);
        }
    }
    violations
}

fn violation_reason(state: &State, index: usize) -> Option<String> {
    state.step_violations.as_ref()?.get(&index).cloned()
}

/// Whether a step property may be violated if `action` delivers a message and nothing happens. If not, the
/// search skips that delivery without building its state.
pub(crate) fn may_demand_effect(before: &State, action: &Action) -> bool {
    /// How many of [`ALL`] the condition below accounts for. Any further property sees every such delivery.
    const REVIEWED_PROPERTIES: usize = 16;
    ALL.len() != REVIEWED_PROPERTIES || learner_is_promoted::learner_past_promotion(before, action).is_some()
}

impl Property {
    /// The property that no step so far has violated `ALL[PLACE]`.
    pub(super) const fn of_step<const PLACE: usize>() -> Property {
        Property {
            name: ALL[PLACE].name,
            description: ALL[PLACE].description,
            source: ALL[PLACE].source,
            why: |_, state| violation_reason(state, PLACE),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::step::Transition;
    use crate::scopes;
    use crate::world::losses::Loss;
    use crate::world::network::NetworkKind;
    use crate::world::scope::{Scope, Start};
    use katakv_core::{AckLevel, Correct, Effect, Elected, EntryId, Epoch, Index, Message, NodeId};

    const N0: NodeId = NodeId(0);
    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);

    /// Whether `property` holds if `from` sends this message to `to`, and does nothing else.
    fn may_send(
        property: &StepProperty,
        cluster: &Cluster,
        before: &State,
        [from, to]: [NodeId; 2],
        message: Message,
    ) -> bool {
        let transition = Transition {
            state: before.clone(),
            input: None,
            effects: vec![Effect::Send { to, message }].into(),
        };
        let step = Step {
            before,
            action: &Action::Sync { node: from },
            transition: &transition,
        };
        (property.holds)(cluster, &step)
    }

    fn after(cluster: &Cluster, before: &State, action: Action) -> State {
        let transition = cluster.perform(before, &action);
        transition.expect("it is possible").state
    }

    #[test]
    fn every_step_property_is_in_the_list_of_properties() {
        for StepProperty { name, .. } in ALL {
            let is_listed = crate::properties::ALL.iter().any(|it| it.name == name);
            assert!(is_listed, "“{name}” needs a line `Property::of_step` in mod.rs");
        }
    }

    /// `REVIEWED_PROPERTIES` notices a new property. This test is for an edited one, along a few walks of
    /// each scope.
    #[test]
    fn no_skipped_delivery_violates_a_step_property() {
        let mut skipped = 0;
        for scope in scopes::all() {
            let skipping = Cluster::new(scope, &Correct);
            let complete = Cluster::new(
                Scope {
                    skip_no_op_deliveries: false,
                    ..scope
                },
                &Correct,
            );
            for stride in [3, 5, 7, 11, 13] {
                let mut state = skipping.initial();
                for depth in 0..50 {
                    let (mut actions, mut successors) = (Vec::new(), Vec::new());
                    skipping.enabled(&state, &mut actions);
                    for action in actions {
                        if let Some(transition) = skipping.perform(&state, &action) {
                            successors.push(transition.state);
                            continue;
                        }
                        skipped += 1;
                        let violations = after(&complete, &state, action).step_violations;
                        assert_eq!(violations, state.step_violations, "extend `may_demand_effect`");
                    }
                    if successors.is_empty() {
                        break;
                    }
                    state = successors.swap_remove(depth * stride % successors.len());
                }
            }
        }
        assert!(skipped > 1000, "only {skipped} deliveries were skipped");
    }

    #[test]
    fn a_state_records_more_step_properties_than_the_history_has_bits() {
        let initial = Cluster::new(Scope::BASE, &Correct).initial();
        let mut digests = vec![initial.property_digest()];
        for (index, bits) in [(3, 8), (16, 0), (17, 0)] {
            let mut state = initial.clone();
            state.record_step_violations([(index, "why".to_owned())].into());
            state.update_digest(true);
            assert_eq!(violation_reason(&state, index).as_deref(), Some("why"));
            assert_eq!(state.history.broken, bits);
            assert!(!digests.contains(&state.property_digest()), "{index}");
            digests.push(state.property_digest());
        }
    }

    #[test]
    fn a_replica_that_has_lost_records_makes_no_claim_of_any_kind() {
        let (epoch, last) = (Epoch(1), EntryId::ZERO);
        let (matched, round) = (Index(1), 1);
        let votes = [Message::Vote { epoch }, Message::PreVoted { epoch }];
        let answers = [
            Message::Appended { epoch, matched },
            Message::Confirmed { epoch, round },
        ];
        let all = [&votes[..], &answers[..], &[Message::RequestVote { epoch, last }]].concat();
        let (of_votes, of_answers) = (&learner_never_votes::PROPERTY, &learner_never_counted::PROPERTY);
        let of_all = &forgotten_promises_never_count::PROPERTY;
        for (scope, loss, property, claims) in [
            ("rebuild", Loss::Disk, of_votes, &votes[..]),
            ("rebuild", Loss::Disk, of_answers, &answers[..]),
            ("restored", Loss::Latest(1), of_all, &all[..]),
        ] {
            let cluster = Cluster::new(scopes::find(scope).expect("it is a scope"), &Correct);
            let lost = after(&cluster, &cluster.initial(), Action::Lose { node: N1, loss });
            let allows = |message| may_send(property, &cluster, &lost, [N1, N0], message);
            assert!(allows(Message::Restarted { epoch }), "{scope}: it may ask");
            for claim in claims {
                assert!(!allows(claim.clone()), "{scope}: {claim}");
            }
        }
    }

    #[test]
    fn an_epoch_is_published_with_one_leader() {
        let cluster = Cluster::new(Scope::BASE, &Correct);
        let holds = |epochs: [u64; 2]| {
            let mut state = cluster.initial();
            let [first, second] = epochs.map(Epoch);
            state.history_mut().published = [(first, N0), (second, N1)]
                .map(|(epoch, leader)| Elected { epoch, leader })
                .into();
            let (property, message) = (
                &publication_monotonic::PROPERTY,
                Message::Restarted { epoch: first },
            );
            may_send(property, &cluster, &state, [N0, N1], message)
        };
        assert!(holds([1, 2]) && !holds([1, 1]));
    }

    #[test]
    fn leadership_goes_to_a_replica_with_the_whole_log_and_when_no_write_waits() {
        let scope = Scope {
            network: NetworkKind::Ordered,
            start: Start::Leading,
            writes: 1,
            ..Scope::BASE
        };
        let cluster = Cluster::new(scope, &Correct);
        let deliver = |state: &State, from: NodeId, to: NodeId| {
            let mut envelopes = state.network().envelopes();
            let sent = envelopes.find(|envelope| (envelope.from, envelope.to) == (from, to));
            let msg = sent.expect("it is in flight").msg.clone();
            after(&cluster, state, Action::Deliver { from, to, msg })
        };
        let (node, level, count) = (N0, AckLevel::Quorum, 1);
        let written = after(&cluster, &cluster.initial(), Action::Write { node, level, count });
        let copied = after(&cluster, &deliver(&written, N0, N1), Action::Sync { node: N1 });
        let applied = after(&cluster, &deliver(&copied, N1, N0), Action::Sync { node: N0 });
        let may_transfer = |state: &State, to: NodeId| {
            let message = Message::TimeoutNow { epoch: Epoch(1) };
            may_send(
                &transfer_target_caught_up::PROPERTY,
                &cluster,
                state,
                [N0, to],
                message,
            )
        };
        assert!(!may_transfer(&copied, N1), "the write waits");
        assert!(!may_transfer(&applied, N2), "it lacks the write");
        assert!(may_transfer(&applied, N1));
    }
}

//! The model against what Stateright says of its actors.

use katakv_core::{Correct, Epoch, Message, Rules};
use katakv_model_actors::actors::ActorAction;
use katakv_model_actors::world::digest::{Digests, digest};
use katakv_model_actors::{Action, Cluster, Disks, NetworkKind, Scope, State, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_ui::trace_source;
use stateright::Model;
use std::collections::HashSet;

fn find(name: &str) -> Scope {
    scopes::find(name).expect("it is a scope")
}

/// Stateright's own hash of the actors tells as many states apart as the digest, so the digest leaves nothing out. And each
/// delivery and timeout of the model is one that Stateright offers.
#[test]
fn stateright_has_the_same_states_and_offers_each_step() {
    let router = Scope {
        disks: Disks::Immediate,
        ..find("router")
    };
    let duplicating = Scope {
        network: NetworkKind::Duplicating,
        ..find("takeover")
    };
    // Messages of an earlier start are in flight, on either network.
    let late = [NetworkKind::Ordered, NetworkKind::Unordered].map(|network| Scope {
        network,
        epochs: 1,
        ..find("restored-late")
    });
    let whole = [
        "tiny",
        "takeover",
        "reader",
        "overtaken",
        "compaction",
        "reads",
        "transfer",
        "rebuild-snapshot",
        "rebuild-damage",
        "client-evicted",
        "retried-refusals",
        "expiry-crash",
    ];
    std::thread::scope(|threads| {
        for scope in whole
            .into_iter()
            .map(find)
            .chain([router, duplicating])
            .chain(late)
        {
            threads.spawn(move || compare_with_stateright(scope.without_symmetry()));
        }
    });
}

fn compare_with_stateright(scope: Scope) {
    let cluster = Cluster::new(scope, &Correct);
    let identity = |state: &State| (digest(&(&state.actors, &state.history)), state.digest());
    let mut open = cluster.init_states();
    let mut seen = HashSet::from([identity(&open[0])]);
    while let Some(state) = open.pop() {
        let mut actions = Vec::new();
        cluster.enabled(&state, &mut actions);
        assert_offered(&cluster, &state, &actions);
        let next = actions
            .into_iter()
            .filter_map(|action| cluster.next_state(&state, action));
        open.extend(next.filter(|next| seen.insert(identity(next))));
    }
    let digests = Digests::from_iter(seen.iter().map(|(_, own)| *own));
    assert_eq!(seen.len(), digests.len(), "{}", scope.name);
}

fn assert_offered(cluster: &Cluster, state: &State, actions: &[Action]) {
    let mut offered = Vec::new();
    cluster.actors().model.actions(&state.actors, &mut offered);
    for action in actions {
        let is_offered = match action {
            Action::Deliver { from, to, msg } => offered.iter().any(|it| {
                matches!(it, ActorAction::Deliver { msg: sent, .. } if (sent.from, sent.to, &sent.msg) == (*from, *to, msg))
            }),
            _ => action.of_stateright(state, None).is_none_or(|it| offered.contains(&it)),
        };
        assert!(is_offered, "{}: {action}", cluster.scope.name);
    }
}

#[test]
fn a_delivery_without_effect_is_taken_if_it_violates_a_step_property() {
    struct IgnoresAll;
    impl Rules for IgnoresAll {
        fn ignores_stale_epoch(&self, _: &Message, _: Epoch) -> bool {
            true
        }
    }
    // The last step delivers a learner's report, to which the leader must react.
    let mutant = mutants::find("snapshot-taken-for-compacted").unwrap();
    let mut steps = trace_source::golden_counterexample(mutant).unwrap().steps;
    let report = steps.pop().unwrap();
    let scope = find("rebuild-snapshot");
    let cluster = Cluster::new(scope, mutant.rules);
    let take = |state, step| cluster.next_state(&state, step).unwrap();
    let before = steps.into_iter().fold(cluster.initial(), take);

    let ignoring = Cluster::new(scope, &IgnoresAll);
    let after = ignoring.next_state(&before, report).unwrap();
    let violated = properties::ALL.iter().filter(|it| !it.holds(&ignoring, &after));
    assert_eq!(
        Vec::from_iter(violated.map(|it| it.name)),
        ["a learner is promoted"]
    );
}

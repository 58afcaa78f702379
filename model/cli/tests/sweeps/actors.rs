//! The Stateright actors against the faster model.

use katakv_core::{Epoch, Message, Rules, Sound};
use katakv_model_actors::actors::{Actors, ActorsState};
use katakv_model_actors::world::digest::{Digest, Digests, digest};
use katakv_model_actors::{Disks, NetworkKind, Scope, System, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::{check, mutant_search};
use katakv_model_ui::trace_source;
use stateright::Model;
use std::collections::HashSet;
use std::hash::{BuildHasherDefault, Hash};

fn find(name: &str) -> Scope {
    scopes::find(name).expect("it is a scope")
}

/// Every state of a model, as `identity` tells them apart.
fn reachable<M: Model, I: Copy + Eq + Hash>(
    model: &M,
    identity: impl Fn(&M::State) -> I,
) -> HashSet<I, BuildHasherDefault<Digest>> {
    let mut frontier = model.init_states();
    let mut seen: HashSet<I, _> = frontier.iter().map(&identity).collect();
    let mut actions = Vec::new();
    while let Some(state) = frontier.pop() {
        model.actions(&state, &mut actions);
        let next = actions
            .drain(..)
            .filter_map(|action| model.next_state(&state, action));
        frontier.extend(next.filter(|next| seen.insert(identity(next))));
    }
    seen
}

/// Two networks, two kinds of timers: the same set of states. Stateright's own hash tells the actors' states
/// apart, so this also checks that the view of the actors, which properties see, leaves nothing out.
#[test]
fn the_actors_reach_the_same_states() {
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
            threads.spawn(move || the_actors_reach_the_states_of(scope.without_symmetry()));
        }
    });
}

fn the_actors_reach_the_states_of(scope: Scope) {
    let own = reachable(&System::new(scope, &Sound), |state| state.digest());
    let actors = Actors::new(System::new(scope, &Sound));
    let actors = reachable(&actors, |state: &ActorsState| {
        (digest(&state.actors), state.view.digest())
    });
    let views: Digests = actors.iter().map(|(_, view)| *view).collect();
    assert!(own == views, "{}", scope.name);
    assert_eq!(actors.len(), views.len(), "{}", scope.name);
}

#[test]
fn the_actors_catch_mutants() {
    for name in [
        "acknowledge-before-sync",
        "vote-not-persisted",
        "count-older-epochs",
        "no-token-check",
        "epoch-history-forgotten",
        "writes-during-transfer",
        "learner-votes",
        "conflicts-not-remembered",
        "last-publication-wins",
    ] {
        let mutant = mutants::find(name).expect("it is a mutant");
        let system = mutant_search::system(mutant);
        let report = check::exhaust(Actors::new(mutant_search::system(mutant)), 1, |_| {});
        let trace = report.counterexample.expect(name);
        // The faster model takes the same steps and sees the same violation.
        let states = trace.replay(&system).expect("every step is possible");
        let last = states.last().expect("there is an initial state");
        let violated = properties::ALL
            .iter()
            .find(|property| !property.holds(&system, last));
        let violated = violated.expect(name).name;
        assert!(report.violated.contains(&violated), "{name}: {violated}");
    }
}

#[test]
fn both_models_take_a_delivery_without_effect_if_it_violates_a_step_property() {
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
    let actors = Actors::new(System::new(scope, mutant.rules));
    let mut before = actors.init_states().remove(0);
    for step in steps {
        before = actors.next_state(&before, step).unwrap();
    }

    let ignoring = || System::new(scope, &IgnoresAll);
    let own = ignoring().next_state(&before.view, report.clone()).unwrap();
    let of_actors = Actors::new(ignoring()).next_state(&before, report).unwrap();
    assert_eq!(own.digest(), of_actors.view.digest());
    let violated = properties::ALL.iter().filter(|it| !it.holds(&ignoring(), &own));
    assert_eq!(
        Vec::from_iter(violated.map(|it| it.name)),
        ["a learner is promoted"]
    );
}

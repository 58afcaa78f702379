//! The model as a library: a user's own properties, history and rules, checked by Stateright alone.

use super::*;
use katakv_core::{Message, NodeId, Role, Rules};
use katakv_model::{Action, Msg, Reduction, Step, model};
use katakv_model_trace::own_model;
use serde_json::json;
use stateright::{Checker, Expectation, Model};

type Condition = fn(&Cluster, &State) -> bool;

struct CommitsAlone;

impl Rules for CommitsAlone {
    fn commit_quorum(&self) -> usize {
        1
    }
}

fn is_violated(cluster: Cluster) -> bool {
    cluster.checker().spawn_dfs().join().discovery("mine").is_some()
}

fn is_candidate(state: &State, node: u8) -> bool {
    matches!(state.replica(NodeId(node)).node().role(), Role::Candidate { .. })
}

fn epoch(state: &State, node: u8) -> u64 {
    state.replica(NodeId(node)).node().epoch().0
}

/// The library, `--always` and `find` must each find the violation. With `reduction`, at least one of them must stay hidden, or
/// the cases would show nothing.
fn assert_found_in_spite_of(reduction: Reduction, name: &str, cases: &[(&str, Condition)]) {
    let cluster =
        |condition| Cluster::new(scope(name), &Correct).property(Expectation::Always, "mine", condition);
    for (expression, condition) in cases {
        assert!(is_violated(cluster(*condition)), "{expression}");
        run(&["check", name, "--always", expression], 1);
        run(&["find", name, &format!("!({expression})")], 0);
    }
    let is_hidden = |(_, condition): &(&str, Condition)| !is_violated(cluster(*condition).reduce(reduction));
    assert!(cases.iter().any(is_hidden), "{reduction:?} hides nothing");
}

#[test]
fn symmetry_hides_no_violation_at_a_single_node() {
    let cases: [(&str, Condition); 3] = [
        ("n0.role != 'candidate' || n1.epoch > 0", |_, it| {
            !is_candidate(it, 0) || epoch(it, 1) > 0
        }),
        ("n1.role != 'candidate' || n0.epoch > 0", |_, it| {
            !is_candidate(it, 1) || epoch(it, 0) > 0
        }),
        (
            "n2.role != 'candidate' || n0.epoch > 0 || n1.epoch > 0",
            |_, it| !is_candidate(it, 2) || epoch(it, 0) + epoch(it, 1) > 0,
        ),
    ];
    assert_found_in_spite_of(
        Reduction::Symmetry,
        "base with disks=immediate,network=ordered",
        &cases,
    );
}

#[test]
fn a_message_of_an_old_epoch_stays_in_flight() {
    let has_none: Condition = |_, state| {
        !state.network().has(|sent| {
            matches!(&sent.msg, Msg::Peer(Message::RequestVote { epoch: old, .. }) if old.0 < epoch(state, sent.to.0))
        })
    };
    let expression =
        "messages.all(m, m.kind != 'RequestVote' || nodes.all(n, n.id != m.to || n.epoch <= m.epoch))";
    assert_found_in_spite_of(
        Reduction::DeadMessages,
        "base with disks=immediate,epochs=2,network=ordered",
        &[(expression, has_none)],
    );
}

#[test]
fn a_delivery_without_effect_is_a_step() {
    // Only the delivery of a vote that the leader did not need empties the network.
    let is_busy: Condition = |_, state| state.network().has(|_| true);
    let name = "base with disks=immediate,start=leading";
    assert_found_in_spite_of(
        Reduction::NoOpDeliveries,
        name,
        &[("messages.size() > 0", is_busy)],
    );
}

#[test]
fn a_reduction_is_on_only_if_the_scope_has_it_and_the_user_asks_in_either_order() {
    let with_property = |cluster: Cluster| cluster.property(Expectation::Always, "mine", |_, _| true);
    let switches = |cluster: Cluster| {
        let scope = cluster.scope;
        [
            scope.symmetry,
            scope.drop_dead_messages,
            scope.skip_no_op_deliveries,
        ]
    };
    let base = || Cluster::new(Scope::BASE, &Correct);
    assert_eq!(switches(base()), [true; 3]);
    assert_eq!(switches(with_property(base())), [false; 3]);
    assert_eq!(switches(base().own_history((), |(), _| {})), [false; 3]);
    assert_eq!(
        switches(with_property(base().reduce(Reduction::Symmetry))),
        [true, false, false]
    );
    assert_eq!(
        switches(with_property(base()).reduce(Reduction::DeadMessages)),
        [false, true, false]
    );
    let named = Cluster::new(Scope::BASE.without_symmetry(), &Correct);
    assert_eq!(
        switches(with_property(named).reduce(Reduction::Symmetry)),
        [false; 3]
    );
}

#[test]
fn each_false_property_gets_a_counterexample_although_a_built_in_one_fails_first() {
    let name = "base with disks=immediate,start=leading,network=ordered,writes=1";
    let checker = Cluster::new(scope(name), &CommitsAlone)
        .property(Expectation::Always, "n1 stores nothing", |_, it| {
            it.replica(NodeId(1)).node().commit().0 < 2 && it.history.acks.is_empty()
        })
        .property(Expectation::Always, "the write stays in flight", |_, it| {
            it.history.acks.is_empty() || it.network().has(|_| true)
        })
        .checker()
        .spawn_bfs()
        .join();
    for name in [
        "quorum acknowledgements durable",
        "n1 stores nothing",
        "the write stays in flight",
    ] {
        checker.assert_any_discovery(name);
    }
    checker.assert_no_discovery("election safety");
}

/// The order of two timeouts leaves no trace in the replicas.
#[test]
fn a_history_tells_apart_paths_that_end_in_the_same_state() {
    fn record(order: &mut Vec<u8>, step: &Step<'_>) {
        if let Action::Timeout { node, .. } = step.action {
            order.push(node.0);
        }
    }
    let checker = Cluster::new(scope("base with disks=immediate,network=ordered"), &Correct)
        .own_history(Vec::new(), record)
        .property(Expectation::Sometimes, "n0, n1", |_, it| {
            *it.own_history::<Vec<u8>>() == [0, 1]
        })
        .property(Expectation::Sometimes, "n1, n0", |_, it| {
            *it.own_history::<Vec<u8>>() == [1, 0]
        })
        .property(Expectation::Always, "once each", |_, it| {
            it.own_history::<Vec<u8>>().len() <= 3
        })
        .checker()
        .spawn_bfs()
        .join();
    checker.assert_properties();
    let end = checker.assert_any_discovery("n1, n0").last_state().to_string();
    assert!(end.contains("your history: [1, 0]"), "{end}");
}

/// A replica that has voted for n1 also votes for n2.
struct FavoursOne;

impl Rules for FavoursOne {
    fn may_vote(&self, vote: Option<NodeId>, candidate: NodeId) -> bool {
        vote.is_none_or(|vote| vote == candidate || (vote.0, candidate.0) == (1, 2))
    }
}

#[test]
fn symmetry_hides_no_violation_by_rules_that_name_a_node() {
    let cluster = || model(Scope::BASE, FavoursOne).unwrap();
    let checker = cluster().checker().spawn_bfs().join();
    let path = checker.assert_any_discovery("election safety");
    let violations = checker.model().violations(path.last_state());
    assert!(violations.concat().contains("election safety"), "{violations:?}");
    let reduced = cluster().reduce(Reduction::Symmetry).checker().spawn_bfs().join();
    reduced.assert_no_discovery("election safety");
    assert!(model(Scope::BASE, Correct).unwrap().scope.symmetry);
}

#[test]
#[should_panic(expected = "change the scope before you make the cluster")]
fn a_new_scope_switches_no_reduction_on_unnoticed() {
    let mut cluster = model(Scope::BASE, FavoursOne).unwrap();
    cluster.scope = Scope::BASE;
    cluster.init_states();
}

#[test]
fn a_scope_with_changed_fields_is_checked_and_claims_nothing() {
    let mut tiny = scope("tiny");
    assert!(!model(tiny, Correct).unwrap().scope.shows.is_empty());
    tiny.writes = 0;
    let checker = model(tiny, Correct).unwrap().checker().spawn_bfs().join();
    checker.assert_properties();
    tiny.limits.window = 0;
    assert!(model(tiny, Correct).is_err());
}

#[test]
fn rules_must_reach_the_start_of_the_scope() {
    struct NeverVotes;
    impl Rules for NeverVotes {
        fn may_vote(&self, _: Option<NodeId>, _: NodeId) -> bool {
            false
        }
    }
    let error = model(scope("base with start=leading"), NeverVotes).err().unwrap();
    assert!(error.contains("none serves"), "{error}");
    for scope in katakv_model::scopes::all() {
        assert_eq!(model(scope, Correct).err(), None, "{}", scope.name);
    }
}

#[test]
fn the_explorer_needs_a_discovery() {
    let checker = Cluster::new(Scope::BASE, &Correct).checker().spawn_dfs().join();
    let typo = katakv_model::explore(&checker, "log machting", 0).unwrap_err();
    assert!(
        typo.contains("no property") && typo.contains("log matching"),
        "{typo}"
    );
    let error = katakv_model::explore(&checker, "log matching", 0).unwrap_err();
    assert!(error.contains("no counterexample"), "{error}");
}

#[test]
fn the_explorer_compares_a_users_rules_with_the_correct_ones() {
    let cluster = model(
        scope("base with start=leading,network=ordered,writes=1"),
        CommitsAlone,
    )
    .unwrap();
    let scope = katakv_model::scopes::with_full_name(cluster.scope).name;
    let setting = json!({"scope": scope, "mutant": own_model::register(cluster)});
    for (ask, want, words) in [
        ("view", "", "Your rules in the scope base"),
        ("futures", "", "The correct answer is 2."),
        ("play", "board", "<option selected disabled>Your rules"),
        ("play", "futures", "The bug: your rules."),
    ] {
        // A client writes, and the leader syncs.
        let request =
            json!({"ask": ask, "want": want, "setting": setting, "path": [0, 0, 2], "now": 2, "width": 900});
        let answer = explorer::explorer(request).to_string();
        assert!(answer.contains(words), "{ask} {want}: {answer}");
    }
}

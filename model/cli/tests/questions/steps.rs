//! `before`: the state before the last step.

use crate::claims::explained;
use crate::expressions::rows;
use crate::{run, scope};
use katakv_core::{Correct, Log, NodeId};
use katakv_model::question::{Answer, Question};
use katakv_model_actors::{Action, Cluster, State};
use std::collections::HashSet;

type IsIt = fn(&State, &Action, &State) -> bool;

/// The number of the first step of which `is_it` holds, by a search without any reduction or remembered
/// result.
fn naive_depth(name: &str, is_it: IsIt) -> Option<usize> {
    let whole = scope(name)
        .without_symmetry()
        .with_dead_messages()
        .with_no_op_deliveries();
    let cluster = Cluster::new(whole, &Correct);
    let (mut level, mut seen) = (vec![cluster.initial()], HashSet::new());
    for depth in 1.. {
        let mut next = Vec::new();
        for before in &level {
            let mut actions = Vec::new();
            cluster.enabled(before, &mut actions);
            for action in &actions {
                let after = cluster.perform(before, action)?.state;
                if is_it(before, action, &after) {
                    return Some(depth);
                }
                next.extend(seen.insert(after.digest()).then_some(after));
            }
        }
        level = Some(next).filter(|next| !next.is_empty())?;
    }
    None
}

fn epoch(state: &State, node: u8) -> u64 {
    state.replica(NodeId(node)).node().epoch().0
}

#[test]
fn a_search_with_before_finds_what_one_without_reductions_and_caches_finds() {
    let lossy = "base with start=leading,writes=1,crashes=1";
    let questions: [(&str, &str, IsIt, bool); 7] = [
        // Another step reaches the same state earlier, and a renamed one does.
        (
            lossy,
            "n2.last < before.n2.last",
            |before, _, after| {
                let last = |state: &State| state.replica(NodeId(2)).node().log().last();
                last(after) < last(before)
            },
            true,
        ),
        (
            "base with crashes=1",
            "n1.epoch < before.n1.epoch",
            |before, _, after| epoch(after, 1) < epoch(before, 1),
            true,
        ),
        (
            lossy,
            "n0.disk.last < before.n0.disk.last",
            |before, _, after| {
                let last = |state: &State| state.replica(NodeId(0)).disk().log().last();
                last(after) < last(before)
            },
            false,
        ),
        // Only a delivery without effect does this.
        (
            "base with disks=immediate",
            "last.node == 'n1' && nodes == before.nodes",
            |before, action, after| action.node() == NodeId(1) && before.all().eq(after.all()),
            true,
        ),
        // The expression names none of the fields that change.
        (
            lossy,
            "before.n1 != n1",
            |before, _, after| before.replica(NodeId(1)) != after.replica(NodeId(1)),
            true,
        ),
        (
            lossy,
            "before.acks.size() < acks.size()",
            |before, _, after| before.history.acks.len() < after.history.acks.len(),
            true,
        ),
        (
            lossy,
            "messages.size() + 1 == before.messages.size()",
            |before, _, after| after.network().envelopes().len() + 1 == before.network().envelopes().len(),
            true,
        ),
    ];
    for (name, text, is_it, is_reachable) in questions {
        let answer = Question::new(text).and_then(|question| question.ask(scope(name), &Correct, |_| {}));
        let depth = match answer.expect(text) {
            Answer::Found(steps) => Some(steps.len()),
            Answer::Unreachable(_) => None,
            Answer::NotExhausted(_) => panic!("{text}"),
        };
        assert_eq!(
            (depth, depth.is_some()),
            (naive_depth(name, is_it), is_reachable),
            "{text}"
        );
    }
}

#[test]
fn the_state_before_has_an_absence_only_after_a_fair_step() {
    for [whenever, eventually, code] in rows(
        r#"
        before.n0.serves && !n0.serves                     ¦ n0.role != "leader" ¦ 1
        n0.is_away && !before.n0.is_away                   ¦ before.n0.is_away   ¦ 0
        n0.is_away && before.nodes.all(n, !n.is_away)      ¦ false               ¦ 1
        n0.is_away && before.members.exists(n, n.serves && n.id == "n0") ¦ false ¦ 1
        last.kind == "" && before.n1 != n1                 ¦ false               ¦ 1
        last.kind == "" && before.n0.is_away               ¦ false               ¦ 3
        last.kind == "timeout" && before.n0.serves         ¦ false               ¦ 3
    "#,
    ) {
        let search = ["check", "base with start=leading,disks=immediate", "--one-away"];
        let property = ["--whenever", whenever, "--eventually", eventually];
        let printed = run(&[&search[..], &property].concat(), code.parse().unwrap());
        assert!(
            code != "1" || explained(&printed).failure().is_some(),
            "{printed}"
        );
    }
}

#[test]
fn every_search_sees_the_state_before() {
    let scope = "base with start=leading,crashes=1,stores=lost";
    let (kept, lost) = (
        "n0.disk.epoch >= before.n0.disk.epoch",
        "n0.commit >= before.n0.commit",
    );
    run(&["check", scope, "--always", kept], 0);
    let printed = run(&["check", scope, "--always", lost], 1);
    let why = format!("`{lost}` does not hold: n0.commit 0 < before.n0.commit 1.");
    assert_eq!(explained(&printed).failure(), Some(&*why));
    for [whenever, eventually, code] in rows(
        r#"
        n0.commit < before.n0.commit ¦ n0.commit > before.n0.commit ¦ 0
        n0.commit < before.n0.commit ¦ n0.epoch < before.n0.epoch   ¦ 1
        n0.epoch < before.n0.epoch   ¦ false                        ¦ 3
    "#,
    ) {
        let liveness = [
            "--with=disks=immediate",
            "--whenever",
            whenever,
            "--eventually",
            eventually,
        ];
        let printed = run(
            &[&["check", scope], &liveness[..]].concat(),
            code.parse().unwrap(),
        );
        assert!(
            code != "1" || explained(&printed).failure().is_some(),
            "{printed}"
        );
    }
}

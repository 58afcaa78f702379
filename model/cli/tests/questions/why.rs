//! A counterexample says why it is one.

use crate::claims::explained;
use crate::expressions::rows;
use crate::{COUNTEREXAMPLE, run};
use katakv_core::Correct;
use katakv_model_actors::{State, properties};
use katakv_model_mutants as mutants;
use katakv_model_trace::Trace;
use katakv_model_ui::explain::Explainer;
use katakv_model_ui::golden;
use std::path::Path;

/// Whether `trace` still violates a property if only the steps `wrong` are the mutant's. `None` if its steps are not possible then.
fn is_violated_with(trace: &Trace, wrong: &[usize]) -> Option<bool> {
    let mutant = trace.cluster().expect("it is a golden trace");
    let correct = mutant.alike(mutant.scope, &Correct);
    let take = |state: State, (number, action)| {
        let (cluster, mut enabled) = (
            if wrong.contains(&number) {
                &mutant
            } else {
                &correct
            },
            Vec::new(),
        );
        cluster.enabled(&state, &mut enabled);
        Some(
            enabled
                .contains(action)
                .then(|| cluster.perform(&state, action))??
                .state,
        )
    };
    let last = (1..).zip(&trace.steps).try_fold(mutant.initial(), take)?;
    let name = mutants::find(trace.mutant.as_deref()?)?.caught_by.name();
    let property = properties::ALL.iter().find(|property| property.name == name)?;
    Some(!property.holds(&correct, &last))
}

#[test]
fn every_counterexample_of_a_mutant_is_explained_by_steps_that_it_needs() {
    let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs");
    let (expected, mut confirmed) = (golden::expected(), 0);
    for mutant in mutants::ALL
        .iter()
        .filter(|mutant| expected.contains(&golden::of_mutant(mutant)))
    {
        let trace = Trace::read(&specs.join(golden::of_mutant(mutant)))
            .unwrap()
            .remove(0);
        let found = Explainer::of(&trace).unwrap().explain().unwrap();
        let text = found.text();
        assert!(!found.mistakes.is_empty(), "{text}");
        for mistake in &found.mistakes {
            let names_the_right_way = [". In the correct protocol, ", ". The correct answer is "];
            assert!(
                names_the_right_way
                    .iter()
                    .any(|words| mistake.text().contains(words)),
                "{text}"
            );
        }
        // A second opinion, which repairs nothing. Without any one of the marked steps the violation is gone.
        let in_steps = found.mistakes.iter().filter(|mistake| mistake.is_in_step);
        let marked = Vec::from_iter(in_steps.map(|mistake| mistake.step));
        for step in &marked {
            let others = Vec::from_iter(marked.iter().copied().filter(|other| other != step));
            assert_ne!(
                is_violated_with(&trace, &others),
                Some(true),
                "step {step} of {text}"
            );
        }
        confirmed += usize::from(is_violated_with(&trace, &marked) == Some(true));
    }
    assert!(
        confirmed > 60,
        "the marked steps alone are enough for only {confirmed} mutants"
    );
}

#[test]
fn the_harmless_departures_of_a_mutant_are_not_marked() {
    let found = explained(COUNTEREXAMPLE);
    let [mistake] = &found.mistakes[..] else {
        panic!("{}", found.text());
    };
    assert_eq!(mistake.step, 3);
    for words in [
        "n1 records “epoch 1”",
        "records “vote n0 in e1”",
        "With the mistake, in step 6, n1 restarts in epoch 1 with no vote",
    ] {
        assert!(mistake.text().contains(words), "{}", mistake.text());
    }
    let innocent = [
        "check",
        "base",
        "--mutant",
        "vote-not-persisted",
        "--always",
        "!n1.serves",
    ];
    assert!(run(&innocent, 1).contains("This needs no mistake of the mutant"));
}

#[test]
fn the_false_part_of_an_expression_is_named_with_its_values() {
    let steps = "a client writes at n0, to be acknowledged at level quorum";
    for [property, why] in rows(
        r#"
        nodes.all(n, n.last <= n.synced)                    ¦ n0: last 2 > synced 1
        n0.serves && n1.serves                              ¦ n1.serves is false
        !n0.serves || n0.role == "follower"                 ¦ n0.serves is true and n0.role "leader" != "follower"
        nodes.all(a, nodes.all(b, a.last <= b.last))        ¦ n0.last 2 > n1.last 1
        nodes.exists(n, n.epoch > 1)                        ¦ n0: epoch 1 <= 1; n1: epoch 1 <= 1; n2: epoch 1 <= 1
        acks.exists(a, a.copies > 0)                        ¦ acks is empty
        n1.serves ? true : n0.last - 1 == 0                 ¦ n1.serves is false and (n0.last - 1) 1 != 0
        n0.followers.all(f, f.in_flight == 0)               ¦ n0.followers[0]: in_flight 1 != 0
        n0.followers.all(f, f.next == f.matched + 1)        ¦ n0.followers[0]: next 3 != (matched + 1) 2
        n0.disk.last == n0.last || n0.disk.vote != "n0"     ¦ n0.disk.last 1 != n0.last 2 and n0.disk.vote "n0" == "n0"
        nodes.filter(n, n.last == 1).size() < 2             ¦ nodes.filter(n, …).size() 2 (n1, n2) >= 2
        n0.last == before.n0.last                           ¦ n0.last 2 != before.n0.last 1
        n0.disk.unsynced < size(n0.disk.log)                ¦ n0.disk.unsynced 1 >= size(n0.disk.log) 1
    "#,
    ) {
        let found = explained(&format!(
            "scope: base with start=leading,writes=1\nalways: {property}\n{steps}"
        ));
        assert_eq!(
            found.failure(),
            Some(&*format!("`{property}` does not hold: {why}."))
        );
    }
}

#[test]
fn a_shown_value_may_be_of_any_type_and_is_checked_first() {
    let printed = run(
        &[
            "find",
            "base",
            "n1.serves",
            "--show",
            "nodes.map(n, n.role)",
            "--show",
            "n1.log[0]",
        ],
        0,
    );
    for said in [
        "# nodes.map(n, n.role) = [\"follower\", \"follower\", \"follower\"]",
        "# cannot evaluate `n1.log[0]`",
        "# n1.log[0] = {epoch: 1, index: 1, is_write: false}",
    ] {
        assert!(printed.contains(said), "{printed}");
    }
    assert!(run(&["check", "full", "--show", "n0.comit"], 2).contains("did you mean"));
}

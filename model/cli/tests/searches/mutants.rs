//! The list of mutants, and single mistakes that a property must catch.

use katakv_core::{Op, RequestBody};
use katakv_model_actors::{MemNode, Mutation, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::{CaughtBy, Mutant};
use katakv_model_search::matrix::Matrix;
use katakv_model_search::mutant_search;
use katakv_model_search::mutant_search::MutantResult;
use katakv_model_trace::Trace;

#[test]
fn the_matrix_does_not_hold_if_a_mutant_survives() {
    let mutant = mutants::find("no-owner-check").expect("it is a mutant");
    let result = |caught_by| MutantResult {
        mutant,
        caught_by,
        also: Vec::new(),
        trace: None,
        unique: 1,
        seconds: 0.0,
    };
    let caught = || result(vec![mutant.caught_by.name()]);
    assert!(Matrix::of(&[caught()]).holds());
    let results = [caught(), result(Vec::new())];
    let matrix = Matrix::of(&results);
    assert!(!matrix.holds(), "{}", matrix.render());
    assert!(matrix.render().contains("SURVIVED"), "{}", matrix.render());
}

#[test]
fn names_are_unique_and_scopes_exist() {
    for mutant in mutants::ALL {
        assert!(scopes::find(mutant.scope).is_some(), "{}", mutant.scope);
        let same = mutants::ALL.iter().filter(|other| other.name == mutant.name);
        assert_eq!(same.count(), 1, "{}", mutant.name);
    }
}

/// Its shortest counterexample needs six epochs, which is too deep for a search of its own.
#[test]
fn a_peer_that_remembers_a_replaceable_entry_causes_a_needless_learner() {
    let today = include_str!("../../../../specs/traces/saved/replaced-by-an-older-entry.trace");
    let former = today.replace("durable up to e1:1, last e5:3", "durable up to e3:2, last e5:3");
    for (text, mutant) in [(today, None), (&former, Some("rules-of-0-3-0"))] {
        let trace = Trace::from_text(text).expect("the trace replays");
        let violations = trace.violations(&trace.cluster().expect("its scope exists"));
        let violations = violations.expect("each step is possible").concat();
        assert_eq!(trace.mutant.as_deref(), mutant);
        assert_eq!(
            violations.contains("a whole disk needs no rebuild"),
            mutant.is_some(),
            "{violations}"
        );
    }
}

/// Asserts that the property that kills a listed mutant also kills this variation of it.
fn assert_killed(variation: Mutant) {
    let property = variation.caught_by.name();
    let result = mutant_search::run(Box::leak(Box::new(variation)));
    assert!(result.caught_by.contains(&property), "{:?}", result.caught_by);
}

#[test]
fn an_increment_must_be_answered_with_its_result() {
    let listed = mutants::find("answered-before-applied").unwrap();
    assert_killed(Mutant {
        scope: "increments-crash",
        ..*listed
    });
}

#[test]
fn no_operation_may_build_on_an_overdue_key() {
    struct NeverWaits(fn(&Op) -> bool);

    impl Mutation for NeverWaits {
        fn awaits_expiry(&self, node: &MemNode, request: &RequestBody, arrived_ms: u64) -> bool {
            !request.ops().iter().any(self.0) && node.awaits_expiry(request, arrived_ms)
        }
    }

    static BUGS: [NeverWaits; 3] = [
        NeverWaits(|op| matches!(op, Op::Increment { .. })),
        NeverWaits(|op| matches!(op, Op::Extend { .. })),
        NeverWaits(|op| matches!(op, Op::Replace { .. })),
    ];
    let listed = mutants::find("backlog-is-served").unwrap();
    for rules in &BUGS {
        assert_killed(Mutant { rules, ..*listed });
    }
}

#[test]
fn a_removal_out_of_turn_must_spare_a_renewed_key() {
    struct Unconditional;

    impl Mutation for Unconditional {
        fn removal_for(&self, node: &MemNode, waiting: &[RequestBody], now_ms: u64) -> Option<RequestBody> {
            let mut removal = node.removal_for(waiting, now_ms)?;
            if let RequestBody::Transact { transaction, .. } = &mut removal {
                transaction.conditions.clear();
            }
            Some(removal)
        }
    }

    assert_killed(Mutant {
        rules: &Unconditional,
        caught_by: CaughtBy::Properties(&["no key expires early"]),
        ..*mutants::find("backlog-is-served").unwrap()
    });
}

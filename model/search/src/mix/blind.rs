//! Measures the mixed search by the mutants that it catches without knowing their scopes.

use super::{Mixed, Plan, time_left};
use crate::check::Verdict;
use katakv_model_actors::properties::witnesses;
use katakv_model_mutants::Mutant;
use katakv_model_proof::threads::side_by_side;
use std::collections::BTreeMap;
use std::time::Instant;

/// A mutant lacks a witness if the correct protocol has shown it in this many scopes, and the mutant in none
/// of the same scopes.
const WITNESS_SCOPES_MIN: usize = 12;

/// The result of the search for one mutant.
pub struct Hunt {
    /// The mutant.
    pub mutant: &'static Mutant,
    /// The property that the mutant has violated, or the witness that it has never shown. `None` if it was
    /// not caught.
    pub caught_by: Option<String>,
    /// What the search of the mutant has seen until then.
    pub mixed: Mixed,
}

/// Gives each of `mutants` the same scopes, one after the other, until it is caught or the time of `plan` is over.
pub fn hunt(plan: &Plan, mutants: &[&'static Mutant], progress: &mut dyn FnMut(String)) -> Vec<Hunt> {
    let started = Instant::now();
    let has_time = || !time_left(plan.time, started).is_zero();
    let mut hunts = Vec::from_iter(mutants.iter().map(|mutant| Hunt {
        mutant,
        caught_by: None,
        mixed: Mixed::default(),
    }));
    let mut shown: BTreeMap<&str, usize> = BTreeMap::new();
    for number in (0..plan.scopes).take_while(|_| has_time()) {
        let open = Vec::from_iter(hunts.iter_mut().filter(|hunt| hunt.caught_by.is_none()));
        if open.is_empty() {
            break;
        }
        progress(format!(
            "scope {}: {} of {} mutants are left",
            number + 1,
            open.len(),
            mutants.len()
        ));
        let protocols = Vec::from_iter(open.iter().map(|hunt| Some(hunt.mutant)).chain([None]));
        let mut results = side_by_side(&protocols, plan.threads, |_, &mutant| {
            Some(Plan { mutant, ..*plan }.walk(number, &has_time))
        });
        let correct = results.pop().expect("the correct protocol is the last one");
        // If the correct protocol fails in this scope too, a violation says nothing about a mutant.
        if correct.verdict() == Verdict::Fails {
            continue;
        }
        for witness in witnesses::names(correct.witnessed) {
            *shown.entry(witness).or_default() += 1;
        }
        for (hunt, mixed) in open.into_iter().zip(results) {
            hunt.mixed.add(mixed);
            let violated = hunt
                .mixed
                .findings
                .first()
                .map(|finding| finding.property.to_owned());
            let mut missing = hunt.mixed.missing_witnesses().into_iter();
            let missing = missing.find(|witness| shown.get(witness) >= Some(&WITNESS_SCOPES_MIN));
            hunt.caught_by = violated.or(missing.map(|witness| format!("never seen: {witness}")));
        }
    }
    hunts
}

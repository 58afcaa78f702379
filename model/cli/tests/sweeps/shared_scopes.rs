//! The rule for the scopes that the guarantees share: together they reach every branch of the core, while a write is
//! at stake. Not every decision of the core is a `Branch`, so they must also show every witness of the features that
//! the guarantees' own scopes lack.

use katakv_model_actors::properties::witnesses::THEMES;
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_search::check::{ScopeReport, SearchOptions};
use katakv_model_search::coverage::Section;
use katakv_model_search::{check, unseen};
use std::collections::BTreeSet;

/// These need a client actor, or a write at level `leader` that is lost. Each guarantee's own scopes have those.
const NEED_OWN_SCOPES: [&str; 4] = [
    "leader acknowledgements durable",
    "no silent loss",
    "client reads its writes",
    "monotonic reads",
];

/// With a write, the scopes of these branches would have many times the states. The entries at stake there are the
/// leaders' barriers and the entries of a move.
const REACHED_WITHOUT_A_WRITE: [&str; 3] = ["AskedAgain", "LeaderLeaves", "Vacating"];

/// The themes of witnesses that the guarantees' own scopes are about.
const OWN_THEMES: [&str; 6] = [
    "Elections",
    "Replication",
    "Durability",
    "Reads and sessions",
    "Compaction and snapshots",
    "The fate of a write",
];

/// These witnesses occur only in scopes of over 100,000 states, which `check standard` searches.
const ONLY_IN_LARGE_SCOPES: [&str; 2] = [
    "a stale TimeoutNow is in flight",
    "a dismissal arrives at a replica that is a member again",
];

fn unseen(reports: &[ScopeReport], section: Section) -> BTreeSet<&'static str> {
    let unseen = unseen::unseen(reports).into_iter();
    unseen
        .filter(|it| it.section == section)
        .map(|it| it.name)
        .collect()
}

/// Whether the search has exercised the properties of all guarantees.
fn has_a_write_at_stake(report: &ScopeReport) -> bool {
    let mut properties = GUARANTEES.iter().flat_map(|it| it.properties);
    properties.all(|name| report.exercised.contains(name) || NEED_OWN_SCOPES.contains(name))
}

#[test]
fn every_guarantee_is_checked_in_every_branch_of_the_core() {
    let shared = GUARANTEES[0].shared;
    assert!(GUARANTEES.iter().all(|it| it.shared == shared));
    let options = SearchOptions {
        coverage: true,
        ..SearchOptions::with_threads(1)
    };
    let search = |name: &&str| {
        let mut scope = crate::scope(name);
        scope.recoverability = false;
        scope.stop.states_max = 100_000;
        let report = check::run(scope, options, |_| {});
        assert!(report.passes(), "{name} must hold, and be small");
        report
    };
    let mut reports = Vec::from_iter(shared.iter().map(search));
    let advice = "add a small scope to SHARED in model/actors/src/scopes/guarantees.rs";
    assert_eq!(unseen(&reports, Section::Branches), [].into(), "{advice}");

    let mut witnesses = unseen(&reports, Section::Witnesses);
    for (_, own) in THEMES.iter().filter(|(theme, _)| OWN_THEMES.contains(theme)) {
        witnesses.retain(|name| own.iter().all(|it| it.name != *name));
    }
    assert_eq!(witnesses, ONLY_IN_LARGE_SCOPES.into(), "{advice}");

    reports.retain(has_a_write_at_stake);
    let branches = unseen(&reports, Section::Branches);
    assert_eq!(branches, REACHED_WITHOUT_A_WRITE.into(), "{advice}");
}

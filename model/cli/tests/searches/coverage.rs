//! Coverage reports what occurs in a scope, and fails if something occurs in none.

use katakv_core::Branch;
use katakv_model_actors::{Scope, ScopeSet, scopes};
use katakv_model_search::check::{ScopeReport, SearchOptions};
use katakv_model_search::coverage::{Section, Seen};
use katakv_model_search::{check, coverage, unseen};

fn cover(name: &str) -> ScopeReport {
    let how = SearchOptions {
        coverage: true,
        ..SearchOptions::with_threads(1)
    };
    let scope = scopes::find(name).expect("it is a default scope");
    check::run(scope, how, |_| {})
}

fn place(section: Section, name: &str) -> (Section, usize) {
    let place = section.names().iter().position(|other| *other == name);
    (section, place.expect("it can occur"))
}

#[test]
fn a_scope_covers_what_occurs_in_it_and_nothing_else() {
    let seen = cover("tiny").coverage.expect("it was asked for");
    for (section, name) in [
        (Section::Branches, Branch::ElectionWon.name()),
        (Section::Messages, "Append"),
        (Section::Received, "Appended"),
        (Section::Requests, "WriteAtLevelQuorum"),
        (Section::Entries, "Barrier"),
        (Section::Effects, "ArmHeartbeat"),
        (Section::Records, "Tail"),
        (Section::Replies, "Written"),
        (Section::Actions, "Crash"),
        (Section::Faults, "a crash keeps 0 of 1 records"),
        (Section::Faults, "a crash takes the store back"),
        (Section::Witnesses, "a serving leader crashes"),
    ] {
        assert!(seen.contains(&place(section, name)), "{name}");
    }
    for (section, name) in [
        (Section::Branches, Branch::LogTruncated.name()),
        (Section::Messages, "Snapshot"),
        (Section::Records, "Installed"),
        (Section::Actions, "Compact"),
        (Section::Faults, "an append overtakes an earlier one"),
        (Section::Witnesses, "entries are truncated"),
    ] {
        assert!(!seen.contains(&place(section, name)), "{name}");
    }
}

#[test]
fn coverage_does_not_change_the_search() {
    let (with, without) = (cover("tiny"), {
        let tiny = scopes::find("tiny").expect("it is a default scope");
        check::run(tiny, SearchOptions::with_threads(1), |_| {})
    });
    assert_eq!((with.unique, with.states), (without.unique, without.states));
    assert!(without.coverage.is_none());
}

/// A report in which `seen` has occurred in `scope`.
fn report(scope: Scope, seen: Seen) -> ScopeReport {
    ScopeReport {
        scope,
        states: 1,
        unique: 1,
        left: 0,
        depth: 1,
        seconds: 0.0,
        memory_mib: 0,
        exhausted: true,
        walks: None,
        violated: Vec::new(),
        exercised: Vec::new(),
        missing: Vec::new(),
        shown: Vec::new(),
        recovery: None,
        coverage: Some(seen),
        counterexample: None,
        has_long_path: false,
        departure: None,
    }
}

fn everything() -> Seen {
    let all = Section::ALL.into_iter();
    all.flat_map(|section| (0..section.names().len()).map(move |place| (section, place)))
        .collect()
}

fn excused() -> Seen {
    let of_nothing = unseen::unseen(&[]);
    let excused = of_nothing.iter().filter(|unseen| unseen.reason.is_some());
    excused.map(|unseen| place(unseen.section, unseen.name)).collect()
}

/// Reports of the whole set `full`. `seen` has occurred in the first scope, and nothing in the others.
fn full(seen: Seen) -> Vec<ScopeReport> {
    let mut reports: Vec<ScopeReport> = scopes::of(ScopeSet::Full)
        .into_iter()
        .map(|scope| report(scope, Seen::new()))
        .collect();
    reports[0].coverage = Some(seen);
    reports
}

#[test]
fn what_never_occurs_is_reported() {
    let whole: Seen = everything().difference(&excused()).copied().collect();
    assert_eq!(unseen::is_whole(&full(whole.clone())), Some(true));
    for missing in &whole {
        let mut seen = whole.clone();
        seen.remove(missing);
        let reports = full(seen);
        assert_eq!(unseen::is_whole(&reports), Some(false));
        let name = missing.0.names()[missing.1];
        let text = unseen::render(&reports);
        assert!(text.contains(&format!("{name} ({}): NO REASON IS GIVEN", missing.0.name())));
    }
}

#[test]
fn a_reason_for_what_occurs_is_out_of_date() {
    for excused in excused() {
        let mut seen: Seen = everything().difference(&self::excused()).copied().collect();
        seen.insert(excused);
        let reports = full(seen);
        assert_eq!(unseen::is_whole(&reports), Some(false));
        assert!(unseen::render(&reports).contains("OUT OF DATE"));
    }
}

#[test]
fn less_than_the_full_set_gives_no_verdict() {
    let mut reports = full(everything());
    reports[0].exhausted = false;
    assert_eq!(unseen::is_whole(&reports), None);
    assert_eq!(unseen::is_whole(&[cover("tiny")]), None);
}

#[test]
fn every_two_features_meet_in_a_scope() {
    let (missing, out_of_date) = coverage::pairs::missing_and_out_of_date();
    assert!(
        missing.is_empty(),
        "no scope has both, and nothing says why: {missing:?}"
    );
    assert!(
        out_of_date.is_empty(),
        "they meet, or do not exist: {out_of_date:?}"
    );
}

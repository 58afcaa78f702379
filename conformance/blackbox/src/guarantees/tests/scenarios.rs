//! The guided scenarios, on a node with blocking storage. `benchmark.py` measures them over more seeds.

use super::*;
use crate::guarantees::{recovery::TIME_LIMIT, search::Search, violation::Kind, world::ask_for_offers};
use std::assert_matches;

#[test]
fn the_verdict_names_the_scenarios_that_never_reach_their_goals() {
    let plan = Plan {
        without: vec![crate::guarantees::Guarantee::Progress],
        ..plan(0, 1000)
    };
    let (text, _) = told(&plan.search(&answering("{}")).unwrap());
    let line = "`duel` never reached its goal (tries: 2): the first of two candidates wins.";
    assert!(text.contains(line), "{text}");
}

#[test]
fn mistakes_of_storage_are_found_on_paths_that_replay() {
    // With these seeds, the search finds each mistake in few steps. Shrinking would take longer, and is left
    // out.
    for (mistake, seed) in [
        ("figure-8 no-leads ticks", 1),
        ("torn-vote", 6),
        ("recovery-keeps-suffix", 1),
        ("old-snapshot-overwrites", 3),
        ("step-down-forgets-vote no-leads ticks", 1),
    ] {
        let plan = plan(seed, 10_000);
        let mut search = Search::new(&plan, &blocking(mistake));
        let offers = ask_for_offers(&mut search.nodes, &Map::new()).unwrap();
        let (path, violation) = *search.run(&offers).expect_err(mistake);
        let replayed = path.replay(&mut search.nodes, &offers, TIME_LIMIT).violation;
        assert_matches!(violation.kind, Kind::Breaks(_), "{mistake}: {}", violation.why);
        assert_eq!(
            replayed.map(|again| again.kind),
            Some(violation.kind),
            "{mistake}"
        );
    }
}

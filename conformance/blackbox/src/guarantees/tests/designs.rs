//! Short searches of correct designs, and what their verdicts say.

use super::*;
use crate::tests::read;

#[test]
fn each_seed_and_each_share_has_walks_of_its_own() {
    let figures = |plan: Plan| {
        let (text, mut json) = told(&plan.search(&example(&[[""; 2]; 0])).unwrap());
        for guarantee in json["promises"].as_array().unwrap() {
            assert!(
                guarantee["result"] == "nothing found" && guarantee["judged"].as_u64() > Some(1),
                "{text}"
            );
        }
        for figure in ["walks", "crashes", "settings", "longest_path"] {
            assert!(json[figure].as_u64() > Some(0), "{json}");
        }
        assert!(
            text.contains("proves nothing") && !text.contains("Not offered"),
            "{text}"
        );
        json["seconds"].take();
        json["seed"].take();
        json
    };
    let first = figures(plan(1, 600));
    assert_ne!(first, figures(plan(2, 600)));
    let shard = "2/2".parse().unwrap();
    assert_ne!(
        first,
        figures(Plan {
            shard,
            ..plan(1, 600)
        })
    );
}

#[test]
fn another_design_shows_no_violation_and_hears_what_was_not_tested() {
    let paxos = script(
        "python3",
        &read("conformance/blackbox/src/guarantees/tests/paxos.py"),
    );
    let (text, json) = assert_nothing_found(&paxos, 4000);
    assert!(
        text.contains("one-leader  not tested: no answer has said `leads`"),
        "{text}"
    );
    assert_eq!(json["not_offered"], json!(["level leader", "level all"]));
}

#[test]
fn what_is_not_offered_is_not_asked_for() {
    let refuses = [
        "        at = self.log.id_at(self.applied)\n",
        "        raise KeyError\n",
    ];
    let program = offering("{'reads': 'none', 'links': 'ordered'}", &[refuses]);
    let (text, _) = assert_nothing_found(&program, 1000);
    for words in [
        "agreement   not tested: the node offers no reads",
        "sessions    not tested: the node offers no session reads",
        "not tested: reordered messages, repeated messages, reads at followers.",
    ] {
        assert!(text.contains(words), "{text}");
    }
    let only_leader = [
        "            if request[\"type\"] == \"get\":",
        "            if request[\"type\"] == \"get\" and self.role is Role.LEADER:",
    ];
    assert_nothing_found(&offering("{'reads': 'leader'}", &[only_leader]), 1000);
}

#[test]
fn walks_vary_the_limits_that_a_node_declares() {
    let fails = [
        "        self.barrier = len",
        "        assert self.limits['own'] != 'rare'\n        self.barrier = len",
    ];
    let (text, _) = search(
        &offering("{'limits': {'own': ['usual', 'rare']}}", &[fails]),
        50_000,
    );
    assert!(
        text.contains("own=\"rare\"") && text.contains("AssertionError"),
        "{text}"
    );
}

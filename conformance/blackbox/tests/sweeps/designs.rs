//! Correct designs show no violation, and wrong ones do. With `KATAKV_SUITE=whole`, every variant is searched
//! with three seeds.

use crate::support::*;
use katakv_blackbox::Program;
use katakv_blackbox::guarantees::{Guarantee, Plan};
use serde_json::json;

/// A seed that someone has noted should find the same again. If the search is meant to change, so do these
/// figures.
#[test]
fn a_seed_takes_the_same_steps_in_every_build() {
    let figures = |program: &Program, steps| {
        let (_, json) = assert_nothing_found(program, steps);
        let checked = json["promises"]
            .as_array()
            .unwrap()
            .iter()
            .map(|guarantee| &guarantee["judged"]);
        let sizes = ["steps", "walks", "crashes", "settings", "longest_path"].map(|name| &json[name]);
        json!(Vec::from_iter(sizes.into_iter().chain(checked))).to_string()
    };
    let says_who_leads = figures(&example(&[[""; 2]; 0]), 8000);
    let does_not = figures(&example(&[[r#"self.output["leads"]"#, "_"]]), 3000);
    let waits = figures(&blocking("ticks"), 3000);
    assert_eq!(
        [says_who_leads, does_not, waits],
        [
            "[8078,10,129,1,430,179,160,3672,940,26]",
            "[3762,2,56,1,481,0,87,1266,374,12]",
            "[3234,2,28,1,395,55,48,725,0,7]"
        ]
    );
}

#[test]
fn harmless_variants_show_no_violation() {
    for variant in variants().values().filter(|variant| variant.fails.is_none()) {
        assert_nothing_found(&example(&variant.edits), 1000);
    }
}

/// The leader waits for 30 heartbeats in a row, and its followers start elections although they hear it.
#[test]
fn slow_is_not_wrong() {
    let program = example(&[
        [
            "self.leader = leader\n        self.start_timer(\"election\")",
            "self.leader = leader",
        ],
        [
            "        self.barrier = len",
            "        self.beats = 0\n        self.barrier = len",
        ],
        [
            "        silence_max = ",
            "        self.beats += 1\n        silence_max = ",
        ],
        [
            "elif self.commit < self.barrier:",
            "elif self.commit < self.barrier or self.beats < 30:",
        ],
    ]);
    let (_, json) = assert_nothing_found(&program, 1);
    assert!(json["longest_path"].as_u64() > Some(1000), "{json}");
}

#[test]
fn a_cluster_that_does_not_recover_is_told_what_it_lacks() {
    // Each has no timer, so the time limit takes few steps.
    let replying = |put: &str, get: &str| {
        answering(&format!(
            "{{'offers': {{'levels': ['leader']}}, 'records': [0] * (event['type'] == 'requests'), \
               'replies': [{{'id': it['id'], **({get})}} \
                           for it in event.get('requests', []) if it['type'] == 'get'] \
                 + [{{'id': 1, **{put}}}] * (event['type'] == 'synced' and event['seq'] == 2 and sys.first), \
               'x': event['type'] == 'start' and setattr(sys, 'first', event['id'] == 0)}}"
        ))
    };
    let written = "{'type': 'written', 'at': {'epoch': 1, 'index': 2}}";
    let value = |value, index| {
        format!("{{'type': 'value', 'value': {value}, 'at': {{'epoch': 1, 'index': {index}}}}}")
    };
    let never_caught_up = format!(
        "{{'type': 'not_caught_up'}} if it['seen']['index'] else {}",
        value("'v1'", 2)
    );
    for (put, get, lack) in [
        (
            "{'type': 'busy'}",
            "{}",
            "no replica has acknowledged a new write",
        ),
        (written, "{'type': 'busy'}", "n0 answers no read with a value"),
        (
            written,
            &format!(
                "{{'type': 'busy'}} if it['seen']['index'] else {}",
                value("None", 1)
            ),
            "stays at index 1",
        ),
        (
            written,
            &never_caught_up,
            "`not_caught_up` to a session that has seen e1:2",
        ),
    ] {
        let (text, json) = search(&replying(put, get), 1);
        assert!(
            json["finding"]["kind"] == "progress" && text.contains(lack),
            "{text}"
        );
        assert!(text.contains("more steps without a fault"), "{text}");
        let without = vec![Guarantee::Progress];
        let (text, _) = told(
            &Plan {
                without,
                ..plan(0, 1)
            }
            .search(&replying(put, get))
            .unwrap(),
        );
        assert!(text.contains("progress    not tested: --without"), "{text}");
    }
}

#[test]
fn mistakes_that_break_a_guarantee_are_found() {
    // With these seeds they take few steps.
    let quick = [
        ("follower-acknowledges-before-sync", 1),
        ("vote-is-forgotten-in-a-crash", 1),
        ("copies-of-older-epochs-commit", 1),
        ("matched-outlives-a-leadership", 1),
        ("store-keeps-only-its-last-put", 1),
    ];
    let variants = variants();
    let breaking = variants.iter().filter(|(_, variant)| variant.breaks);
    let whole = breaking.flat_map(|(name, _)| [1, 2, 3].map(|seed| (name.as_str(), seed)));
    for (name, seed) in if is_whole() {
        whole.collect()
    } else {
        Vec::from(quick)
    } {
        let (text, json) = told(&plan(seed, 200_000).search(&variant(name)).unwrap());
        let finding = &json["finding"];
        assert!(finding["reproducible"] == true, "{name}, seed {seed}: {text}");
        assert!(
            finding["steps"].as_u64() < finding["steps_before_shrinking"].as_u64(),
            "{name}: {text}"
        );
    }
}

/// The reply is to a leader that has lost the entry in a crash, and has been elected again.
#[test]
fn a_reply_to_an_earlier_leadership_arrives_late() {
    let program = example(&[
        [
            r#"if message["epoch"] < self.epoch:"#,
            r#"if message["epoch"] < self.epoch and message["type"] != "appended":"#,
        ],
        [
            r#"message["matched"])"#,
            r#"min(message["matched"], len(self.log)))"#,
        ],
    ]);
    let (text, json) = told(&plan(1, 10_000).search(&program).unwrap());
    assert!(json["finding"]["reproducible"] == true, "{text}");
}

/// The steps suffice for the script of figure 8, and for no walk that goes as deep.
#[test]
fn figure_eight_is_played_with_an_election_timer_that_ticks() {
    let program = example(&[
        [
            "        self.barrier = 0\n",
            "        self.barrier = self.ticks = 0\n",
        ],
        [
            "                self.on_election_timeout()",
            "                self.ticks += 1\n                \
             self.start_timer('election') if self.ticks % 3 else self.on_election_timeout()",
        ],
        [" and self.log.id_at(index).epoch == self.epoch", ""],
    ]);
    let (text, json) = told(&plan(1, 200).search(&program).unwrap());
    assert!(
        json["finding"]["reproducible"] == true && json["walks"] == 0,
        "{text}"
    );
}

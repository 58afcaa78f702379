//! Which outputs are accepted, and which rule is named for the others.

use crate::Stage::{Failover, Replication};
use crate::case::{Context, Occasion};
use crate::expected::{Difference, Expected};
use crate::lines::Output;
use crate::rule::Rule;
use serde_json::json;

/// From their types. `append` has an entry and `heartbeat` none; `ahead` is one with a higher commit index.
fn outputs(names: &str) -> Vec<Output> {
    let output = |name| {
        let id = json!({"epoch": 1, "index": 1});
        let append = |entries: &[_], commit| {
            let message =
                json!({"type": "append", "epoch": 1, "prev": id, "entries": entries, "commit": commit});
            json!({"to": 1, "message": message})
        };
        serde_json::from_value(match name {
            "timer" => json!({"timer": "election"}),
            "append" => append(&[&id], 0),
            "heartbeat" => append(&[], 0),
            "ahead" => append(&[], 1),
            "busy" | "unknown" | "not_serving" | "not_caught_up" => json!({"type": name, "id": 1, "at": id}),
            _ => {
                json!({"to": 1, "message": {"type": name, "epoch": 1, "matched": 1, "prev": 1, "hint": id, "last": id}})
            }
        })
    };
    names
        .split_whitespace()
        .map(|name| output(name).unwrap())
        .collect()
}

fn difference(missing: &str, unexpected: &str) -> Difference {
    Difference {
        missing: outputs(missing),
        unexpected: outputs(unexpected),
    }
}

#[test]
fn outputs_are_compared_in_any_order() {
    let expected = Expected {
        required: vec![outputs("heartbeat ahead"), outputs("busy")],
        optional: outputs("timer"),
    };
    for (came, found) in [
        ("heartbeat busy", None),
        ("timer busy ahead ahead", None),
        ("busy timer", Some(difference("heartbeat", ""))),
        ("ahead busy busy", Some(difference("", "busy"))),
        ("ahead vote", Some(difference("busy", "vote"))),
    ] {
        assert_eq!(expected.compare(&outputs(came)), found, "{came}");
    }
}

#[test]
fn a_difference_has_its_rule() {
    for (stage, missing, unexpected, words) in [
        (Failover, "heartbeat", "ahead", "older epochs"),
        (Failover, "ahead", "heartbeat", "commit index"),
        (Replication, "heartbeat", "ahead", "commit index"),
        (Failover, "heartbeat", "append", "A heartbeat is"),
        (Failover, "append", "", "window"),
        (Failover, "appended", "", "truncates"),
        (Replication, "appended", "", "A follower that has"),
        (Replication, "rejected", "appended", "hint"),
        (Failover, "timer", "confirm", "quorum_heartbeats"),
        (Failover, "confirm", "", "also sends `Confirm`"),
        (Failover, "timer", "", "one timer"),
        (Failover, "", "timer vote", "one vote"),
        (Failover, "", "pre_voted", "`PreVoted`"),
        (Failover, "request_vote", "", "The candidate"),
        (Failover, "busy", "append", "`Busy`"),
        (Failover, "unknown", "", "deposed"),
        (Failover, "not_serving", "", "barrier"),
        (Failover, "not_caught_up", "", "applied log"),
    ] {
        let rule = Rule::of(stage, &Context::default(), &difference(missing, unexpected));
        assert!(rule.text.contains(words), "{missing} / {unexpected}: {rule:?}");
    }
    let conflict = Context {
        occasion: Occasion::Conflict,
        ..Context::default()
    };
    assert!(
        Rule::of(Failover, &conflict, &difference("rejected", ""))
            .text
            .contains("hint")
    );
}

#[test]
fn the_input_may_decide_about_the_rule() {
    for (edit, words) in [
        (
            [r#"message["epoch"] < self.epoch:"#, "False:"],
            "of an earlier epoch",
        ),
        (["self.lead()", "self.id or self.lead()"], "two durable votes"),
    ] {
        let failure = super::failure(crate::Stage::Election, &super::example(&[edit]));
        assert!(failure.to_string().contains(words), "{failure}");
    }
}

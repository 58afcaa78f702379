//! What a node may offer beyond the defaults, or decline, and what the user puts in its place.

use super::*;
use crate::guarantees::offers::Offers;

#[test]
fn the_user_fixes_limits_and_replaces_offers() {
    let fails = [
        "        self.barrier = len",
        "        assert self.limits['own'] != 7\n        self.barrier = len",
    ];
    let program = offering("{'limits': {'own': [1]}}", &[fails]);
    let search = |limits: Value, offers: Value| {
        let plan = Plan {
            limits: serde_json::from_value(limits).unwrap(),
            offers: serde_json::from_value(offers).unwrap(),
            ..plan(0, 1)
        };
        plan.search(&program)
    };
    let dir = tempfile::tempdir().unwrap();
    let verdict = search(
        json!({"own": 7}),
        json!({"levels": "quorum,all", "links": "unordered"}),
    );
    let (_, found) = verdict.unwrap().tell(dir.path());
    let (_, replayed) = told(
        &plan(0, 1)
            .replay(&program, &dir.path().join("finding.json"))
            .unwrap(),
    );
    for json in [found, replayed] {
        assert_eq!(json["finding"]["kind"], "exits");
        assert_eq!(json["not_offered"], json!(["level leader", "repeated messages"]));
    }
    for (limits, offers, words) in [
        (json!({"onw": 7}), json!({}), "leader_acks_max, own, pre_vote"),
        (json!({}), json!({"link": "ordered"}), "unknown field `link`"),
        (json!({}), json!({"links": "tcp"}), "expected one of `ordered`"),
        (json!({}), json!({"levels": ""}), "is empty"),
    ] {
        let error = search(limits, offers).err().unwrap().to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn a_fixed_limit_has_the_type_of_an_offered_value() {
    let limits = json!({"count": [1], "share": [0.5], "name": ["a"], "optional": [null, 1]});
    for (name, given, passed) in [
        ("pre_vote", json!(true), Some(json!(true))),
        ("pre_vote", json!("False"), None),
        ("pre_vote", json!(0), None),
        ("window", json!("1,2"), None),
        ("window", json!(1.5), None),
        ("window", json!(-1), None),
        ("count", json!(-1), Some(json!(-1))),
        ("share", json!(1), Some(json!(1))),
        ("share", json!(0.1), Some(json!(0.1))),
        ("name", json!(2), Some(json!("2"))),
        ("optional", json!(2), Some(json!(2))),
    ] {
        let mut offers: Offers = serde_json::from_value(json!({"limits": limits})).unwrap();
        let fixed = offers.pin_limit(name, &given).ok();
        assert_eq!(
            fixed.map(|()| offers.first_limits()[name].clone()),
            passed,
            "{name}={given}"
        );
    }
}

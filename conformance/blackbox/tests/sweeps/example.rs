//! Each mistake and each harmless variation of `node.py`, through the stages.

use crate::support::*;
use katakv_blackbox::Stage;
use std::collections::BTreeMap;

fn variants(are_mistakes: bool) -> BTreeMap<String, Variant> {
    let mut all = crate::support::variants();
    all.retain(|_, variant| variant.fails.is_some() == are_mistakes);
    assert_eq!(all.len(), if are_mistakes { 16 } else { 3 });
    all
}

#[test]
fn the_example_and_its_harmless_variations_pass() {
    let variations = variants(false)
        .into_iter()
        .map(|(name, variant)| (name, variant.edits));
    for (name, edits) in [("node.py".to_owned(), Vec::new())].into_iter().chain(variations) {
        for stage in Stage::ALL {
            assert_passes(&name, stage, &example(&edits));
        }
    }
}

#[test]
fn each_mistake_fails_its_stage_and_no_earlier_one() {
    for (name, variant) in variants(true) {
        let program = example(&variant.edits);
        let position = Stage::ALL
            .iter()
            .position(|stage| Some(stage.name()) == variant.fails.as_deref())
            .unwrap();
        let mut cases = cases(Stage::ALL[position]).clone();
        match variant.case.filter(|_| !is_whole()) {
            Some(case) => cases = cases.shard(format!("{case}/1000000").parse().unwrap()).unwrap(),
            None => Stage::ALL[..position]
                .iter()
                .for_each(|stage| assert_passes(&name, *stage, &program)),
        }
        let failure = cases.test(&program, || {}).unwrap().expect(&name);
        let text = failure.to_string();
        assert!(
            !text.contains(r#""key":"k1""#) || text.contains("N modulo 3"),
            "{text}"
        );
        let json = failure.json();
        assert_eq!(json["steps"].as_u64(), variant.steps, "{name}: {failure}");
        assert!(
            json["rule"]["text"]
                .as_str()
                .unwrap()
                .starts_with(&variant.rule.unwrap()),
            "{name}: {failure}"
        );
    }
}

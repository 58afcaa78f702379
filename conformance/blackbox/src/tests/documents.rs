//! What the specification says of the suite, and what the suite quotes from it.

use super::*;
use crate::case::Case;
use crate::guarantees::schema::{PromisesAnswer, PromisesInput};
use crate::keys::Keys;
use crate::lines::{Answer, Input, json};
use crate::rule;
use katakv_model_actors::world::digest::digest;
use katakv_model_process::text::grouped;
use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;

/// A line to a node is an `Input`, a line from it an `Answer`, and a test vector a `Case`. See your-node.md.
/// Under `test --promises` the lines are a `PromisesInput` and a `PromisesAnswer`.
#[derive(schemars::JsonSchema)]
#[schemars(untagged)]
#[expect(dead_code, reason = "it is only the root of the schema")]
enum Line {
    Input(Input),
    Answer(Answer),
    Case(Case),
    PromisesInput(PromisesInput),
    PromisesAnswer(Box<PromisesAnswer>),
}

#[test]
fn the_schema_is_that_of_the_types() {
    let file = "specs/your-node.schema.json";
    // Users' validators know draft 7, and the schema has never bounded small integers from above.
    let unbounded = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("maximum")));
    let generator = SchemaSettings::draft07()
        .with_transform(unbounded)
        .into_generator();
    let schema = serde_json::to_string_pretty(&generator.into_root_schema_for::<Line>()).unwrap() + "\n";
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(path(file), &schema).unwrap();
    }
    assert!(read(file) == schema, "run this test with UPDATE_GOLDENFILES=1");
}

#[test]
fn each_rule_is_quoted_from_its_section() {
    for rule in rule::ALL {
        let (file, anchor) = rule.section.split_once('#').unwrap();
        let is_it = |section: &&str| {
            section
                .lines()
                .next()
                .unwrap()
                .to_lowercase()
                .replace('.', "")
                .replace(' ', "-")
                == anchor
        };
        let page = read(file).replace('*', "");
        let words = page.split("\n## ").find(is_it).unwrap().split_whitespace();
        assert!(Vec::from_iter(words).join(" ").contains(rule.text), "{rule:?}");
    }
}

#[test]
fn the_page_has_the_sizes_of_the_stages() {
    let page = read("specs/your-code/your-node.md").replace('\n', " ");
    let sum = |size: fn(&Cases) -> usize| grouped(Stage::ALL.map(cases).map(size).iter().sum());
    let sizes = format!(
        "{} edges and {} walks make {} cases",
        sum(|cases| cases.edges),
        sum(|cases| cases.walks),
        sum(Cases::count)
    );
    assert!(page.contains(&sizes), "{sizes}");
}

#[test]
fn long_walks_have_several_keys_many_epochs_and_entries_and_a_second_leadership() {
    let cases = cases(Stage::Failover).clone().filter_by_keys(Keys::Several);
    let has_all = |case: Case| {
        let text = json(&case);
        let wins = case.steps.iter().filter(|step| {
            let starts_heartbeats = step
                .expected
                .as_ref()
                .is_some_and(|expected| json(expected).contains("heartbeat"));
            starts_heartbeats && json(&step.input).contains(r#""type":"vote""#)
        });
        let parts = [r#""k0""#, r#""k1""#, r#""k2""#, r#""epoch":11"#, r#""index":11"#];
        wins.count() > 1 && parts.iter().all(|part| text.contains(part))
    };
    assert!(cases.iter().any(has_all));
}

/// Other projects pass these cases, so they must not change by accident. To see how they have, compare two exports.
#[test]
fn the_vectors_stay_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let export = |cases: Cases| std::fs::read_to_string(cases.export(dir.path()).unwrap()).unwrap();
    let released = Stage::ALL.map(|stage| export(sample(stage).filter_by_keys(Keys::One)));
    let all = Stage::ALL.map(|stage| export(sample(stage)));
    assert!(
        all.iter()
            .zip(&released)
            .all(|(all, released)| all.starts_with(released))
    );
    assert_eq!(digest(&all), 7972049534374338599);
    let files = released.map(String::into_bytes);
    assert_eq!(digest(&files), 6062932664399922038);
}

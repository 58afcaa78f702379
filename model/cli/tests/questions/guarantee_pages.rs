//! The Explorer's pages of the guarantees, and the links between a counterexample and its generated test.

use crate::explorer::explorer;
use crate::run;
use katakv_model::expression::Cel;
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_mutants as mutants;
use katakv_model_mutants::guarantees::assignments;
use katakv_model_trace::Trace;
use katakv_model_ui::explore::Test;
use serde_json::{Value, json};

pub fn answer(request: Value) -> String {
    let last = explorer(request);
    last["answer"]
        .as_str()
        .unwrap_or_else(|| panic!("{last}"))
        .to_owned()
}

/// The markup at the end of `address`.
pub fn view(address: &str) -> String {
    view_at(address, usize::MAX)
}

/// The markup after a step of `address`.
pub fn view_at(address: &str, step: usize) -> String {
    let (path, query) = address.split_once('?').expect("the address has a setting");
    let parsed = |text: &str| serde_json::from_str(text).unwrap_or(json!(text));
    let path = Vec::from_iter(path.split('/').skip(2).map(parsed));
    let pairs = url::form_urlencoded::parse(query.as_bytes());
    let setting = Value::from_iter(pairs.map(|(key, value)| (key, parsed(&value))));
    answer(
        json!({"ask": "view", "setting": setting, "path": path, "now": step.min(path.len() - 1), "width": 1000}),
    )
}

fn page(guarantee: &str) -> String {
    view(&format!("#/steps/0?guarantee={guarantee}"))
}

#[test]
fn a_guarantee_has_its_own_scopes_lessons_and_bugs() {
    for (guarantee, lessons) in GUARANTEES.iter().zip([1..=2, 3..=5, 6..=7]) {
        let page = page(guarantee.name);
        assert!(page.contains(guarantee.says));
        for scope in guarantee.scope_names() {
            assert!(page.contains(&format!("?scope={scope}\"")), "{scope}");
        }
        for lesson in 1..=7 {
            assert_eq!(
                page.contains(&format!("lesson={lesson}")),
                lessons.contains(&lesson)
            );
        }
        for mutant in mutants::ALL {
            let is_caught = assignments(mutant).any(|it| it.guarantee == guarantee.name);
            assert_eq!(
                page.contains(&format!("open={}\"", mutant.name)),
                is_caught,
                "{}",
                mutant.name
            );
        }
    }
    assert!(page("failover").contains("2 epochs, 1 write, 1 crash"));
}

#[test]
fn every_listed_test_opens_and_a_stored_one_has_the_steps_of_its_script() {
    for guarantee in &GUARANTEES {
        let steps = |name: &str| {
            Test::named(name)
                .unwrap()
                .trace(&Cel(&[]))
                .expect(name)
                .trace
                .steps
        };
        let page = page(guarantee.name);
        let (with_steps, _) = page.split_once("Beyond the main model").unwrap();
        let listed = Vec::from_iter(with_steps.split(['<', '>']).filter(|text| text.contains("::")));
        for name in &listed {
            assert!(!steps(name).is_empty() || name.contains("::outage::"), "{name}");
        }
        let all = page.split(['<', '>']).filter(|text| text.contains("::")).count();
        assert!(all > listed.len() && page.contains(&format!("<h2>{all} generated tests")));
        let file = format!("../../conformance/generated/{}.trace", guarantee.name);
        let stored = std::fs::read_to_string(file).unwrap();
        for test in stored.split("\nTest ").skip(1) {
            let (name, script) = test.split_once('\n').unwrap();
            assert!(listed.contains(&name), "{name}");
            assert_eq!(steps(name), Trace::from_text(script).unwrap().steps, "{name}");
        }
    }
}

#[test]
fn a_bug_names_its_test_if_it_has_one() {
    let shown = |mutant| view(&format!("#/steps/0?scope=tiny&mutant={mutant}"));
    assert!(shown("no-token-check").contains("replay --generated read_your_writes::mutant::no_token_check<"));
    assert!(shown("learner-votes").contains("No test is generated"));
}

#[test]
fn a_test_says_what_it_protects_and_a_bug_how_it_endangers_its_guarantee() {
    let shown = |name| view(&answer(json!({"ask": "open", "name": name})));
    let of_bug = shown("failover::mutant::vote_not_persisted");
    assert!(
        of_bug.contains("at most one leader")
            && of_bug.contains("fails if a replica does not write its vote")
    );
    assert!(shown("failover::logs_diverge").contains("this event: logs diverge"));
    assert!(page("replication").contains("sends no entry. No write is ever replicated."));
}

#[test]
fn other_steps_are_not_called_the_test() {
    let address = answer(json!({"ask": "open", "name": "failover::mutant::vote-not-persisted"}));
    assert!(view(&address).contains("The test failover::mutant::vote_not_persisted"));
    assert!(view(&address.replace('?', "/0?")).contains("has left the test"));
}

#[test]
fn a_wrong_use_of_a_test_is_refused() {
    assert!(
        run(&["explore", "failover::logs_diverg"], 2).contains("did you mean \"failover::logs_diverge\"")
    );
    assert!(run(&["explore", "failover::logs_diverge", "--with", "writes=2"], 2).contains("leave out"));
    assert!(run(&["explore", "logs_diverge", "--with", "writes=2"], 2).contains("a test has its own steps"));
}

#[test]
fn a_divergence_shows_both_values_at_its_step_and_on_no_other_path() {
    let steps = "scope: tiny\n1. n0 hears no leader\n";
    let mut json = json!(Trace::from_text(steps).unwrap());
    json["failure"] = json!("n0 differs\n  model: <one>\n  node:  two");
    let text = format!("{steps}# here they diverge: n0 differs\n#   model: <one>\n#   node:  two\n");
    let open = |text: &str| answer(json!({"ask": "read", "name": "a", "text": text}));
    for address in [open(&json.to_string()), open(&text)] {
        let shown = view(&address);
        for part in [
            "After step 1, the real code",
            "model</th><td>&lt;one&gt;<",
            "node</th><td>two<",
        ] {
            assert!(shown.contains(part), "{part}");
        }
        assert!(!shown.contains("safety property is violated"));
        assert!(!view(&address.replace("/0?", "/1?")).contains("n0 differs"));
    }
    let sentence = "In step 1, your node (n0) differs from the model.";
    let shown = view(&open(&format!("{steps}# here they diverge: {sentence}")));
    assert!(shown.contains(&format!("<b>{sentence}</b> The picture")));
    json["failure"] = json!("step 1, in the outage \"stop\": a write is lost");
    let shown = view(&open(&json.to_string()));
    assert!(
        shown.contains("The picture ends before that outage") && !shown.contains("differs from the model")
    );
    assert_eq!(open(&format!("{steps}{text}")), open(steps));
}

#[test]
fn a_counterexample_shows_one_violation_and_defines_its_terms() {
    for (mutant, said) in [
        ("learner-campaigns", "<b>candidate, learner</b>"),
        ("learner-campaigns", "its promotion entry, which"),
        ("learner-is-counted", "<summary>2 more violated properties"),
        ("life-id-from-logs", "In a rebuild, a replica"),
        ("later-leader-is-trusted", "A session token is"),
        ("waits-for-every-peer", "No safety property is violated"),
    ] {
        let text = std::fs::read_to_string(format!("../../specs/traces/mutants/{mutant}.trace")).unwrap();
        let address = answer(json!({"ask": "read", "name": "a", "text": text}));
        assert!(view(&address).contains(said), "{mutant}: {said}");
    }
}

#[test]
fn a_part_of_a_name_opens_it_or_gets_the_choices() {
    let open = |name: &str| json!({"ask": "open", "name": name});
    for (part, name) in [
        ("Own_copy unsynced", "own-copy-unsynced"),
        ("own-copy", "own-copy-unsynced"),
        ("mutant::vote-not-pers", "failover::mutant::vote_not_persisted"),
    ] {
        assert_eq!(answer(open(part)), answer(open(name)));
    }
    for (part, said) in [
        ("learner-c", "learner-confirms"),
        ("own-cpy-unsynced", "did you mean"),
    ] {
        assert!(explorer(open(part))["error"].to_string().contains(said), "{part}");
    }
}

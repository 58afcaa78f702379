//! Every sentence on a mutant's counterexample is true. Each is read back from the printed text and compared
//! with a run.
//! `games/truth.rs` checks the sentences of the steps themselves.

use crate::phrases::Run;
use katakv_core::{EntryId, Log};
use katakv_model_actors::{Action, Cluster, State};
use katakv_model_mutants as mutants;
use katakv_model_trace::Trace;
use katakv_model_ui::explain::{Explained, Explainer, Mistake};
use katakv_model_ui::{diagram, golden};
use std::assert_matches;
use std::path::Path;

pub(crate) fn counterexamples() -> impl Iterator<Item = (Cluster, Explained)> {
    let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs");
    let files = mutants::ALL
        .iter()
        .map(move |mutant| specs.join(golden::of_mutant(mutant)));
    files.filter(|file| file.exists()).map(|file| {
        let trace = Trace::read(&file).expect("it is a golden trace").remove(0);
        (
            trace.cluster().expect("its scope exists"),
            Explainer::of(&trace)
                .and_then(|it| it.explain())
                .expect("it is possible"),
        )
    })
}

#[test]
fn the_logs_below_a_trace_are_those_of_its_last_state() {
    for (_, found) in counterexamples() {
        let (text, steps) = (found.text(), &found.claimed.trace.steps);
        for (row, replica) in text
            .split("# At the end")
            .nth(1)
            .unwrap()
            .split("#   n")
            .skip(1)
            .zip(found.states[steps.len()].all())
        {
            let (row, node) = (row.lines().next().unwrap(), replica.node());
            let is_down = text.contains(&format!("{} cannot restart from", node.id()));
            assert_eq!(row.contains("is down"), is_down, "{text}");
            if is_down {
                assert!(row.ends_with(&replica.disk().log().last().to_string()), "{text}");
                continue;
            }
            assert!(
                row.contains(&format!("commit {}", node.commit())),
                "{row}\n{text}"
            );
            assert!(
                node.log()
                    .all()
                    .iter()
                    .all(|entry| row.contains(&entry.id.to_string())),
                "{row}\n{text}"
            );
        }
    }
}

#[test]
fn a_step_is_also_read_in_the_wording_of_earlier_releases() {
    for (_, found) in counterexamples() {
        let text = found.text();
        let trace = &found.claimed.trace;
        let mut released = format!(
            "scope: {}\nmutant: {}\n",
            trace.scope,
            trace.mutant.as_ref().unwrap()
        );
        for (number, action) in (1..).zip(&trace.steps) {
            released += &format!("{number}. {}\n", action.describe(&found.states[number - 1]));
        }
        for wording in [text, released.replace(" times at ", " values at ")] {
            assert_eq!(&Trace::from_text(&wording).unwrap(), trace);
        }
    }
}

#[test]
fn what_is_said_of_earlier_steps_has_happened_in_them() {
    let mut checked = [0, 0];
    for (cluster, found) in counterexamples() {
        let text = found.text();
        let steps = &found.claimed.trace.steps;
        let run = |number: usize| Run::new(&cluster, &found.states[number - 1], &steps[number - 1]);
        let mut now = 0;
        for line in text.lines().map(str::trim) {
            let numbers = Vec::from_iter(line.split([' ', ',', '.']).flat_map(str::parse::<usize>));
            if line.starts_with(char::is_numeric) {
                now = numbers[0];
            } else if line.starts_with("# This message is from") {
                let [sent, restart] = numbers[..] else {
                    panic!("{line}")
                };
                let fault = &steps[restart - 1];
                assert!(sent < restart && restart < now, "{text}");
                assert!(run(sent).is_source_of(&steps[now - 1]), "{text}");
                assert_matches!(fault, Action::Crash { .. } | Action::Lose { .. }, "{text}");
                assert!(line.contains(&fault.node().to_string()), "{text}");
                checked[0] += 1;
            } else if line.starts_with("# Epoch ") {
                let [epoch, first] = numbers[..] else {
                    panic!("{line}")
                };
                let wins = format!("becomes the leader of epoch {epoch}");
                assert_eq!(
                    [first, now].map(|it| run(it).does(&wins)),
                    [Some(true); 2],
                    "{text}"
                );
                assert!(
                    first < now && line.contains(&steps[first - 1].node().to_string()),
                    "{text}"
                );
                checked[1] += 1;
            }
        }
    }
    assert!(checked.iter().all(|count| *count >= 5), "{checked:?}");
}

#[test]
fn a_store_that_is_ahead_of_its_disk_is_blamed_for_a_failed_restart() {
    let failed = counterexamples().filter(|(_, found)| found.text().contains("cannot restart"));
    let blamed = Vec::from_iter(failed.map(|(_, found)| found.mistakes[0].text()));
    assert!(
        !blamed.is_empty() && blamed.iter().all(|text| text.contains("its store before")),
        "{blamed:#?}"
    );
}

#[test]
fn a_picture_does_not_give_up_on_a_message_that_can_still_arrive() {
    let trace = Trace::from_text("scope: base with disks=immediate\nn0 hears no leader").unwrap();
    let picture = diagram::picture(&diagram::TraceSteps::of(&trace).unwrap());
    assert!(picture.contains("not delivered") && !picture.contains("never delivered"));
}

#[test]
fn a_step_after_the_violation_does_not_change_its_explanation() {
    let mut compared = 0;
    for (cluster, found) in counterexamples().step_by(3) {
        let (trace, end) = (&found.claimed.trace, found.states.last().unwrap());
        let explainer = Explainer::of(trace).unwrap();
        let texts = |path: &Explained| Vec::from_iter(path.mistakes.iter().map(Mistake::text));
        let violated = |state: &State| katakv_model_actors::properties::violated(&cluster, state);
        // A step may bring a violation by another replica or of another entry, which needs its own explanation.
        let subjects = |state: &State| {
            let reasons = katakv_model_actors::properties::reasons(&cluster, state, violated(state));
            Vec::from_iter(reasons.iter().map(|reason| {
                let why = reason.split_once("is violated: ").unwrap().1;
                let mut words = why.split([' ', '(', ')', ',', '.', '\'', '“', '”']);
                let first = words.clone().next().map(str::to_owned);
                (
                    first,
                    words.find_map(|word| word.trim_end_matches(':').parse::<EntryId>().ok()),
                )
            }))
        };
        let mut next = Vec::new();
        cluster.enabled(end, &mut next);
        next.retain(|step| {
            violated(end) != 0
                && cluster
                    .perform(end, step)
                    .is_some_and(|it| violated(&it.state) == violated(end))
        });
        for step in next.into_iter().take(4) {
            let longer = explainer
                .along(&[trace.steps.clone(), vec![step]].concat())
                .unwrap();
            if subjects(longer.states.last().unwrap()) == subjects(end) {
                assert_eq!(texts(&longer), texts(&found), "{}", longer.text());
                compared += 1;
            }
        }
    }
    assert!(compared > 80, "{compared}");
}

fn counterexample(mutant: &str) -> Trace {
    let mut traces = counterexamples().map(|(_, found)| found.claimed.trace);
    let trace = traces.find(|trace| trace.mutant.as_deref() == Some(mutant));
    trace.expect("the mutant has a golden trace")
}

#[test]
fn the_mistake_is_about_the_write_that_the_last_state_lacks() {
    let trace = counterexample("acknowledge-before-sync");
    // The sync saves the first write, while the second one keeps the property violated.
    let write = &trace.steps[0];
    let steps = [write.clone(), write.clone(), Action::Sync { node: write.node() }];
    let explained = Explainer::of(&trace).unwrap().along(&steps).unwrap();
    let text = String::from_iter(explained.mistakes.iter().map(Mistake::text));
    assert!(text.contains("e1:3") && !text.contains("e1:2"), "{text}");
}

#[test]
fn the_mistake_is_about_the_replica_that_the_last_violation_names() {
    let trace = counterexample("lag-ignores-uncommitted");
    let write = counterexample("acknowledge-before-sync").steps;
    let explainer = Explainer::of(&trace).unwrap();
    for (steps, replica) in [(&[][..], "n1"), (&write, "n0")] {
        let text = explainer.along(steps).unwrap().text();
        for words in [
            format!("violated: {replica} would"),
            format!("if {replica} were asked"),
        ] {
            assert!(text.contains(&words), "{text}");
        }
    }
}

#[test]
fn a_read_that_overlaps_a_write_says_so() {
    let futures = crate::playing::futures(&counterexample("reads-join-a-round"), "settle");
    let answers = futures.wrong.current.client.answers();
    let reads = Vec::from_iter(answers.iter().filter(|it| it.contains("no value")));
    let overlaps = |read: &&String| read.ends_with("(sent before e2:3 was acknowledged)");
    assert_eq!(
        Vec::from_iter(reads.iter().map(overlaps)),
        [true, false],
        "{answers:#?}"
    );
}

#[test]
fn a_read_after_a_write_does_not_overlap_its_retry() {
    let scope = "sandbox with reads=4,writes=3,retries=2,start=Registered";
    let game = crate::playing::game(scope, None, "put-quorum_read-n0.0_retry-n0_wait");
    let read = game.current.client.answers().pop().unwrap();
    assert!(read.ends_with("linearizable → n0: v0, as of e1:3"), "{read}");
}

#[test]
fn no_node_is_said_to_have_lost_a_disk_that_is_intact() {
    let mut learners = 0;
    for (_, found) in counterexamples() {
        for state in found.states.iter().filter(|state| state.history.losses == 0) {
            let table = state.to_string();
            assert!(
                !table.contains("lost its disk") && !table.contains("disk was lost"),
                "{table}"
            );
            learners += table.matches("membership: learner").count();
        }
    }
    assert!(learners > 0);
}

#[test]
fn the_decision_that_is_named_is_one_that_the_mutant_overrides() {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("../mutants/src");
    let entries = |dir: &Path| {
        Vec::from_iter(
            std::fs::read_dir(dir)
                .into_iter()
                .flatten()
                .map(|it| it.unwrap().path()),
        )
    };
    let files = entries(&sources)
        .into_iter()
        .flat_map(|path| [entries(&path), vec![path]].concat());
    let files = Vec::from_iter(files.filter_map(|file| std::fs::read_to_string(file).ok()));
    for (_, found) in counterexamples() {
        let name = format!("name: \"{}\"", found.claimed.trace.mutant.as_deref().unwrap());
        let source = files.iter().find(|source| source.contains(&name)).unwrap();
        for mistake in &found.mistakes {
            match mistake
                .correct
                .split_once("(`")
                .and_then(|(_, rest)| rest.split_once("`)"))
            {
                Some((method, _)) => assert!(
                    source.contains(&format!("fn {method}(")),
                    "{name}: {}",
                    mistake.text()
                ),
                None => assert!(source.contains("impl Mutation for"), "{name}: {}", mistake.text()),
            }
        }
    }
}

#[test]
fn a_violation_names_its_values() {
    let text = |name: &str| {
        let file = format!(
            "{}/../../specs/traces/mutants/{name}.trace",
            env!("CARGO_MANIFEST_DIR")
        );
        crate::claims::explained(&std::fs::read_to_string(file).unwrap()).text()
    };
    for (mutant, said) in [
        (
            "two-votes-an-epoch",
            "decides whether it may vote for n2, having voted for n0 in this epoch. It says yes.",
        ),
        (
            "reads-unapplied",
            "a read returns no value, although v0 (e1:2) was acknowledged before it began",
        ),
        (
            "expires-early",
            "lacks k=v1 (e1:3), which may expire only at the time 2",
        ),
        ("retry-reports-own-epoch", "its synced disk has e1:3 [put k=v0]"),
        (
            "fate-truncated-from-log",
            "the votes of n0, n1 (after a crash that takes its unsynced entries) and n2",
        ),
        ("learner-campaigns", "n0 is a candidate in epoch 1, as a learner"),
        ("old-vote-counts", "n2 counts the votes of n2 and n4."),
        ("merge-refused", "the second client refuses to merge the tokens."),
        ("lost-snapshot-is-empty", "instead counts as a learner"),
        ("learner-votes", "is violated: n0 sends “Vote e2"),
        (
            "compacts-unapplied",
            "fails an assertion of the protocol: only applied entries are compacted",
        ),
    ] {
        assert!(text(mutant).contains(said), "{}", text(mutant));
    }
}

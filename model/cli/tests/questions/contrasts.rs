//! What an explanation says of the correct protocol is true. Each sentence is compared with runs of both protocols.

use crate::phrases::{Run, phrases};
use crate::sentences::counterexamples;
use katakv_core::Correct;
use katakv_model_actors::{Action, Cluster, State};
use katakv_model_mutants as mutants;
use katakv_model_search::liveness::{BuiltIn, Point, Runs};
use katakv_model_ui::explain::{Explained, Explainer};

/// Checks what each protocol is said to do, and returns how many phrases are of a known kind.
fn check_contrast(own: &str, correct: &str, wrong: &Run<'_>, right: &Run<'_>) -> usize {
    let mut claims = Vec::new();
    for phrase in phrases(own) {
        match phrase
            .strip_prefix("does not ")
            .and_then(|rest| rest.split_once(' '))
        {
            Some((verb, rest)) => claims.push((format!("{verb}s {rest}"), right, wrong)),
            None => claims.push((phrase, wrong, right)),
        }
    }
    if correct.starts_with("instead") {
        claims.extend(phrases(correct).into_iter().map(|phrase| (phrase, right, wrong)));
    }
    let known = claims
        .iter()
        .filter_map(|(phrase, one, other)| Some((phrase, one.does(phrase)?, other.does(phrase)?)));
    known
        .inspect(|(phrase, one, other)| assert!(*one && !other, "{phrase} in: {own} {correct}"))
        .count()
}

fn is_enabled(cluster: &Cluster, state: &State, action: &Action) -> bool {
    let mut enabled = Vec::new();
    cluster.enabled(state, &mut enabled);
    enabled.contains(action)
}

#[test]
fn what_is_said_of_a_mistake_is_true_of_both_protocols() {
    let (mut phrases_checked, mut later_checked, mut decisions) = (0, 0, 0);
    for (mutant, found) in counterexamples() {
        let (correct, steps) = (mutant.alike(mutant.scope, &Correct), &found.claimed.trace.steps);
        for mistake in &found.mistakes {
            let text = mistake.text();
            for internal in [
                "ends with `",
                "read 50",
                "request 0",
                "rebuild 1",
                "rebuild 2",
                "another state",
                "n3",
            ] {
                assert!(!text.contains(internal), "{text}");
            }
            decisions += text.matches(" decides ").count();
            if !mistake.is_in_step {
                continue;
            }
            let (before, action) = (&found.states[mistake.step - 1], &steps[mistake.step - 1]);
            let [wrong, right] = [&mutant, &correct].map(|cluster| Run::new(cluster, before, action));
            let (effect, sequel) = mistake
                .consequence
                .split_once(", in step ")
                .unwrap_or((&mistake.consequence, ""));
            let own = mistake.wrong.split_once(": ").unwrap().1;
            if text.contains(" accepts this ") {
                assert!(!is_enabled(&correct, before, action), "{text}");
            } else if let Some(effect) = effect
                .trim_end_matches(" Then")
                .strip_prefix("With the mistake, ")
            {
                let quoted = own.split(['“', '”']).nth(1).unwrap_or_default();
                let effect = effect.replace("sends it ", &format!("sends “{quoted}” "));
                phrases_checked += check_contrast(&effect, "", &wrong, &right);
            } else if let Some(correct) = mistake.correct.strip_prefix("In the correct protocol, ") {
                // Both sentences are about the same replica, client or router.
                let subject = own.split_inclusive(' ').zip(correct.split_inclusive(' '));
                let subject = subject.take_while(|(one, other)| one == other && !one.starts_with("does"));
                let subject = String::from_iter(subject.map(|(word, _)| word));
                assert!(!subject.is_empty(), "{text}");
                phrases_checked += check_contrast(own, &correct[subject.len()..], &wrong, &right);
            }
            if let Some((number, outcome)) = sequel.split_once(", ") {
                let index = number.parse::<usize>().unwrap() - 1;
                let later = Run::new(&mutant, &found.states[index], &steps[index]);
                assert!(index >= mistake.step, "{text}");
                for phrase in phrases(outcome) {
                    assert_eq!(later.does(&phrase), Some(true), "{phrase}: {text}");
                }
                later_checked += 1;
            }
        }
    }
    assert!(
        phrases_checked > 100 && later_checked > 20 && decisions > 50,
        "{phrases_checked} {later_checked} {decisions}"
    );
}

#[test]
fn no_consequence_is_a_step_that_ends_alike_without_the_mistake() {
    let (mut compared, mut alike) = (0, Vec::new());
    for (mutant, found) in counterexamples() {
        let correct = mutant.alike(mutant.scope, &Correct);
        let sequels = found
            .mistakes
            .iter()
            .filter_map(|it| it.consequence.split_once(", in step ")?.1.split_once(", "));
        for (number, outcome) in sequels {
            let future = Explainer::of(&found.claimed.trace)
                .unwrap()
                .correct_future(&found)
                .unwrap();
            let Ok(numbers) = &future.counterparts[number.parse::<usize>().unwrap() - 1] else {
                continue;
            };
            let (trace, index) = (&future.claimed.trace, numbers.end() - 1);
            let states = trace.replay(&correct).unwrap();
            let run = Run::new(&correct, &states[index], &trace.steps[index]);
            if phrases(outcome).iter().all(|it| run.does(it) == Some(true)) {
                alike.push(format!("{:?}: {outcome}", found.claimed.trace.mutant));
            }
            compared += 1;
        }
    }
    assert!(compared > 5 && alike.is_empty(), "{compared} {alike:#?}");
}

#[test]
fn the_correct_future_says_why_it_lacks_a_message() {
    let is_meant =
        |(_, found): &(_, Explained)| found.claimed.trace.mutant.as_deref() == Some("stale-answer-counts");
    let (_, found) = counterexamples().find(is_meant).unwrap();
    let explainer = Explainer::of(&found.claimed.trace).unwrap();
    let counterparts = explainer.correct_future(&found).unwrap().counterparts;
    let why = "The message was sent, but n2 no longer accepts it.";
    assert_eq!(counterparts[8], Err(why.to_owned()));
}

#[test]
fn the_correct_future_of_a_cycle_is_a_fair_run_to_the_goal() {
    let mut cycles = 0;
    for (_, found) in counterexamples().filter(|(_, it)| it.claimed.claim.run.is_some()) {
        let trace = &found.claimed.trace;
        let future = Explainer::of(trace).unwrap().correct_future(&found).unwrap();
        let (name, run) = (
            trace.mutant.as_deref().unwrap(),
            future.claimed.claim.run.unwrap(),
        );
        let property = BuiltIn::catching(mutants::find(name).unwrap())
            .unwrap()
            .property();
        let runs = Runs::new(
            future.claimed.trace.cluster().unwrap(),
            false,
            property.conditions(),
        );
        let states = future.claimed.trace.replay(&runs.faulty).unwrap();
        let (faulty, fair) = future.claimed.trace.steps.split_at(run.faulty_steps);
        let followed = property.follow(&runs, Point::along(&states, faulty).into_iter(), run, fair);
        let followed = followed.ok().flatten().expect(name);
        let end = followed.end().moment(&runs.faulty);
        assert!(property.eventually.is_true(&end).is_ok_and(|it| it), "{name}");
        cycles += 1;
    }
    assert!(cycles >= 5, "{cycles}");
}

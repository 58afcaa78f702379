//! The models of the server's own rules. The main job checks the correct rules.

use katakv_model_policy::{Finding, Subject};
use std::iter::repeat_n;

#[test]
fn each_mutant_of_the_servers_rules_has_a_counterexample_that_shows_its_mistake() {
    for subject in Subject::ALL {
        for mutant in subject.mutants() {
            let Finding::Violated(found) = subject.check(Some(mutant.name), &mut |_| {}).finding else {
                panic!("{} is not caught", mutant.name);
            };
            let (path, text) = (found.start.follow(repeat_n(0, found.steps)), subject.tell(&found));
            let broken = path.last().and_then(|stride| stride.to.violation.as_ref());
            assert_eq!(
                broken.map(|(promise, _)| promise.name),
                Some(mutant.violates),
                "{text}"
            );
            assert!(
                broken.is_some_and(|(_, why)| why.starts_with(char::is_alphanumeric)),
                "{text}"
            );
            assert_eq!(path.iter().filter(|it| it.mistake.is_some()).count(), 1, "{text}");
        }
    }
}

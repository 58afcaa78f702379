//! The models of the server's own rules. The main job checks the correct rules.

use crate::program::output;
use katakv_model_policy::Subject;

#[test]
fn each_mutant_of_the_servers_rules_violates_its_property() {
    let (code, text, _) = output(&["serving", "--mutants"]);
    let mutants = Subject::ALL.into_iter().flat_map(Subject::mutants);
    assert_eq!(
        (code, text.matches("\n  caught: ").count()),
        (Some(0), mutants.count()),
        "{text}"
    );
}

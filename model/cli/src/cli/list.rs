//! The `scopes` and `properties` commands, which list the built-in definitions.

use katakv_model_actors::properties::witnesses;
use katakv_model_actors::{Scope, ScopeSet, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::{CaughtBy, guarantees};
use katakv_model_process::terminal::say;
use katakv_model_process::text::joined;
use katakv_model_search::scenarios;
use katakv_model_ui::diagram::wrap;
use std::process::ExitCode;

pub(crate) fn scopes() -> ExitCode {
    say("guarantees: `check`, `liveness`, `explore` and `replay` take them as --guarantee NAME\n");
    for guarantee in &katakv_model_actors::scopes::GUARANTEES {
        let scopes = format!("scopes: {}", joined(guarantee.scope_names(), ", "));
        print_item(guarantee.name, &[guarantee.says, &scopes]);
    }
    for set in ScopeSet::ALL {
        say(format_args!("{set}: {}\n", set.description()));
        for scope in scopes::all().into_iter().filter(|scope| scope.set == set) {
            print_item(scope.name, &[scope.description, &scope.bounds()]);
        }
    }
    ExitCode::SUCCESS
}

/// Prints the keys of a scope with their default values. `keys.txt` explains each key in a comment, and has
/// the key alone on the line below.
pub(crate) fn keys() -> ExitCode {
    let fields = Scope::BASE.fields();
    for line in include_str!("keys.txt").lines() {
        match fields.get(line) {
            Some(value) => say(format_args!(
                "{line} = {}",
                value.to_string().replace("null", "\"none\"")
            )),
            None => say(line),
        }
    }
    ExitCode::SUCCESS
}

pub(crate) fn properties() -> ExitCode {
    say("Properties, and the witnesses that show that they are tested:\n");
    for property in properties::ALL {
        let witnesses = witnesses::all().filter(|witness| witness.of == property.name);
        let names: Vec<&str> = witnesses.map(|witness| witness.name).collect();
        let title = format!("{} ({})", property.name, property.source);
        match names.is_empty() {
            true => print_item(&title, &[property.description]),
            false => print_item(
                &title,
                &[property.description, &format!("witnesses: {}", names.join("; "))],
            ),
        }
    }
    say("Liveness, which `katakv-model liveness` checks:\n");
    for property in &katakv_model_search::liveness::BUILT_IN {
        print_item(
            property.name,
            &[
                property.description,
                &format!(
                    "checked in {}",
                    joined(property.scopes().iter().map(|scope| scope.name), "; ")
                ),
            ],
        );
    }
    say("Scenarios, which `katakv-model find SCOPE 'NAME'` prints:\n");
    for scenario in scenarios::every() {
        let required = format!(
            "about {}, and required in the scope {}",
            scenario.guarantee, scenario.scope
        );
        print_item(scenario.name, &[scenario.question, &required]);
    }
    say("Mutants:\n");
    for mutant in mutants::ALL {
        let scope = mutant.scope;
        let name = mutant.caught_by.name();
        let caught = match mutant.caught_by {
            CaughtBy::Stuck | CaughtBy::Properties(_) => format!("caught in {scope} by: {name}"),
            CaughtBy::Witness(_) => format!("caught in {scope}, because this never happens: {name}"),
        };
        let guarantee = match guarantees::exemption(mutant) {
            Some(reason) => format!("none, because {reason}"),
            None => joined(guarantees::assignments(mutant).map(|it| it.guarantee), ", "),
        };
        print_item(
            &format!("{} ({})", mutant.name, mutant.source),
            &[mutant.description, &caught, &format!("guarantee: {guarantee}")],
        );
    }
    ExitCode::SUCCESS
}

/// Prints a title, and indented paragraphs below it.
fn print_item(title: &str, paragraphs: &[&str]) {
    say(title);
    for line in paragraphs.iter().flat_map(|text| wrap(text, 106)) {
        say(format_args!("    {line}"));
    }
    say("");
}

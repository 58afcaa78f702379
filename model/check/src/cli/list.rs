//! `scopes` and `properties`.

use katakv_model::diagram::wrap;
use katakv_model::mutants::{self, Killer};
use katakv_model::process::terminal::say;
use katakv_model::properties::witnesses;
use katakv_model::{Scope, ScopeSet, properties, scopes};
use std::process::ExitCode;

pub(crate) fn scopes() -> ExitCode {
    for set in ScopeSet::ALL {
        say(format_args!("{set}: {}\n", set.description()));
        for scope in scopes::all().into_iter().filter(|scope| scope.set == set) {
            item(scope.name, &[scope.description, &scope.bounds()]);
        }
    }
    ExitCode::SUCCESS
}

pub(crate) fn keys() -> ExitCode {
    say(
        "# A scope as a file. Name the scope that it `extends`, and keep only the keys in which it differs.\n\
         # `losses` is a count and the kinds, as in [1, [\"Disk\", \"Record\", { Latest = 1 }]].\n\
         # A `client` is as in { writes = [\"Leader\"], reads = 2 }.\n\
         extends = \"base\"",
    );
    for (key, value) in Scope::BASE.fields() {
        say(format_args!(
            "{key} = {}",
            value.to_string().replace("null", "\"none\"")
        ));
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
            true => item(&title, &[property.description]),
            false => item(
                &title,
                &[property.description, &format!("witnesses: {}", names.join("; "))],
            ),
        }
    }
    say("Liveness, which `katakv-model liveness` checks:\n");
    for property in &katakv_model_search::liveness::BUILT_IN {
        item(
            property.name,
            &[
                property.description,
                &format!("checked in {}", property.scope().name),
            ],
        );
    }
    say("Mutants:\n");
    for mutant in mutants::ALL {
        let (scope, name) = (mutant.scope, mutant.killed_by.name());
        let caught = match mutant.killed_by {
            Killer::Stuck | Killer::Properties(_) => format!("caught in {scope} by: {name}"),
            Killer::Witness(_) => format!("caught in {scope}, because this never happens: {name}"),
        };
        item(
            &format!("{} ({})", mutant.name, mutant.source),
            &[mutant.description, &caught],
        );
    }
    ExitCode::SUCCESS
}

/// Prints a title, and indented paragraphs below it.
fn item(title: &str, paragraphs: &[&str]) {
    say(title);
    for line in paragraphs.iter().flat_map(|text| wrap(text, 106)) {
        say(format_args!("    {line}"));
    }
    say("");
}

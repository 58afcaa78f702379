//! The page of a guarantee: its scenarios, the bugs that it catches, its scopes and its generated tests.

use super::address::{Setting, link_by_name};
use super::generated::{self, Test};
use super::story;
use crate::diagram::escape;
use crate::{guarantee::bounds, reached};
use katakv_model_actors::Scope;
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant, guarantees::assignments};
use katakv_model_process::text::listed;
use katakv_model_search::scenarios::{self, Scenario};
use std::collections::BTreeMap;

/// The address of the guarantee's page, escaped for an attribute.
fn href(guarantee: &Guarantee) -> String {
    let mut setting = Setting::of(guarantee.scopes[0], None);
    setting.guarantee = Some(guarantee.name.to_owned());
    escape(&setting.address(&[0]))
}

pub(super) fn link(guarantee: &Guarantee) -> String {
    format!("<a href=\"{}\">{}</a>", href(guarantee), guarantee.name)
}

pub(super) fn catches(guarantee: &Guarantee, mutant: &Mutant) -> bool {
    assignments(mutant).any(|it| it.guarantee == guarantee.name)
}

fn caught_mutants(guarantee: &Guarantee) -> impl Iterator<Item = &'static Mutant> {
    mutants::ALL.iter().filter(|mutant| catches(guarantee, mutant))
}

/// Renders the guarantee's tile on the start page.
pub(super) fn tile(guarantee: &Guarantee) -> String {
    format!(
        "<a href=\"{}\"><h2>{}</h2><p>{}</p>\
         <small>{} bugs caught · {} conformance tests</small></a>",
        href(guarantee),
        guarantee.name,
        escape(guarantee.says.split_inclusive('.').next().unwrap_or_default()),
        caught_mutants(guarantee).count(),
        test_count(guarantee)
    )
}

pub(super) fn page(guarantee: &Guarantee) -> String {
    let tab = |other: &Guarantee| match other.name == guarantee.name {
        true => format!("<b>{}</b>", other.name),
        false => link(other),
    };
    let scopes = guarantee.all_scopes();
    let lessons = (1..).zip(&scenarios::ALL);
    let lessons = lessons.filter(|(_, scenario)| scenario.guarantee == guarantee.name);
    format!(
        include_str!("guarantee.html"),
        tabs = String::from_iter(GUARANTEES.iter().map(tab)),
        name = guarantee.name,
        says = escape(guarantee.says),
        steps = href_of_scope(&scopes[0]),
        scenarios = String::from_iter(lessons.map(|(lesson, it)| scenario_tile(lesson, it))),
        bug_count = caught_mutants(guarantee).count(),
        bugs = String::from_iter(caught_mutants(guarantee).map(|mutant| bug_row(guarantee, mutant))),
        scope_count = scopes.len(),
        properties = escape(&listed(guarantee.properties)),
        liveness = escape(guarantee.liveness),
        scopes = String::from_iter(scopes.iter().map(scope_row)),
        test_count = test_count(guarantee),
        tests = tests(guarantee),
    )
}

fn href_of_scope(scope: &Scope) -> String {
    escape(&Setting::of(scope.name, None).address(&[0]))
}

fn scenario_tile(lesson: usize, scenario: &Scenario) -> String {
    format!(
        "<a href=\"#/play?lesson={lesson}\"><h3>{}</h3><p>{}.</p>\
         <small>Lesson {lesson} · checked in the scope {}</small></a>",
        escape(scenario.question),
        escape(scenario.name),
        scenario.scope
    )
}

fn bug_row(guarantee: &Guarantee, mutant: &Mutant) -> String {
    let caught = match mutant.caught_by {
        CaughtBy::Witness(witness) => format!(
            "It has no counterexample: “{}” never happens in its scope.",
            link_by_name(witness, witness)
        ),
        _ => format!("It violates “{}”.", escape(mutant.caught_by.name())),
    };
    let test = Test::against(mutant.name, guarantee).map(|test| link_by_name(test.name, "its test"));
    format!(
        "<tr><th>{}</th><td><p>{}. {} <small>{caught}</small></p></td><td>{}</td></tr>",
        link_by_name(mutant.name, mutant.name),
        escape(mutant.description),
        escape(story::client_symptom(mutant.caught_by.name(), Some(mutant)).unwrap_or_default()),
        test.unwrap_or_default()
    )
}

fn scope_row(scope: &Scope) -> String {
    format!(
        "<tr><th><a href=\"{}\">{}</a></th><td>{}<br /><small>{}</small></td>\
         <td>start: {}<br /><span class=\"searched\"></span></td></tr>",
        href_of_scope(scope),
        scope.name,
        escape(&bounds(scope, None)),
        escape(scope.description),
        reached::start_label(scope)
    )
}

fn test_count(guarantee: &Guarantee) -> usize {
    Test::of(guarantee).count() + generated::tests_without_steps(guarantee).len()
}

fn tests(guarantee: &Guarantee) -> String {
    let mut by_kind = BTreeMap::<_, Vec<_>>::new();
    for test in Test::of(guarantee) {
        let items = by_kind.entry(test.kind()).or_default();
        items.push(link_by_name(test.name, test.name));
    }
    let others = Vec::from_iter(generated::tests_without_steps(guarantee).into_iter().map(escape));
    let about_others = [
        "Beyond the main model",
        "Real servers follow a path of another model, or a script of faults. This page cannot show the steps.",
    ];
    let groups = by_kind
        .into_iter()
        .map(|(kind, items)| (kind.heading_and_sentence(), items));
    let groups = groups
        .chain([(about_others, others)])
        .filter(|(_, items)| !items.is_empty());
    String::from_iter(groups.map(|([heading, about], items)| {
        format!(
            "<details><summary><b>{heading} ({})</b> <small>{about}</small></summary><ul><li>{}</li></ul></details>",
            items.len(),
            items.join("</li><li>")
        )
    }))
}

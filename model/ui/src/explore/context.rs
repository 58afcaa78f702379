//! The line beside a run, which links it to its guarantees and its generated test.

use super::address::{World, link_by_name};
use super::generated::Test;
use super::{guarantee, story};
use crate::diagram::escape;
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_mutants::{self as mutants, Mutant};
use katakv_model_process::text::listed;

pub(super) fn markup(world: &World<'_>, path: &[usize]) -> String {
    let setting = &world.setting;
    let mutant = setting.mutant.as_deref().and_then(mutants::find);
    // A link may name a test that this version no longer has.
    let test = setting.test.as_deref().and_then(|name| Test::named(name).ok());
    let text = match (mutant, test) {
        (Some(mutant), _) => mutant_context(mutant),
        (None, Some(test)) => test_context(test, world, path),
        (None, None) => guarantee_links(|it| it.has(&world.plain.scope)),
    };
    format!("<p class=\"context\">{text}</p>")
}

fn guarantee_links(is_meant: impl Fn(&Guarantee) -> bool) -> String {
    match &Vec::from_iter(GUARANTEES.iter().filter(|it| is_meant(it)).map(guarantee::link))[..] {
        [] => String::new(),
        [one] => format!("Guarantee: {one}. "),
        several => format!("Guarantees: {}. ", listed(several)),
    }
}

fn mutant_context(mutant: &Mutant) -> String {
    let guard = match GUARANTEES.iter().find_map(|it| Test::against(mutant.name, it)) {
        Some(test) => format!(
            "{}: <code>{}</code>",
            link_by_name(test.name, "The test against this bug"),
            test.command()
        ),
        None => format!(
            "No test is generated from this bug. The checker catches it: <code>katakv-model mutants {}</code>",
            mutant.name
        ),
    };
    guarantee_links(|it| guarantee::catches(it, mutant)) + &guard
}

fn test_context(test: &Test, world: &World<'_>, path: &[usize]) -> String {
    let is_followed = match (test.trace(world.language), world.walk(path)) {
        (Ok(tested), Ok(shown)) => tested.trace.steps.starts_with(&shown.steps),
        _ => false,
    };
    if !is_followed {
        return format!(
            "This path has left the test {}.",
            link_by_name(test.name, test.name)
        );
    }
    let bug = mutants::ALL.iter().find(|mutant| test.is_against(mutant.name));
    let guarantee = GUARANTEES.iter().find(|it| test.belongs_to(it));
    let promise = test.witness().and_then(|it| story::promise(it.of));
    let promise = promise.or(bug.and_then(|it| story::promise(it.caught_by.name())));
    let promise = promise.or(guarantee.and_then(|it| it.says.split_inclusive('.').next()));
    format!(
        "<b>The test {}</b><span><i>It protects:</i> {}<br /><i>How:</i> {}</span>{}{} To run it on the server's code: <code>{}</code>",
        test.name,
        escape(promise.unwrap_or_default()),
        escape(&test.purpose(bug)),
        guarantee_links(|it| test.belongs_to(it)),
        String::from_iter(bug.map(|it| link_by_name(it.name, "See the bug's counterexample."))),
        test.command()
    )
}

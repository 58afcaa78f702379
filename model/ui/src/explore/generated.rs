//! The generated tests of the conformance suite, by name. A test of that suite writes and checks `generated.tsv`.

use super::address::{Setting, World};
use katakv_model_actors::properties::witnesses::{self, Witness};
use katakv_model_actors::scopes::Guarantee;
use katakv_model_mutants::Mutant;
use katakv_model_process::suggest;
use katakv_model_search::own::Language;
use katakv_model_trace::Claimed;
use std::sync::LazyLock;

/// A test that `katakv-conformance replay --generated` runs.
pub struct Test {
    /// The test's name, such as `failover::mutant::vote_not_persisted`.
    pub name: &'static str,
    engine: &'static str,
    scope: &'static str,
    path: Vec<usize>,
}

pub(super) static ALL: LazyLock<Vec<Test>> = LazyLock::new(|| {
    let with_steps = test_list_lines().filter(|line| line.contains('\t'));
    Option::from_iter(with_steps.map(Test::parse)).expect("generated.tsv is valid")
});

fn test_list_lines() -> impl Iterator<Item = &'static str> {
    include_str!("generated.tsv").lines().skip(1)
}

/// The names of the guarantee's tests that replay no trace of the main model, so that the page cannot show their steps.
pub(super) fn tests_without_steps(guarantee: &Guarantee) -> Vec<&'static str> {
    let prefix = test_name_form(guarantee.name) + "::";
    Vec::from_iter(test_list_lines().filter(|line| !line.contains('\t') && line.starts_with(&prefix)))
}

/// What a test is generated from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Witness,
    Mutant,
    Branch,
    ServerSteps,
    Outage,
}

impl Kind {
    /// A heading for the tests of this kind, and a sentence about any one of them.
    pub(super) fn heading_and_sentence(self) -> [&'static str; 2] {
        match self {
            Kind::Witness => [
                "Scenarios and witnesses",
                "The steps lead to the event that the test is named after.",
            ],
            Kind::Mutant => [
                "Bugs",
                "The correct protocol takes steps in which a known bug would show.",
            ],
            Kind::Branch => [
                "Branches of the protocol",
                "The last step takes a branch that no earlier test takes.",
            ],
            Kind::ServerSteps => [
                "Background work",
                "Between the model's steps, the nodes do work that is not drawn, such as flushes and checkpoints.",
            ],
            Kind::Outage => [
                "Outages",
                "After the model's steps, if there are any, a fault hits whole servers under load. That is not drawn.",
            ],
        }
    }
}

/// Converts `name` to the form that it has in the name of a test.
fn test_name_form(name: &str) -> String {
    name.trim().replace('-', "_")
}

impl Test {
    fn parse(line: &'static str) -> Option<Test> {
        let mut fields = line.split('\t');
        Some(Test {
            name: fields.next()?,
            engine: fields.next()?,
            scope: fields.next()?,
            path: Result::from_iter(fields.next()?.split('/').map(str::parse)).ok()?,
        })
    }

    /// Looks up a test. The error suggests a similar name.
    pub fn named(name: &str) -> Result<&'static Test, String> {
        let name = test_name_form(name);
        ALL.iter().find(|test| test.name == name).ok_or_else(|| {
            let known = Vec::from_iter(ALL.iter().map(|test| test.name));
            suggest::unknown("test", &name, &known, "each guarantee's page in the Explorer")
        })
    }

    /// The first test that has `part`, such as `logs_diverge`, in its name after the guarantee. A single word
    /// does not count, because it may name a scope.
    pub fn with_part(part: &str) -> Option<&'static Test> {
        let part = Some(part).filter(|part| part.contains('_'))?;
        ALL.iter()
            .find(|test| test.name.split("::").skip(1).any(|it| it == part))
    }

    /// The test that fails if the code has the bug of `mutant`.
    pub(super) fn against(mutant: &str, guarantee: &Guarantee) -> Option<&'static Test> {
        Test::of(guarantee).find(|test| test.is_against(mutant))
    }

    pub(super) fn of(guarantee: &Guarantee) -> impl Iterator<Item = &'static Test> {
        ALL.iter().filter(|test| test.belongs_to(guarantee))
    }

    fn name_segment(&self, index: usize) -> &str {
        self.name.split("::").nth(index).unwrap_or_default()
    }

    pub(super) fn belongs_to(&self, guarantee: &Guarantee) -> bool {
        self.name_segment(0) == test_name_form(guarantee.name)
    }

    pub(super) fn is_against(&self, mutant: &str) -> bool {
        self.kind() == Kind::Mutant && self.name_segment(2) == test_name_form(mutant)
    }

    pub(super) fn kind(&self) -> Kind {
        match self.name_segment(1) {
            "mutant" => Kind::Mutant,
            "branch" => Kind::Branch,
            "outage" => Kind::Outage,
            _ if self.engine == "server-steps" => Kind::ServerSteps,
            _ => Kind::Witness,
        }
    }

    /// The witness that the test is named after.
    pub(super) fn witness(&self) -> Option<&'static Witness> {
        let letters = |name: &str| {
            name.to_lowercase()
                .replace(|letter: char| !letter.is_alphanumeric(), "")
        };
        witnesses::all().find(|it| letters(it.name) == letters(self.name_segment(1)))
    }

    /// Describes what the test does, and when it fails. `bug` is the mutant that the test must catch.
    pub(super) fn purpose(&self, bug: Option<&Mutant>) -> String {
        let words = |index| self.name_segment(index).replace('_', " ");
        let [_, about] = self.kind().heading_and_sentence();
        match (self.kind(), bug) {
            (_, Some(bug)) => format!("{about} The test fails if {}.", bug.description),
            (Kind::Branch, _) => format!("The last step takes the branch “{}” of the protocol.", words(2)),
            (Kind::Witness, _) => format!(
                "The steps lead to this event: {}.",
                self.witness().map_or(words(1), |it| it.name.to_owned())
            ),
            (Kind::Outage, _) => format!("{about} The fault is: {}.", words(2)),
            _ => format!("{about} The case is: {}.", words(1)),
        }
    }

    /// The command that runs the test.
    pub fn command(&self) -> String {
        format!("katakv-conformance replay --generated {}", self.name)
    }

    /// The steps of the model that the test replays.
    pub fn trace(&self, language: &dyn Language) -> Result<Claimed, String> {
        World::new(Setting::of(self.scope, None), language)?.claimed(&self.path)
    }

    pub(super) fn address(&self) -> String {
        let mut setting = Setting::of(self.scope, None);
        setting.test = Some(self.name.to_owned());
        setting.address(&self.path)
    }
}

//! The flags that take a user's own expressions.

use super::{USAGE, error};
use katakv_model::expression::Cel;
use katakv_model_actors::Scope;
use katakv_model_search::liveness::Liveness;
use katakv_model_search::own::{Language, Own};
use std::process::ExitCode;

/// Compiles the expressions of `--always` and `--only`, and checks them for `scopes`.
pub(super) fn compile_own_expressions(
    always: &[String],
    only: &[String],
    scopes: &[Scope],
) -> Result<Own, ExitCode> {
    let all = |texts: &[String]| {
        texts
            .iter()
            .map(|text| {
                Cel(scopes)
                    .condition(text, &[])
                    .map_err(|problem| error(USAGE, problem))
            })
            .collect::<Result<_, _>>()
    };
    Ok(Own {
        always: all(always)?,
        only: all(only)?,
        from: Vec::new(),
    })
}

/// Returns a hint if an expression asks for steps of the kind "write" or "read" in a scope with a writing
/// client actor. That actor's requests are steps of another kind.
pub(super) fn client_steps_hint<'a>(
    mut texts: impl Iterator<Item = &'a String>,
    scopes: &[Scope],
) -> Option<String> {
    let names_kind = texts.any(|text| {
        text.split(['"', '\''])
            .any(|word| ["write", "read"].contains(&word))
    });
    let scope = scopes
        .iter()
        .find(|scope| names_kind && scope.has_writing_client())?;
    Some(format!(
        "In {}, the client actor's writes and reads are messages, and no steps of the kind \"write\" or \"read\". \
         Ask for `last.kind == \"request\"`, or for `writes > before.writes`",
        scope.name
    ))
}

#[derive(clap::Args)]
pub(super) struct OwnArgs {
    /// A property of your own: an expression that must be true in every state. `find --help` has the variables.
    #[arg(long, value_name = "EXPRESSION")]
    pub(super) always: Vec<String>,
    /// Take only steps after which this is true. The verdict then says nothing about other paths.
    #[arg(long, value_name = "EXPRESSION")]
    pub(super) only: Vec<String>,
}

impl OwnArgs {
    pub(super) fn own(&self, scopes: &[Scope]) -> Result<Own, ExitCode> {
        compile_own_expressions(&self.always, &self.only, scopes)
    }
}

#[derive(clap::Args)]
pub(super) struct LivenessArgs {
    /// What must become true in every fair run: an expression, or the name of a liveness property. `liveness --help` says what is fair.
    #[arg(long, value_name = "EXPRESSION")]
    eventually: Vec<String>,
    /// Each --eventually must be true then or later, every time that this is true. Without it, each must become true once, and
    /// may be so from the start. With `--whenever true` it must become true again whenever it is false.
    #[arg(long, value_name = "EXPRESSION", requires = "eventually")]
    whenever: Option<String>,
    /// When the faults end, any one node may stay away for good. Its field `is_away` is then true.
    #[arg(long, requires = "eventually")]
    one_away: bool,
}

impl LivenessArgs {
    pub(super) fn texts(&self) -> impl Iterator<Item = &String> {
        self.eventually.iter().chain(&self.whenever)
    }

    pub(super) fn properties(&self, scopes: &[Scope]) -> Result<Vec<Liveness>, ExitCode> {
        let property = |text: &String| {
            let property = Liveness::new(self.whenever.as_deref(), text, &Cel(scopes));
            let mut property = property.map_err(|problem| error(USAGE, problem))?;
            property.one_stays_away |= self.one_away;
            Ok(property)
        };
        self.eventually.iter().map(property).collect()
    }
}

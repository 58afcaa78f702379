//! A scope as a TOML file: what it is for, the scope that it extends, and the bounds in which it differs.

use super::bounds::{self, ScopeError};
use crate::properties::witnesses;
use crate::world::scope::{Scope, Stop};
use katakv_core::Limits;
use katakv_model_process::{suggest, text_file};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::path::Path;

const BYTES_MAX: u64 = 64 << 10;

#[derive(Deserialize)]
struct File {
    description: Option<String>,
    extends: Option<String>,
    /// Whether the scope starts from a server's limits, and not from those of the scope that it extends.
    #[serde(default)]
    server_limits: bool,
    set: Option<String>,
    shows: Option<Vec<String>>,
    states_max: Option<usize>,
    seconds_max: Option<u64>,
    memory_mib_max: Option<u64>,
    #[serde(flatten)]
    bounds: Map<String, Value>,
}

impl File {
    fn parse(text: &str) -> Result<File, ScopeError> {
        let unreadable = |error: toml::de::Error| ScopeError(error.to_string());
        let mut plain = toml::Table::new();
        for (key, value) in text.parse::<toml::Table>().map_err(unreadable)? {
            if plain.insert(bounds::normalize_key(&key), value).is_some() {
                return Err(ScopeError(format!("the key {key:?} is there twice: remove one")));
            }
        }
        plain.try_into().map_err(unreadable)
    }
}

pub(super) fn read(path: &Path) -> Result<Scope, ScopeError> {
    let text = text_file::read(path, |_| BYTES_MAX).map_err(|error| ScopeError(error.to_string()))?;
    if text.parse::<toml::Table>().is_ok_and(|keys| keys.is_empty()) {
        return Err(ScopeError(
            "it has no keys; `katakv-model scopes --keys` prints a file to start from".to_owned(),
        ));
    }
    parse(&text, |name| {
        super::by_name(name)
            .map(|parent| with_generic_description(super::with_former_bounds(parent, name), &parent))
    })
}

/// Replaces the description and clears the witnesses, because those of `parent` need not be true with other
/// bounds.
pub(super) fn with_generic_description(scope: Scope, parent: &Scope) -> Scope {
    let root = super::root(parent).name;
    Scope {
        description: format!("The scope `{root}` with other bounds.").leak(),
        shows: &[],
        ..scope
    }
}

/// Parses a scope file. `find` looks up the scope that the file extends, and the result keeps that scope's
/// name.
pub(super) fn parse(
    text: &str,
    find: impl Fn(&str) -> Result<Scope, ScopeError>,
) -> Result<Scope, ScopeError> {
    let file = File::parse(text)?;
    let parent = file.extends.map_or(Ok(Scope::BASE), |name| find(&name))?;
    let no_set = || ScopeError("`set` is quick, standard, full or deep".to_owned());
    let set = file.set.map(|name| super::set(&name).ok_or_else(no_set));
    let shows = file.shows.map(|names| known_witnesses(&names));
    let scope = Scope {
        description: file.description.map_or(parent.description, |text| text.leak()),
        set: set.unwrap_or(Ok(parent.set))?,
        shows: shows.unwrap_or(Ok(parent.shows))?,
        limits: if file.server_limits {
            Limits::of_server()
        } else {
            parent.limits
        },
        stop: Stop {
            states_max: file.states_max.unwrap_or(parent.stop.states_max),
            seconds_max: file.seconds_max.unwrap_or(parent.stop.seconds_max),
            memory_mib_max: file.memory_mib_max.unwrap_or(parent.stop.memory_mib_max),
        },
        ..parent
    };
    bounds::set(scope, file.bounds)
}

fn known_witnesses(names: &[String]) -> Result<&'static [&'static str], ScopeError> {
    let known: Vec<&'static str> = witnesses::all().map(|witness| witness.name).collect();
    let find = |name: &String| {
        let unknown = || {
            ScopeError(suggest::unknown(
                "witness",
                name,
                &known,
                "`katakv-model properties`",
            ))
        };
        known
            .iter()
            .copied()
            .find(|known| known.eq_ignore_ascii_case(name))
            .ok_or_else(unknown)
    };
    Ok(names.iter().map(find).collect::<Result<Vec<_>, _>>()?.leak())
}

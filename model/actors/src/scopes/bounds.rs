//! Bounds as text, such as `writes=3,levels=[Leader,All]`. Their keys are the fields of [`Scope`].

use crate::world::scope::Scope;
use katakv_model_process::suggest;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Separates the name of a scope from its changed bounds.
const WITH: &str = " with ";

/// The maximum length of bounds as text.
const BYTES_MAX: usize = 2_000;

/// Keys that a user may try for the size of the cluster. A key of similar spelling would be a wrong hint.
const CLUSTER_SIZE_KEYS: [&str; 7] = [
    "replicas",
    "replica",
    "servers",
    "followers",
    "voters",
    "members",
    "peers",
];

/// Why there is no such scope, and what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ScopeError(pub(super) String);

/// Splits the name of a scope into the name of a built-in scope and the changed bounds.
pub(super) fn split(name: &str) -> (&str, &str) {
    match name.to_ascii_lowercase().find(WITH) {
        Some(at) => (&name[..at], &name[at + WITH.len()..]),
        None => (name, ""),
    }
}

/// Reads the text as an inline table of TOML, in which words need no quotes.
pub(super) fn parse(text: &str) -> Result<Map<String, Value>, ScopeError> {
    if text.len() > BYTES_MAX {
        return Err(ScopeError(format!("bounds have at most {BYTES_MAX} bytes")));
    }
    let mut table = String::new();
    for piece in text.split_inclusive(['=', ',', '[', ']', '{', '}']) {
        let word = piece.trim_end_matches(['=', ',', '[', ']', '{', '}']);
        let end = &piece[word.len()..];
        let word = word.trim();
        table += &match word.starts_with(char::is_alphabetic) && !["true", "false"].contains(&word) {
            true => format!("{word:?}{end}"),
            false => piece.to_owned(),
        };
    }
    let parsed = toml::from_str::<Map<String, Value>>(&format!("bounds = {{{table}}}"));
    match parsed.map(|mut parsed| parsed.remove("bounds")) {
        Ok(Some(Value::Object(bounds))) => Ok(bounds),
        _ => Err(ScopeError(format!(
            "cannot read the bounds {text:?}: write each once, as in `writes=3,levels=[leader,all]`"
        ))),
    }
}

/// Normalizes a key, which the user may write in any case, and with `-` for `_`.
pub(super) fn normalize_key(key: &str) -> String {
    key.to_lowercase().replace('-', "_")
}

/// Applies `bounds` to the scope. Its name stays the same.
pub(super) fn set(mut scope: Scope, bounds: Map<String, Value>) -> Result<Scope, ScopeError> {
    let mut fields = scope.fields();
    for (key, value) in bounds {
        let key = normalize_key(&key);
        if CLUSTER_SIZE_KEYS.contains(&key.as_str()) {
            return Err(ScopeError(format!(
                "unknown bound {key:?}: a partition always has three replicas, in the model as in the store. \
                 `moves` and `nodes` add nodes to move them to, and `katakv-model prove` covers every size"
            )));
        }
        let Some(before) = fields.get(&key).cloned() else {
            let keys: Vec<&str> = fields.keys().map(String::as_str).collect();
            let listed = "`katakv-model scopes --keys`";
            return Err(ScopeError(suggest::unknown("bound", &key, &keys, listed)));
        };
        let value = match (normalize_value(value), &before) {
            (count @ Value::Number(_), _) if key == "losses" => match scope.losses.1 {
                [] => json!([count, ["Disk"]]),
                kinds => json!([count, kinds]),
            },
            (one @ (Value::String(_) | Value::Number(_)), Value::Array(_)) => json!([one]),
            (value, _) => value,
        };
        fields.insert(key.clone(), value);
        let wrong = |error| ScopeError(format!("{key}: {error}. It was {}", text(&before)));
        let read = Scope::deserialize(Value::Object(fields.clone())).map_err(wrong)?;
        scope = Scope {
            name: scope.name,
            description: scope.description,
            set: scope.set,
            shows: scope.shows,
            stop: scope.stop,
            ..read
        };
    }
    match scope.contradiction() {
        Some(why) => Err(ScopeError(why.to_owned())),
        None => Ok(scope),
    }
}

/// Normalizes a value for deserialization. The user may write words in any case, and `none` for null.
fn normalize_value(value: Value) -> Value {
    match value {
        Value::String(word) if word.eq_ignore_ascii_case("none") => Value::Null,
        Value::String(mut word) => {
            word.make_ascii_lowercase();
            word.get_mut(..1).map(str::make_ascii_uppercase);
            word.into()
        }
        Value::Array(values) => values.into_iter().map(normalize_value).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter();
            // `Latest` is a variant, and the other keys are fields.
            let key_of = |key: String| match normalize_key(&key) {
                plain if plain == "latest" => "Latest".to_owned(),
                plain => plain,
            };
            fields
                .map(|(key, value)| (key_of(key), normalize_value(value)))
                .collect()
        }
        other => other,
    }
}

/// Formats a value so that [`parse`] can read it.
pub(super) fn text(value: &Value) -> String {
    let text = value.to_string().replace('"', "");
    text.replace(':', "=").replace("null", "none")
}

/// Gives the scope a name from which it can be recreated: the name of `root`, and the bounds that differ from
/// it.
pub(super) fn with_bounds_in_name(scope: Scope, root: &Scope) -> Scope {
    let root_fields = root.fields();
    let fields = scope.fields();
    let changed = fields.iter().filter(|(key, value)| root_fields[*key] != **value);
    let changed: Vec<String> = changed
        .map(|(key, value)| format!("{key}={}", text(value)))
        .collect();
    let name = match changed.is_empty() {
        true => root.name,
        false => format!("{}{WITH}{}", root.name, changed.join(",")).leak(),
    };
    Scope { name, ..scope }
}

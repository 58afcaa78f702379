//! Finds keys that do not exist, and suggests the one that was probably meant. The example has all keys that
//! exist.

use super::{ConfigError, EXAMPLE};
use toml::{Table, Value};

/// How similar a key must be to be suggested: Jaro-Winkler, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.75;

/// The keys from before 0.1.0, each with its current name.
const RENAMED_KEYS: [(&str, &str); 3] = [
    ("limits.lives_max", "limits.ttl_keys_max"),
    ("node.owners", "node.workers"),
    ("router.deadline_ms", "router.timeout_ms"),
];

/// Checks that every key of `table` exists. Returns the keys that use a former name, each with its current
/// name.
pub(super) fn check(table: &Table) -> Result<Vec<(&'static str, &'static str)>, ConfigError> {
    let example: Table = EXAMPLE.parse().expect("the example is TOML");
    let known = key_paths(&example);
    let found = key_paths(table);
    let former = RENAMED_KEYS
        .into_iter()
        .filter(|(key, _)| found.iter().any(|path| path == key));
    let former: Vec<_> = former.collect();
    let exists = |path: &String| known.contains(path) || former.iter().any(|(key, _)| key == path);
    let Some(key) = found.into_iter().find(|path| !exists(path)) else {
        return Ok(former);
    };
    // The last part is compared by itself, too: the key may be right, but in the wrong section.
    let name = |path: &str| path.rsplit('.').next().unwrap_or_default().to_owned();
    let similarity = |path: &str| {
        let by_name = strsim::jaro_winkler(&name(path), &name(&key));
        by_name.max(strsim::jaro_winkler(path, &key))
    };
    let nearest = known
        .iter()
        .max_by(|a, b| similarity(a).total_cmp(&similarity(b)));
    let suggestion = match nearest.filter(|path| similarity(path) >= SIMILARITY_MIN) {
        Some(nearest) => format!("did you mean `{nearest}`?"),
        None => "`katakv config` prints all keys".to_owned(),
    };
    Err(ConfigError::UnknownKey { key, suggestion })
}

/// Returns the path of every key in `table` and in its nested tables, such as `limits` and `limits.window`.
fn key_paths(table: &Table) -> Vec<String> {
    let mut paths = Vec::new();
    for (key, value) in table {
        paths.push(key.clone());
        if let Value::Table(inner) = value {
            paths.extend(
                self::key_paths(inner)
                    .into_iter()
                    .map(|path| format!("{key}.{path}")),
            );
        }
    }
    paths
}

//! What `--with` means for the scopes of a guarantee, which the user has not chosen one by one.

use super::bounds::{self, ScopeError};
use crate::world::scope::Scope;
use katakv_core::Limits;
use katakv_model_process::text::joined;
use serde_json::Value;

/// The budgets in which the scopes of a guarantee differ.
const BUDGETS: [&str; 7] = [
    "epochs",
    "writes",
    "reads",
    "crashes",
    "heartbeats",
    "pre_votes",
    "compactions",
];

/// Applies the bounds in `text` to `scope`, with any further bounds that they need. `firsts` has the first
/// scope of each named guarantee that `scope` belongs to.
///
/// Also returns a remark on each difference from `text`. The caller appends the names of scopes to each
/// remark.
pub(super) fn with(scope: Scope, firsts: &[Scope], text: &str) -> Result<(Scope, Vec<String>), ScopeError> {
    let own = scope.fields();
    let usual = Vec::from_iter(firsts.iter().map(Scope::fields));
    let mut given = Vec::new();
    let mut remarks = Vec::new();
    for (key, value) in bounds::parse(text)? {
        let key = bounds::normalize_key(&key);
        // A budget above that of a guarantee's first scope asks for a larger search, so it must not lower
        // this scope's budget.
        let count = value.as_u64();
        let is_raised = || usual.iter().any(|first| first[&key].as_u64() < count);
        if BUDGETS.contains(&key.as_str()) && is_raised() && count < own[&key].as_u64() {
            remarks.push(format!("`{key}={value}` does not lower the larger budget of"));
        } else {
            given.push((key, value));
        }
    }
    let get = |key: &str| Some(&given.iter().find(|(it, _)| it == key)?.1);
    let mut all = Vec::from_iter(
        given
            .iter()
            .map(|(key, value)| format!("{key}={}", bounds::text(value))),
    );
    if get("pre_vote") == Some(&Value::Bool(true)) && scope.pre_votes == 0 && get("pre_votes").is_none() {
        // Each epoch takes an election timeout, and the first failover takes one more.
        let epochs = get("epochs").and_then(Value::as_u64).unwrap_or(scope.epochs);
        all.push(format!("pre_votes={}", epochs + u64::from(epochs > 1)));
        remarks.push("`pre_vote=true` also sets the `pre_votes` that elections need in".to_owned());
    }
    let mut changed = super::with(scope, &joined(all, ","))?;
    if changed.trusts_old_disks() && get("recall_attempts").is_none() {
        changed = super::with_value(
            changed,
            "recall_attempts",
            &Limits::of_server().recall_attempts.into(),
        )?;
        remarks.push(
            "These `losses` also switch on a server's check for a disk rollback, `recall_attempts`, in"
                .to_owned(),
        );
    }
    Ok((changed, remarks))
}

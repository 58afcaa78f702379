//! Checks that each read shows the committed state that it names: for each key the last change up to that log
//! position, and nothing that was not written. This also holds for stale reads, for pages of scans, and for
//! the conditions of transactions.

use super::evidence::{Evidence, KeyView};
use katakv_client::client::{Index, Op};
use std::collections::BTreeMap;

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let mut absent: BTreeMap<_, BTreeMap<Index, &KeyView<'_>>> = BTreeMap::new();
    for view in evidence.views.iter().filter(|view| view.version.is_none()) {
        absent.entry(view.key).or_default().insert(view.index, view);
    }
    let mut violations = Vec::new();
    for view in &evidence.views {
        let KeyView { key, operation, .. } = view;
        violations.extend(contradiction(evidence, view));
        let Some(version) = view.version else { continue };
        let gone = absent
            .get(key)
            .and_then(|absent| absent.range(version.index..=view.index).next());
        if let Some((index, gone)) = gone {
            violations.push(format!(
                "{key} did not exist at {index}, and has an older version again:\n  {}\n  {operation}",
                gone.operation
            ));
        }
    }
    violations
}

/// What is wrong with a view, given the changes of its key.
fn contradiction(evidence: &Evidence<'_>, view: &KeyView<'_>) -> Option<String> {
    let KeyView {
        key,
        version,
        value,
        index,
        operation,
    } = *view;
    let last = evidence.last_change(key, index);
    let Some(version) = version else {
        // `expiry` checks the keys that have a TTL.
        let (_, Op::Put { .. } | Op::Increment { .. } | Op::Extend { .. }, change) = last? else {
            return None;
        };
        return (!evidence.may_be_removed(view))
            .then(|| format!("{key} does not exist, and nobody has removed it:\n  {change}\n  {operation}"));
    };
    match last {
        Some((changed, _, change)) if changed > version.index => Some(format!(
            "a change of {key} is missing:\n  {change}\n  {operation}"
        )),
        Some((changed, op, change)) if changed == version.index => {
            let is_right = match op {
                Op::Put { value: written, .. }
                | Op::PutWithTtl { value: written, .. }
                | Op::Replace { value: written, .. } => value.is_none_or(|value| value == written),
                Op::Delete { .. } => false,
                // `exactly_once` checks the values of counters and lists.
                Op::Increment { .. } | Op::Extend { .. } => true,
            };
            (!is_right)
                .then(|| format!("{key} has another value than was written:\n  {change}\n  {operation}"))
        }
        _ => {
            let may_be_it = |op: &Op| match op {
                Op::Delete { .. } => false,
                // If the view had this write's value, the write would be located in the log, and not
                // undecided.
                Op::Put { .. } | Op::PutWithTtl { .. } | Op::Replace { .. } => value.is_none(),
                Op::Increment { .. } | Op::Extend { .. } => true,
            };
            let has_writer = evidence.undecided_changes(key, version.index).any(may_be_it);
            (!has_writer).then(|| format!("nobody has written {version} of {key}:\n  {operation}"))
        }
    }
}

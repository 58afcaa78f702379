//! Checks that a page has only keys of its scan, in order, and continues at the cursor, in the same state or
//! a later one. `states` checks for missing keys, because a page also says which keys do not exist.

use super::evidence::Evidence;
use crate::history::{Answer, Request};
use katakv_client::client::{Cursor, Partition, ScanResponse};

pub fn check(evidence: &Evidence<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    for operation in evidence.operations {
        if let Request::Scan {
            prefix,
            cursor,
            keys_max,
        } = &operation.request
            && let Some(Ok(Answer::Page(page))) = &operation.answer
            && let Some(problem) = page_violation(prefix, cursor.as_ref(), *keys_max, page)
        {
            violations.push(format!("{problem}:\n  {operation}"));
        }
    }
    violations
}

fn page_violation(
    prefix: &[u8],
    cursor: Option<&Cursor>,
    keys_max: u32,
    page: &ScanResponse,
) -> Option<&'static str> {
    let after = cursor.and_then(|cursor| cursor.after.as_ref());
    let mut keys = page.items.iter().map(|(key, _)| key);
    let is_next =
        |next: &Cursor| next.partition == page.partition || next.partition.0 == page.partition.0 + 1;
    if page.items.len() > keys_max as usize
        || !keys.all(|key| key.starts_with(prefix) && Partition::of_key(key) == page.partition)
    {
        Some("a page has keys that do not belong there")
    } else if !page.items.is_sorted_by(|(one, _), (other, _)| one < other) {
        Some("the keys of a page are not in order")
    } else if page.partition != cursor.map_or(Partition(0), |cursor| cursor.partition)
        || cursor.is_some_and(|cursor| page.at.index < cursor.at.index)
        || page
            .items
            .first()
            .is_some_and(|(first, _)| after.is_some_and(|after| first <= after))
    {
        Some("a page does not continue the one before")
    } else if !page.next.as_ref().is_none_or(is_next) {
        Some("a page leaves out a partition")
    } else {
        None
    }
}

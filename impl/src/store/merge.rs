//! Merges two sorted sequences of rows.

use std::iter;

/// The rows of both, in the order of their keys. If both have a key, that of `newer` counts. An error of `older` is
/// passed on as soon as it is read.
pub(super) fn merge<K: Ord, V, E>(
    newer: impl Iterator<Item = (K, V)>,
    older: impl Iterator<Item = Result<(K, V), E>>,
) -> impl Iterator<Item = Result<(K, V), E>> {
    let (mut newer, mut older) = (newer.peekable(), older.fuse().peekable());
    iter::from_fn(move || {
        let Some((changed, _)) = newer.peek() else {
            return older.next();
        };
        match older.peek() {
            Some(Err(_)) => return older.next(),
            Some(Ok((key, _))) if key < changed => return older.next(),
            Some(Ok((key, _))) if key == changed => drop(older.next()),
            Some(Ok(_)) | None => {}
        }
        newer.next().map(Ok)
    })
}

//! Merges two sorted sequences of rows.

use std::cmp::Ordering;
use std::iter;

/// Merges the rows of `newer` and `older` in key order. If both have a key, the row of `newer` wins. An error
/// is passed on as soon as it is read.
pub fn merge<K: Ord, V, E>(
    newer: impl Iterator<Item = Result<(K, V), E>>,
    older: impl Iterator<Item = Result<(K, V), E>>,
) -> impl Iterator<Item = Result<(K, V), E>> {
    let mut newer = newer.fuse().peekable();
    let mut older = older.fuse().peekable();
    iter::from_fn(move || {
        let key = match newer.peek() {
            None => return older.next(),
            Some(Err(_)) => return newer.next(),
            Some(Ok((key, _))) => key,
        };
        match older
            .peek()
            .map(|row| row.as_ref().map(|(other, _)| other.cmp(key)))
        {
            Some(Err(_) | Ok(Ordering::Less)) => return older.next(),
            Some(Ok(Ordering::Equal)) => drop(older.next()),
            Some(Ok(Ordering::Greater)) | None => {}
        }
        newer.next()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    type Row = Result<(u8, &'static str), &'static str>;

    fn merged(newer: &[Row], older: &[Row]) -> Vec<Row> {
        merge(newer.iter().copied(), older.iter().copied()).collect()
    }

    #[test]
    fn the_newer_row_of_a_key_counts() {
        let (newer, older) = (
            [Ok((2, "new")), Ok((3, "new"))],
            [Ok((1, "old")), Ok((2, "old")), Ok((4, "old"))],
        );
        assert_eq!(merged(&newer, &older), [older[0], newer[0], newer[1], older[2]]);
        assert_eq!(merged(&newer, &[]), newer);
    }

    /// The row that cannot be read may be the next one, or may replace it.
    #[test]
    fn no_row_overtakes_an_error() {
        let (row, error) = (Ok((1, "row")), Err("damaged"));
        assert_eq!(merged(&[row], &[error])[0], error);
        assert_eq!(merged(&[error], &[row])[0], error);
    }
}

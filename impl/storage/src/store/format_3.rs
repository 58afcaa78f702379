//! Converts the rows of store format 3, which backups of format 1 also contain. Their keys are the same as in
//! the current format, but the numbers in the rows are little-endian.

use super::StoreError;
use super::layout::{CLIENT, CLOCK, DEADLINE, VALUE};
use katakv_core::{Bytes, Epoch};

/// The lowest first epoch of a partition whose keys were converted from format 3. No other partition's
/// history begins this late, because all elections before that epoch would have had to fail.
pub const FIRST_EPOCH_MIN: Epoch = Epoch(1000);

/// Converts the row of an item from format 3 to the current format. Returns `None` for a client's record,
/// because those are not carried over.
///
/// # Errors
/// `Item` if no store of that format has such an item.
pub fn row_of_format_3(key: &[u8], row: &[u8]) -> Result<Option<Bytes>, StoreError> {
    let number_bytes = match key.first() {
        Some(&VALUE) if row.len() >= 16 => 16,
        Some(&(DEADLINE | CLOCK)) if row.len() == 8 => 8,
        Some(&CLIENT) => return Ok(None),
        _ => {
            let bytes = key.len() + row.len();
            return Err(StoreError::Item { bytes });
        }
    };
    let mut row = row.to_vec();
    row[..number_bytes].chunks_mut(8).for_each(<[u8]>::reverse);
    Ok(Some(row.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_change_their_order_and_a_row_of_another_length_is_damage() {
        for (kind, row, expected) in [
            (
                VALUE,
                "12345678abcdefghvalue",
                Some(Some("87654321hgfedcbavalue")),
            ),
            (VALUE, "12345678abcdefgh", Some(Some("87654321hgfedcba"))),
            (VALUE, "12345678abcdefg", None),
            (DEADLINE, "12345678", Some(Some("87654321"))),
            (CLOCK, "12345678", Some(Some("87654321"))),
            (CLOCK, "123456789", None),
            (CLIENT, "1", Some(None)),
        ] {
            let expected = expected.map(|row| row.map(Bytes::from));
            assert_eq!(row_of_format_3(&[kind], row.as_bytes()).ok(), expected, "{row}");
        }
    }
}

//! Measures JSON before it is parsed, because a parsed value takes far more memory than its text.

/// Counts the items of all arrays and objects in `json`. An empty array or object counts as one item.
pub(super) fn count_nested_values(json: &str) -> usize {
    let mut bytes = json.bytes();
    let mut is_in_string = false;
    let mut count = 0;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            b',' | b'[' | b'{' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_count_at_every_depth_but_not_inside_strings() {
        assert_eq!(count_nested_values(r#"{"a": [1, 2], "b": {}}"#), 5);
        assert_eq!(count_nested_values(r#"["[{,", "\",,,"]"#), 2);
    }
}

//! Patterns of keys: `*` is any text, `?` any byte, `[a-z]` and `[^a-z]` a byte of a class; `\` takes the next
//! byte as it is.

/// Returns the prefix that all keys which match `pattern` share.
pub(super) fn literal_prefix(pattern: &[u8]) -> &[u8] {
    let special = pattern.iter().position(|byte| b"*?[\\".contains(byte));
    &pattern[..special.unwrap_or(pattern.len())]
}

/// Whether the whole `text` matches.
pub(super) fn matches(pattern: &[u8], text: &[u8]) -> bool {
    let mut left = pattern;
    let mut rest = text;
    // The point to backtrack to: the pattern after the last `*`, and the text that this `*` has not consumed
    // yet. Only the last `*` ever has to consume more, so the loop ends after `pattern * text` steps.
    let mut star: Option<(&[u8], &[u8])> = None;
    loop {
        match (left, rest) {
            ([b'*', after @ ..], _) => {
                star = Some((after, rest));
                left = after;
                continue;
            }
            ([], []) => return true,
            (_, [byte, after_byte @ ..]) => {
                if let Some((is_match, after)) = match_first_element(left, *byte)
                    && is_match
                {
                    (left, rest) = (after, after_byte);
                    continue;
                }
            }
            _ => {}
        }
        match star {
            Some((after, [_, untaken @ ..])) => {
                star = Some((after, untaken));
                (left, rest) = (after, untaken);
            }
            _ => return false,
        }
    }
}

/// Returns whether the first element of the pattern matches `byte`, and the rest of the pattern. Returns
/// `None` if the pattern is empty.
fn match_first_element(pattern: &[u8], byte: u8) -> Option<(bool, &[u8])> {
    match pattern {
        [] => None,
        [b'?', after @ ..] => Some((true, after)),
        [b'\\', literal, after @ ..] => Some((*literal == byte, after)),
        [b'[', class @ ..] => Some(match_class(class, byte)),
        [literal, after @ ..] => Some((*literal == byte, after)),
    }
}

/// As [`match_first_element`], for a character class that starts after its `[`. A class without `]` extends
/// to the end of the pattern, as in Redis.
fn match_class(class: &[u8], byte: u8) -> (bool, &[u8]) {
    let (is_negated, mut class) = match class {
        [b'^', after @ ..] => (true, after),
        _ => (false, class),
    };
    let mut is_in = false;
    let after = loop {
        class = match class {
            [] => break class,
            [b']', after @ ..] => break after,
            [b'\\', literal, after @ ..] => {
                is_in |= *literal == byte;
                after
            }
            [first, b'-', last, after @ ..] => {
                is_in |= (*first.min(last)..=*first.max(last)).contains(&byte);
                after
            }
            [literal, after @ ..] => {
                is_in |= *literal == byte;
                after
            }
        };
    };
    (is_in != is_negated, after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_redis() {
        for (pattern, yes, no) in [
            ("", &[""][..], &["a"][..]),
            ("*", &["", "a", "abc"], &[]),
            ("user:*", &["user:", "user:7"], &["user", "a user:7"]),
            ("a?c", &["abc"], &["ac", "abbc"]),
            ("*b*d", &["bd", "abcd", "abcdbd"], &["abc", "dcb"]),
            ("h[ae]llo", &["hello", "hallo"], &["hillo", "hllo"]),
            ("[^a-c]", &["d"], &["a", "b", "dd"]),
            ("[c-a]", &["b"], &["d"]),
            (r"\*a", &["*a"], &["ba"]),
            ("[ab", &["a", "b"], &["c", "[ab"]),
            (r"[\]]", &["]"], &["\\"]),
        ] {
            for text in yes {
                assert!(matches(pattern.as_bytes(), text.as_bytes()), "{pattern} {text}");
            }
            for text in no {
                assert!(!matches(pattern.as_bytes(), text.as_bytes()), "{pattern} {text}");
            }
        }
        assert_eq!(literal_prefix(b"user:*:[a]"), b"user:");
        assert_eq!(literal_prefix(b"user:7"), b"user:7");
        assert_eq!(literal_prefix(br"user\[7\]"), b"user");
    }

    #[test]
    fn no_pattern_takes_long() {
        let pattern = b"*a".repeat(500);
        assert!(!matches(&pattern, &[b"a".repeat(1024), b"b".to_vec()].concat()));
    }
}

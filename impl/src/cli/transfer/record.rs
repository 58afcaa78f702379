//! A key with its value and its deadline, and its line of JSON.

use base64::prelude::{BASE64_STANDARD, Engine};
use katakv_core::Bytes;
use katakv_core::limits::{KEY_BYTES_MAX, TTL_MS_MAX, VALUE_BYTES_MAX};
use serde::{Deserialize, Serialize};

/// The longest line that is read. JSON needs up to six bytes for each byte of data, and this limit leaves as
/// much again for spaces.
pub(super) const LINE_BYTES_MAX: usize = 13 * VALUE_BYTES_MAX;

/// The lowest accepted deadline, which rejects a time in seconds. As milliseconds this value is in 1973, and
/// as seconds in the year 5138.
const DEADLINE_MIN: u64 = 100_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) key: Bytes,
    pub(super) value: Bytes,
    /// In milliseconds since the Unix epoch.
    pub(super) expires_ms: Option<u64>,
}

/// The last line of a stream whose export has failed. It is no JSON, so that every reader fails too.
pub(super) const INCOMPLETE_MARKER: &str = "the export has failed here, so keys are missing";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_ms: Option<u64>,
}

impl Record {
    pub(super) fn to_line(&self) -> String {
        let (key, key_base64) = encode(&self.key);
        let (value, value_base64) = encode(&self.value);
        let expires_ms = self.expires_ms;
        let line = Line {
            key,
            key_base64,
            value,
            value_base64,
            expires_ms,
        };
        serde_json::to_string(&line).expect("texts and numbers are JSON")
    }

    pub(super) fn from_line(text: &str) -> Result<Record, String> {
        if text == INCOMPLETE_MARKER {
            return Err(INCOMPLETE_MARKER.to_owned());
        }
        if !text.starts_with('{') {
            return Err(
                "it is no JSON object. Each line has one, such as {\"key\":\"a\",\"value\":\"1\"}".to_owned(),
            );
        }
        let line: Line = serde_json::from_str(text).map_err(|error| match error.is_eof() {
            true => "it ends within a record. Has the export been stopped?".to_owned(),
            false => error.to_string().replace("line 1 ", ""),
        })?;
        if let Some(deadline @ ..DEADLINE_MIN) = line.expires_ms {
            return Err(format!(
                "`expires_ms` is a time in milliseconds since 1970, and {deadline} is too small for one"
            ));
        }
        Ok(Record {
            key: decode("key", line.key, line.key_base64)?,
            value: decode("value", line.value, line.value_base64)?,
            expires_ms: line.expires_ms,
        })
    }

    /// Says which limit the record exceeds, so that no cluster can hold it. `None` if it is within the
    /// limits.
    pub(super) fn exceeded_limit(&self, now_ms: u64) -> Option<String> {
        let sizes = [
            ("key", self.key.len(), KEY_BYTES_MAX),
            ("value", self.value.len(), VALUE_BYTES_MAX),
        ];
        if let Some((what, bytes, max)) = sizes.into_iter().find(|(_, bytes, max)| bytes > max) {
            return Some(format!("its {what} has {bytes} bytes, and may have {max}"));
        }
        let is_late = self.expires_ms? > now_ms + TTL_MS_MAX;
        is_late.then(|| format!("it expires in more than {} days", TTL_MS_MAX / 86_400_000))
    }
}

/// Encodes `bytes` for JSON: as text in the first element if they are UTF-8, or else as Base64 in the second.
pub(crate) fn encode(bytes: &[u8]) -> (Option<String>, Option<String>) {
    match str::from_utf8(bytes) {
        Ok(text) => (Some(text.to_owned()), None),
        Err(_) => (None, Some(BASE64_STANDARD.encode(bytes))),
    }
}

fn decode(name: &str, text: Option<String>, base64: Option<String>) -> Result<Bytes, String> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(base64)) => {
            let bytes = BASE64_STANDARD.decode(base64).map(Bytes::from);
            bytes.map_err(|error| format!("`{name}_base64` is not Base64: {error}"))
        }
        _ => Err(format!("it needs either `{name}` or `{name}_base64`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_any_bytes_and_is_plain_where_they_are_text() {
        let record = |key: &[u8], value: &[u8], expires_ms| Record {
            key: key.into(),
            value: value.into(),
            expires_ms,
        };
        for (record, line) in [
            (
                record("Zoë".as_bytes(), b"a\n\"", None),
                r#"{"key":"Zoë","value":"a\n\""}"#,
            ),
            (
                record(b"\xff", b"", Some(DEADLINE_MIN)),
                r#"{"key_base64":"/w==","value":"","expires_ms":100000000000}"#,
            ),
        ] {
            assert_eq!(record.to_line(), line);
            assert_eq!(Record::from_line(line), Ok(record));
        }
    }

    #[test]
    fn nothing_is_guessed() {
        for (line, why) in [
            (r#"["a","1"]"#, "no JSON object"),
            (r#"{"key":"a"}"#, "either `value`"),
            (r#"{"key":"a","key_base64":"YQ==","value":"1"}"#, "either `key`"),
            (r#"{"key":"a","value":1}"#, "expected a string"),
            (
                r#"{"key":"a","value":"1","version":"e1:2"}"#,
                "unknown field `version`",
            ),
            (r#"{"key":"a","value_base64":"?"}"#, "not Base64"),
            (r#"{"key":"a","value":"1","expires_ms":1800000000}"#, "too small"),
            (r#"{"key":"a","value":"1"#, "ends within a record"),
        ] {
            let error = Record::from_line(line).unwrap_err();
            assert!(error.contains(why), "{line}: {error}");
        }
    }

    #[test]
    fn a_record_may_reach_each_limit() {
        let beyond = |key, value, ms| {
            let (key, value) = (
                vec![0; KEY_BYTES_MAX + key].into(),
                vec![0; VALUE_BYTES_MAX + value].into(),
            );
            let expires_ms = Some(7 + TTL_MS_MAX + ms);
            Record {
                key,
                value,
                expires_ms,
            }
            .exceeded_limit(7)
        };
        assert_eq!(beyond(0, 0, 0), None);
        for (found, why) in [
            (beyond(1, 0, 0), "its key"),
            (beyond(0, 1, 0), "its value"),
            (beyond(0, 0, 1), "than 3660 days"),
        ] {
            assert!(found.unwrap().contains(why), "{why}");
        }
    }
}

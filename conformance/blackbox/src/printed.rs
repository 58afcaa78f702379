//! Parses the lines that a node prints, and makes them safe to display.

use serde_json::Value;

/// How many characters of a line are shown.
const CHARACTERS_MAX: usize = 700;

/// The line as text, and as the JSON object that it must be.
pub fn parse_object(line: &[u8]) -> Result<(&str, Value), String> {
    let line = str::from_utf8(line).map_err(|_| "it is not UTF-8")?.trim();
    if !line.starts_with('{') {
        return Err("it is no JSON object".into());
    }
    Ok((line, line.parse::<Value>().map_err(|error| error.to_string())?))
}

pub fn check_seq(of_answer: usize, of_input: usize) -> Result<(), String> {
    if of_answer == of_input {
        return Ok(());
    }
    Err(format!(
        "its `seq` is {of_answer}, and that of the input is {of_input}"
    ))
}

/// Replaces `1.0` by `1` throughout `value`. JSON Schema treats both as integers, and some languages have
/// only one type of number.
pub fn normalize_integers(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(normalize_integers),
        Value::Object(fields) => fields.values_mut().for_each(normalize_integers),
        Value::Number(number) if number.is_f64() => {
            let is_whole = |float: &f64| float.fract() == 0.0 && (0.0..u64::MAX as f64).contains(float);
            if let Some(whole) = number.as_f64().filter(is_whole) {
                *value = Value::from(whole as u64);
            }
        }
        _ => {}
    }
}

/// The text of the value of `key` in a valid JSON object. Parsed and printed again, a value would lose the
/// order of its keys and the digits of long numbers.
pub fn field_text<'a>(object: &'a str, key: &str) -> Option<&'a str> {
    let is_key = |text: &str| text.parse::<Value>().is_ok_and(|name| name == key);
    let parts = top_level_parts(object);
    let (members, _) = parts.as_chunks();
    let [_, value] = members.iter().rfind(|[name, _]| is_key(name))?;
    Some(value)
}

/// The texts of the elements of the list `key` in a valid JSON object.
pub fn element_texts<'a>(object: &'a str, key: &str) -> Vec<&'a str> {
    let list = field_text(object, key).filter(|list| list.starts_with('['));
    list.map(top_level_parts).unwrap_or_default()
}

/// The elements of a valid JSON array, or the keys and values of an object.
pub fn top_level_parts(text: &str) -> Vec<&str> {
    let bytes = text.as_bytes();
    let mut parts = Vec::new();
    let mut first = 1;
    let mut depth = 0;
    let mut is_in_string = false;
    let mut place = 1;
    while place < bytes.len() {
        match bytes[place] {
            b'\\' => place += 1,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            b',' | b':' | b']' | b'}' if depth == 0 => {
                parts.push(text[first..place].trim());
                first = place + 1;
            }
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        place += 1;
    }
    parts.retain(|part| !part.is_empty());
    parts
}

/// Truncates a node's text, and replaces the characters that would control a terminal or break XML.
pub fn printable(text: &str) -> String {
    printable_prefix(text, CHARACTERS_MAX)
}

/// Like [`printable`], but keeps at most `characters_max` characters.
pub fn printable_prefix(text: &str, characters_max: usize) -> String {
    let mut characters = text.chars().map(|character| match character {
        '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{fffe}' | '\u{ffff}' => ' ',
        other => other,
    });
    let shown: String = characters.by_ref().take(characters_max).collect();
    shown + characters.next().map_or("", |_| "…")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn elements_keep_their_text() {
        let records = [
            r#"{"z": 1, "a": [":,]"]}"#,
            "340282366920938463463374607431768211455",
            "1.10",
            "null",
            r#""é\"\\""#,
            "[]",
        ];
        let line = format!(
            "{{\"x\":\"records\", \"rec\\u006frds\" :\t[ {} ],\"seq\":3,\"y\":[1]}}",
            records.join(" , ")
        );
        assert_eq!(element_texts(&line, "records"), records);
        for line in [r#"{"records":null}"#, r#"{"records":[ ]}"#, "{}"] {
            assert!(element_texts(line, "records").is_empty(), "{line}");
        }
    }

    #[test]
    fn only_whole_numbers_become_integers() {
        let mut value = json!({"a": [1.0, 1.5, -1.0, 1e30, -0.0, u64::MAX - 1], "b": 2e1});
        normalize_integers(&mut value);
        assert_eq!(
            value,
            json!({"a": [1, 1.5, -1.0, 1e30, 0, u64::MAX - 1], "b": 20})
        );
    }
}

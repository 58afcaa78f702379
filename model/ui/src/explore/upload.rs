//! Reads the first trace of a file that the user has opened in the page.

use super::json_size::count_nested_values;
use super::{Divergence, Setting};
use katakv_model_process::text_file;
use katakv_model_trace::{Claimed, file::ReadError};
use serde::de::IgnoredAny;

/// The most JSON values in an uploaded trace: enough for the longest one.
const JSON_VALUES_MAX: usize = 400_000;

pub(super) fn first_trace(name: &str, text: &str) -> Result<(Claimed, Setting), String> {
    let text = text_file::plain(text);
    let head = if text_file::is_json(&text) {
        first_json_value(&text)?
    } else {
        up_to_second_scope(&text)
    };
    let traces = Claimed::parse(head).map_err(|error| ReadError::Line(name.into(), error).to_string())?;
    let first = traces.into_iter().next().ok_or("the file holds no trace")?;
    let mut setting = Setting::default();
    setting.divergence = Divergence::in_file(head, 0);
    Ok((first, setting))
}

/// Cuts `text` after its first JSON value. Malformed JSON is returned whole, so that the parser can say what
/// is wrong.
fn first_json_value(text: &str) -> Result<&str, String> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let first = match values.next() {
        Some(Ok(_)) => &text[..values.byte_offset()],
        _ => text,
    };
    if count_nested_values(first) > JSON_VALUES_MAX {
        return Err("the file is too large for the page: open a file with a single trace".to_owned());
    }
    Ok(first)
}

/// Cuts `text` after its second `scope:` line, where the second trace begins. That line is kept, because it
/// tells the parser that the words before it are a title.
fn up_to_second_scope(text: &str) -> &str {
    let mut scopes = 0;
    let kept = text.split_inclusive('\n').take_while(|line| {
        let is_kept = scopes < 2;
        scopes += usize::from(line.trim_start().starts_with("scope:"));
        is_kept
    });
    &text[..kept.map(str::len).sum()]
}

//! Asks the Explorer without a browser.

use katakv_model::expression::Cel;
use katakv_model_ui::explore::Explorer;
use serde_json::Value;

/// The last line of the Explorer's answer.
pub fn explorer(request: Value) -> Value {
    let explorer = Explorer {
        language: &Cel(&[]),
        saved: |_| None,
    };
    let mut last = Value::Null;
    explorer.answer(&request.to_string(), &mut |line| {
        last = serde_json::from_str(line).expect("each line is JSON");
        true
    });
    last
}

/// Parses an Explorer URL into its scope and its path.
pub fn address(address: &Value) -> (String, Vec<usize>) {
    let (path, query) = address
        .as_str()
        .and_then(|it| it.split_once('?'))
        .expect("it is an address");
    let (_, scope) = url::form_urlencoded::parse(query.as_bytes())
        .next()
        .expect("the scope comes first");
    (scope.into(), path.split('/').flat_map(str::parse).collect())
}

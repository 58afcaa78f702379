//! Tables in HTML. A row is the markup of its cells.

use super::link;
use crate::diagram::escape;
use std::fmt::Display;

/// A table. `heads` are the names of its columns, separated by `|`.
pub(super) fn table(class: &str, heads: &str, rows: impl Iterator<Item = String>) -> String {
    let heads = escape(heads).replace('|', "</th><th>");
    let rows: String = rows.map(|cells| format!("<tr>{cells}</tr>\n")).collect();
    format!(
        "<div class=\"wide\"><table class=\"{class}\">\n<tr><th>{heads}</th></tr>\n{rows}</table></div>\n"
    )
}

pub(super) fn cell(text: &str) -> String {
    cell_with_class("", text)
}

/// A cell with a class of the style sheet: `good`, `open`, `bad`, `aside`.
pub(super) fn cell_with_class(class: &str, text: &str) -> String {
    format!("<td class=\"{class}\">{}</td>", escape(text))
}

pub(super) fn number_cell(number: impl Display) -> String {
    format!("<td class=\"number\">{number}</td>")
}

/// A cell with a name. It links to the page of its counterexample, if there is one.
pub(super) fn name_cell(name: &str, has_counterexample: bool) -> String {
    match has_counterexample {
        true => format!("<td><a href=\"{}\">{}</a></td>", link(name), escape(name)),
        false => cell(name),
    }
}

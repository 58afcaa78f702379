//! How real code has differed from the model at the end of a saved trace.

use crate::diagram::escape;
use katakv_model_process::text_file;
use serde::{Deserialize, Serialize};

/// The prefix of the comment that describes the difference, in a trace that is saved as text.
const COMMENT_PREFIX: &str = "# here they diverge: ";

/// The difference becomes part of the address, so only its beginning is kept.
const LINES_MAX: usize = 20;
const LINE_LETTERS_MAX: usize = 1_000;

/// A difference that the conformance suite has found.
#[derive(Clone, Serialize, Deserialize)]
pub struct Divergence {
    /// The path that ends with the differing step. It is empty until the trace is opened.
    pub(super) path: Vec<usize>,
    /// A line that says what differs. Lines such as `model: …` and `node: …` may follow.
    text: String,
}

#[derive(Deserialize)]
struct SavedJson {
    failure: Option<String>,
}

impl Divergence {
    /// Reads the difference that is saved with trace `number`, counted from 0, from the `text` of a file.
    pub fn in_file(text: &str, number: usize) -> Option<Divergence> {
        let whole = if text_file::is_json(text) {
            let mut traces = serde_json::Deserializer::from_str(text).into_iter::<SavedJson>();
            traces.nth(number)?.ok()?.failure?
        } else {
            difference_from_comment(text, number)?
        };
        let cut = |line: &str| match line.char_indices().nth(LINE_LETTERS_MAX) {
            Some((end, _)) => format!("{}…\n", &line[..end]),
            None => format!("{line}\n"),
        };
        Some(Divergence {
            path: Vec::new(),
            text: whole.lines().take(LINES_MAX).map(cut).collect(),
        })
    }

    /// Whether `path` takes the differing step.
    pub(super) fn is_on_path(&self, path: &[usize]) -> bool {
        !self.path.is_empty() && path.starts_with(&self.path)
    }

    /// Renders the panel above step `now` of `path`. Returns `None` if the path does not take the differing
    /// step.
    pub(super) fn markup(&self, path: &[usize], now: usize) -> Option<String> {
        let step = self.is_on_path(path).then(|| self.path.len() - 1)?;
        let mut lines = self.text.lines();
        let what = escape(lines.next()?);
        let rows = String::from_iter(lines.filter(|_| now == step).map(row));
        // An outage comes after the model's steps, and is compared with no step.
        let phase = what.strip_prefix(&format!("step {step}, ")).unwrap_or(&what);
        if let Some(rest) = phase.strip_prefix("in the outage") {
            return Some(format!(
                "<div class=\"divergence\"><b>Real servers fail in the outage</b>{}. The picture ends before that \
                 outage. The file <code>divergence.html</code> has its timeline.<table>{rows}</table></div>",
                rest.trim_end_matches(['.', ':'])
            ));
        }
        // The suite for other implementations writes a whole sentence, which names the step.
        let headline = if ["Before step ", "In step ", "After step "]
            .iter()
            .any(|it| what.starts_with(it))
        {
            format!("<b>{what}</b>")
        } else {
            let what = what.trim_end_matches(['.', ':']);
            format!("<b>After step {step}, the real code differs from the model:</b> {what}.")
        };
        Some(format!(
            "<div class=\"divergence\">{headline} The picture shows the model.<table>{rows}</table></div>"
        ))
    }
}

fn difference_from_comment(text: &str, number: usize) -> Option<String> {
    let lines = Vec::from_iter(text.lines().map(str::trim));
    let mut traces = lines.split(|line| line.starts_with("scope:")).skip(1);
    let mut lines = traces.nth(number)?.iter();
    let first = lines.find_map(|line| line.strip_prefix(COMMENT_PREFIX))?;
    let rest = lines.map_while(|line| line.strip_prefix('#'));
    Some(Vec::from_iter([first].into_iter().chain(rest)).join("\n"))
}

fn row(line: &str) -> String {
    let (side, value) = match line.trim().split_once(':') {
        Some((side @ ("model" | "node" | "server" | "client"), value)) => (side, value),
        _ => ("", line),
    };
    format!("<tr><th>{side}</th><td>{}</td></tr>", escape(value.trim()))
}

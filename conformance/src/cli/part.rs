//! What a check returns.

use crate::seeded_bugs::matrix::Matrix;
use katakv_model_lib::process::terminal::say;
use katakv_model_lib::process::text::grouped;
use katakv_model_search::check::Verdict;
use katakv_model_show::junit::Case;
use serde_json::{Value, json};

/// `1234567` as `1,234,567`, which stays together when a summary is wrapped.
pub(super) fn number(number: usize) -> String {
    grouped(number).replace(' ', ",")
}

/// The result of one check.
#[derive(Default)]
pub struct Part {
    /// All of it, for reading.
    pub text: String,
    /// What came out, for the verdict of the main job. Its reader knows Raft, and has not read the manual.
    pub summary: String,
    pub holds: bool,
    /// All of it as an object, for programs.
    pub json: Value,
}

impl Part {
    /// The result of a command that checks nothing, and only says what it has done.
    pub(super) fn done(text: String) -> Part {
        Part {
            summary: text.clone(),
            text,
            holds: true,
            json: Value::Null,
        }
    }

    /// Prints the text or the JSON, and returns whether the check holds.
    pub fn print(mut self, json: bool) -> bool {
        if json {
            self.json["holds"] = self.holds.into();
            say(format_args!("{:#}", self.json));
        } else {
            say(self.text.trim_end());
        }
        self.holds
    }

    /// The result as one test.
    pub fn case(&self, name: &str) -> Case {
        Case {
            name: name.to_owned(),
            verdict: if self.holds {
                Verdict::Holds
            } else {
                Verdict::Fails
            },
            text: format!("{}\n{}", self.summary, self.text),
        }
    }

    pub fn of_matrix(matrix: &Matrix) -> anyhow::Result<Part> {
        Ok(Part {
            text: matrix.to_string(),
            summary: matrix.summary(),
            holds: matrix.holds(),
            json: json!(matrix),
        })
    }
}

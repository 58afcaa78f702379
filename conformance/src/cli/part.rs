//! What a check returns.

use crate::seeded_bugs::matrix::Matrix;
use katakv_model_process::terminal::say;
pub(super) use katakv_model_process::text::{counted, grouped as number};
use katakv_model_search::check::Verdict;
use katakv_model_ui::junit::Case;
use serde_json::{Value, json};
use std::path::Path;

/// The last lines of a failure that is saved in `file`, and drawn in `page`. `flags` are those that its replay needs.
pub(super) fn next_steps(file: &Path, flags: &str, page: Option<&Path>) -> String {
    let opener = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let open = match page {
        Some(page) => format!("{opener} {}", page.display()),
        None => format!("katakv-model explore --trace {}", file.display()),
    };
    format!(
        "\nTo repeat it: katakv-conformance replay --traces {}{flags}\nTo open it:   {open}\n",
        file.display()
    )
}

/// The result of one check.
#[derive(Default)]
pub struct Part {
    /// The full result as text.
    pub text: String,
    /// A summary of the result, for the verdict of the main job. Its reader knows Raft, and has not read the
    /// manual.
    pub summary: String,
    /// What was checked, in half a line. The main job prints it if the check holds.
    pub brief: String,
    pub holds: bool,
    /// The full result as a JSON object.
    pub json: Value,
}

impl Part {
    /// The result of a command that checks nothing, and only says what it has done.
    pub(super) fn done(text: String) -> Part {
        Part {
            summary: text.clone(),
            text,
            holds: true,
            ..Part::default()
        }
    }

    pub fn verdict(&self) -> Verdict {
        Verdict::of(self.holds)
    }

    /// Prints the text or the JSON.
    pub fn print(mut self, json: bool) {
        if json {
            self.json["holds"] = self.holds.into();
            say(format_args!("{:#}", self.json));
        } else {
            say(self.text.trim_end());
        }
    }

    /// The result as one test.
    pub fn case(&self, name: &str) -> Case {
        Case::new(name, self.verdict(), format!("{}\n{}", self.summary, self.text))
    }

    /// One test case for each generated test that the check has listed. The check itself gets a case too,
    /// unless those cases already show its result.
    pub(super) fn cases(&self, name: &str) -> Vec<Case> {
        let of_replay = self.json.get("replay");
        let tests = of_replay.unwrap_or(&self.json)["tests"].as_object();
        let mut cases = Vec::from_iter(tests.into_iter().flatten().map(|(name, result)| {
            let (verdict, text) = match result["holds"].as_bool() {
                Some(true) => (Verdict::Holds, ""),
                Some(false) => (Verdict::Fails, result["failure"].as_str().unwrap_or_default()),
                None => (
                    Verdict::NotExhausted,
                    "not run, because another test has failed: see --keep-going",
                ),
            };
            Case {
                seconds: result["seconds"].as_f64(),
                ..Case::new(name, verdict, text)
            }
        }));
        let own = self.case(name);
        if of_replay.is_some() || cases.iter().all(|case| case.verdict != own.verdict) {
            cases.insert(0, own);
        }
        cases
    }

    pub fn of_matrix(matrix: &Matrix) -> anyhow::Result<Part> {
        Ok(Part {
            text: matrix.to_string(),
            summary: matrix.summary(),
            brief: format!(
                "the tests catch {} bugs that were put into the real code",
                matrix.rows.len()
            ),
            holds: matrix.holds(),
            json: json!(matrix),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Fails, Holds, NotExhausted};

    #[test]
    fn each_test_is_a_case_and_no_failure_of_the_check_is_hidden() {
        let passed = json!({"tests": {"a": {"holds": true}}});
        let failed = json!({"tests": {"a": {"holds": false}, "b": {"holds": null}}});
        for (json, holds, expected) in [
            (&passed, true, vec![Holds]),
            (&passed, false, vec![Fails, Holds]),
            (&failed, false, vec![Fails, NotExhausted]),
            (&json!({"replay": passed}), true, vec![Holds, Holds]),
            (&Value::Null, true, vec![Holds]),
        ] {
            let part = Part {
                json: json.clone(),
                holds,
                ..Part::default()
            };
            assert_eq!(
                Vec::from_iter(part.cases("check").iter().map(|it| it.verdict)),
                expected,
                "{json}"
            );
        }
    }
}

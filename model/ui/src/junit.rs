//! Results in JUnit's XML, which CI systems show as tests.

use crate::diagram::escape;
use crate::table;
use katakv_model_search::check::{ScopeReport, Verdict};
use katakv_model_search::verdicts::PropertyVerdict;
use std::path::Path;

/// One JUnit test case.
pub struct Case {
    /// The name of the test case.
    pub name: String,
    /// The result. A check that was not exhausted or not exercised is reported as skipped, because it has not
    /// passed.
    pub verdict: Verdict,
    /// What the check has found.
    pub text: String,
    /// How long the check took, if that was measured.
    pub seconds: Option<f64>,
}

impl Case {
    /// A case that is not timed.
    pub fn new(name: impl Into<String>, verdict: Verdict, text: impl Into<String>) -> Case {
        Case {
            name: name.into(),
            verdict,
            text: text.into(),
            seconds: None,
        }
    }
}

/// A case for each scope, and one for each property.
pub fn of_check(reports: &[ScopeReport]) -> Vec<Case> {
    let scopes = reports.iter().map(|report| {
        let path = report.path().and_then(|trace| trace.with_violations().ok());
        Case {
            name: format!("scope {}", report.scope.name),
            verdict: report.verdict(),
            text: format!("{}\n{}", table::verdict(report), path.unwrap_or_default()),
            seconds: Some(report.seconds),
        }
    });
    let properties = PropertyVerdict::all(reports).map(|(name, of_property)| {
        let verdict = match of_property {
            PropertyVerdict::Holds => Verdict::Holds,
            PropertyVerdict::Violated(_) => Verdict::Fails,
            _ => Verdict::NotExhausted,
        };
        Case::new(name, verdict, of_property.to_string())
    });
    scopes.chain(properties).collect()
}

/// Writes the cases to `file`, if there is one. The error is a sentence.
pub fn write(file: Option<&Path>, suite: &str, cases: &[Case]) -> Result<(), String> {
    let Some(file) = file else { return Ok(()) };
    let count = |verdict| cases.iter().filter(|case| case.verdict == verdict).count();
    let tests = cases.len();
    let failures = count(Verdict::Fails);
    let skipped = count(Verdict::NotExhausted);
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite name=\"{suite}\" tests=\"{tests}\" \
         failures=\"{failures}\" errors=\"0\" skipped=\"{skipped}\">\n"
    );
    for Case {
        name,
        verdict,
        text,
        seconds,
    } in cases
    {
        // XML cannot hold other control characters.
        let text = text.replace(|letter: char| letter.is_control() && letter != '\n', " ");
        let name = escape(name);
        let first = escape(text.lines().next().unwrap_or_default());
        let text = escape(&text);
        let result = match verdict {
            Verdict::Holds => format!("<system-out>{text}</system-out>"),
            Verdict::NotExhausted => format!("<skipped message=\"{first}\"/>"),
            Verdict::Fails => format!("<failure message=\"{first}\">{text}</failure>"),
        };
        let time = String::from_iter(seconds.map(|seconds| format!(" time=\"{seconds:.3}\"")));
        xml += &format!("<testcase{time} classname=\"{suite}\" name=\"{name}\">{result}</testcase>\n");
    }
    let written = std::fs::write(file, xml + "</testsuite>\n</testsuites>\n");
    written.map_err(|error| format!("cannot write {}: {error}", file.display()))
}

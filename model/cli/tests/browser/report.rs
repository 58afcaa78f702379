//! The page of a run.

use crate::SIDEWAYS;
use crate::driver::Browser;
use katakv_model_actors::scopes;
use katakv_model_mutants as mutants;
use katakv_model_search::check::SearchOptions;
use katakv_model_search::{check, mutant_search};
use katakv_model_ui::report::{Edges, PartResult, Report, SeededBug, SeededBugs};
use katakv_model_ui::trace_source;
use serde_json::json;

/// A run with some results of every kind.
fn report() -> Report {
    let mut report = Report::default();
    let names = ["tiny", "takeover"];
    let scopes = names.map(|name| scopes::find(name).expect("it is a scope"));
    let how = SearchOptions::with_threads(2);
    report.checked = scopes.map(|scope| check::run(scope, how, |_| {})).into();
    let is_small = |mutant: &&mutants::Mutant| mutant.scope != "main";
    let some: Vec<_> = mutants::ALL.iter().filter(is_small).take(6).collect();
    report.mutant_results = mutant_search::run_all(&some, 2, |_, _| {});
    let long = "5 of 6 killed, and this line is longer than a narrow window";
    report.parts = vec![
        PartResult {
            name: "check",
            holds: true,
            summary: "2 of 2 scopes exhausted".into(),
            left_out: Some("39 larger scopes".into()),
        },
        PartResult {
            name: "mutants",
            holds: false,
            summary: long.into(),
            left_out: None,
        },
    ];
    report.edges = [
        ("a delivery", 250_000),
        ("a crash that keeps 1 of 2 records", 17),
        ("a timer", 0),
    ]
    .map(|(class, in_model)| Edges {
        class: class.into(),
        in_model,
        taken: in_model / 2,
    })
    .into();
    let row = |bug: &str, caught| SeededBug {
        bug: bug.into(),
        description: "after a failed sync the log goes on".into(),
        caught,
        shortest: None,
    };
    let trace = trace_source::find("no-owner-check", None, 0).expect("it is a mutant");
    report.seeded_bugs = Some(SeededBugs {
        layers: ["replay", "processes", "suite"].map(Into::into).into(),
        rows: vec![
            SeededBug {
                shortest: Some((trace, "n1 has another state than the model".into())),
                ..row("wal-failed-sync-retried", vec![true, true, true])
            },
            row("wal-partition-shifted", vec![false; 3]),
        ],
        note: "It took 7 s.".into(),
    });
    report.texts = vec![("The proof".into(), long.repeat(3))];
    report
}

/// Cells whose text is wider than the cell.
const CUT_OFF: &str =
    "[...document.querySelectorAll('td, th')].filter((cell) => cell.scrollWidth > cell.clientWidth + 1)
    .map((cell) => cell.textContent)";

#[test]
fn the_page_of_a_run_fits_wide_and_narrow_windows() {
    let Some(browser) = Browser::start() else { return };
    let directory = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("report");
    report().write(&directory).expect("tests may write there");
    let address = format!("file://{}", directory.join("index.html").display());
    for (width, dark) in [(1280, false), (1280, true), (390, false), (390, true)] {
        browser.look(width, 1600, dark);
        browser.open(&address);
        assert_eq!(browser.value(SIDEWAYS), json!(false), "at {width}");
        assert_eq!(browser.value(CUT_OFF), json!([]), "at {width}");
        let color = if dark { "dark" } else { "light" };
        browser.keep(&format!("report-{width}-{color}"));
    }
    let survivors = browser.value("[...document.querySelectorAll('td.bad')].map((cell) => cell.textContent)");
    let survivors = survivors.as_array().expect("it is a list");
    assert!(survivors.contains(&json!("SURVIVED")), "{survivors:?}");
    let links = browser.value("[...document.querySelectorAll('a')].map((link) => link.getAttribute('href'))");
    for link in links.as_array().expect("it is a list") {
        let link = link.as_str().expect("a link has an address");
        assert!(directory.join(link).exists(), "{link}");
    }
}

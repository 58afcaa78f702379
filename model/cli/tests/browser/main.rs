//! Pages and pictures in a real browser: keys and links work, and no text overlaps another or is cut off.

mod asking;
mod driver;
mod explorer;
mod playing;
mod report;
mod serving;

use driver::{ARROW_DOWN, ARROW_LEFT, Browser, END, HOME};
use katakv_model_trace::Trace;
use katakv_model_ui::diagram::{Divergence, TraceSteps};
use katakv_model_ui::{diagram, trace_source};
use serde_json::json;
use std::path::PathBuf;

/// A mutant's page, as a file.
fn page(mutant: &str) -> PathBuf {
    let trace = trace_source::find(mutant, None, 0).expect("it is a mutant");
    written(mutant, &trace_steps(&trace))
}

fn trace_steps(trace: &Trace) -> TraceSteps {
    TraceSteps::of(trace).expect("the trace replays")
}

fn written(name: &str, trace_steps: &TraceSteps) -> PathBuf {
    let path = PathBuf::from(format!("{}/{name}.html", env!("CARGO_TARGET_TMPDIR")));
    std::fs::write(&path, diagram::page(trace_steps)).expect("tests may write there");
    path
}

fn text(browser: &Browser, id: &str) -> String {
    let value = browser.value(&format!("document.getElementById('{id}').textContent"));
    value.as_str().expect("it is text").to_owned()
}

#[test]
fn keys_go_from_step_to_step() {
    let Some(browser) = Browser::start() else { return };
    browser.open(&format!("file://{}", page("vote-without-freshness").display()));
    assert_eq!(text(&browser, "place"), "step 0 of 10");
    browser.press(ARROW_DOWN);
    assert_eq!(text(&browser, "place"), "step 1 of 10");
    assert_eq!(
        text(&browser, "description"),
        "a client writes at n0, to be acknowledged at level leader"
    );
    let changed = browser.value("document.querySelectorAll('#rows td.new').length");
    assert!(changed.as_u64() > Some(2), "{changed}");
    assert_eq!(text(&browser, "violations"), "");
    browser.press(END);
    assert_eq!(text(&browser, "place"), "step 10 of 10");
    let why = text(&browser, "violations");
    assert!(
        why.contains("“leader completeness” is violated: n2 leads epoch 2"),
        "{why}"
    );
    let marked = browser
        .value("[...document.querySelectorAll('#grid .cell.named')].map((entry) => entry.textContent)");
    assert!(marked.to_string().contains("e1:2v0"), "{marked}");
    browser.press(ARROW_DOWN);
    assert_eq!(text(&browser, "place"), "step 10 of 10");
    browser.press(ARROW_LEFT);
    assert_eq!(text(&browser, "place"), "step 9 of 10");
    browser.press(HOME);
    assert_eq!(text(&browser, "place"), "step 0 of 10");
    browser.value("document.getElementById('row-9').dispatchEvent(new MouseEvent('click'))");
    assert_eq!(text(&browser, "place"), "step 9 of 10");
    assert_eq!(browser.value("location.hash"), json!("#9"));
}

/// Texts that overlap, and texts that are outside the picture, as the browser has laid them out.
pub const UNREADABLE: &str = "(() => {
    const svg = document.querySelector('svg.katakv:not(#heads svg)');
    const whole = svg.getBoundingClientRect();
    const texts = [...svg.querySelectorAll('text')].map((text) => {
        const box = text.getBoundingClientRect();
        return { what: text.textContent, left: box.left, right: box.right, top: box.top + 2, bottom: box.bottom - 2 };
    });
    const bad = texts.filter((one) => one.left < whole.left || one.right > whole.right || one.bottom > whole.bottom)
        .map((one) => 'cut off: ' + one.what);
    texts.forEach((one, place) => texts.slice(place + 1).forEach((other) => {
        const across = Math.min(one.right, other.right) - Math.max(one.left, other.left);
        const down = Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top);
        if (across > 1 && down > 1) bad.push(one.what + ' | ' + other.what);
    }));
    return bad;
})()";

/// Whether the page is wider than the window.
pub const SIDEWAYS: &str = "document.documentElement.scrollWidth > innerWidth";

#[test]
fn no_text_overlaps_another_or_is_cut_off() {
    let Some(browser) = Browser::start() else { return };
    for mutant in [
        "early-vote-request",
        "count-older-epochs",
        "no-owner-check",
        "reads-without-round",
        "snapshot-before-sync",
        "pre-vote-against-a-leader",
        "answered-before-applied",
    ] {
        let path = page(mutant);
        for (width, dark) in [(1800, false), (1200, true), (820, false)] {
            browser.look(width, 1000, dark);
            // The last step: a page may ignore keys until it is painted.
            browser.open(&format!("file://{}#9999", path.display()));
            assert_eq!(browser.value(UNREADABLE), json!([]), "{mutant} at {width}");
            assert_eq!(browser.value(SIDEWAYS), json!(false), "{mutant} at {width}");
            browser.keep(&format!("{mutant}-{width}"));
        }
    }
}

#[test]
fn four_nodes_keep_their_size_and_their_labels() {
    let Some(browser) = Browser::start() else { return };
    browser.look(1600, 900, false);
    browser.open(&format!("file://{}#9999", page("no-joint-stage").display()));
    assert_eq!(browser.value(UNREADABLE), json!([]));
    let is_whole = "((svg) => [svg.clientWidth >= svg.viewBox.baseVal.width, !svg.textContent.includes('…')])(document.querySelector('#picture > svg'))";
    assert_eq!(browser.value(is_whole), json!([true, true]));
    browser.keep("four-nodes");
}

#[test]
fn long_and_short_random_walks_are_readable() {
    let Some(browser) = Browser::start() else { return };
    for (scope, number, steps) in [("storm", 1, 20), ("duplicating", 4, 200)] {
        let trace = trace_source::walk(scope, 0, number, steps).expect("it is a scope");
        assert_eq!(trace.steps.len(), steps, "the walk is long enough");
        let name = format!("walk-{scope}-{steps}");
        let path = written(&name, &trace_steps(&trace));
        for (width, dark) in [(1280, true), (390, false)] {
            browser.look(width, 900, dark);
            // The last step: a page may ignore keys until it is painted.
            browser.open(&format!("file://{}#9999", path.display()));
            assert_eq!(browser.value(UNREADABLE), json!([]), "{name} at {width}");
            assert_eq!(browser.value(SIDEWAYS), json!(false), "{name} at {width}");
            assert_eq!(text(&browser, "place"), format!("step {steps} of {steps}"));
            let color = if dark { "dark" } else { "light" };
            browser.keep(&format!("{name}-{width}-{color}"));
        }
    }
}

#[test]
fn a_divergence_shows_model_and_node_side_by_side() {
    let Some(browser) = Browser::start() else { return };
    let trace = trace_source::find("early-vote-request", None, 0).expect("it is a mutant");
    let mut trace_steps = trace_steps(&trace);
    trace_steps.divergence = Some(Divergence {
        words: "n1 has another state than the model".into(),
        sides: vec![
            ["commit: Index(1)".into(), "commit: Index(2)".into()],
            [
                "role: Follower { leader: Some(NodeId(0)) }".repeat(4),
                String::new(),
            ],
            [
                "log: MemLog { base: EpochHistory([]) }".into(),
                "log: MemLog { base: EpochHistory([]) }".into(),
            ],
        ],
    });
    let path = written("divergence", &trace_steps);
    for (width, dark) in [(1280, false), (1280, true), (390, false)] {
        browser.look(width, 900, dark);
        browser.open(&format!("file://{}", path.display()));
        let shown = "document.getElementById('divergence').getClientRects().length > 0";
        assert_eq!(
            browser.value(shown),
            json!(true),
            "the page opens at the last step"
        );
        browser.press(HOME);
        assert_eq!(browser.value(shown), json!(false), "only the last step shows it");
        browser.press(END);
        assert_eq!(browser.value(shown), json!(true));
        assert_eq!(
            text(&browser, "difference"),
            "n1 has another state than the model"
        );
        let differing = browser.value("document.querySelectorAll('#sides td.differs').length");
        assert_eq!(differing, json!(4), "two fields differ, on two sides");
        let beside = "(([model, node]) => model.top === node.top && model.right <= node.left + 1)(
            [...document.querySelector('#sides tr').cells].map((cell) => cell.getBoundingClientRect()))";
        assert_eq!(browser.value(beside), json!(true), "at {width}");
        assert_eq!(browser.value(SIDEWAYS), json!(false), "at {width}");
        let color = if dark { "dark" } else { "light" };
        browser.keep(&format!("divergence-{width}-{color}"));
    }
}

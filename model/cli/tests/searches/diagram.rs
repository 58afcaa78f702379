//! Pictures and texts of traces: whatever happens in a scope can be drawn, and be written and read again.

use katakv_model_actors::scopes;
use katakv_model_trace::Trace;
use katakv_model_ui::diagram::TraceSteps;
use katakv_model_ui::{diagram, trace_source};

/// A random walk through a scope.
fn walk(scope: &str, steps: usize, number: u64) -> Trace {
    trace_source::walk(scope, 0, number, steps).expect("it is a scope")
}

/// The text between `before` and the next `after`, each time.
fn between<'a>(text: &'a str, before: &'a str, after: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(before)
        .skip(1)
        .filter_map(move |rest| rest.split(after).next())
}

fn number(tag: &str, name: &str) -> f64 {
    let before = format!(" {name}=\"");
    let value = between(tag, &before, "\"").next();
    value
        .and_then(|value| value.parse().ok())
        .expect("the tag has this number")
}

/// Every element is closed by its own kind.
fn assert_well_formed(svg: &str) {
    let mut open = Vec::new();
    for tag in between(svg, "<", ">") {
        if let Some(name) = tag.strip_prefix('/') {
            assert_eq!(open.pop(), Some(name), "{tag}");
        } else if !tag.ends_with('/') {
            open.push(tag.split_whitespace().next().expect("a tag has a name"));
        }
    }
    assert!(open.is_empty(), "{open:?}");
}

#[test]
fn all_text_is_inside_the_picture() {
    for (place, scope) in scopes::all().iter().enumerate() {
        let trace = walk(scope.name, 80, place as u64);
        let svg = diagram::picture(&TraceSteps::of(&trace).expect("the trace replays"));
        assert_well_formed(&svg);
        let (width, height) = (number(&svg, "width"), number(&svg, "height"));
        for tag in between(&svg, "<text ", "/text>") {
            let (x, y) = (number(&format!(" {tag}"), "x"), number(&format!(" {tag}"), "y"));
            let text = between(tag, ">", "<").next().expect("it has a text");
            // The width of an average letter in wide fonts.
            let length = text.replace("&#39;", "'").chars().count() as f64 * 6.8;
            let (from, to) = match tag.contains("end\"") {
                true => (x - length, x),
                false if tag.contains("middle") => (x - length / 2.0, x + length / 2.0),
                false => (x, x + length),
            };
            assert!(from >= 0.0 && to <= width && y <= height, "{}: {tag}", scope.name);
        }
    }
}

#[test]
fn six_nodes_have_six_lanes_at_equal_distances() {
    let svg = diagram::picture(&TraceSteps::of(&walk("moved-away", 3, 0)).expect("the trace replays"));
    let head = |node: &str| {
        let mut tags = between(&svg, "<text", "/text>");
        number(
            tags.find(|tag| tag.ends_with(&format!(">{node}<"))).expect(node),
            "x",
        )
    };
    let lanes = ["n0", "n1", "n2", "n4", "n5", "n6"].map(head);
    let distance = lanes[1] - lanes[0];
    assert!(
        lanes.windows(2).all(|pair| pair[1] - pair[0] == distance),
        "{lanes:?}"
    );
    assert!(svg.contains("Start: n4 leads"));
}

#[test]
fn a_page_has_a_row_for_each_step() {
    let trace = walk("duplicating", 200, 4);
    let page = diagram::page(&TraceSteps::of(&trace).expect("the trace replays"));
    assert!(trace.steps.len() > 50, "{} steps", trace.steps.len());
    for step in 0..=trace.steps.len() {
        assert!(page.contains(&format!("id=\"row-{step}\"")), "{step}");
    }
    assert!(page.len() < 4 << 20, "{} bytes", page.len());
}

#[test]
fn a_page_loads_nothing_from_elsewhere() {
    let trace = trace_source::find("no-token-check", None, 0).expect("it is a mutant");
    let page = diagram::page(&TraceSteps::of(&trace).expect("the trace replays"));
    let page = page.replace("http://www.w3.org/2000/svg", "");
    for source in ["http:", "https:", "url(", "@import", " src="] {
        assert!(!page.contains(source), "{source}");
    }
}

#[test]
fn the_step_that_violates_a_property_says_why() {
    let trace = trace_source::find("vote-without-freshness", None, 0).expect("it is a mutant");
    let svg = diagram::picture(&TraceSteps::of(&trace).expect("the trace replays"));
    assert!(
        svg.contains("“leader completeness” is violated: n2 leads epoch 2"),
        "{svg}"
    );
}

#[test]
fn a_trace_as_text_is_read_again() {
    for (place, scope) in scopes::all().iter().enumerate() {
        let trace = walk(scope.name, 60, place as u64);
        let text = trace.to_text("a walk").expect("the trace replays");
        assert_eq!(Trace::from_text(&text).as_ref(), Ok(&trace), "{text}");
    }
}

#[test]
fn a_sentence_that_describes_no_action_is_an_error() {
    let text = "scope: tiny\n\n  1. n0 hears no leader and campaigns\n  2. n0 flies away\n";
    let error = Trace::from_text(text).expect_err("nothing flies");
    assert!(error.to_string().contains("step 2"), "{error}");
}

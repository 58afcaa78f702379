//! The picture for the Explorer, which has little room: narrow lanes, and what a step has changed as a line of text.

use super::layout::LINE;
use super::shapes::Svg;
use crate::diagram::changes::{Change, Kind};
use crate::diagram::text::{escape, wrap};
use crate::diagram::trace_steps::{DrawnStep, TraceSteps};
use katakv_core::NodeId;
use katakv_model_lib::CLIENT;

const WIDTH: i32 = 1010;
/// Room for the numbers of the steps, and from one lane to the next.
const NUMBERS: i32 = 44;
const LANE: i32 = 42;
/// The width of a letter in wide fonts.
const LETTER: i32 = 7;
const HEADS: i32 = 18;

/// The lanes, from the left.
struct Lanes(Vec<NodeId>);

impl Lanes {
    fn of(trace_steps: &TraceSteps) -> Lanes {
        let clients = trace_steps.has_client.then_some(CLIENT);
        Lanes(clients.into_iter().chain(trace_steps.lanes()).collect())
    }

    fn x(&self, node: NodeId) -> i32 {
        let place = self.0.iter().position(|lane| *lane == node).unwrap_or_default();
        NUMBERS + LANE / 2 + LANE * place as i32
    }

    /// Where the text begins.
    fn end(&self) -> i32 {
        NUMBERS + LANE * self.0.len() as i32 + 6
    }
}

fn is_mistaken(step: &DrawnStep) -> bool {
    step.changes.iter().any(|change| change.kind == Kind::Mistake)
}

/// The lines of a step's text, each with its class.
fn lines(step: &DrawnStep, letters: usize) -> Vec<(&'static str, String)> {
    let change = |change: &Change| match change.kind {
        Kind::Appended => Some(format!("appended: {}", change.label)),
        Kind::Synced | Kind::Lost => Some(change.text()),
        Kind::Memory | Kind::Role | Kind::Fault => Some(change.label.clone()),
        Kind::Mistake => None,
    };
    let changes = step
        .changes
        .iter()
        .filter_map(change)
        .chain(step.sends.iter().cloned());
    let (class, tag) = if is_mistaken(step) {
        ("fault", " ← the mistake")
    } else {
        ("description", "")
    };
    let parts = [
        (class, format!("{}{tag}", step.description)),
        ("notes", Vec::from_iter(changes).join(" · ")),
        ("description", step.told.values.join(" · ")),
        ("role", step.told.marks.join(" ")),
    ];
    let wrapped =
        |(class, text): (_, String)| wrap(&text, letters).into_iter().map(move |line| (class, line));
    parts.into_iter().flat_map(wrapped).collect()
}

/// The picture, and the names of its lanes as a picture of their own.
pub(crate) fn compact(trace_steps: &TraceSteps) -> [String; 2] {
    let lanes = Lanes::of(trace_steps);
    let letters = ((WIDTH - lanes.end() - 12) / LETTER) as usize;
    let texts = Vec::from_iter(trace_steps.steps.iter().map(|step| lines(step, letters)));
    let mut tops = vec![0];
    for text in &texts {
        tops.push(tops[tops.len() - 1] + LINE * text.len() as i32 + 4);
    }
    let bottom = tops[texts.len()];
    let mut svg = Svg::file(WIDTH, bottom + 2, &trace_steps.title);
    for (number, step) in trace_steps.steps.iter().enumerate() {
        let tint = match (step.violations.len(), is_mistaken(step)) {
            (1.., _) => " broken",
            (0, true) => " mistaken",
            (0, false) => "",
        };
        let height = tops[number + 1] - tops[number];
        svg.rect(
            &format!("class=\"row{tint}\""),
            (2, tops[number]),
            WIDTH - 4,
            height,
        );
    }
    for lane in &lanes.0 {
        svg.line("lane", (lanes.x(*lane), 0), (lanes.x(*lane), bottom));
    }
    for (place, lane) in trace_steps.lanes().enumerate() {
        svg.band(trace_steps, place, lanes.x(lane), &tops, 0);
    }
    svg.messages(trace_steps, &lanes, &tops);
    for (number, (step, text)) in trace_steps.steps.iter().zip(&texts).enumerate() {
        let y = tops[number] + 14;
        svg.label("number end", (NUMBERS - 4, y), &number.to_string());
        step.node
            .iter()
            .for_each(|node| svg.dot("here", (lanes.x(*node), y - 4)));
        for (line, (class, words)) in (0..).zip(text) {
            svg.label(class, (lanes.end(), y + LINE * line), words);
        }
    }
    if let Some(first) = trace_steps.repeats_from {
        svg.cycle(WIDTH - 4, tops[first], bottom);
    }
    let mut heads = Svg::default();
    heads.begin(WIDTH, HEADS, "aria-hidden=\"true\"");
    for lane in &lanes.0 {
        let name = if *lane == CLIENT {
            "clients".to_owned()
        } else {
            lane.to_string()
        };
        heads.label("role middle", (lanes.x(*lane), HEADS - 4), &name);
    }
    [svg.finish(), heads.finish()]
}

impl Svg {
    fn messages(&mut self, trace_steps: &TraceSteps, lanes: &Lanes, tops: &[i32]) {
        for sent in &trace_steps.sent_messages {
            let (from, to) = (lanes.x(sent.from), lanes.x(sent.to));
            let side = (to - from).signum();
            let leaves = tops[sent.sent] + if sent.is_reply_at_once() { 22 } else { 10 };
            self.put(format_args!("<g><title>{}</title>", escape(&sent.text())));
            for delivered in &sent.delivered {
                let arrives = if sent.is_at_once() {
                    leaves
                } else {
                    tops[*delivered] + 10
                };
                self.arrow("message", (from, leaves), (to - 6 * side, arrives));
            }
            if sent.delivered.is_empty() {
                self.line("message stub", (from, leaves), (from + 16 * side, leaves + 9));
            }
            self.put(format_args!("</g>"));
        }
    }
}

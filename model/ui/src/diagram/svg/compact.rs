//! Draws a trace for the Explorer, which has little room. The lanes are narrow, and a step's changes are a
//! line of text.

use super::layout::TEXT_LINE_HEIGHT;
use super::shapes::Svg;
use crate::diagram::changes::{Change, Kind};
use crate::diagram::sent_messages::SentMessage;
use crate::diagram::text::{escape, shortened, wrap};
use crate::diagram::trace_steps::{StepSource, TraceSteps, describe_grouped_messages};
use katakv_core::NodeId;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::{CLIENT, SECOND_CLIENT};
use std::ops::Range;

/// The minimum width of a step's text, in pixels.
const TEXT_WIDTH_MIN: i32 = 220;
/// The width of the column of step numbers, and the distance between two lanes, in pixels.
const NUMBER_COLUMN_WIDTH: i32 = 28;
const LANE_SPACING: i32 = 28;
/// The width of a letter in wide fonts.
const LETTER_WIDTH: i32 = 7;
/// The minimum width of the link to a message in flight, in characters.
const LINK_LETTERS: usize = 26;
const HEAD_HEIGHT: i32 = 18;

/// The reader's view of a path: the selected step, the steps that can follow, and the available width.
pub(crate) struct Viewport<'a> {
    /// The number of the selected step. Later ones are pale.
    pub(crate) now: usize,
    /// The steps that can follow the selected step. See [`SentMessage::delivery`].
    pub(crate) next: &'a [String],
    /// The width of the picture, in pixels.
    pub(crate) width: i32,
}

impl Viewport<'_> {
    /// The width that fits a laptop.
    pub(crate) const WIDTH: i32 = 1010;

    pub(crate) fn at_end<'a>(trace_steps: &TraceSteps, next: &'a [String]) -> Viewport<'a> {
        Viewport {
            now: trace_steps.steps.len() - 1,
            next,
            width: Viewport::WIDTH,
        }
    }

    /// The index in `next` of the step that delivers `sent`, if that is in flight. Only the latest of several
    /// equal messages counts, because an earlier one may have been lost.
    fn delivery_index(&self, trace_steps: &TraceSteps, sent: &SentMessage) -> Option<usize> {
        let is_open =
            |it: &SentMessage| it.sent <= self.now && it.delivered.iter().all(|step| *step > self.now);
        let delivery = is_open(sent).then(|| sent.delivery())?;
        let choice = self.next.iter().position(|next| *next == delivery)?;
        let mut later = trace_steps
            .sent_messages
            .iter()
            .filter(|it| it.sent > sent.sent && is_open(it));
        later.all(|it| it.delivery() != delivery).then_some(choice)
    }
}

/// The lanes, from the left.
struct Lanes(Vec<NodeId>);

impl Lanes {
    fn of(trace_steps: &TraceSteps) -> Lanes {
        let has_second = trace_steps
            .steps
            .iter()
            .any(|step| step.node == Some(SECOND_CLIENT));
        let clients = [
            trace_steps.has_client.then_some(CLIENT),
            has_second.then_some(SECOND_CLIENT),
        ];
        Lanes(clients.into_iter().flatten().chain(trace_steps.lanes()).collect())
    }

    fn x(&self, node: NodeId) -> i32 {
        let place = self.0.iter().position(|lane| *lane == node).unwrap_or_default();
        NUMBER_COLUMN_WIDTH + LANE_SPACING / 2 + LANE_SPACING * place as i32
    }

    /// The x coordinate at which the lanes end and the text of a step begins.
    fn end(&self) -> i32 {
        NUMBER_COLUMN_WIDTH + LANE_SPACING * self.0.len() as i32 + 6
    }
}

/// Renders the lines of a step, each with its CSS class.
fn lines(
    trace_steps: &TraceSteps,
    number: usize,
    viewport: &Viewport<'_>,
    letters: usize,
) -> Vec<(&'static str, String)> {
    let step = &trace_steps.steps[number];
    let wrapped = |parts: &[(&'static str, String)]| {
        let mut lines = Vec::new();
        for (class, text) in parts {
            lines.extend(
                wrap(&without_ids(text), letters)
                    .iter()
                    .map(|line| (*class, escape(line))),
            );
        }
        lines
    };
    if !step.annotations.brief.is_empty() {
        return wrapped(&step.annotations.brief);
    }
    let change = |change: &Change| match change.kind {
        Kind::Appended => Some(format!("appended: {}", change.label)),
        Kind::Synced | Kind::Lost => Some(change.text()),
        Kind::Memory | Kind::Role | Kind::Fault => Some(change.label.clone()),
        Kind::Mistake => None,
    };
    let sent = || {
        trace_steps
            .sent_messages
            .iter()
            .filter(|sent| sent.sent == number)
    };
    let mut notes = Vec::from_iter(step.changes.iter().filter_map(change));
    let settled = sent()
        .filter(|sent| !sent.is_delivered_at_once() && viewport.delivery_index(trace_steps, sent).is_none());
    notes.extend(describe_grouped_messages(settled, |sent| {
        sent.label_with_fate(", not delivered")
    }));
    // The replies of a foreign program are among the values of its step.
    let replies = sent().filter(|sent| sent.is_reply_at_once() && trace_steps.taken_by != StepSource::Opaque);
    let class = if step.has(Kind::Fault) {
        "fault"
    } else {
        "description"
    };
    let mut lines = wrapped(&[
        (class, step.description.clone()),
        (
            "reply",
            describe_grouped_messages(replies, SentMessage::content).join(" · "),
        ),
        ("notes", notes.join(" · ")),
        ("value", step.annotations.values.join(" · ")),
        ("role", step.annotations.marks.join(" ")),
    ]);
    lines.extend(wrapped(&step.annotations.outputs));
    let links_per_line = (letters / LINK_LETTERS).clamp(1, 2);
    let links = Vec::from_iter(sent().filter_map(|sent| {
        let words = shortened(
            &format!("to {}: {}", sent.names[1], sent.label()),
            (letters - 14) / links_per_line,
        );
        Some(format!(
            "<tspan data-choice=\"{}\">{}</tspan>",
            viewport.delivery_index(trace_steps, sent)?,
            escape(&words)
        ))
    }));
    lines.extend(
        links
            .chunks(links_per_line)
            .map(|links| ("notes", format!("in flight {}", links.join(" · ")))),
    );
    lines
}

/// Draws the compact picture. Returns it, and the names of its lanes as a separate picture.
pub(crate) fn compact(trace_steps: &TraceSteps, viewport: &Viewport<'_>) -> [String; 2] {
    excerpt(trace_steps, viewport, 0..trace_steps.steps.len())
}

/// Draws only these `rows` of the diagram. Other rows have no height, so their messages cross the edge of
/// the picture.
pub(crate) fn excerpt(trace_steps: &TraceSteps, viewport: &Viewport<'_>, rows: Range<usize>) -> [String; 2] {
    let lanes = Lanes::of(trace_steps);
    let width = viewport.width.max(lanes.end() + TEXT_WIDTH_MIN);
    let letters = ((width - lanes.end() - 12) / LETTER_WIDTH) as usize;
    let texts = Vec::from_iter(
        rows.clone()
            .map(|number| lines(trace_steps, number, viewport, letters)),
    );
    let mut tops = vec![0; rows.start + 1];
    for text in &texts {
        tops.push(tops[tops.len() - 1] + TEXT_LINE_HEIGHT * text.len() as i32 + 4);
    }
    let bottom = tops[rows.end];
    tops.resize(trace_steps.steps.len() + 1, bottom);
    let steps = || rows.clone().zip(&trace_steps.steps[rows.clone()]);
    let mut svg = Svg::file(width, bottom + 2, &trace_steps.title);
    for (number, step) in steps() {
        let broken = if step.violations.is_empty() { "" } else { " broken" };
        let now = if number == viewport.now { " now" } else { "" };
        let height = tops[number + 1] - tops[number];
        svg.rect(
            &format!("class=\"row{broken}{now}\" data-step=\"{number}\""),
            (2, tops[number]),
            width - 4,
            height,
        );
    }
    for lane in &lanes.0 {
        svg.line("lane", (lanes.x(*lane), 0), (lanes.x(*lane), bottom));
    }
    for (place, lane) in trace_steps.lanes().enumerate() {
        svg.band(trace_steps, place, lanes.x(lane), &tops, 0);
    }
    svg.messages(trace_steps, &lanes, &tops, viewport, &rows);
    for ((number, step), text) in steps().zip(&texts) {
        let y = tops[number] + 14;
        svg.label("number end", (NUMBER_COLUMN_WIDTH - 4, y), &number.to_string());
        match step.node.map(|node| lanes.x(node)) {
            Some(x) if step.changes.iter().any(Change::is_crash) => svg.push_markup(format_args!(
                "<path class=\"crash\" d=\"M{x} {y}m4 -14l-11 12h6l-3 10l11 -13h-6z\"/>"
            )),
            Some(x) => svg.dot("here", (x, y - 4)),
            None => {}
        }
        for (line, (class, words)) in (0..).zip(text) {
            let x = lanes.end();
            let y = y + TEXT_LINE_HEIGHT * line;
            if *class == "wrong" {
                svg.rect(
                    "class=\"wrong\"",
                    (x - 3, y - 12),
                    width - x - 2,
                    TEXT_LINE_HEIGHT,
                );
            }
            svg.push_markup(format_args!(
                "<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{words}</text>"
            ));
        }
    }
    if let Some(first) = trace_steps.repeats_from {
        svg.cycle(width - 4, tops[first], bottom);
    }
    let later = tops[viewport.now + 1];
    svg.rect("class=\"later\"", (0, later), width, bottom - later);
    let mut heads = Svg::default();
    heads.begin(width, HEAD_HEIGHT, "aria-hidden=\"true\"");
    let mut members = trace_steps.members.iter();
    for lane in &lanes.0 {
        let (shift, name) = match *lane {
            CLIENT => (8, "client".to_owned()),
            SECOND_CLIENT => (0, "c2".to_owned()),
            _ => (0, String::from_iter(members.next().map(NodeId::to_string))),
        };
        heads.label("role middle", (lanes.x(*lane) - shift, HEAD_HEIGHT - 4), &name);
    }
    [svg.finish(), heads.finish()]
}

impl Svg {
    fn messages(
        &mut self,
        trace_steps: &TraceSteps,
        lanes: &Lanes,
        tops: &[i32],
        viewport: &Viewport<'_>,
        rows: &Range<usize>,
    ) {
        let is_in_rows = |sent: &&SentMessage| {
            sent.delivered
                .iter()
                .chain([&sent.sent])
                .any(|step| rows.contains(step))
        };
        for sent in trace_steps.sent_messages.iter().filter(is_in_rows) {
            let [from, to] = sent.ends().map(|end| lanes.x(end));
            let side = (to - from).signum();
            let leaves = tops[sent.sent] + if sent.is_reply_at_once() { 22 } else { 10 };
            let leaves = if rows.contains(&sent.sent) { leaves } else { 0 };
            let choice = viewport.delivery_index(trace_steps, sent);
            let link = String::from_iter(choice.map(|choice| format!(" data-choice=\"{choice}\"")));
            self.push_markup(format_args!(
                "<g class=\"{}\"{link}><title>{}</title>",
                sent.mark,
                escape(&without_ids(&sent.text()))
            ));
            for delivered in &sent.delivered {
                let arrives = if sent.is_delivered_at_once() {
                    leaves
                } else {
                    tops[*delivered] + 10
                };
                self.arrow("message", (from, leaves), (to - 6 * side, arrives));
            }
            if sent.delivered.is_empty() {
                // A stub ends before the lane of its receiver, so that those of one step stay apart.
                let end = (to - 11 * side, leaves + 9);
                self.line("message stub", (from, leaves), end);
                if choice.is_some() {
                    self.dot("flying", end);
                }
            }
            self.push_markup(format_args!("</g>"));
        }
    }
}

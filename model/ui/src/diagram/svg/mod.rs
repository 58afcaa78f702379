//! The picture of a trace.
//!
//! `layout.rs` says where everything stands. This file draws the frame, the lanes and the bands; `legend.rs`,
//! `rows.rs` and `arrows.rs` draw the rest with the shapes of `shapes.rs`. `compact.rs` is the Explorer's picture.

mod arrows;
mod compact;
mod layout;
mod legend;
mod rows;
mod shapes;

use super::text::escape;
use super::trace_steps::{BandRole, TraceSteps};
pub(crate) use compact::{Viewport, compact, excerpt};
use katakv_model_actors::CLIENT;
use layout::{DISK_OFFSET, HEAD_HEIGHT, Layout, MARGIN, MEMORY_OFFSET, REPLICA_WIDTH, TEXT_LINE_HEIGHT};
pub use shapes::{Point, Svg};

/// Draws the picture as one SVG file that loads nothing else.
pub fn picture(trace_steps: &TraceSteps) -> String {
    let layout = Layout::of(trace_steps);
    let mut svg = Svg::file(layout.width, layout.height, &trace_steps.title);
    let y = svg.lines("title", (MARGIN, MARGIN + 16), 24, &layout.title);
    svg.lines("about", (MARGIN, y - 4), TEXT_LINE_HEIGHT, &layout.about);
    svg.legend(&layout, trace_steps.taken_by);
    for (number, row) in layout.rows.iter().enumerate() {
        let attributes = format!("class=\"row\" id=\"row-{number}\" data-step=\"{number}\"");
        svg.rect(
            &attributes,
            (MARGIN / 2, row.top),
            layout.width - MARGIN,
            row.height,
        );
    }
    let ends = layout.rows.last().map(|row| row.top + row.height);
    let tops = Vec::from_iter(layout.rows.iter().map(|row| row.top).chain(ends));
    for (place, lane) in trace_steps.lanes().enumerate() {
        svg.band(trace_steps, place, layout.lane(lane), &tops, REPLICA_WIDTH - 8);
    }
    let first = layout.rows.first().map_or(0, |row| row.top);
    svg.lanes(&layout, trace_steps, first);
    for row in layout
        .rows
        .iter()
        .enumerate()
        .filter(|(number, row)| *number == 0 || row.has_heads)
    {
        svg.heads(&layout, trace_steps, row.1.top - HEAD_HEIGHT);
    }
    for sent in &trace_steps.sent_messages {
        svg.message(&layout, sent);
    }
    for (number, (row, step)) in layout.rows.iter().zip(&trace_steps.steps).enumerate() {
        svg.step(&layout, number, row, step);
        svg.stubs(
            &layout,
            trace_steps
                .sent_messages
                .iter()
                .filter(|sent| sent.sent == number),
        );
    }
    if let (Some(first), Some(last)) = (trace_steps.repeats_from, layout.rows.last()) {
        svg.cycle(
            layout.width - MARGIN / 2,
            layout.rows[first].top,
            last.top + last.height,
        );
    }
    svg.finish()
}

/// How many pixels wide the picture is.
pub(super) fn width(trace_steps: &TraceSteps) -> i32 {
    Layout::of(trace_steps).width
}

/// Draws only the names of the lanes, as wide as the picture. The page keeps them in sight.
pub(super) fn heads(trace_steps: &TraceSteps) -> String {
    let layout = Layout::of(trace_steps);
    let mut svg = Svg::default();
    svg.begin(layout.width, HEAD_HEIGHT, "aria-hidden=\"true\"");
    svg.heads(&layout, trace_steps, 0);
    svg.finish()
}

impl Svg {
    /// Begins a picture for a file of its own, with the styles that all pictures share.
    pub fn file(width: i32, height: i32, title: &str) -> Svg {
        let mut svg = Svg::default();
        let label = format!("role=\"img\" aria-label=\"{}\"", escape(title));
        svg.begin(width, height, &label);
        svg.push_markup(format_args!("<style>{}</style>", include_str!("../picture.css")));
        svg
    }

    /// Ends the picture, and returns its markup.
    pub fn finish(self) -> String {
        self.markup + "</svg>\n"
    }

    fn begin(&mut self, width: i32, height: i32, attributes: &str) {
        self.push_markup(format_args!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" width=\"{width}\" \
             height=\"{height}\" class=\"katakv\" {attributes}>\n\
             <rect class=\"ground\" width=\"{width}\" height=\"{height}\"/>"
        ));
    }

    /// Draws a frame around the steps that repeat, and an arrow from their end back to their beginning.
    fn cycle(&mut self, right: i32, top: i32, bottom: i32) {
        self.push_markup(format_args!(
            "<g class=\"cycle\" style=\"fill:none;stroke:var(--bad)\"><path stroke-dasharray=\"5 4\" d=\"M22 {top}H{right}V{bottom}H22\"/>\
             <path stroke-width=\"2.5\" d=\"M22 {bottom}H8V{top}H22m-7 -5l7 5l-7 5\"/></g>"
        ));
    }

    /// Draws the names above the lanes.
    fn heads(&mut self, layout: &Layout, trace_steps: &TraceSteps, top: i32) {
        let y = top + HEAD_HEIGHT - 10;
        for (lane, node) in trace_steps.lanes().zip(&trace_steps.members) {
            let x = layout.lane(lane);
            self.label("head", (x - 7, y), &node.to_string());
            self.label("subhead", (x + MEMORY_OFFSET + 6, y), "in memory");
            let disk = x + DISK_OFFSET;
            let top = y - 8;
            self.push_markup(format_args!(
                "<path class=\"drum\" d=\"M{} {top}v8a5 2.2 0 0 0 10 0v-8\"/>\
                 <ellipse class=\"drum\" cx=\"{disk}\" cy=\"{top}\" rx=\"5\" ry=\"2.2\"/>",
                disk - 5
            ));
            self.label("subhead", (disk + 12, y), "disk");
        }
        if trace_steps.has_client {
            self.label("head middle", (layout.lane(CLIENT), y), "clients");
        }
    }

    fn lanes(&mut self, layout: &Layout, trace_steps: &TraceSteps, top: i32) {
        let bottom = layout.height - MARGIN / 2;
        let clients = trace_steps.has_client.then_some(CLIENT);
        for x in trace_steps.lanes().chain(clients).map(|node| layout.lane(node)) {
            self.line("lane", (x, top), (x, bottom));
        }
        for x in trace_steps.lanes().map(|node| layout.lane(node) + DISK_OFFSET) {
            self.line("disk", (x, top), (x, bottom));
        }
    }

    /// Draws a band that shows the role of the replica in the lane at `x`, from step to step. `tops` has the
    /// upper edges of the rows, and the lower edge of the last one. A leadership also tints an area of this
    /// `width`.
    fn band(&mut self, trace_steps: &TraceSteps, place: usize, x: i32, tops: &[i32], width: i32) {
        let mut first = 0;
        for steps in trace_steps
            .steps
            .chunk_by(|one, next| one.band_roles[place] == next.band_roles[place])
        {
            let top = tops[first];
            let height = tops[first + steps.len()] - tops[first];
            first += steps.len();
            match steps[0].band_roles[place] {
                BandRole::Follower => {}
                BandRole::PreCandidate => self.rect("class=\"pre-votes\"", (x - 5, top), 10, height),
                BandRole::Candidate { epoch } => {
                    self.rect(
                        &format!("class=\"campaigns epoch{}\"", epoch % 5),
                        (x - 5, top),
                        10,
                        height,
                    );
                }
                BandRole::Leader { epoch } => {
                    let epoch = epoch % 5;
                    self.rect(
                        &format!("class=\"leadership epoch{epoch}\""),
                        (x - 10, top),
                        width,
                        height,
                    );
                    self.rect(&format!("class=\"leads epoch{epoch}\""), (x - 6, top), 12, height);
                }
            }
        }
    }
}

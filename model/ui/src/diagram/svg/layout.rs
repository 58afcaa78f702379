//! Computes the position of everything in the picture. Text is not measured: every character is assumed to be
//! as wide as in a wide font.

use super::legend;
use crate::diagram::changes::Change;
use crate::diagram::text::{shortened, wrap};
use crate::diagram::trace_steps::{Annotations, DrawnStep, StepSource, TraceSteps};
use katakv_core::NodeId;
use katakv_model_actors::CLIENT;

/// The distance from the edge to the drawing.
pub(super) const MARGIN: i32 = 16;
/// Room for the number of a step.
const NUMBER_COLUMN_WIDTH: i32 = 30;
/// Room for the clients' lane.
const CLIENT_LANE_WIDTH: i32 = 120;
/// Room for a replica with its disk.
pub(super) const REPLICA_WIDTH: i32 = 226;
/// The distances from a replica's lane to its changes in memory, to its disk, and to the changes on the disk.
pub(super) const MEMORY_OFFSET: i32 = 14;
pub(super) const DISK_OFFSET: i32 = 102;
pub(super) const DISK_LABEL_OFFSET: i32 = 114;
/// The width of the steps' descriptions: in pixels, and in characters per line.
const DESCRIPTION_WIDTH: i32 = 344;
const DESCRIPTION_LETTERS: usize = 50;
/// The most characters in a line of a change in memory, in a line of a change on the disk, and in a whole
/// change. A change may contain a long value from a real node.
const MEMORY_LETTERS: usize = 13;
const DISK_LETTERS: usize = 15;
const CHANGE_LETTERS: usize = 160;
/// The height of a line of text.
pub(super) const TEXT_LINE_HEIGHT: i32 = 16;
const LETTER_WIDTH_TENTHS: i32 = 68;
/// After how many rows the names of the lanes are repeated.
const ROWS_PER_HEAD: usize = 15;
pub(super) const HEAD_HEIGHT: i32 = 30;

/// The row of a step.
pub(super) struct Row {
    /// The row's upper edge. If the names of the lanes are repeated, they are above it.
    pub(super) top: i32,
    pub(super) height: i32,
    pub(super) has_heads: bool,
    /// The y coordinate at which a message arrives.
    pub(super) arrives: i32,
    /// The y coordinate of the first change.
    pub(super) changes: i32,
    /// The y coordinates at which the first stub leaves, and at which all arrows leave.
    pub(super) stubs: i32,
    pub(super) leaves: i32,
    /// The step's description and its messages, wrapped into lines.
    pub(super) description: Vec<String>,
    pub(super) sends: Vec<String>,
    /// The boxes below the row, each with its CSS class and its lines.
    pub(super) boxes: Vec<(&'static str, Vec<String>)>,
}

/// The layout of the whole picture.
pub(super) struct Layout {
    pub(super) width: i32,
    pub(super) height: i32,
    pub(super) rows: Vec<Row>,
    pub(super) title: Vec<String>,
    pub(super) about: Vec<String>,
    /// The upper edge of the legend.
    pub(super) legend: i32,
    first_lane: i32,
    /// The number of replicas' lanes.
    replicas: i32,
}

impl Layout {
    pub(super) fn of(trace_steps: &TraceSteps) -> Layout {
        let clients = if trace_steps.has_client {
            CLIENT_LANE_WIDTH
        } else {
            0
        };
        let first_lane = MARGIN + NUMBER_COLUMN_WIDTH + clients + 14;
        let replicas = trace_steps.members.len() as i32;
        let width = first_lane + REPLICA_WIDTH * replicas + DESCRIPTION_WIDTH + MARGIN;
        let letters = ((width - 2 * MARGIN) * 10 / LETTER_WIDTH_TENTHS) as usize;
        let title = wrap(&trace_steps.title, letters * 2 / 3);
        let about = wrap(&trace_steps.about, letters);
        let legend = MARGIN + 24 * title.len() as i32 + TEXT_LINE_HEIGHT * about.len() as i32 + 4;
        let mut top = legend + legend::HEIGHT + 10 + HEAD_HEIGHT;
        let mut rows = Vec::new();
        for (number, step) in trace_steps.steps.iter().enumerate() {
            let are_many_left = trace_steps.steps.len() - number > ROWS_PER_HEAD / 2;
            let has_heads = number > 0 && number.is_multiple_of(ROWS_PER_HEAD) && are_many_left;
            top += if has_heads { HEAD_HEIGHT } else { 0 };
            let Annotations {
                mistakes,
                marks,
                remarks,
                ..
            } = &step.annotations;
            let boxes = [
                ("mistake", mistakes),
                ("violation", &step.violations),
                ("remark", marks),
                ("remark", remarks),
            ];
            let boxes = boxes.into_iter().filter(|(_, texts)| !texts.is_empty());
            let wrapped = |texts: &[String]| texts.iter().flat_map(|text| wrap(text, letters - 6)).collect();
            let row = Row {
                has_heads,
                boxes: boxes.map(|(class, texts)| (class, wrapped(texts))).collect(),
                ..row(trace_steps, number, step, top)
            };
            top += row.height + row.boxes.iter().map(|(_, lines)| box_height(lines)).sum::<i32>();
            rows.push(row);
        }
        Layout {
            width,
            height: top + MARGIN,
            rows,
            title,
            about,
            legend,
            first_lane,
            replicas,
        }
    }

    /// The x coordinate of the lane of a replica, or of the clients.
    pub(super) fn lane(&self, node: NodeId) -> i32 {
        match node {
            CLIENT => MARGIN + NUMBER_COLUMN_WIDTH + CLIENT_LANE_WIDTH / 2,
            // The clients' id follows those of the initial members, so later replicas move one lane left.
            NodeId(id) => self.first_lane + REPLICA_WIDTH * (i32::from(id) - i32::from(node > CLIENT)),
        }
    }

    /// The x coordinate at which the descriptions begin.
    pub(super) fn descriptions_x(&self) -> i32 {
        self.first_lane + REPLICA_WIDTH * self.replicas - 4
    }
}

/// The height of a box below a row, with the room around it.
pub(super) fn box_height(lines: &[String]) -> i32 {
    TEXT_LINE_HEIGHT * lines.len() as i32 + 24
}

fn row(trace_steps: &TraceSteps, number: usize, step: &DrawnStep, top: i32) -> Row {
    let description = wrap(&step.description, DESCRIPTION_LETTERS);
    let sends: Vec<String> = step
        .sends
        .iter()
        .chain(&step.annotations.values)
        .flat_map(|line| wrap(line, DESCRIPTION_LETTERS + 2))
        .collect();
    let mut messages = trace_steps.sent_messages.iter();
    let arrival = messages.find(|sent| sent.delivered.contains(&number) && !sent.is_reply_at_once());
    let arrives = top + 14;
    // Start the changes lower if an arrow comes from the right, because its label is in their way.
    let changes = match arrival {
        Some(sent) if is_rightwards(sent.from, sent.to) => arrives - 5,
        Some(_) => arrives + TEXT_LINE_HEIGHT,
        None => top + 5,
    };
    let lines = |on_disk| {
        step.changes
            .iter()
            .filter(|change| change.kind.is_on_disk() == on_disk)
            .flat_map(label_lines)
            .count()
    };
    let lines = lines(true).max(lines(false)) as i32;
    let below_arrival = match (arrival, trace_steps.taken_by) {
        (None, _) => arrives,
        // An opaque step has no change in memory that would separate the label of a reply from that of the
        // arrival, so leave more room.
        (Some(_), StepSource::Opaque) => arrives + TEXT_LINE_HEIGHT + 2,
        (Some(_), _) => arrives + 10,
    };
    let stubs = below_arrival.max(changes + TEXT_LINE_HEIGHT * lines);
    let is_stub_here = trace_steps
        .sent_messages
        .iter()
        .filter(|sent| sent.sent == number && sent.is_stub());
    // Arrows leave below the stubs, so that they cross no label.
    let leaves = stubs + TEXT_LINE_HEIGHT * is_stub_here.count() as i32 + 4;
    let text = TEXT_LINE_HEIGHT * (description.len() + sends.len()) as i32 + 8;
    Row {
        top,
        height: text.max(leaves + 4 - top),
        has_heads: false,
        arrives,
        changes,
        stubs,
        leaves,
        description,
        sends,
        boxes: Vec::new(),
    }
}

/// The label of a change, in lines that fit beside its lane.
pub(super) fn label_lines(change: &Change) -> Vec<String> {
    let letters = if change.kind.is_on_disk() {
        DISK_LETTERS
    } else {
        MEMORY_LETTERS
    };
    wrap(&shortened(&change.label, CHANGE_LETTERS), letters)
}

/// Whether a message goes from the left to the right. The clients' lane is the first.
pub(super) fn is_rightwards(from: NodeId, to: NodeId) -> bool {
    from == CLIENT || (to != CLIENT && from < to)
}

//! A run as a picture: time goes down, and each machine has a lane. A band is a fault. A line is an operation of the
//! story, from the client's machine to the node that answered.

use katakv_model_ui::diagram::{Point, Svg, wrap};
use katakv_simulation::cluster::name;
use katakv_simulation::history::{Answer, Operation};
use katakv_simulation::plan::{Fault, FaultKind};
use katakv_simulation::run::Run;
use katakv_simulation::story::events;

const MARGIN: i32 = 24;
const LINE_HEIGHT: i32 = 16;
const HEAD_HEIGHT: i32 = 110;
/// How far apart the lanes are, and where the first one is.
const LANE_SPACING: i32 = 74;
const FIRST_LANE_X: i32 = 90;
/// How many characters of a description fit on a line beside the lanes.
const DESCRIPTION_LETTERS: usize = 110;
const DESCRIPTION_WIDTH: i32 = 760;

pub fn picture(run: &Run) -> String {
    let nodes = run.plan.nodes;
    let events = events(run);
    let machines = nodes + 3;
    let texts: Vec<Vec<String>> = events
        .iter()
        .map(|event| wrap(&event.text, DESCRIPTION_LETTERS))
        .collect();
    let mut tops = vec![HEAD_HEIGHT];
    for lines in &texts {
        tops.push(tops[tops.len() - 1] + LINE_HEIGHT * lines.len() as i32 + LINE_HEIGHT / 2);
    }
    let bottom = tops[events.len()];
    let beside = lane_x(machines) - LANE_SPACING / 2;
    let title = format!("Seed {}", run.plan.seed);
    let mut svg = Svg::file(beside + DESCRIPTION_WIDTH + MARGIN, bottom + MARGIN, &title);
    svg.label("title", (MARGIN, MARGIN + 16), &title);
    for machine in 0..machines {
        let words = wrap(&name(machine, nodes).replace("the ", ""), 11);
        svg.lines(
            "subhead middle",
            (lane_x(machine), HEAD_HEIGHT - 28),
            LINE_HEIGHT,
            &words,
        );
        svg.line("lane", (lane_x(machine), HEAD_HEIGHT), (lane_x(machine), bottom));
    }
    for fault in &run.plan.faults {
        let after = |time| tops[events.partition_point(|event| event.time < time)];
        let top = after(fault.begins);
        let end = after(fault.ends);
        for machine in affected_machines(fault, nodes, machines) {
            let at: Point = (lane_x(machine) - 6, top);
            svg.rect("class=\"violations\"", at, 12, (end - top).max(LINE_HEIGHT));
        }
    }
    for ((event, lines), top) in events.iter().zip(&texts).zip(&tops) {
        let y = top + LINE_HEIGHT - 4;
        svg.label(
            "number end",
            (FIRST_LANE_X - 40, y),
            &format!("{:.3} s", event.time.as_secs_f64()),
        );
        svg.lines(
            if event.operation.is_some() {
                "change"
            } else {
                "fault"
            },
            (beside, y),
            LINE_HEIGHT,
            lines,
        );
        if let Some(operation) = event.operation {
            draw_operation(&mut svg, run, operation, y - 4);
        }
    }
    svg.finish()
}

fn draw_operation(svg: &mut Svg, run: &Run, operation: &Operation, y: i32) {
    // Clients with even numbers run on the first application machine: see `cluster`.
    let from = lane_x(run.plan.nodes + 1 + (operation.client % 2) as usize);
    let answered = match &operation.answer {
        Some(Ok(Answer::Written(written))) => Some(written.node),
        Some(Ok(Answer::Value(got))) => Some(got.node),
        Some(Ok(Answer::Page(page))) => Some(page.node),
        _ => None,
    };
    match answered {
        Some(node) => svg.arrow("message", (from, y), (lane_x(usize::from(node.0)), y)),
        None => svg.cross((from, y)),
    }
}

fn lane_x(machine: usize) -> i32 {
    FIRST_LANE_X + LANE_SPACING * machine as i32
}

/// The machines in whose lanes `fault` is drawn.
fn affected_machines(fault: &Fault, nodes: usize, machines: usize) -> Vec<usize> {
    match fault.kind {
        FaultKind::Blackout => (0..nodes).collect(),
        FaultKind::PacketLoss | FaultKind::SlowNetwork => (0..machines).collect(),
        _ => vec![fault.machine],
    }
}

//! The row of a step: its description, what it changed, and why properties are violated after it.

use super::layout::{
    DISK_LABEL_OFFSET, DISK_OFFSET, Layout, MARGIN, MEMORY_OFFSET, Row, TEXT_LINE_HEIGHT, box_height,
    label_lines,
};
use super::shapes::Svg;
use crate::diagram::changes::{Change, Kind};
use crate::diagram::text::escape;
use crate::diagram::trace_steps::DrawnStep;
use katakv_model_actors::CLIENT;

impl Svg {
    pub(super) fn step(&mut self, layout: &Layout, number: usize, row: &Row, step: &DrawnStep) {
        let x = layout.descriptions_x();
        let y = row.top + 15;
        self.label("number end", (MARGIN + 22, y), &number.to_string());
        let y = self.lines("description", (x, y), TEXT_LINE_HEIGHT, &row.description);
        self.lines("notes", (x, y), TEXT_LINE_HEIGHT, &row.sends);
        if let Some(node) = step.node.filter(|node| *node != CLIENT) {
            self.dot("here", (layout.lane(node), row.arrives));
            self.changes(layout.lane(node), row.changes, &step.changes);
        }
        let mut top = row.top + row.height + 4;
        for (class, lines) in &row.boxes {
            let width = layout.width - MARGIN;
            let height = box_height(lines);
            self.rect(
                &format!("class=\"{class}s\""),
                (MARGIN / 2, top),
                width,
                height - 8,
            );
            self.lines(
                class,
                (MARGIN + 8, top + TEXT_LINE_HEIGHT + 3),
                TEXT_LINE_HEIGHT,
                lines,
            );
            top += height;
        }
    }

    fn changes(&mut self, lane: i32, top: i32, changes: &[Change]) {
        let mut in_memory = top + 7;
        let mut on_disk = top + 7;
        for change in changes {
            self.push_markup(format_args!("<g><title>{}</title>", escape(&change.text())));
            if change.kind.is_on_disk() {
                let sign = (lane + DISK_OFFSET, on_disk);
                let class = match change.kind {
                    Kind::Appended => {
                        self.dot("appended", sign);
                        "change faint"
                    }
                    Kind::Lost => {
                        self.cross(sign);
                        "change gone"
                    }
                    _ => {
                        self.dot("synced", sign);
                        "change"
                    }
                };
                on_disk = self.lines(
                    class,
                    (lane + DISK_LABEL_OFFSET, on_disk + 4),
                    TEXT_LINE_HEIGHT,
                    &label_lines(change),
                ) - 4;
            } else {
                let class = match change.kind {
                    Kind::Role => "change role",
                    Kind::Fault | Kind::Mistake => "change fault",
                    _ => "change",
                };
                in_memory = self.lines(
                    class,
                    (lane + MEMORY_OFFSET, in_memory + 4),
                    TEXT_LINE_HEIGHT,
                    &label_lines(change),
                ) - 4;
            }
            self.push_markup(format_args!("</g>"));
        }
    }
}

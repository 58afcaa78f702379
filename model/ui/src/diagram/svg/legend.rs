//! Draws the legend above the picture, which explains the signs to a new reader.

use super::layout::{Layout, MARGIN, TEXT_LINE_HEIGHT};
use super::shapes::Svg;
use crate::diagram::trace_steps::StepSource;

/// The CSS class and the meaning of each sign. The legend shows them in lines of [`COLUMNS`].
const SIGNS: [(&str, &str); 10] = [
    ("here", "the step happens here"),
    ("arrow", "message and its delivery"),
    ("open", "message {undelivered}"),
    ("lost", "record lost"),
    ("+e1:2", "entry e1:2 added in memory"),
    ("appended", "record appended, not synced"),
    ("synced", "record synced"),
    ("leads epoch1", "leads, a colour per epoch"),
    ("campaigns epoch1", "campaigns"),
    ("pre-votes", "asks for pre-votes"),
];
/// The signs that need a replica's state, and so never occur for an opaque program.
const SIGNS_NEEDING_STATE: [&str; 3] = ["+e1:2", "campaigns epoch1", "pre-votes"];
const COLUMNS: usize = 5;
const LINE_HEIGHT: i32 = TEXT_LINE_HEIGHT + 2;

pub(super) const HEIGHT: i32 = LINE_HEIGHT * (SIGNS.len() / COLUMNS) as i32;

impl Svg {
    pub(super) fn legend(&mut self, layout: &Layout, taken_by: StepSource) {
        let column = (layout.width - 2 * MARGIN) / COLUMNS as i32;
        let occurs =
            |(sign, _): &(&str, &str)| taken_by != StepSource::Opaque || !SIGNS_NEEDING_STATE.contains(sign);
        for (place, (sign, meaning)) in SIGNS.into_iter().filter(occurs).enumerate() {
            let x = MARGIN + 8 + column * (place % COLUMNS) as i32;
            let y = layout.legend + LINE_HEIGHT * (place / COLUMNS) as i32 + 12;
            let mut to_meaning = 14;
            match sign {
                "arrow" => self.arrow("message", (x - 8, y - 4), (x + 8, y - 4)),
                "lost" => self.cross((x, y - 4)),
                "+e1:2" => {
                    self.label("change", (x - 6, y), sign);
                    to_meaning = 34;
                }
                "here" | "open" | "appended" | "synced" => self.dot(sign, (x, y - 4)),
                band => self.rect(&format!("class=\"{band}\""), (x - 5, y - 10), 10, 12),
            }
            let meaning = meaning.replace("{undelivered}", taken_by.undelivered_label());
            self.label("notes", (x + to_meaning, y), &meaning);
        }
    }
}

//! The frame around the timeline of a path, for any model.

use super::address::percent_encoded;
use super::state_panel;
use crate::diagram::{self, TraceSteps, Viewport, escape};

pub(super) fn paragraphs<'a>(class: &str, texts: impl IntoIterator<Item = &'a str>) -> String {
    texts
        .into_iter()
        .map(|text| format!("<p class=\"{class}\">{}</p>", escape(text)))
        .collect()
}

/// The texts around the picture of a state, for any model.
pub struct View<'a> {
    /// The name of what is explored.
    pub title: &'a str,
    /// A sentence about what is explored.
    pub about: &'a str,
    /// Further details about what is explored.
    pub background: &'a str,
    /// What the checks have found in this state.
    pub kept: &'a str,
    /// The name of the file in which the path is saved.
    pub file: &'a str,
    /// The text of that file.
    pub saved: &'a str,
    /// The command that replays that file.
    pub replay: &'a str,
    /// A text for each step that can follow. The text of a delivery is `n0 → n1: ` and the message in full.
    pub next: &'a [String],
}

/// The markup around the timeline.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) buttons: String,
    pub(super) above: String,
    pub(super) stage: String,
    /// The buttons for the next step.
    pub(super) choices: String,
    pub(super) below: String,
    /// The next steps of a fair run, as text.
    pub(super) fair: Option<Vec<String>>,
}

impl View<'_> {
    /// The markup for the state after `steps` of a program whose state is unknown.
    pub fn of_opaque(&self, steps: &TraceSteps, violation: Option<&str>) -> String {
        let parts = Parts {
            above: paragraphs("broken", violation),
            ..Parts::default()
        };
        self.markup(steps, &parts, &Viewport::at_end(steps, self.next))
    }

    pub(super) fn markup(&self, steps: &TraceSteps, parts: &Parts, viewport: &Viewport<'_>) -> String {
        let [picture, heads] = diagram::compact(steps, viewport);
        self.frame(
            parts,
            [&heads, &picture, &state_panel::render(steps, viewport.now)],
        )
    }

    /// The frame around the markup of a timeline and of the whole state.
    pub(super) fn frame(&self, parts: &Parts, [heads, picture, state]: [&str; 3]) -> String {
        format!(
            include_str!("view.html"),
            fair = escape(&serde_json::json!(parts.fair).to_string()),
            title = escape(self.title),
            about = escape(self.about),
            buttons = parts.buttons,
            above = parts.above,
            stage = parts.stage,
            choices = parts.choices,
            below = parts.below,
            heads = heads,
            picture = picture,
            state = state,
            background = escape(self.background),
            kept = escape(self.kept),
            file = escape(self.file),
            saved = percent_encoded(self.saved),
            replay = escape(self.replay),
        )
    }
}

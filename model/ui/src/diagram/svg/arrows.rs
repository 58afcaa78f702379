//! Draws each message as an arrow from the step that sends it to the step that delivers it, or as a stub if
//! no step does.

use super::layout::{Layout, TEXT_LINE_HEIGHT, is_rightwards};
use super::shapes::Svg;
use crate::diagram::sent_messages::SentMessage;
use crate::diagram::text::{escape, shortened};
use katakv_model_actors::CLIENT;

/// The shortened label of an arrow. There is less room between the clients and the first replica.
fn label(sent: &SentMessage, suffix: &str) -> String {
    let letters = if [sent.from, sent.to].contains(&CLIENT) {
        17
    } else {
        24
    };
    shortened(&format!("{}{suffix}", sent.label()), letters)
}

impl Svg {
    /// Draws an arrow to each step that delivers the message.
    pub(super) fn message(&mut self, layout: &Layout, sent: &SentMessage) {
        if sent.is_stub() {
            return;
        }
        let (side, end) = direction(sent, " end", "");
        let from = layout.lane(sent.from);
        let tip = layout.lane(sent.to) - 7 * side;
        let class = format!("label{end}");
        for (place, delivered) in sent.delivered.iter().enumerate() {
            let arrives = layout.rows[*delivered].arrives;
            self.push_markup(format_args!("<g><title>{}</title>", escape(&sent.text())));
            // A horizontal arrow has its label above it. Other arrows come from above, so their labels go
            // below.
            if sent.is_delivered_at_once() {
                self.arrow("message", (from, arrives), (tip, arrives));
                self.label(&class, (tip - 10 * side, arrives - 4), &label(sent, ""));
            } else if place == 0 {
                self.arrow("message", (from, layout.rows[sent.sent].leaves), (tip, arrives));
                self.label(&class, (tip - 10 * side, arrives + 12), &label(sent, ""));
            } else {
                // Where a network repeats messages, whole arrows would cover everything.
                self.arrow("message stub", (tip - 34 * side, arrives - 6), (tip, arrives));
                self.label(&class, (tip - 10 * side, arrives + 12), &label(sent, " again"));
            }
            self.push_markup(format_args!("</g>"));
        }
    }

    /// Draws those messages of a step that no step delivers, and the step's replies to clients.
    pub(super) fn stubs<'a>(&mut self, layout: &Layout, sent: impl Iterator<Item = &'a SentMessage>) {
        for (place, sent) in sent.filter(|sent| sent.is_stub()).enumerate() {
            let from = layout.lane(sent.from);
            let y = layout.rows[sent.sent].stubs + 10 + TEXT_LINE_HEIGHT * place as i32;
            self.push_markup(format_args!("<g><title>{}</title>", escape(&sent.text())));
            if sent.is_reply_at_once() {
                self.arrow("message", (from, y), (layout.lane(sent.to) + 7, y));
                self.label("label end", (from - 10, y - 3), &label(sent, ""));
            } else {
                let (side, end) = direction(sent, "", " end");
                self.line("message stub", (from, y), (from + 30 * side, y));
                self.dot("open", (from + 34 * side, y));
                let text = format!("{} to {}", label(sent, ""), sent.names[1]);
                self.label(&format!("label faint{end}"), (from + 42 * side, y + 4), &text);
            }
            self.push_markup(format_args!("</g>"));
        }
    }
}

/// Returns 1 and `right` for a message to the right, and -1 and `left` for one to the left.
fn direction<'a>(sent: &SentMessage, right: &'a str, left: &'a str) -> (i32, &'a str) {
    match is_rightwards(sent.from, sent.to) {
        true => (1, right),
        false => (-1, left),
    }
}

//! The shapes that a picture is made of.

use crate::diagram::text::escape;
use std::fmt::Write;

/// An SVG picture that is being drawn.
#[derive(Default)]
pub struct Svg {
    pub(super) markup: String,
}

/// A point, as its distances from the left edge and from the top edge.
pub type Point = (i32, i32);

impl Svg {
    pub(super) fn push_markup(&mut self, markup: std::fmt::Arguments<'_>) {
        // Writing to a string cannot fail.
        let _ = writeln!(self.markup, "{markup}");
    }

    /// Draws a line of text.
    pub fn label(&mut self, class: &str, (x, y): Point, text: &str) {
        let text = escape(text);
        self.push_markup(format_args!(
            "<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{text}</text>"
        ));
    }

    /// Draws lines of text, each below the one before. Returns the y coordinate for a further line.
    pub fn lines(&mut self, class: &str, (x, y): Point, height: i32, lines: &[String]) -> i32 {
        lines.iter().fold(y, |y, line| {
            self.label(class, (x, y), line);
            y + height
        })
    }

    /// Draws a straight line.
    pub fn line(&mut self, class: &str, (x1, y1): Point, (x2, y2): Point) {
        self.push_markup(format_args!(
            "<line class=\"{class}\" x1=\"{x1}\" y1=\"{y1}\" x2=\"{x2}\" y2=\"{y2}\"/>"
        ));
    }

    /// Draws a line with an arrowhead at `tip`.
    pub fn arrow(&mut self, class: &str, from: Point, tip: Point) {
        self.line(class, from, tip);
        let dx = f64::from(tip.0 - from.0);
        let dy = f64::from(tip.1 - from.1);
        let length = dx.hypot(dy).max(1.0);
        let dx = dx / length;
        let dy = dy / length;
        let corner = |side: f64| {
            let x = f64::from(tip.0) - 8.0 * dx - side * 3.5 * dy;
            let y = f64::from(tip.1) - 8.0 * dy + side * 3.5 * dx;
            format!("{x:.1},{y:.1}")
        };
        let (x, y) = tip;
        let one = corner(1.0);
        let other = corner(-1.0);
        self.push_markup(format_args!(
            "<polygon class=\"arrowhead\" points=\"{x},{y} {one} {other}\"/>"
        ));
    }

    pub(super) fn dot(&mut self, class: &str, (x, y): Point) {
        self.push_markup(format_args!(
            "<circle class=\"{class}\" cx=\"{x}\" cy=\"{y}\" r=\"4\"/>"
        ));
    }

    /// Draws a cross, the sign for something that was lost.
    pub fn cross(&mut self, (x, y): Point) {
        self.line("lost", (x - 3, y - 3), (x + 3, y + 3));
        self.line("lost", (x - 3, y + 3), (x + 3, y - 3));
    }

    /// Draws a box with round corners. `attributes` are added without escaping.
    pub fn rect(&mut self, attributes: &str, (x, y): Point, width: i32, height: i32) {
        self.push_markup(format_args!(
            "<rect {attributes} x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"5\"/>"
        ));
    }
}

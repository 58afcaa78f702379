//! A path of one of the serving models, as a table with a column for each actor.

use super::View;
use super::story::{link, rows};
use super::view::{Parts, paragraphs};
use crate::diagram::escape;
use serde_json::json;
use std::ops::RangeInclusive;

/// A path, up to the state that is shown.
pub struct Lanes<'a> {
    /// The actors.
    pub names: &'a [&'a str],
    /// The text that explains the terms in the table.
    pub terms: &'a str,
    /// The state of each actor before the first step.
    pub start: &'a [String],
    /// The steps.
    pub rows: Vec<Row<'a>>,
    /// The state of each actor after the last step.
    pub end: &'a [String],
    /// What is wrong with the rules, if they are a mutant's.
    pub bug: Option<&'a str>,
    /// What is wrong with the last state.
    pub broken: Option<Broken<'a>>,
}

/// One step, or several that show nothing new.
pub struct Row<'a> {
    /// The numbers of the steps.
    pub steps: RangeInclusive<usize>,
    /// What causes the step.
    pub event: String,
    /// What each actor does. A row of several steps has no cells.
    pub cells: Vec<Vec<String>>,
    /// Set if this is the step with the mutant's mistake.
    pub mistake: Option<Mistaken<'a>>,
}

/// A mistake in one cell.
pub struct Mistaken<'a> {
    /// The column.
    pub lane: usize,
    /// The line of the cell that is wrong. `None` if the actor wrongly does nothing.
    pub wrong: Option<&'a str>,
    /// What the correct rules do instead.
    pub instead: &'a str,
}

/// A violation.
pub struct Broken<'a> {
    /// The property's name.
    pub property: &'a str,
    /// What the property promises, in a sentence.
    pub promised: &'a str,
    /// How the state violates the property, as a clause.
    pub why: &'a str,
    /// What a client would notice, in a sentence.
    pub notice: &'a str,
}

impl View<'_> {
    /// Renders the state at the end of `lanes`.
    pub fn of_lanes(&self, lanes: &Lanes<'_>) -> String {
        let violated = json!({"violated": Vec::from_iter(lanes.broken.iter().map(|it| it.property))});
        let data = format!(
            "<data class=\"properties\" value=\"{}\"></data>",
            escape(&violated.to_string())
        );
        let choice = |(place, text): (usize, &String)| {
            format!("<button data-choice=\"{place}\">{}</button>", escape(text))
        };
        let parts = Parts {
            above: data + &lanes.story() + &paragraphs("terms", [lanes.terms]),
            choices: self.next.iter().enumerate().map(choice).collect(),
            ..Parts::default()
        };
        let names = lanes
            .names
            .iter()
            .map(|name| format!("<th>{}</th>", escape(name)));
        let heads = format!(
            "<table class=\"lanes\"><thead><tr><th>step</th>{}</tr></thead></table>",
            String::from_iter(names)
        );
        let states = lanes
            .names
            .iter()
            .zip(lanes.end)
            .map(|(name, state)| format!("{name} {state}."));
        let state = paragraphs("", Vec::from_iter(states).iter().map(String::as_str));
        self.frame(&parts, [&heads, &lanes.table(), &state])
    }
}

impl Lanes<'_> {
    /// Renders the three sentences of a violation. If nothing is violated yet, renders only what is wrong
    /// with the rules.
    fn story(&self) -> String {
        let row = self.rows.iter().find(|row| row.mistake.is_some());
        let place = String::from_iter(row.map(|row| format!(" ({})", link(*row.steps.start()))));
        let bug = self.bug.map(|bug| format!("<mark>{}</mark>{place}", escape(bug)));
        let Some(broken) = &self.broken else {
            return String::from_iter(bug.map(|bug| format!("<p class=\"mistake\">The bug: {bug}.</p>")));
        };
        let cause = String::from_iter(bug.map(|bug| bug + "; as a result, "));
        let wrong = format!("{cause}<em>{}</em>.", escape(broken.why));
        rows(escape(broken.promised), "broken", wrong, Some(broken.notice))
    }

    fn table(&self) -> String {
        let of_state = |class: &str, title: &str, states: &[String]| {
            let cells = states.iter().map(|state| format!("<td>{}</td>", escape(state)));
            format!(
                "<tr class=\"row {class}\"><th>{title}</th>{}</tr>",
                String::from_iter(cells)
            )
        };
        let mut table = of_state("", "At the start", self.start);
        for row in &self.rows {
            table += &match row.cells.is_empty() {
                false => step(row),
                true => format!(
                    "<tr class=\"row quiet\"><th colspan=\"{}\">{} to {}: {}</th></tr>",
                    self.names.len() + 1,
                    link(*row.steps.start()),
                    link(*row.steps.end()),
                    escape(&row.event)
                ),
            };
        }
        if !self.rows.is_empty() {
            let class = if self.broken.is_some() {
                "end broken"
            } else {
                "end"
            };
            table += &of_state(class, "Now", self.end);
        }
        format!("<table class=\"lanes\"><tbody>{table}</tbody></table>")
    }
}

fn step(row: &Row<'_>) -> String {
    let cell = |(lane, notes): (usize, &Vec<String>)| {
        let mut lines = Vec::from_iter(notes.iter().map(|note| paragraphs("", [&**note])));
        if let Some(Mistaken { wrong, instead, .. }) = row.mistake.as_ref().filter(|it| it.lane == lane) {
            let marked = paragraphs("wrong", [wrong.unwrap_or("does nothing")])
                + &paragraphs("right", [&*format!("correct: {instead}")]);
            match notes.iter().position(|note| Some(&**note) == *wrong) {
                Some(place) => lines[place] = marked,
                None => lines.push(marked),
            }
        }
        format!("<td>{}</td>", lines.concat())
    };
    let class = match row.mistake {
        Some(_) => "mistaken",
        None if row.cells.iter().all(Vec::is_empty) => "quiet",
        None => "",
    };
    format!(
        "<tr class=\"row {class}\"><th>{}: {}</th>{}</tr>",
        link(*row.steps.start()),
        escape(&row.event),
        String::from_iter(row.cells.iter().enumerate().map(cell))
    )
}

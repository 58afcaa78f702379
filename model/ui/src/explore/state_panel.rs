//! A state of a path as markup, with what its step has changed.

use crate::diagram::{TraceSteps, escape};

pub(super) fn render(steps: &TraceSteps, number: usize) -> String {
    let (title, [old, new]) = steps.title_and_tables(number);
    let heads = String::from_iter(steps.members.iter().map(|member| format!("<th>{member}</th>")));
    let rows = steps.rows.iter().zip(old.rows.iter().zip(&new.rows));
    let rows = rows
        .filter(|(_, (old, new))| old.iter().chain(*new).any(|cell| !cell.is_empty()))
        .map(|(name, (old, new))| {
            let cells = old.iter().zip(new).map(|(old, new)| {
                let [old, new] = [old, new].map(|cell| Vec::from_iter(cell.lines().map(str::to_owned)));
                format!("<td>{}</td>", lines(&old, &new))
            });
            format!("<tr><th>{name}</th>{}</tr>", String::from_iter(cells))
        });
    format!(
        "<div class=\"state\"><h3>{}</h3><table><tr><th></th>{heads}</tr>{}</table>\
         <h4>Messages in flight</h4>{}<h4>What clients know</h4>{}</div>",
        escape(&title),
        String::from_iter(rows),
        lines(&old.network, &new.network),
        lines(&old.clients, &new.clients)
    )
}

/// Renders the `new` lines, and marks those that are not among the `old` ones. Then renders the old lines
/// that are gone.
fn lines(old: &[String], new: &[String]) -> String {
    let mut gone = Vec::from_iter(old);
    let new = String::from_iter(new.iter().map(
        |line| match gone.extract_if(.., |old| *old == line).next() {
            Some(_) => format!("<div>{}</div>", escape(line)),
            None => format!("<div class=\"new\">{}</div>", escape(line)),
        },
    ));
    new + &String::from_iter(gone.iter().map(|line| format!("<del>{}</del>", escape(line))))
}

//! Seeded bugs in the node around the protocol, and the test layers that catch them.

use super::tables::{cell, cell_with_class, table};
use super::{escape, link};
use katakv_model_trace::Trace;

/// Which layers catch which seeded bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeededBugs {
    /// The names of the layers.
    pub layers: Vec<String>,
    /// One row for each bug.
    pub rows: Vec<SeededBug>,
    /// A remark about the run: how long it took, what is missing.
    pub note: String,
}

/// Which layers catch one seeded bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeededBug {
    /// The bug's name.
    pub bug: String,
    /// What the bug does wrong.
    pub description: String,
    /// Whether each of [`SeededBugs::layers`] has caught the bug.
    pub caught: Vec<bool>,
    /// The shortest trace on which a real node differs from the model, and how it differs, in one line.
    pub shortest: Option<(Trace, String)>,
}

/// Renders the page's section on seeded bugs.
pub(super) fn section(seeded_bugs: &SeededBugs) -> String {
    let caught = seeded_bugs.rows.iter().filter(|row| row.caught.contains(&true));
    let caught = caught.count();
    let bugs = seeded_bugs.rows.len();
    let heads = format!(
        "bug|what is wrong|{}||shortest trace",
        seeded_bugs.layers.join("|")
    );
    format!(
        "<h2>Seeded bugs</h2>\n<p>One bug at a time was put into the node's code; {caught} of {bugs} were \
         caught. {}</p>\n{}",
        escape(&seeded_bugs.note),
        table("described", &heads, seeded_bugs.rows.iter().map(row))
    )
}

fn row(row: &SeededBug) -> String {
    let marks = row.caught.iter().map(|caught| match caught {
        true => "<td class=\"mark\"><b title=\"caught\">●</b></td>",
        false => "<td class=\"mark aside\"><span title=\"not caught\">·</span></td>",
    });
    let verdict = match row.caught.contains(&true) {
        true => cell_with_class("good", "caught"),
        false => cell_with_class("bad", "SURVIVED"),
    };
    let shortest = row.shortest.as_ref().map(|(trace, divergence)| {
        let link = link(&row.bug);
        let divergence = escape(divergence);
        let steps = trace.steps.len();
        format!("<a href=\"{link}\" title=\"{divergence}\">{steps} steps</a>")
    });
    [
        cell(&row.bug),
        cell(&row.description),
        marks.collect(),
        verdict,
        format!("<td>{}</td>", shortest.unwrap_or_default()),
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn survivors_are_marked() {
        let row = |bug: &str, caught: [bool; 2]| SeededBug {
            bug: bug.into(),
            description: "a < b".into(),
            caught: caught.into(),
            shortest: None,
        };
        let mut seeded_bugs = SeededBugs {
            layers: vec!["replay".into(), "suite".into()],
            rows: vec![row("one", [false, true]), row("two", [true, false])],
            note: String::new(),
        };
        let page = section(&seeded_bugs);
        assert!(
            page.contains("2 of 2 were caught") && page.contains("a &lt; b"),
            "{page}"
        );
        assert!(!page.contains("class=\"bad\""), "{page}");
        seeded_bugs.rows[0].caught[1] = false;
        let page = section(&seeded_bugs);
        for text in ["1 of 2 were caught", "SURVIVED"] {
            assert!(page.contains(text), "{page}");
        }
    }
}

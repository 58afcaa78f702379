//! A claim in the text of a trace: lines below `scope:`, and two sentences between the steps.
//!
//! ```text
//! scope: base
//! eventually: `n1.serves`
//!    1. n0 hears no leader and campaigns
//!       The faults end before step 2: what is in flight is lost, and n1 stays away.
//!       The cycle begins with step 2.
//!    2. ...
//! ```
//! Where such a sentence stands counts, and not its number. So steps can be added and removed.

use crate::claim::{Claim, FairRun, Question};
use katakv_core::NodeId;
use katakv_model_actors::world::nodes::NODES;

/// A line of a claim.
#[derive(Clone, Copy)]
pub(crate) enum Said<'a> {
    Always(&'a str),
    Find(&'a str),
    Whenever(&'a str),
    Eventually(&'a str),
    Show(&'a str),
    Budgets(&'a str),
    FaultsEnd(&'a str),
    CycleBegins,
}

impl Said<'_> {
    /// A line below `scope:`, before any step.
    pub(crate) fn in_head(line: &str) -> Option<Said<'_>> {
        let (key, value) = line.split_once(':')?;
        Some(match key.trim().to_lowercase().as_str() {
            "always" => Said::Always(value),
            "find" => Said::Find(value),
            "whenever" => Said::Whenever(value),
            "eventually" => Said::Eventually(value),
            "show" => Said::Show(value),
            "budgets" => Said::Budgets(value),
            _ => return None,
        })
    }

    /// A line between steps, without its comment.
    pub(crate) fn between_steps(line: &str) -> Option<Said<'_>> {
        let words = String::from_iter(line.to_lowercase().split_whitespace());
        if words.starts_with("thefaultsend") {
            return Some(Said::FaultsEnd(line));
        }
        words.starts_with("thecyclebegins").then_some(Said::CycleBegins)
    }
}

/// An expression stands in backticks. One that a line cannot hold is a string of JSON.
fn quoted(text: &str) -> String {
    if text.contains(|letter: char| letter == '`' || letter == '\u{feff}' || letter.is_control()) {
        return serde_json::json!(text).to_string().replace('\u{feff}', "\\ufeff");
    }
    format!("`{text}`")
}

fn unquoted(value: &str) -> String {
    let value = value.trim();
    if let Some((text, _)) = value.strip_prefix('`').and_then(|rest| rest.split_once('`')) {
        return text.to_owned();
    }
    let bare = value.split(" # ").next().unwrap_or_default().trim();
    serde_json::from_str(value).unwrap_or_else(|_| bare.to_owned())
}

impl Claim {
    /// The lines below `scope:`.
    pub(crate) fn head(&self) -> String {
        let asked = match &self.question {
            None => Vec::new(),
            Some(Question::Always(property)) => vec![("always", property)],
            Some(Question::Find(wanted)) => vec![("find", wanted)],
            Some(Question::Eventually { whenever, goal }) => {
                let whenever = whenever.iter().map(|text| ("whenever", text));
                whenever.chain([("eventually", goal)]).collect()
            }
        };
        let lines = asked
            .into_iter()
            .chain(self.shown.iter().map(|text| ("show", text)))
            .chain(self.budgets.iter().map(|text| ("budgets", text)));
        lines
            .map(|(key, text)| format!("{key}: {}\n", quoted(text)))
            .collect()
    }
}

/// A claim, while its lines are read.
#[derive(Default)]
pub(crate) struct Reader {
    claim: Claim,
    whenever: Option<String>,
}

impl Reader {
    /// Takes a line that stands after so many `steps`.
    pub(crate) fn take(&mut self, said: Said<'_>, steps: usize) -> Result<(), &'static str> {
        let Claim {
            question,
            run,
            shown,
            budgets,
        } = &mut self.claim;
        let is_about_liveness = matches!(question, Some(Question::Eventually { .. }));
        let is_repeated = match said {
            Said::Always(value) => question.replace(Question::Always(unquoted(value))).is_some(),
            Said::Find(value) => question.replace(Question::Find(unquoted(value))).is_some(),
            Said::Whenever(value) => self.whenever.replace(unquoted(value)).is_some(),
            Said::Eventually(value) => {
                let (whenever, goal) = (None, unquoted(value));
                question
                    .replace(Question::Eventually { whenever, goal })
                    .is_some()
            }
            Said::Show(value) => {
                shown.push(unquoted(value));
                false
            }
            Said::Budgets(value) => {
                *budgets = Some(unquoted(value));
                false
            }
            // In any other trace these are words like any others.
            Said::FaultsEnd(_) | Said::CycleBegins if !is_about_liveness => false,
            Said::FaultsEnd(sentence) => {
                let begun = FairRun {
                    faulty_steps: steps,
                    away: away(sentence)?,
                    cycle_from: None,
                };
                run.replace(begun).is_some()
            }
            Said::CycleBegins => {
                let run = run.as_mut().ok_or("a cycle begins only after the faults end")?;
                run.cycle_from.replace(steps + 1).is_some()
            }
        };
        if is_repeated {
            return Err("a trace answers one question, its faults end once, and it has one cycle");
        }
        Ok(())
    }

    pub(crate) fn finish(mut self) -> Result<Claim, &'static str> {
        match (&mut self.claim.question, self.whenever) {
            (Some(Question::Eventually { whenever, .. }), given) => *whenever = given,
            (_, Some(_)) => return Err("`whenever:` needs a line `eventually:`"),
            (_, None) => {}
        }
        Ok(self.claim)
    }
}

fn away(sentence: &str) -> Result<Option<NodeId>, &'static str> {
    let words = String::from_iter(sentence.to_lowercase().split_whitespace());
    let Some((before, _)) = words.split_once("staysaway") else {
        return Ok(None);
    };
    let node = NODES.into_iter().find(|node| before.ends_with(&node.to_string()));
    node.map(Some)
        .ok_or("name the node that stays away, as in `n1 stays away`")
}

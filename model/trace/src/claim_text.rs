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
//! The parser uses the position of such a sentence and ignores its number, so steps can be added and removed.

use crate::claim::{Claim, FairRun, Question};
use katakv_core::NodeId;
use katakv_model_actors::world::nodes::NODES;

/// A line of a claim.
#[derive(Clone, Copy)]
pub(crate) enum ClaimLine<'a> {
    Always(&'a str),
    Find(&'a str),
    Whenever(&'a str),
    Eventually(&'a str),
    Show(&'a str),
    Budgets(&'a str),
    FaultsEnd(&'a str),
    CycleBegins,
}

impl ClaimLine<'_> {
    /// Parses a line of the header, which is below `scope:` and before the first step.
    pub(crate) fn parse_header_line(line: &str) -> Option<ClaimLine<'_>> {
        let (key, value) = line.split_once(':')?;
        Some(match key.trim().to_lowercase().as_str() {
            "always" => ClaimLine::Always(value),
            "find" => ClaimLine::Find(value),
            "whenever" => ClaimLine::Whenever(value),
            "eventually" => ClaimLine::Eventually(value),
            "show" => ClaimLine::Show(value),
            "budgets" => ClaimLine::Budgets(value),
            _ => return None,
        })
    }

    /// Parses a line between two steps. The caller has removed any comment from it.
    pub(crate) fn parse_between_steps(line: &str) -> Option<ClaimLine<'_>> {
        let words = String::from_iter(line.to_lowercase().split_whitespace());
        if words.starts_with("thefaultsend") {
            return Some(ClaimLine::FaultsEnd(line));
        }
        words
            .starts_with("thecyclebegins")
            .then_some(ClaimLine::CycleBegins)
    }
}

/// Puts an expression in backticks. If it has a backtick or a character that a line cannot hold, writes it as
/// a JSON string instead.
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
    pub(crate) fn header_text(&self) -> String {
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

/// Builds a claim from its lines.
#[derive(Default)]
pub(crate) struct Reader {
    claim: Claim,
    whenever: Option<String>,
}

impl Reader {
    /// Adds a line to the claim. `steps` is the number of steps before that line.
    pub(crate) fn take(&mut self, claim_line: ClaimLine<'_>, steps: usize) -> Result<(), &'static str> {
        let Claim {
            question,
            run,
            shown,
            budgets,
        } = &mut self.claim;
        let is_about_liveness = matches!(question, Some(Question::Eventually { .. }));
        let is_repeated = match claim_line {
            ClaimLine::Always(value) => question.replace(Question::Always(unquoted(value))).is_some(),
            ClaimLine::Find(value) => question.replace(Question::Find(unquoted(value))).is_some(),
            ClaimLine::Whenever(value) => self.whenever.replace(unquoted(value)).is_some(),
            ClaimLine::Eventually(value) => {
                let whenever = None;
                let goal = unquoted(value);
                question
                    .replace(Question::Eventually { whenever, goal })
                    .is_some()
            }
            ClaimLine::Show(value) => {
                shown.push(unquoted(value));
                false
            }
            ClaimLine::Budgets(value) => {
                *budgets = Some(unquoted(value));
                false
            }
            // In a trace that is not about liveness, these sentences mean nothing.
            ClaimLine::FaultsEnd(_) | ClaimLine::CycleBegins if !is_about_liveness => false,
            ClaimLine::FaultsEnd(sentence) => {
                let begun = FairRun {
                    faulty_steps: steps,
                    away: parse_away_node(sentence)?,
                    cycle_from: None,
                };
                run.replace(begun).is_some()
            }
            ClaimLine::CycleBegins => {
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

fn parse_away_node(sentence: &str) -> Result<Option<NodeId>, &'static str> {
    let words = String::from_iter(sentence.to_lowercase().split_whitespace());
    let Some((before, _)) = words.split_once("staysaway") else {
        return Ok(None);
    };
    let node = NODES.into_iter().find(|node| before.ends_with(&node.to_string()));
    node.map(Some)
        .ok_or("name the node that stays away, as in `n1 stays away`")
}

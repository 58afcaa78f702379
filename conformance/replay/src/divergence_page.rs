//! Draws a divergence as an HTML page: the trace, with the model's and the node's values side by side at its
//! last step.

use crate::harness::Divergence;
use crate::real::Mismatch;
use katakv_model_trace::divergence::BETWEEN;
use katakv_model_trace::{ReplayError, Trace};
use katakv_model_ui::diagram::{self, TraceSteps};

pub fn page(trace: &Trace, divergence: Option<&Divergence>) -> Result<String, ReplayError> {
    let mut steps = TraceSteps::of(trace)?;
    steps.divergence = divergence.map(|divergence| diagram_divergence(&divergence.mismatch));
    Ok(diagram::page(&steps))
}

fn diagram_divergence(mismatch: &Mismatch) -> diagram::Divergence {
    let words = mismatch.to_string();
    match mismatch.sides() {
        // The first line says what differs, the others repeat the two sides.
        Some(sides) => diagram::Divergence {
            words: words.lines().next().unwrap_or_default().to_owned(),
            sides: pair_phrases(sides),
        },
        None => diagram::Divergence {
            words,
            sides: Vec::new(),
        },
    }
}

/// Splits both sides into phrases, and pairs the phrases by position.
fn pair_phrases(sides: [&str; 2]) -> Vec<[String; 2]> {
    let sides = sides.map(|side| Vec::from_iter(side.split(BETWEEN)));
    let phrase =
        |side: &Vec<&str>, position: usize| side.get(position).copied().unwrap_or_default().to_owned();
    let count = sides[0].len().max(sides[1].len());
    (0..count)
        .map(|position| sides.each_ref().map(|side| phrase(side, position)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_are_paired() {
        assert_eq!(pair_phrases(["a", "b; c"]), [["a", "b"], ["", "c"]]);
    }
}

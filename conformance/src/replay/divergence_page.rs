//! A divergence as a page: the trace, drawn, and at its last step the model's side and the node's.

use crate::replay::real::Mismatch;
use crate::replay::shrink::ShrunkTrace;
use katakv_model_show::diagram::{self, TraceSteps};
use katakv_model_trace::ReplayError;

pub fn page(shortest: &ShrunkTrace) -> Result<String, ReplayError> {
    let mut steps = TraceSteps::of(&shortest.trace)?;
    let divergence = shortest.divergence.as_ref();
    steps.divergence = divergence.map(|divergence| sides(&divergence.mismatch));
    Ok(diagram::page(&steps))
}

fn sides(mismatch: &Mismatch) -> diagram::Divergence {
    let words = mismatch.to_string();
    match mismatch.sides() {
        // The first line says what differs, the others repeat the two sides.
        Some(sides) => diagram::Divergence {
            words: words.lines().next().unwrap_or_default().to_owned(),
            sides: pair_fields(sides),
        },
        None => diagram::Divergence {
            words,
            sides: Vec::new(),
        },
    }
}

/// The fields of both sides in pairs. Those that differ come first.
fn pair_fields(sides: [&str; 2]) -> Vec<[String; 2]> {
    let sides = sides.map(fields);
    let field =
        |side: &Vec<&str>, position: usize| side.get(position).copied().unwrap_or_default().to_owned();
    let count = sides[0].len().max(sides[1].len());
    let pair = |position| sides.each_ref().map(|side| field(side, position));
    let mut pairs: Vec<[String; 2]> = (0..count).map(pair).collect();
    pairs.sort_by_key(|[model, real]| model == real);
    pairs
}

/// The outermost fields of a value that `Debug` has formatted.
fn fields(value: &str) -> Vec<&str> {
    let mut depth = 0u32;
    let is_border = |letter: char| match letter {
        '{' | '[' | '(' => {
            depth += 1;
            depth == 1
        }
        '}' | ']' | ')' => {
            depth = depth.saturating_sub(1);
            depth == 0
        }
        letter => letter == ',' && depth == 1,
    };
    let fields = value.split(is_border).map(str::trim);
    fields.filter(|field| !field.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_paired_and_different_ones_come_first() {
        assert_eq!(
            fields("Node { a: 1, b: [2, 3] } Election"),
            ["Node", "a: 1", "b: [2, 3]", "Election"]
        );
        assert_eq!(
            fields("[Send { to: 1 }, Arm(Election)]"),
            ["Send { to: 1 }", "Arm(Election)"]
        );
        assert!(fields("[]").is_empty());
        let pairs = pair_fields(["[A, B]", "[A, C, D]"]);
        assert_eq!(pairs, [["B", "C"], ["", "D"], ["A", "A"]]);
    }
}

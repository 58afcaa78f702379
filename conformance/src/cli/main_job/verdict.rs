//! The text of the main job. Its reader knows Raft, and has not read the manual.

use super::runner::{FinishedPart, Task};
use super::{MATRIX_PART, NO_PROOF_REASON};
use crate::cli::guarantee::{self, Verdicts};
use crate::machine::SYNCS_NOT_CHECKED;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_ui::diagram::wrap;
use katakv_model_ui::report::PartResult;
use tabular::{Table, row};

const COLUMNS: usize = 100;

/// Defines the terms that the parts' result lines use.
pub const INTRODUCTION: &str = "\
KataKV's three guarantees come first. The model checks them in scopes: small clusters with bounds on
elections, writes and faults. A part \"holds\" if it is exhaustive or proved, and \"passes\" otherwise.
";

/// Defines the further terms that the output of `--verbose` uses.
pub const VERBOSE_INTRODUCTION: &str = "\
KataKV replicates by a variant of Raft, and calls a term an epoch. The model runs the servers' own
protocol code. Below its tables, each part says what it has checked and what came out.
";

const NEXT_STEPS: &str = "\
Try next:
  cargo run --bin katakv-model -- explore --mutant vote-not-persisted              # watch a bug
  cargo run --bin katakv-model -- find crash-and-failover 'n0.commit < n1.commit'  # ask a question
  cargo run -- test -- python3 conformance/examples/node/node.py                   # test your node
";

/// One line for a part that has passed. A failure, or any part if `is_verbose`, gets its whole text and an explanation.
pub fn part_result_text(task: &Task, part: &FinishedPart, is_verbose: bool) -> String {
    let result = &part.result;
    let word = match (result.holds, task.is_exhaustive) {
        (true, true) => "holds",
        (true, false) => "passes",
        (false, _) => result.verdict(),
    };
    let head = format!(
        "{:<16}  {word:<6} {:>4.0} s",
        result.name,
        part.took.as_secs_f64()
    );
    if result.holds && !is_verbose {
        return format!("{head}  {}", part.brief);
    }
    // With `--verbose`, the title was printed before the part began.
    let mut text = String::from_iter((!is_verbose).then(|| format!("\n{}\n", title(task))));
    text += &format!("{}\n\n{head}\n", part.text.trim_end());
    text += &hanging_indent("  checked   ", task.checks);
    text += &hanging_indent("  result    ", &result.summary);
    text.extend(
        result
            .left_out
            .iter()
            .map(|rest| hanging_indent("  left out  ", rest)),
    );
    text
}

pub fn title(task: &Task) -> String {
    format!("== {}\n", task.name)
}

/// The last screen: what was left out, what to try next unless a part has failed, the guarantees, and the verdict.
pub fn conclusion(guarantees: &[Verdicts], parts: &[PartResult], is_long: bool, has_proof: bool) -> String {
    let failed = Vec::from_iter(parts.iter().filter(|part| !part.holds));
    let mut blocks = Vec::new();
    let verdict = if failed.is_empty() {
        blocks.extend(left_out(parts, has_proof).map(|list| list + &how_to_run_the_rest(parts, is_long)));
        blocks.push(NEXT_STEPS.to_owned());
        "No part has failed. `cargo run -- --verbose` explains each one.\n".to_owned()
    } else {
        blocks.extend(left_out(parts, has_proof));
        failure_summary(&failed)
    };
    blocks.extend([table(guarantees), verdict]);
    format!("\n{}", blocks.join("\n").trim_end())
}

fn table(guarantees: &[Verdicts]) -> String {
    let mut table = Table::new("{:<}  {:<}  {:<}  {:<}").with_row(row!(
        "guarantee",
        "safety in the model",
        "liveness in the model",
        "tests on the real code"
    ));
    for it in guarantees {
        table.add_row(row!(it.name, &it.safety, &it.liveness, &it.tests));
    }
    table.to_string()
}

fn failure_summary(failed: &[&PartResult]) -> String {
    let is_trouble = |part: &&PartResult| part.summary.starts_with(PartResult::TROUBLE);
    let outcome = if failed.iter().all(is_trouble) {
        "NOT everything could run on this machine"
    } else {
        "NOT everything holds"
    };
    let names = Vec::from_iter(failed.iter().map(|part| part.name)).join(", ");
    hanging_indent("", &format!("{outcome}. See above for: {names}."))
}

fn is_guarantee(part: &PartResult) -> bool {
    Guarantee::named(part.name).is_ok()
}

fn left_out(parts: &[PartResult], has_proof: bool) -> Option<String> {
    let mut rests = Vec::new();
    if parts.iter().any(is_guarantee) {
        rests.push(("guarantees", guarantee::LEFT_OUT_EXPLAINED));
    }
    for part in parts.iter().filter(|part| !is_guarantee(part)) {
        rests.extend(part.left_out.as_deref().map(|rest| (part.name, rest)));
        if part.summary.contains(SYNCS_NOT_CHECKED) {
            rests.push((part.name, SYNCS_NOT_CHECKED));
        }
    }
    if !has_proof {
        rests.push(("prove", NO_PROOF_REASON));
    }
    let lines = rests
        .iter()
        .map(|(name, rest)| hanging_indent(&format!("  {name:<12}"), rest));
    (!rests.is_empty()).then(|| format!("Left out:\n{}", String::from_iter(lines)))
}

fn how_to_run_the_rest(parts: &[PartResult], is_long: bool) -> String {
    let has_rest = |name| {
        parts
            .iter()
            .any(|part| part.name == name && part.left_out.is_some())
    };
    let commands = [
        (!is_long, "-- --long", "more of most parts"),
        (
            has_rest("check"),
            "--bin katakv-model -- check full",
            "the largest scopes",
        ),
        (
            parts.iter().any(is_guarantee),
            "-- replay --guarantee NAME",
            "every transition of its own scopes",
        ),
        (has_rest(MATRIX_PART), "-- matrix", "all seeded bugs"),
    ];
    let mut text = String::new();
    for (_, command, runs) in commands.iter().filter(|(is_useful, ..)| *is_useful) {
        let head = if text.is_empty() { "To run it:" } else { "" };
        text += &format!("{head:<14}cargo run --release {command:<26}   # {runs}\n");
    }
    text
}

/// Formats `text` after `head` with a hanging indent, in lines of at most [`COLUMNS`] characters.
fn hanging_indent(head: &str, text: &str) -> String {
    let lines = Vec::from_iter(text.lines().flat_map(|line| wrap(line, COLUMNS - head.len())));
    format!("{head}{}\n", lines.join(&format!("\n{}", " ".repeat(head.len()))))
}

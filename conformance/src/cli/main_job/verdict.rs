//! The text of the main job. Its reader knows Raft, and has not read the manual.

use super::{MATRIX, NO_PROOF};
use katakv_model_lib::scopes::Guarantee;
use katakv_model_show::diagram::wrap;
use katakv_model_show::report::PartResult;
use std::time::Duration;

const COLUMNS: usize = 100;

/// The words that the rows need.
pub const INTRODUCTION: &str = "\
KataKV replicates by a variant of Raft, and calls a term an epoch. The model runs the servers' own
protocol code in scopes: small clusters with bounds on epochs, writes and faults. Below, each part
says what it has checked and what came out. \"Sample holds\" means that a part has found nothing
wrong, but has left something out.
";

const NEXT: &str = "\
Try next:
  See how a forgotten vote elects two leaders, step by step in the browser:
    cargo run --bin katakv-model -- explore --mutant vote-not-persisted
  Ask the model for the shortest path to a state of your choice:
    cargo run --bin katakv-model -- find failover 'n0.commit < n1.commit'
  Test another implementation against the model, here one in Python:
    cargo run -- test -- python3 conformance/examples/node/node.py";

/// What one part `checks`, what came out, and what it has left out.
pub fn row(part: &PartResult, checks: &str, took: Duration) -> String {
    let seconds = took.as_secs_f64();
    let mut text = format!("{}: {} ({seconds:.1} s)\n", part.name, part.verdict());
    text += &hanging("  checked   ", checks);
    text += &hanging("  result    ", &part.summary);
    if let Some(left_out) = &part.left_out {
        text += &hanging("  left out  ", left_out);
    }
    text
}

/// Whether everything holds, how to run what was left out, and what to try next.
pub fn conclusion(parts: &[PartResult], is_long: bool, has_proof: bool) -> String {
    let mut text = format!("== verdict\n\n{}", hanging("", &outcome(parts, has_proof)));
    if !has_proof {
        text += &format!("Not run: {NO_PROOF}.\n");
    }
    let sampled = || parts.iter().filter(|part| part.left_out.is_some());
    let mut rest = String::new();
    if sampled().any(|part| part.name != MATRIX) {
        if !is_long {
            rest += "  cargo run --release -- --long       all of it but the following\n";
        }
        rest += "  cargo run --release -- check full   the largest scopes\n";
    }
    if sampled().any(|part| Guarantee::named(part.name).is_ok()) {
        rest += "  cargo run --release -- replay --guarantee NAME   every transition of one guarantee\n";
    }
    if sampled().any(|part| part.name == MATRIX) {
        rest += "  cargo run --release -- matrix       all bugs in the real code\n";
    }
    if !rest.is_empty() {
        text += &format!("\nTo run what was left out:\n{rest}");
    }
    format!("{text}\n{NEXT}")
}

fn outcome(parts: &[PartResult], has_proof: bool) -> String {
    let failed = Vec::from_iter(parts.iter().filter(|part| !part.holds));
    let names = Vec::from_iter(failed.iter().map(|part| part.name)).join(", ");
    let is_trouble = |part: &&PartResult| part.summary.starts_with(PartResult::TROUBLE);
    let is_whole = has_proof && parts.iter().all(|part| part.left_out.is_none());
    if !failed.iter().all(is_trouble) {
        format!("NOT everything holds. See above for: {names}.")
    } else if !failed.is_empty() {
        format!("NOT everything could run on this machine. See above for: {names}.")
    } else if is_whole {
        "Everything holds.".to_owned()
    } else {
        "Everything that was run holds. `cargo run -- --verbose` prints the details.".to_owned()
    }
}

/// `text` after `head`, in lines of at most [`COLUMNS`] that begin below each other.
fn hanging(head: &str, text: &str) -> String {
    let lines = Vec::from_iter(text.lines().flat_map(|line| wrap(line, COLUMNS - head.len())));
    format!("{head}{}\n", lines.join(&format!("\n{}", " ".repeat(head.len()))))
}

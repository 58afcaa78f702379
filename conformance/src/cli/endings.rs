//! Finds out how the traces of a file end on real nodes, and whether the user expects that ending.

use super::args::Expected;
use super::part::{Part, counted};
use crate::machine::ensure_no_trouble;
use katakv_model_actors::Cluster;
use katakv_model_search::own::{Condition, Language, Shown};
use katakv_model_trace::{Claimed, Trace};
use katakv_model_ui::explain::Explainer;
use katakv_replay::harness::{self, Divergence, Harness};
use serde_json::{Map, json};
use std::collections::btree_map::{BTreeMap, Entry};
use std::path::Path;
use std::sync::Arc;

/// The properties that the model violates at the end of `trace`, one per line. `None` if a step is not
/// possible; the replay reports that step.
fn violations(trace: &Trace, cluster: &Cluster) -> Option<String> {
    let violations = trace.violations(cluster).ok()?;
    Some(violations.iter().map(|it| format!("\n  {it}")).collect())
}

/// A paragraph for each trace of the correct protocol that ends in a violation. Real nodes that follow it have that violation too.
pub(super) fn describe_violating_traces(traces: &[Trace]) -> anyhow::Result<Vec<String>> {
    // The traces of one scope share the steps that its `Cluster` has computed.
    let mut clusters = BTreeMap::new();
    let mut endings = Vec::new();
    for (number, trace) in traces.iter().enumerate().filter(|(_, it)| it.mutant.is_none()) {
        let cluster = match clusters.entry(&trace.scope) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert(trace.cluster()?),
        };
        let found = match violations(trace, cluster) {
            Some(found) => found,
            // Try a new cluster, because the trace may come from another release.
            None => violations(trace, &trace.cluster()?).unwrap_or_default(),
        };
        endings.extend((!found.is_empty()).then(|| format!("Trace {number} ends badly:{found}")));
    }
    Ok(endings)
}

/// For each trace of a mutant, describes what real nodes do when they are given the mutant's bug.
pub(super) fn describe_mutant_replays(traces: &[Trace], data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let mut endings = Vec::new();
    for (number, trace) in traces.iter().enumerate() {
        let Some(mutant) = &trace.mutant else { continue };
        let replayed = Harness::with_mistakes(data_dir.to_owned()).replay(number, trace);
        endings.push(match describe_divergence(replayed, data_dir)? {
            None => format!(
                "Real nodes with the mistake {mutant} take all {} steps as the model does.{}",
                trace.steps.len(),
                violations(trace, &trace.cluster()?).unwrap_or_default()
            ),
            Some(left) => {
                format!("Real nodes cannot be given all of the mistake {mutant}. They leave the trace {left}")
            }
        });
    }
    Ok(endings)
}

/// Describes the step at which the nodes have diverged from a trace, if they have. Returns an error if the
/// machine is the cause.
fn describe_divergence<T>(
    replayed: Result<T, Box<Divergence>>,
    data_dir: &Path,
) -> anyhow::Result<Option<String>> {
    let Err(left) = replayed else { return Ok(None) };
    ensure_no_trouble(&left, data_dir)?;
    let mismatch = left.mismatch.to_string();
    let what = mismatch.lines().next().unwrap_or_default();
    Ok(Some(format!("at step {}: {what}", left.step)))
}

/// Replays each of these numbered traces by itself, and requires the `expected` ending of each.
pub(super) fn replay_expecting(
    expected: Expected,
    traces: &[(usize, &Claimed)],
    binary: Option<&Path>,
    data_dir: &Path,
) -> anyhow::Result<Part> {
    let mut text = String::new();
    let mut tests = Map::new();
    let mut unexpected = 0;
    for (number, trace) in traces {
        let (holds, ending) = check_ending(expected, trace, binary, &data_dir.join(number.to_string()))?;
        let verdict = if holds { "as expected" } else { "NOT AS EXPECTED" };
        text += &format!("Trace {number} is {verdict}: {ending}\n");
        let failure = (!holds).then_some(ending);
        tests.insert(
            format!("trace {number}"),
            json!({"holds": holds, "failure": failure}),
        );
        unexpected += usize::from(!holds);
    }
    let summary = format!("{}, {unexpected} not as expected", counted(traces.len(), "trace"));
    Ok(Part {
        text: text + &summary,
        summary,
        holds: unexpected == 0,
        json: json!({"tests": tests}),
        ..Part::default()
    })
}

/// Whether `trace` ends as `expected`, and how it ends.
fn check_ending(
    expected: Expected,
    claimed: &Claimed,
    binary: Option<&Path>,
    data_dir: &Path,
) -> anyhow::Result<(bool, String)> {
    let trace = &claimed.trace;
    // Reject an outdated trace. The nodes would diverge from it too, so it would guard nothing.
    let cluster = trace.cluster()?;
    let Some(violated) = violations(trace, &cluster) else {
        return Ok((false, "the model cannot take its steps any more".to_owned()));
    };
    let on_nodes = |trace: &Trace, data_dir: &Path| {
        let replayed = harness::replay_on(binary, std::slice::from_ref(trace), data_dir, 1, |_| {});
        describe_divergence(replayed, data_dir)
    };
    let left = match (expected, &trace.mutant) {
        (Expected::Divergence, None) => {
            return Ok((false, "it is no mutant's, so the nodes must follow it".to_owned()));
        }
        (Expected::Divergence, Some(_))
            if let Some(left) = on_nodes(&correct_prefix(trace)?, &data_dir.join("correct"))? =>
        {
            let why = format!("the nodes do not follow the correct protocol either, and leave it {left}");
            return Ok((false, why));
        }
        (Expected::Violation, Some(_)) => {
            anyhow::ensure!(
                binary.is_none(),
                "another program cannot be given a mutant's mistake: leave out --binary"
            );
            describe_divergence(
                Harness::with_mistakes(data_dir.to_owned()).replay(0, trace),
                data_dir,
            )?
        }
        _ => on_nodes(trace, data_dir)?,
    };
    Ok(match left {
        Some(left) if expected == Expected::Violation && trace.mutant.is_some() => (
            false,
            format!("real nodes cannot be given all of this mutant's mistake, and leave the trace {left}"),
        ),
        Some(left) => (
            expected == Expected::Divergence,
            format!("the nodes leave it {left}"),
        ),
        None if expected == Expected::Divergence => {
            (false, "the nodes take every step of the mutant".to_owned())
        }
        None if violated.is_empty() => match claimed_violation(claimed) {
            Ok(why) => (true, format!("the nodes follow it into a violation:\n  {why}")),
            Err(why) => (false, why),
        },
        None => (true, format!("the nodes follow it into a violation:{violated}")),
    })
}

/// The longest prefix of a mutant's `trace` that the correct protocol can take. Nodes that diverge even from
/// this prefix are broken, and would diverge from any trace.
fn correct_prefix(trace: &Trace) -> anyhow::Result<Trace> {
    let mut correct = Trace {
        mutant: None,
        ..trace.clone()
    };
    let cluster = correct.cluster()?;
    while correct.replay(&cluster).is_err() && correct.steps.pop().is_some() {}
    Ok(correct)
}

/// Explains how the trace violates the property that it was found for, such as a liveness property. The error
/// says why it does not.
fn claimed_violation(claimed: &Claimed) -> Result<String, String> {
    let mut claimed = claimed.clone();
    claimed.claim.shown.clear();
    let explained = Explainer::new(claimed, &NoExpressions)?.explain();
    let explained = explained.map_err(|error| error.to_string())?;
    let failure = explained.failure().map(str::to_owned);
    failure.ok_or_else(|| "no built-in property is violated at its end".to_owned())
}

/// A `Language` that rejects every expression. Only `katakv-model` evaluates a user's expressions.
struct NoExpressions;

impl NoExpressions {
    fn refusal(text: &str) -> String {
        format!(
            "no built-in property is violated at its end, and a replay cannot evaluate `{text}`. Leave out --expect \
             to compare the nodes with the trace, and have `katakv-model check` decide that expression"
        )
    }
}

impl Language for NoExpressions {
    fn condition(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
        Err(NoExpressions::refusal(text))
    }

    fn negation(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
        Err(NoExpressions::refusal(text))
    }

    fn value(&self, text: &str) -> Result<Shown, String> {
        Err(NoExpressions::refusal(text))
    }
}

//! The part `mix` of the main job: features together in the model, and some of those paths on real nodes.

use super::model::threads;
use super::part::Part;
use super::replay::report_divergence;
use katakv_core::Timer;
use katakv_model_actors::{Action, Cluster, MEMBERS};
use katakv_model_process::terminal::Progress;
use katakv_model_search::check::Verdict;
use katakv_model_search::mix::{Features, Finding, Mixed, Plan};
use katakv_model_search::recoverability;
use katakv_model_search::shard::Shard;
use katakv_model_trace::Description;
use katakv_model_ui::mix as show;
use katakv_model_ui::report::Report;
use katakv_replay::harness;
use std::path::Path;
use std::time::Duration;

/// The short run stops searching a pair of features after this many states.
pub const SHORT_RUN_STATES_MAX: usize = 5_000;

/// How many steps of a run without faults are shown if a finding's path is empty.
const FIRST_STEPS: usize = 24;

/// Runs the part `mix`. It is bounded by work and not by time, so every machine gets the same result.
pub fn mix(is_long: bool, data_dir: &Path, report: &mut Report) -> anyhow::Result<Part> {
    let (scopes, states_max, replayed) = match is_long {
        true => (2_400, usize::MAX, 64),
        false => (24, SHORT_RUN_STATES_MAX, 6),
    };
    let plan = Plan {
        seed: 0,
        time: Duration::MAX,
        scopes,
        states_max,
        shard: Shard::first(1),
        threads: threads(),
        mutant: None,
        own: &katakv_model_search::own::NONE,
    };
    let mut progress = Progress::new();
    let mut mixed = plan.run(&mut |line| progress.show(|| line))?;
    progress.clear();
    let paths = mixed
        .findings
        .iter()
        .map(path)
        .collect::<anyhow::Result<Vec<_>>>()?;
    let text = show::text_with(&mixed, &paths);
    report.texts.push(("Features together".to_owned(), text.clone()));
    mixed.samples.truncate(replayed);
    let replayed = match harness::replay(&mixed.samples, data_dir, 1, |_| {}) {
        Ok(coverage) => coverage.traces,
        Err(divergence) => return report_divergence(None, &mixed.samples, &divergence, data_dir, &text),
    };
    let is_whole =
        mixed.missing_triples().is_empty() && mixed.pairs.iter().all(|pair| pair.verdict == Verdict::Holds);
    Ok(Part {
        text,
        summary: summary(&mixed, replayed),
        brief: summary_line(&mixed),
        holds: mixed.verdict() != Verdict::Fails && replayed > 0 && (is_whole || !is_long),
        json: show::json_with(&mixed, &paths),
    })
}

/// The path of a finding, and what is wrong at its end.
fn path(finding: &Finding) -> anyhow::Result<show::Path> {
    let mut remarks = Vec::new();
    if finding.property == recoverability::NAME {
        remarks.push("From here the replicas never all apply one leader's log, although every message arrives and timers fire.".to_owned());
    }
    if finding.trace.steps.is_empty() {
        remarks.push("The path is empty, because the bounds of this scope are enough. From empty disks, a run without faults begins:".to_owned());
        remarks.extend(first_steps(&finding.trace.cluster()?));
    }
    let claimed = finding.claimed();
    let text = claimed.printed(&[], &Vec::from_iter(remarks.iter().map(String::as_str)))?;
    Ok((claimed, text))
}

/// The first election, and the deliveries and syncs that follow from it.
fn first_steps(cluster: &Cluster) -> Vec<String> {
    let mut state = cluster.empty();
    let election = Action::Timeout {
        node: MEMBERS[0],
        timer: Timer::Election,
    };
    let mut next = cluster.perform(&state, &election).map(|it| (election, it.state));
    let mut lines = Vec::new();
    while let Some((action, after)) = next
        && lines.len() < FIRST_STEPS
    {
        let step = Description::of(cluster, &state, &action);
        lines.push(format!(
            "  {}. {}",
            step.event,
            step.in_full().unwrap_or_default()
        ));
        state = after;
        next = cluster.next_drain_step(&state);
    }
    lines
}

/// What has failed, and where.
fn failure(mixed: &Mixed) -> Option<String> {
    if let Some(Finding { property, trace }) = mixed.findings.first() {
        return Some(format!(
            "“{property}” is violated. To search its scope again: `katakv-model check '{}'`",
            trace.scope
        ));
    }
    let pair = mixed.pairs.iter().find(|pair| pair.verdict == Verdict::Fails)?;
    Some(format!(
        "no path has {} in `{}`",
        pair.features.names().join(" and "),
        pair.scope
    ))
}

fn exhausted_pairs(mixed: &Mixed) -> usize {
    mixed
        .pairs
        .iter()
        .filter(|pair| pair.verdict == Verdict::Holds)
        .count()
}

fn summary_line(mixed: &Mixed) -> String {
    format!(
        "features combined: {} of {} pairs exhausted, and random paths",
        exhausted_pairs(mixed),
        Features::combinations(2).len()
    )
}

fn summary(mixed: &Mixed, replayed: usize) -> String {
    let found = failure(mixed).map_or("No violation.".to_owned(), |why| {
        format!("A combination FAILS: {why}.")
    });
    let [pairs, triples] = [2, 3].map(|count| Features::combinations(count).len());
    format!(
        "{found} {} of {pairs} pairs were searched completely, and {} of {triples} triples occurred on a \
         path. Real nodes followed {replayed} of those paths.",
        exhausted_pairs(mixed),
        triples - mixed.missing_triples().len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_trace::Trace;

    #[test]
    fn a_finding_without_steps_names_its_property_and_scope_and_shows_a_run() {
        let trace = Trace::new("base with append_bytes_max=1", None, Vec::new());
        let mut mixed = Mixed::default();
        mixed.findings.push(Finding {
            property: recoverability::NAME,
            trace: trace.clone(),
        });
        let summary = summary(&mixed, 0);
        assert!(
            summary.contains("“recoverability” is violated") && summary.contains(&trace.scope),
            "{summary}"
        );
        let (_, text) = path(&mixed.findings[0]).unwrap();
        assert!(
            text.contains("never all apply") && text.contains("n0 → n1: Append e1"),
            "{text}"
        );
        assert_eq!(Trace::from_text(&text).unwrap(), trace);
    }
}

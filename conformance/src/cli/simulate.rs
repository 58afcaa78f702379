//! `simulate`: whole clusters, each from one seed.

use super::args::SeedSelection;
use super::part::{Part, number};
use super::run_picture::picture;
use super::visited_edges::VisitedEdges;
use anyhow::Context;
use katakv_model_actors::Scope;
use katakv_model_process::text::grouped;
use katakv_platform::Mechanism;
use katakv_simulation::plan::{LeftOut, Seed};
use katakv_simulation::run::{Run, run_twice};
use katakv_simulation::search::{Findings, mixed, search, search_with};
use katakv_simulation::shrink::{broken_guarantee, shrink};
use katakv_simulation::story::story;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::ops::RangeInclusive;
use std::time::Instant;
use tabular::{Table, row};

/// The main job fails unless the clients average more than this many operations per cluster.
const OPERATIONS_MIN: usize = 125;

pub fn simulate(selection: &SeedSelection) -> anyhow::Result<Part> {
    let left_out: LeftOut = selection.without.iter().copied().collect();
    let Some(seed) = &selection.seed else {
        let mode = match (selection.lasting, selection.years) {
            (true, _) => Seed::lasting,
            (_, true) => Seed::operations,
            _ if selection.bootstraps => Seed::bootstrap,
            _ if selection.web => Seed::web,
            _ => mixed,
        };
        let findings = search_with(selection.first, selection.seeds, selection.shard, &left_out, mode)?;
        return report(findings, &left_out, Some(&selection.scopes));
    };
    let started = Instant::now();
    let run = run_twice(seed, &left_out)?;
    if let Some(file) = &selection.picture {
        fs::write(file, picture(&run)).with_context(|| format!("cannot write {}", file.display()))?;
    }
    let holds = run.violations.is_empty();
    Ok(Part {
        text: story(&run, &left_out),
        summary: format!("seed {seed}"),
        holds,
        json: json!({
            "seed": seed.to_string(),
            "checksum": format!("{:08x}", run.checksum),
            "simulated_seconds": run.time.as_secs_f64(),
            "seconds": started.elapsed().as_secs_f64(),
            "operations": run.operations,
            "skipped": run.skipped,
            "violations": run.violations,
        }),
        ..Part::default()
    })
}

/// Runs the `seeds`, with all faults.
pub fn simulate_seeds(seeds: RangeInclusive<u64>, compared: Option<&[Scope]>) -> anyhow::Result<Part> {
    let left_out = LeftOut::new();
    let findings = search(*seeds.start(), seeds.count() as u64, None, &left_out)?;
    let has_load = findings.operations > OPERATIONS_MIN * findings.runs;
    let mut part = report(findings, &left_out, compared)?;
    if !has_load {
        part.holds = false;
        part.summary += " The clients have done TOO LITTLE.";
    }
    Ok(part)
}

fn report(findings: Findings, left_out: &LeftOut, compared: Option<&[Scope]>) -> anyhow::Result<Part> {
    let simulated = findings.simulated.as_secs_f64();
    let took = findings.took.as_secs_f64();
    let mut summary = format!(
        "{} of {} clusters kept every guarantee, in {} operations of clients.",
        number(findings.runs - findings.failed.len()),
        number(findings.runs),
        number(findings.operations)
    );
    let mut headline = format!(
        "{} seeds, {:.1} simulated hours in {took:.0} s; {} failed; {} steps refined, {} unchecked",
        grouped(findings.runs),
        simulated / 3600.0,
        findings.failed.len(),
        grouped(findings.refined as usize),
        grouped(findings.unchecked as usize)
    );
    let mut brief = format!(
        "{} simulated clusters with random faults, {} client operations",
        number(findings.runs),
        number(findings.operations)
    );
    let mut warn = |warning: &str| {
        summary += &format!(" {warning}.");
        headline += &format!("; {warning}");
        brief += &format!("; {warning}");
    };
    // Each run begins with an election among the bootstrap members, whose steps refine the proved protocol.
    let has_checked = findings.refined > 0 && findings.operations > 0;
    if !has_checked {
        warn("NOTHING CHECKED: no step was compared with the proof, or no client has done anything");
    }
    if findings.skipped > 0 {
        let skipped = number(findings.skipped);
        warn(&format!("{skipped} recorded events could not be checked"));
    }
    let mut text = format!(
        "{headline}\n{} operations of clients; {} seeds continue one that reached something new; in {} the faults stay; {} are operations runs\n\n",
        grouped(findings.operations),
        findings.continued,
        findings.lasting,
        findings.operations_runs
    );
    let mut faults =
        Table::new("{:<}  {:>}  {:>}").with_row(row!("faults", "times", "in runs with something new"));
    for (kind, [times, new]) in &findings.faults {
        faults.add_row(row!(kind, times, new));
    }
    let mut mechanisms = Table::new("{:<}  {:>}").with_row(row!("what the servers did", "in runs"));
    for mechanism in Mechanism::ALL {
        let runs = findings.reached.get(mechanism);
        mechanisms.add_row(row!(
            mechanism.name(),
            runs.map_or("NEVER".to_owned(), usize::to_string)
        ));
    }
    let _ = write!(text, "{faults}\n{mechanisms}");
    let never = Mechanism::ALL
        .iter()
        .filter(|one| !findings.reached.contains_key(one));
    let never: Vec<&str> = never.map(|mechanism| mechanism.name()).collect();
    if !never.is_empty() {
        summary += &format!(
            " They never reached {} of the {} rare situations that are counted; more clusters reach more.",
            never.len(),
            Mechanism::ALL.len()
        );
    }
    let mut json = json!({});
    if let Some(scopes) = compared {
        let visited = VisitedEdges::new(&findings.transitions, scopes);
        text += "\n";
        text += &visited.text;
        json = visited.json;
    }
    let holds = findings.failed.is_empty() && has_checked;
    let failed: Vec<_> = findings.failed.iter().map(as_json).collect();
    // Shrink only one failure for each broken guarantee, since most of the others have the same cause.
    let mut told = BTreeSet::new();
    for run in findings.failed {
        if told.insert(broken_guarantee(&run).to_owned()) {
            let (smallest, left_out) = shrink(run, left_out)?;
            text += "\n";
            text += &story(&smallest, &left_out);
        } else {
            let _ = writeln!(
                text,
                "\nSeed {} fails, too: {}\n  {}",
                run.plan.seed,
                broken_guarantee(&run),
                run.plan.seed.command(left_out)
            );
        }
    }
    let times = findings
        .faults
        .iter()
        .map(|(kind, [times, _])| (kind.name(), times));
    for (key, value) in [
        ("runs", json!(findings.runs)),
        ("lasting", json!(findings.lasting)),
        ("years", json!(findings.operations_runs)),
        ("never_reached", json!(never)),
        ("continued", json!(findings.continued)),
        ("simulated_seconds", json!(simulated)),
        ("seconds", json!(took)),
        ("operations", json!(findings.operations)),
        ("skipped", json!(findings.skipped)),
        ("refined", json!(findings.refined)),
        ("unchecked", json!(findings.unchecked)),
        ("faults", json!(times.collect::<BTreeMap<_, _>>())),
        ("failed", json!(failed)),
    ] {
        json[key] = value;
    }
    Ok(Part {
        text,
        summary,
        brief,
        holds,
        json,
    })
}

fn as_json(run: &Run) -> serde_json::Value {
    json!({"seed": run.plan.seed.to_string(), "broken": run.violations})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_that_could_not_be_checked_are_reported() {
        let findings = Findings {
            runs: 1,
            skipped: 7,
            ..Findings::default()
        };
        let part = report(findings, &LeftOut::new(), None).unwrap();
        let expected = "7 recorded events could not be checked";
        assert!(part.summary.contains(expected), "{}", part.summary);
        assert!(part.text.contains(expected), "{}", part.text);
        assert_eq!(part.json["skipped"], 7);
    }

    #[test]
    fn a_search_that_has_checked_nothing_fails() {
        for (refined, operations, holds) in [(0, 9, false), (9, 0, false), (1, 1, true)] {
            let findings = Findings {
                runs: 1,
                refined,
                operations,
                ..Findings::default()
            };
            let part = report(findings, &LeftOut::new(), None).unwrap();
            assert_eq!(
                (part.holds, part.summary.contains("NOTHING CHECKED")),
                (holds, !holds)
            );
        }
    }

    #[test]
    fn a_broken_guarantee_fails_the_check() {
        let findings = Findings {
            runs: 2,
            refined: 1,
            operations: 1,
            failed: vec![Run::with_violations(&["broken: linearizable"])],
            ..Findings::default()
        };
        let part = report(findings, &LeftOut::new(), None).unwrap();
        assert!(!part.holds);
        assert!(part.text.contains("Seed 1 fails."), "{}", part.text);
    }
}

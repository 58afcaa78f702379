//! The second half of `replay`: some traces again, with the server's own steps between the model's.

use super::args::{REPLAYED_SCOPES, TraceSelection};
use super::model::threads;
use super::part::{Part, counted, next_steps, number};
use crate::machine::{self, ensure_no_trouble};
use katakv_model_actors::scopes::Guarantee;
use katakv_model_process::terminal::{ParallelProgress, note};
use katakv_model_trace::Trace;
use katakv_replay::harness::Divergence;
use katakv_replay::interleaved;
use katakv_replay::interleaved::{Schedule, WALKS, walk};
use katakv_replay::traces::sample;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

/// For every this many traces of the plain replay, one is replayed with server steps, and one long walk is
/// added.
const TRACES_PER_SAMPLE: usize = 500;

/// Chooses what to replay with server steps, given the `traces` of the plain replay and the schedules of their file.
pub fn schedules(
    selection: &TraceSelection,
    traces: &[Trace],
    mut saved: Vec<Schedule>,
) -> anyhow::Result<Vec<Schedule>> {
    saved.retain(|schedule| traces.contains(&schedule.trace));
    if selection.binary.is_some() {
        anyhow::ensure!(
            saved.is_empty(),
            "a trace with server steps cannot be replayed with --binary"
        );
        return Ok(saved);
    }
    let count = traces.len().div_ceil(TRACES_PER_SAMPLE);
    let correct = Vec::from_iter(traces.iter().filter(|trace| trace.mutant.is_none()));
    let mut chosen = Vec::from_iter(sample(correct, count).map(|(_, trace)| trace.clone()));
    chosen.extend(walk_numbers(selection, count).map(walk));
    saved
        .into_iter()
        .map(Ok)
        .chain(chosen.into_iter().map(Schedule::of))
        .collect()
}

/// The numbers of at least `count` long walks. The walks have their own bounds, so a replay of particular scopes,
/// bounds or traces gets none. With `--guarantee`, the scopes are still the default ones.
fn walk_numbers(selection: &TraceSelection, count: usize) -> impl Iterator<Item = u64> {
    let names_guarantee = selection
        .scopes
        .iter()
        .any(|name| Guarantee::in_place_of_scope(name).is_some());
    let is_narrowed = selection.traces.is_some() || selection.trace.is_some() || !selection.with.is_empty();
    let has_walks = (names_guarantee || selection.scopes == REPLAYED_SCOPES) && !is_narrowed;
    let first = selection.shard.map_or(0, |shard| shard.first_walk(0));
    (first..).take(if has_walks { count.max(WALKS as usize) } else { 0 })
}

/// Replays `schedules` on at most `clusters` threads, and adds the result to `part`. A divergence is saved in `file`.
pub fn replay(
    schedules: &[Schedule],
    data_dir: &Path,
    clusters: usize,
    file: &Path,
    part: &mut Part,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let reached = match replay_all(schedules, data_dir, clusters.min(threads())) {
        Ok(reached) => reached,
        Err(divergence) => {
            ensure_no_trouble(&divergence, data_dir)?;
            let found = format!("with server steps, model and real nodes diverge: {divergence}");
            note(format_args!("{found}\nShrinking the trace."));
            part.holds = false;
            part.summary = format!(
                "DIVERGED with server steps at step {}, {}",
                divergence.step, divergence.action
            );
            part.json["diverged"] = json!(found);
            part.json["step"] = json!(divergence.step);
            part.json["file"] = json!(file);
            let shortest =
                interleaved::shrink(&schedules[divergence.trace], divergence, &data_dir.join("shrink"));
            part.text = format!(
                "{found}\n\nThe shrunk trace, in {}. A + marks a server step.\n{}",
                file.display(),
                shortest.text()
            );
            part.text += &next_steps(file, "", shortest.save_with_page(file)?.as_deref());
            return Ok(());
        }
    };
    let steps = schedules.iter().map(|schedule| schedule.server_steps.len()).sum();
    let seconds = started.elapsed().as_secs_f64();
    let syncs = machine::check_syncs();
    part.holds &= syncs.is_ok();
    let summary = format!(
        "No difference on {} with {} server steps in between: flushes, checkpoints, power failures.\n{}",
        counted(schedules.len(), "path"),
        number(steps),
        syncs.map_or_else(|wrong| wrong, str::to_owned)
    );
    part.text += &format!("{summary}\n");
    part.summary += &format!("\n{summary}");
    part.json["server_steps"] =
        json!({"traces": schedules.len(), "steps": steps, "reached": reached, "seconds": seconds});
    Ok(())
}

/// Returns how many schedules have reached each mechanism, or the divergence of the first schedule that has one.
fn replay_all(
    schedules: &[Schedule],
    data_dir: &Path,
    workers: usize,
) -> Result<BTreeMap<&'static str, usize>, Box<Divergence>> {
    let progress = ParallelProgress::new(schedules.len(), "traces with server steps");
    let next = AtomicUsize::new(0);
    let work = &|worker| {
        let dir = data_dir.join(format!("server-steps-{worker}"));
        let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        Vec::from_iter(numbers.map_while(|number| {
            let result = interleaved::replay(number, schedules.get(number)?, &dir);
            progress.show(number);
            Some((
                number,
                result.inspect_err(|_| next.store(schedules.len(), Ordering::Relaxed)),
            ))
        }))
    };
    let results: BTreeMap<_, _> = thread::scope(|threads| {
        let started = Vec::from_iter((0..workers).map(|worker| threads.spawn(move || work(worker))));
        started
            .into_iter()
            .flat_map(|thread| thread.join().expect("a replay does not panic"))
            .collect()
    });
    progress.clear();
    let mut reached = BTreeMap::new();
    for result in results.into_values() {
        for mechanism in result? {
            *reached.entry(mechanism.name()).or_default() += 1;
        }
    }
    Ok(reached)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, FromArgMatches};

    #[test]
    fn the_walks_belong_to_the_default_scopes_and_to_each_guarantee() {
        let count = |line: &str| {
            let command = TraceSelection::augment_args(clap::Command::new("replay"));
            let selection =
                TraceSelection::from_arg_matches(&command.get_matches_from(line.split(' '))).unwrap();
            walk_numbers(&selection, 1).count() as u64
        };
        for line in [
            "replay",
            "replay --guarantee=failover",
            "replay replication",
            "replay failover",
            "replay --shard=2/9",
        ] {
            assert_eq!(count(line), WALKS, "{line}");
        }
        for line in [
            "replay tiny",
            "replay --trace=1",
            "replay --traces=file",
            "replay --with=writes=1",
        ] {
            assert_eq!(count(line), 0, "{line}");
        }
    }

    #[test]
    fn a_divergence_fails_the_part_and_its_file_is_replayed_with_its_server_steps() {
        let dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
        let file = dir.path().join("divergence.json");
        let run = |schedules: &[Schedule]| {
            let mut part = Part {
                holds: true,
                json: json!({}),
                ..Part::default()
            };
            replay(schedules, dir.path(), 2, &file, &mut part).unwrap();
            part
        };
        let correct = Schedule::of(walk(0)).unwrap();
        let part = run(&[correct.clone(), correct.clone()]);
        assert!(part.holds && part.summary.contains("on 2 paths"), "{}", part.text);
        assert_eq!(
            part.json["server_steps"]["reached"]["the log begins a segment"],
            2
        );

        let broken = Schedule {
            segment_bytes: 1,
            ..correct.clone()
        };
        let part = run(&[correct, broken]);
        assert!(
            !part.holds && part.text.contains("diverge: trace 1, step 0"),
            "{}",
            part.text
        );
        let selection = TraceSelection {
            traces: Some(file.clone()),
            ..TraceSelection::default()
        };
        let (_, saved) = katakv_replay::saved::read(&file).unwrap();
        let again = schedules(&selection, &Trace::read(&file).unwrap(), saved.schedules).unwrap();
        assert_eq!((again.len(), again[0].segment_bytes), (2, 1));
    }
}

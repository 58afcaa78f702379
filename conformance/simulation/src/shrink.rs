//! Shrinks a failing run, by leaving out the faults and clients without which it still fails.

use super::plan::{LeftOut, Part};
use super::run::{Run, run};
use katakv_model_process::terminal::{ParallelProgress, note};

/// The most runs that are tried for one failure. A bound on the time would make the result depend on the machine.
const RUNS_MAX: usize = 60;

/// Returns the smallest run that was found, and what is left out of it.
///
/// # Errors
/// As [`run`].
pub fn shrink(failed: Run, left_out: &LeftOut) -> anyhow::Result<(Run, LeftOut)> {
    let seed = failed.plan.seed.clone();
    note(format_args!(
        "Shrinking seed {seed}, with at most {RUNS_MAX} runs."
    ));
    shrink_with(failed, left_out, |smaller| run(&seed, smaller))
}

fn shrink_with(
    failed: Run,
    left_out: &LeftOut,
    mut run: impl FnMut(&LeftOut) -> anyhow::Result<Run>,
) -> anyhow::Result<(Run, LeftOut)> {
    let progress = ParallelProgress::new(RUNS_MAX, "runs");
    let mut budget = 1..=RUNS_MAX;
    let broken = broken_guarantee(&failed).to_owned();
    let mut smallest = failed;
    let mut left_out = left_out.clone();
    let mut has_changed = true;
    while std::mem::take(&mut has_changed) {
        let clients = smallest.plan.clients.iter().copied().map(Part::Client);
        let faults = smallest.plan.faults.iter().map(|fault| Part::Fault(fault.number));
        let phases = smallest.plan.told.iter().map(|(_, phase, _)| Part::Fault(*phase));
        let parts = &LeftOut::from_iter(faults.chain(phases).chain(clients)) - &left_out;
        for (part, runs) in parts.into_iter().zip(&mut budget) {
            let mut smaller = left_out.clone();
            smaller.insert(part);
            let run = run(&smaller)?;
            progress.show(runs);
            if !run.violations.is_empty() && broken_guarantee(&run) == broken {
                (smallest, left_out, has_changed) = (run, smaller, true);
            }
        }
    }
    progress.clear();
    Ok((smallest, left_out))
}

/// The guarantee that a failed run breaks.
pub fn broken_guarantee(failed: &Run) -> &str {
    let first = failed
        .violations
        .first()
        .and_then(|violation| violation.lines().next());
    first.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrinking_keeps_the_failure_and_ends_after_a_bounded_number_of_runs() {
        let mut failed = Run::with_violations(&["broken"]);
        failed.plan.clients = (0..100).collect();
        failed.plan.faults.clear();
        let mut runs = 0;
        let (_, left_out) = shrink_with(failed, &LeftOut::new(), |smaller| {
            runs += 1;
            let is_needed = smaller.contains(&Part::Client(3));
            Ok(Run::with_violations(&[if is_needed {
                "other"
            } else {
                "broken"
            }]))
        })
        .unwrap();
        assert_eq!((runs, left_out.len()), (RUNS_MAX, RUNS_MAX - 1));
    }
}

//! Leaves out of a failing run the faults and clients without which it still fails.

use super::plan::{LeftOut, Part};
use super::run::{Run, run};

/// Returns the smallest run that was found, and what is left out of it.
///
/// # Errors
/// As [`run`].
pub fn shrink(failed: Run, left_out: &LeftOut) -> anyhow::Result<(Run, LeftOut)> {
    let seed = failed.plan.seed.clone();
    let broken = promise(&failed).to_owned();
    let (mut smallest, mut left_out) = (failed, left_out.clone());
    let mut has_changed = true;
    while std::mem::take(&mut has_changed) {
        let clients = smallest.plan.clients.iter().copied().map(Part::Client);
        let faults = smallest.plan.faults.iter().map(|fault| Part::Fault(fault.number));
        let chapters = smallest
            .plan
            .told
            .iter()
            .map(|(_, chapter, _)| Part::Fault(*chapter));
        for part in &LeftOut::from_iter(faults.chain(chapters).chain(clients)) - &left_out {
            let mut smaller = left_out.clone();
            smaller.insert(part);
            let run = run(&seed, &smaller)?;
            if !run.violations.is_empty() && promise(&run) == broken {
                (smallest, left_out, has_changed) = (run, smaller, true);
            }
        }
    }
    Ok((smallest, left_out))
}

/// The promise that a failed run breaks.
pub fn promise(failed: &Run) -> &str {
    let first = failed
        .violations
        .first()
        .and_then(|violation| violation.lines().next());
    first.unwrap_or_default()
}

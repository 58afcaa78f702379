//! Removes server steps and model steps from a schedule for as long as it still diverges.

use super::{Schedule, replay};
use crate::harness::Divergence;
use crate::real::Mismatch;
use crate::shrink::{ShrunkTrace, without_impossible_steps};
use katakv_model_process::terminal::ParallelProgress;
use katakv_model_search::shrink::fewer_steps;
use std::path::{Path, PathBuf};

const REPLAYS_MAX: usize = 400;

pub struct Shrunk {
    pub schedule: Schedule,
    pub divergence: Box<Divergence>,
}

/// Shrinks a `schedule` that has led to `divergence`.
pub fn shrink(schedule: &Schedule, divergence: Box<Divergence>, data_dir: &Path) -> Shrunk {
    let progress = ParallelProgress::new(REPLAYS_MAX, "replays to shrink the trace");
    let mut budget = 1..=REPLAYS_MAX;
    let mut shortest = Shrunk {
        schedule: schedule.clone(),
        divergence,
    };
    shortest.truncate();
    let mut attempt = |shortest: &mut Shrunk, schedule: Schedule| {
        progress.show(budget.next()?);
        let divergence = replay(0, &schedule, data_dir).err();
        let divergence = divergence.filter(|found| !matches!(found.mismatch, Mismatch::NotEnabled))?;
        *shortest = Shrunk { schedule, divergence };
        shortest.truncate();
        Some(())
    };
    // Server steps go first, because they make a replay slow. Fewer model steps may then need fewer of them.
    for _ in 0..2 {
        fewer_steps(shortest.schedule.server_steps.clone(), |server_steps| {
            let schedule = Schedule {
                server_steps,
                ..shortest.schedule.clone()
            };
            attempt(&mut shortest, schedule)?;
            Some(shortest.schedule.server_steps.clone())
        });
        let positions = |shortest: &Shrunk| Vec::from_iter(0..shortest.schedule.trace.steps.len());
        fewer_steps(positions(&shortest), |kept| {
            let schedule = with_model_steps(&shortest.schedule, kept)?;
            attempt(&mut shortest, schedule)?;
            Some(positions(&shortest))
        });
    }
    progress.clear();
    shortest
}

/// Returns `whole` with only the model steps at the positions `kept`, as far as they are still possible.
fn with_model_steps(whole: &Schedule, mut kept: Vec<usize>) -> Option<Schedule> {
    let mut schedule = whole.clone();
    schedule.trace.steps = kept.iter().map(|at| whole.trace.steps[*at].clone()).collect();
    schedule.trace = without_impossible_steps(&schedule.trace)?;
    let mut remaining = schedule.trace.steps.iter().peekable();
    kept.retain(|at| remaining.next_if_eq(&&whole.trace.steps[*at]).is_some());
    for inserted in &mut schedule.server_steps {
        inserted.after = kept.partition_point(|at| *at < inserted.after);
    }
    Some(schedule)
}

impl Shrunk {
    /// Drops the steps after the divergence.
    fn truncate(&mut self) {
        let end = self.divergence.step;
        self.schedule.trace.steps.truncate(end);
        self.schedule
            .server_steps
            .retain(|inserted| inserted.after <= end);
    }

    /// The numbered model steps with the server steps between them, and then the difference.
    pub fn text(&self) -> String {
        let trace = &self.schedule.trace;
        let steps = (1..)
            .zip(&trace.steps)
            .map(|(number, action)| format!("{number:>4}. {action}\n"));
        let mut text = String::new();
        for (taken, line) in std::iter::once(format!("scope: {}\n", trace.scope))
            .chain(steps)
            .enumerate()
        {
            text += &line;
            text.extend(
                self.schedule
                    .server_steps_after(taken)
                    .map(|it| format!("    + {} {}\n", it.node, it.step)),
            );
        }
        format!("{text}Here they diverge: {}\n", self.divergence.mismatch)
    }

    /// Writes the schedule to `file`. Returns the path of a page that draws its model steps.
    pub fn save_with_page(self, file: &Path) -> anyhow::Result<Option<PathBuf>> {
        let saved = serde_json::to_value(&self.schedule)?;
        let drawn = ShrunkTrace {
            trace: self.schedule.trace,
            divergence: Some(self.divergence),
        };
        drawn.save_as(saved, file)
    }
}

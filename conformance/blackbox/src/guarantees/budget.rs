//! The limits of one stage of a test: the search, the shrinking of a finding, or its replay.
//!
//! Every step is counted here, so no loop elsewhere can run on unbounded or in silence. Once the budget is
//! spent, a stage begins nothing new. What it has begun gets a grace period, and is then interrupted.

use super::violation::{Kind, Violation};
use katakv_model_process::terminal::Progress;
use katakv_model_process::text::grouped;
use std::time::{Duration, Instant};

const GRACE_STEPS: usize = 7000;
const GRACE_TIME: Duration = Duration::from_secs(10);

/// Shrinking and replaying each get the limits of the search, but at least these.
pub const INPUTS_MIN: usize = 10_000;
pub const TIME_MIN: Duration = Duration::from_secs(10);

pub struct Budget {
    /// Names the stage in the line of progress. Without a name, no line is shown.
    pub stage: Option<&'static str>,
    pub steps: usize,
    /// How many inputs the processes have received. A cached step needs none, and restoring an earlier state
    /// needs many.
    pub inputs: usize,
    /// The time spent on answers that never came.
    pub hung: Duration,
    /// Whether the end of the grace period interrupts the stage.
    pub interrupts: bool,
    pub progress: Progress,
    steps_max: usize,
    time: Duration,
    started: Instant,
}

impl Budget {
    pub fn new(stage: Option<&'static str>, steps_max: usize, time: Duration) -> Budget {
        Budget {
            stage,
            steps: 0,
            inputs: 0,
            hung: Duration::ZERO,
            interrupts: true,
            progress: Progress::new(),
            steps_max,
            time,
            started: Instant::now(),
        }
    }

    pub fn is_spent(&self) -> bool {
        self.steps >= self.steps_max || self.started.elapsed() >= self.time
    }

    /// Counts a step, or refuses it if the grace period has ended.
    pub fn step(&mut self) -> Result<(), Violation> {
        let is_late = self.started.elapsed() > self.time.saturating_add(GRACE_TIME);
        if self.interrupts && (is_late || self.steps >= self.steps_max.saturating_add(GRACE_STEPS)) {
            return Err(Violation::new(Kind::Interrupted, String::new()));
        }
        self.steps += 1;
        if let Some(stage) = self.stage {
            self.progress
                .show(|| format!("{stage}: {} steps so far", grouped(self.steps)));
        }
        Ok(())
    }
}

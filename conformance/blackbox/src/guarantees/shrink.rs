//! Shrinks a path to a shorter and simpler one that ends in a violation of the same kind.

use super::action::Action;
use super::budget::{Budget, INPUTS_MIN, TIME_MIN};
use super::nodes::Nodes;
use super::offers::Offers;
use super::path::Path;
use super::plan::Plan;
use super::violation::Kind;
use katakv_model_process::terminal::note;
use katakv_model_search::shrink::fewer_steps;
use std::collections::BTreeSet;
use std::time::Duration;

/// The most steps of all attempts together.
const STEPS_MAX: usize = 150_000;

/// All hangs together may take this many times the timeout of one answer.
const TIMEOUTS_MAX: u32 = 3;

/// An attempt that costs a new process counts as this many further steps.
const RESTART_STEPS: usize = 200;

/// How many replays a nondeterministic node gets to reproduce the violation on the whole path, before
/// shrinking is given up.
const TRIES: usize = 8;

/// Once the node has hung, an answer that takes longer counts as a hang.
const HANG_TIMEOUT: Duration = Duration::from_millis(300);

/// The most consecutive steps that `leave_out_runs` removes at once. A round trip with its syncs has about
/// this many.
const REMOVED_STEPS_MAX: usize = 6;

struct Shrinker<'a> {
    nodes: &'a mut Nodes,
    offers: &'a Offers,
    kind: Kind,
    time_limit: f64,
    best: Path,
    inputs_max: usize,
}

/// Shrinks `path`, which leads to a violation of this `kind`. The attempts use this `time_limit`, so the
/// caller must replay the result with the full one.
pub fn shrink(
    nodes: &mut Nodes,
    plan: &Plan,
    offers: &Offers,
    path: &Path,
    kind: Kind,
    time_limit: f64,
) -> Path {
    nodes.budget.progress.clear();
    note(format_args!("Shrinking a path of {} steps.", path.steps.len()));
    nodes.budget = Budget::new(Some("shrinking"), STEPS_MAX, plan.time.max(TIME_MIN));
    let mut shrinker = Shrinker {
        nodes,
        offers,
        kind,
        time_limit,
        best: path.clone(),
        inputs_max: plan.steps.max(INPUTS_MIN),
    };
    // Give up if even the whole path does not reproduce the violation. A failed attempt with fewer steps
    // would then say nothing about whether those steps are needed.
    if !offers.deterministic && !(0..TRIES).any(|_| shrinker.attempt(path.steps.clone())) {
        shrinker.inputs_max = 0;
    }
    shrinker.end_all_faults();
    loop {
        let before = shrinker.best.steps.len();
        fewer_steps(shrinker.best.steps.clone(), |steps| {
            if shrinker.is_over() {
                // Leaves `fewer_steps` nothing to try.
                return Some(Vec::new());
            }
            shrinker.attempt(steps).then(|| shrinker.best.steps.clone())
        });
        shrinker.leave_out_runs();
        shrinker.simplify_steps();
        if shrinker.best.steps.len() == before {
            break;
        }
    }
    if shrinker.is_over() {
        shrinker.nodes.budget.progress.clear();
        note(
            "Shrinking has stopped early, so a shorter path may exist. A larger --steps or --seconds may help.",
        );
    }
    shrinker.renumber_writes();
    shrinker.nodes.hurry = None;
    shrinker.best
}

impl Shrinker<'_> {
    fn is_over(&self) -> bool {
        let budget = &self.nodes.budget;
        budget.is_spent()
            || budget.inputs >= self.inputs_max
            || budget.hung / TIMEOUTS_MAX >= self.nodes.program.timeout
    }

    /// Makes `steps` the best path if they lead to the violation, and returns whether they do.
    fn attempt(&mut self, steps: Vec<Action>) -> bool {
        !self.is_over() && self.replay(steps)
    }

    fn replay(&mut self, steps: Vec<Action>) -> bool {
        let mut shown = self.shows(&self.best.with_steps(steps));
        // A nondeterministic node must show the violation twice, so that one lucky execution does not replace
        // a path that reproduces it reliably.
        if !self.offers.deterministic {
            shown = shown.and_then(|path| self.shows(&path));
        }
        let Some(path) = shown else { return false };
        self.best = path;
        true
    }

    /// Replays `path`. If that ends in the same kind of violation again, returns the steps that were taken.
    fn shows(&mut self, path: &Path) -> Option<Path> {
        self.nodes.clear_cache_if_full();
        let has_hung = self.kind == Kind::Hangs || !self.nodes.budget.hung.is_zero();
        self.nodes.hurry = Some(if has_hung { HANG_TIMEOUT } else { Duration::MAX });
        let replayed = path.replay(self.nodes, self.offers, self.time_limit);
        let kind = replayed.violation.map(|violation| violation.kind);
        self.charge(kind);
        (kind == Some(self.kind)).then_some(replayed.taken)
    }

    /// Counts the `ending` of an attempt against the budget.
    fn charge(&mut self, ending: Option<Kind>) {
        self.nodes.budget.steps += match ending {
            None | Some(Kind::Breaks(_)) => 0,
            // Use up the budget. The caller then shrinks again, and treats the node as nondeterministic.
            Some(Kind::NotDeterministic) => STEPS_MAX,
            Some(_) => RESTART_STEPS,
        };
    }

    /// Tries the path without its lasting fault, which a lack of progress may not need.
    fn end_all_faults(&mut self) {
        let lasting = self.best.lasting.take();
        if lasting.is_some() && !self.attempt(self.best.steps.clone()) {
            self.best.lasting = lasting;
        }
    }

    /// Tries to remove short runs of steps at every offset. `fewer_steps` tries only offsets that are
    /// multiples of the run's length.
    fn leave_out_runs(&mut self) {
        for length in (2..=REMOVED_STEPS_MAX).rev() {
            let mut first = 0;
            while first + length <= self.best.steps.len() && !self.is_over() {
                let mut steps = self.best.steps.clone();
                steps.drain(first..first + length);
                if !self.attempt(steps) {
                    first += 1;
                }
            }
        }
    }

    fn simplify_steps(&mut self) {
        let mut place = 0;
        while place < self.best.steps.len() && !self.is_over() {
            let mut plainer = simpler_steps(&self.best.steps, place).into_iter();
            let is_simplified = plainer.any(|step| {
                let mut steps = self.best.steps.clone();
                steps[place] = step;
                self.attempt(steps)
            });
            if !is_simplified {
                place += 1;
            }
        }
    }

    /// Renumbers the writes, so that their values are v1, v2 and so on.
    fn renumber_writes(&mut self) {
        let mut steps = self.best.steps.clone();
        let writes = steps.iter_mut().flat_map(|step| match step {
            Action::Put { writes, .. } => writes.as_mut_slice(),
            _ => &mut [],
        });
        for (write, id) in writes.zip(1..) {
            write.id = id;
        }
        self.replay(steps);
    }
}

/// Simpler replacements for the step at `place`: one write fewer, a read of one key instead of all, or a
/// crash that keeps no unsynced record.
fn simpler_steps(steps: &[Action], place: usize) -> Vec<Action> {
    let node = steps[place].node();
    match &steps[place] {
        Action::Put { writes, .. } if writes.len() > 1 => Vec::from_iter((0..writes.len()).map(|left_out| {
            let mut writes = writes.clone();
            writes.remove(left_out);
            Action::Put { node, writes }
        })),
        Action::Read { key: None, .. } => {
            let writes = steps.iter().flat_map(|step| match step {
                Action::Put { writes, .. } => writes.as_slice(),
                _ => &[],
            });
            let keys = BTreeSet::from_iter(writes.map(|write| write.key.clone()));
            Vec::from_iter(keys.into_iter().map(|key| Action::Read { node, key: Some(key) }))
        }
        Action::Crash { keep: 1.., .. } => vec![Action::Crash { node, keep: 0 }],
        _ => Vec::new(),
    }
}

//! A shorter and plainer path to an alarm of the same kind.

use super::action::Action;
use super::alarm::Kind;
use super::nodes::Nodes;
use super::offers::Offers;
use super::path::Path;
use katakv_model_lib::process::terminal::Progress;
use katakv_model_search::shrink::fewer_steps;
use std::collections::BTreeSet;
use std::time::Duration;

/// The budget for shrinking, in steps over all attempts. Unlike a time limit, it gives the same result on
/// every machine.
const STEPS_MAX: usize = 150_000;

/// An attempt that costs a new process, or the wait for a hang, counts as this many further steps.
const RESTART_STEPS: usize = 200;
const HANG_STEPS: usize = 2000;

/// How many replays a nondeterministic node gets to reproduce the alarm on the whole path, before shrinking
/// is given up.
const TRIES: usize = 8;

/// While a hang is shrunk, an answer that takes longer counts as one.
const HANG: Duration = Duration::from_millis(300);

/// So many steps in a row are left out at most, at every place. A round trip with its syncs has about that
/// many.
const RUN_MAX: usize = 6;

struct Shrinker<'a> {
    nodes: &'a mut Nodes,
    offers: &'a Offers,
    kind: Kind,
    time_limit: f64,
    best: Path,
    steps: usize,
    progress: Progress,
}

/// `path` leads to an alarm of this `kind`. The attempts have this `time_limit`, so the result needs a
/// replay with all of it.
pub fn shrink(nodes: &mut Nodes, offers: &Offers, path: &Path, kind: Kind, time_limit: f64) -> Path {
    nodes.hurry = (kind == Kind::Hangs).then_some(HANG);
    let mut shrinker = Shrinker {
        nodes,
        offers,
        kind,
        time_limit,
        best: path.clone(),
        steps: 0,
        progress: Progress::new(),
    };
    // Give up if even the whole path does not reproduce the alarm. A failed attempt with fewer steps would
    // then say nothing about whether those steps are needed.
    if !offers.deterministic && !(0..TRIES).any(|_| shrinker.attempt(path.steps.clone())) {
        shrinker.steps += STEPS_MAX;
    }
    shrinker.end_all_faults();
    loop {
        let before = shrinker.best.steps.len();
        fewer_steps(shrinker.best.steps.clone(), |steps| {
            shrinker.attempt(steps).then(|| shrinker.best.steps.clone())
        });
        shrinker.leave_out_runs();
        shrinker.simplify_steps();
        if shrinker.best.steps.len() == before {
            break;
        }
    }
    shrinker.renumber_writes();
    shrinker.progress.clear();
    shrinker.nodes.hurry = None;
    shrinker.best
}

impl Shrinker<'_> {
    fn is_over(&self) -> bool {
        self.steps > STEPS_MAX
    }

    /// Keeps `steps` as the best ones, if they lead to the alarm.
    fn attempt(&mut self, steps: Vec<Action>) -> bool {
        !self.is_over() && self.replay(steps)
    }

    fn replay(&mut self, steps: Vec<Action>) -> bool {
        self.progress
            .show(|| format!("shrinking a finding of {} steps", self.best.steps.len()));
        let mut shown = self.shows(&self.best.with_steps(steps));
        // A nondeterministic node must raise the alarm twice, so that one lucky execution does not replace a
        // path that reproduces it reliably.
        if !self.offers.deterministic {
            shown = shown.and_then(|path| self.shows(&path));
        }
        let Some(path) = shown else { return false };
        self.best = path;
        true
    }

    /// Replays `path`. If that raises the same kind of alarm again, returns the steps that were taken.
    fn shows(&mut self, path: &Path) -> Option<Path> {
        self.nodes.tidy();
        let replayed = path.replay(self.nodes, self.offers, self.time_limit);
        let kind = replayed.alarm.map(|alarm| alarm.kind);
        self.charge(replayed.world.steps, kind);
        (kind == Some(self.kind)).then_some(replayed.taken)
    }

    /// Counts an attempt of this many `steps` against the budget.
    fn charge(&mut self, steps: usize, ending: Option<Kind>) {
        self.steps += steps;
        self.steps += match ending {
            None | Some(Kind::Breaks(_)) => 0,
            Some(Kind::Hangs) => HANG_STEPS,
            // Use up the budget. The caller then shrinks again, and treats the node as nondeterministic.
            Some(Kind::NotDeterministic) => STEPS_MAX,
            Some(_) => RESTART_STEPS,
        };
    }

    /// A lack of progress may not need the fault that lasts.
    fn end_all_faults(&mut self) {
        let lasting = self.best.lasting.take();
        if lasting.is_some() && !self.attempt(self.best.steps.clone()) {
            self.best.lasting = lasting;
        }
    }

    /// `fewer_steps` tries pieces only at multiples of their size.
    fn leave_out_runs(&mut self) {
        for length in (2..=RUN_MAX).rev() {
            let mut first = 0;
            while first + length <= self.best.steps.len() {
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
        while place < self.best.steps.len() {
            let mut plainer = plainer(&self.best.steps, place).into_iter();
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

    /// The values become v1, v2 and so on.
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

/// What could stand at `place` and says less: one write fewer, one key in place of all, a crash that keeps
/// nothing.
fn plainer(steps: &[Action], place: usize) -> Vec<Action> {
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

//! The search by random walks. Each round draws values for the limits, and most of its walks continue from
//! situations that have been rare in that round.

mod scenarios;
mod tries;

use super::action::Action;
use super::budget::Budget;
use super::finding::{REPLAYS, file_stem};
use super::nodes::Nodes;
use super::offers::{Offers, Setup};
use super::path::{Path, Replayed};
use super::plan::Plan;
use super::recovery::{Fault, SHORT_TIME_LIMIT, TIME_LIMIT, recover};
use super::schedule::{Cuts, Habits, Schedule, seems_to_lead};
use super::settings::Settings;
use super::story::describe_violation;
use super::verdict::Effort;
use super::violation::{Guarantee, Kind, Violation};
use super::world::World;
use crate::lines::Level;
use crate::printed::printable;
use crate::process::Program;
use katakv_model_process::terminal::note;
use katakv_model_process::text::grouped;
use katakv_model_search::mix::archive::{Archive, PathEnd};
use katakv_model_search::mix::rng::Rng;
use scenarios::Sequences;
use std::fs;
use std::sync::Arc;
use std::time::Instant;
use tries::BranchAttempts;

/// The steps of the shortest round. Many short rounds find bugs that need particular limits sooner, but deep
/// bugs need long rounds. So every second round gets twice as many steps, every fourth four times as many,
/// and so on, up to `ROUND_DOUBLINGS_MAX` times.
const ROUND_STEPS: usize = 1500;
const ROUND_DOUBLINGS_MAX: u32 = 4;

/// The lengths of walks.
const WALK_STEPS: [usize; 5] = [12, 24, 48, 48, 96];
const CALM_STEPS: usize = 120;

/// A random walk takes at most this many times its planned number of steps. It can exceed the plan because
/// idle timer ticks and repeated syncs are not counted.
const WALK_OVERRUN_FACTOR_MAX: usize = 3;

/// The possible values of a round's maximum path length. Most bugs need few entries and epochs, and steps are
/// cheap while logs are short.
const PATH_LENGTH_LIMITS: [usize; 8] = [60, 90, 90, 120, 120, 120, 200, 600];

/// One in this many walks ends with a recovery, which takes longer than most walks.
const RECOVERY_EVERY: usize = 6;

/// A search with `--keep-going` ends after this many findings.
const FINDINGS_MAX: usize = 10;

/// The end of a path.
#[derive(Clone)]
struct PathTip {
    world: World,
    habits: Habits,
    cuts: Cuts,
    /// The index of the path's last step in `Round::taken`.
    step: Option<usize>,
    /// The length of the path, without the steps that only [wait](Schedule::was_idle_step).
    depth: usize,
}

impl PathEnd for PathTip {
    fn cost(&self) -> (usize, usize) {
        (self.world.steps, 0)
    }
}

/// A path with the violation at its end.
pub type PathWithViolation = Box<(Path, Violation)>;

pub struct Search<'a> {
    plan: &'a Plan,
    pub nodes: Nodes,
    started: Instant,
    effort: Effort,
    failovers: BranchAttempts,
    splits: BranchAttempts,
    /// How many recoveries could have had a lasting fault.
    fault_turn: usize,
    /// How many steps the search has spent on the guided scenarios of [`Sequences`].
    sequence_steps: usize,
    /// Whether the run without faults has revealed a leader, by the `leads` field of an answer or by the
    /// timers.
    sees_leader: bool,
    /// The first path to each different violation.
    found: Vec<(Path, Violation)>,
}

impl<'a> Search<'a> {
    pub fn new(plan: &'a Plan, program: &Program) -> Search<'a> {
        Search {
            plan,
            nodes: Nodes::new(program),
            started: Instant::now(),
            failovers: BranchAttempts::default(),
            splits: BranchAttempts::default(),
            fault_turn: 0,
            sequence_steps: 0,
            sees_leader: false,
            found: Vec::new(),
            effort: Effort {
                seed: plan.seed,
                without: plan.without.clone(),
                ..Effort::default()
            },
        }
    }

    /// Returns the processes, the effort, and all that was found. `last` has ended the search.
    pub fn end(mut self, last: Option<PathWithViolation>) -> (Nodes, Effort, Vec<(Path, Violation)>) {
        self.nodes.budget.progress.clear();
        self.effort.steps = self.steps();
        self.effort.time = self.started.elapsed();
        self.effort.is_cut_short = last.is_some();
        self.found.extend(last.map(|raised| *raised));
        (self.nodes, self.effort, self.found)
    }

    pub fn run(&mut self, offers: &Offers) -> Result<(), PathWithViolation> {
        self.nodes.budget = Budget::new(Some("searching"), self.plan.steps, self.plan.time);
        let Err(raised) = self.run_rounds(offers) else {
            return Ok(());
        };
        let (path, violation) = &*raised;
        match violation.kind {
            Kind::Interrupted => return Ok(()),
            Kind::Undecided => {
                self.effort.undecided = Some((path.clone(), violation.why.clone()));
                return Ok(());
            }
            Kind::NotDeterministic | Kind::CannotStart => {}
            _ => self.announce_finding(path, violation, ""),
        }
        Err(raised)
    }

    fn run_rounds(&mut self, offers: &Offers) -> Result<(), PathWithViolation> {
        // First run twice without any fault. That gives the plainest error for a node that does not work at
        // all, or whose answers differ from process to process.
        let mut path = Path::new(&Setup::plain(offers, &self.plan.without), Vec::new());
        path.recovery = Some(offers.levels[0]);
        self.follow(&path, offers)?;
        self.nodes.replace_processes();
        let world = self.follow(&path, offers)?;
        let leaders = world.nodes().filter(|node| seems_to_lead(&world, *node));
        self.sees_leader = !world.checker.leaders.is_empty() || leaders.count() == 1;
        let first = self.plan.shard.first_walk(0);
        let mut settings = Settings::new(offers);
        let mut sequences = Sequences::new(offers, Rng::new([self.plan.seed, first]));
        for round in 1u64.. {
            if !self.goes_on() {
                break;
            }
            self.nodes.forget();
            let mut rng = Rng::new([self.plan.seed, first + round]);
            let steps = ROUND_STEPS << round.trailing_zeros().min(ROUND_DOUBLINGS_MAX);
            let setup = Setup {
                seed: rng.word() as u32,
                replicas: settings.next_size(steps),
                limits: settings.next(&mut rng, steps),
                ..Setup::plain(offers, &self.plan.without)
            };
            self.round(&Arc::new(setup), &mut rng, steps, &mut sequences)?;
        }
        Ok(())
    }

    pub fn replay(&mut self, mut path: Path, offers: &Offers) -> Result<(), PathWithViolation> {
        self.nodes.budget.stage = Some("replaying");
        path.without.extend(&self.plan.without);
        self.effort.without.clone_from(&path.without);
        path.lasting = path.lasting.filter(|fault| fault.is_tolerated(offers));
        let level = path.lasting.map_or(path.recovery, |_| Some(Level::Quorum));
        let level = level.filter(|level| offers.levels.contains(level));
        path.recovery = level.or(Some(offers.levels[0]));
        self.effort.saved_replays = path.replays;
        self.effort.replayed = Some((0, path.steps.len()));
        let times = if offers.deterministic { 1 } else { REPLAYS };
        for time in 0..times {
            if time > 0 {
                self.nodes.replace_processes();
            }
            self.follow(&path, offers)?;
            if !self.effort.skipped.is_empty() || self.effort.renamed.is_some() {
                let renamed = path.replay_renamed(&mut self.nodes, offers, TIME_LIMIT);
                if renamed.violation.is_some() {
                    self.count_replay(renamed)?;
                }
            }
        }
        Ok(())
    }

    fn follow(&mut self, path: &Path, offers: &Offers) -> Result<World, PathWithViolation> {
        let replayed = path.replay(&mut self.nodes, offers, TIME_LIMIT);
        self.count_replay(replayed)
    }

    /// Counts the effort of a replay, and returns its violation as an error.
    fn count_replay(&mut self, mut replayed: Replayed) -> Result<World, PathWithViolation> {
        self.effort.collect(&mut replayed.world);
        if let Some((count, _)) = &mut self.effort.replayed {
            *count = replayed.unchanged;
            self.effort.skipped = replayed.skipped;
            self.effort.renamed = replayed.renamed;
        }
        match replayed.violation {
            Some(violation) => Err(Box::new((replayed.taken, violation))),
            None => Ok(replayed.world),
        }
    }

    fn steps(&self) -> usize {
        self.nodes.budget.steps
    }

    fn goes_on(&self) -> bool {
        !self.nodes.budget.is_spent()
    }

    /// Decides whether the search continues after `outcome`. A differing answer from a node that is known to
    /// be nondeterministic is only counted. Another violation is recorded if the search can go on, and
    /// otherwise returned.
    fn continue_after(&mut self, outcome: Result<(), PathWithViolation>) -> Result<(), PathWithViolation> {
        let Err(raised) = outcome else { return Ok(()) };
        let (path, violation) = &*raised;
        if self.nodes.is_expected_divergence(violation) {
            self.effort.diverged += 1;
            return Ok(());
        }
        if self
            .found
            .iter()
            .any(|(_, known)| known.is_same_finding(violation))
        {
            return Ok(());
        }
        // Each further hang would cost the whole timeout, and the other kinds make all results doubtful.
        let is_harmless = matches!(violation.kind, Kind::Breaks(_) | Kind::Exits | Kind::Garbles);
        if !is_harmless || !self.plan.keeps_going || self.found.len() + 1 == FINDINGS_MAX {
            return Err(raised);
        }
        self.announce_finding(path, violation, ", and the search goes on");
        self.found.push(*raised);
        Ok(())
    }

    /// Names a finding and saves its path before it is shrunk, so that Ctrl-C or a time limit cannot erase it.
    fn announce_finding(&mut self, path: &Path, violation: &Violation, next: &str) {
        let summary = describe_violation(violation);
        if let Some(dir) = &self.plan.output {
            let file = dir.join(file_stem(self.found.len())).with_extension("json");
            // Ignore a failure here. The final report writes the file again, and reports any error.
            let _ = fs::create_dir_all(dir).and_then(|()| fs::write(file, path.to_text(&summary)));
        }
        self.nodes.budget.progress.clear();
        let steps = grouped(self.steps());
        let cause = violation
            .cause()
            .map(|line| format!(" Its stderr: {}", printable(line)));
        let cause = cause.unwrap_or_default();
        note(format_args!("Found after {steps} steps{next}: {summary}{cause}"));
    }

    /// Starts a new execution on empty disks.
    fn start(&mut self, setup: &Arc<Setup>) -> Result<PathTip, PathWithViolation> {
        let mut start = PathTip {
            world: World::new(Arc::clone(setup)),
            habits: Habits::default(),
            cuts: Cuts::default(),
            step: None,
            depth: 0,
        };
        if let Err(violation) = start.world.start(&mut self.nodes) {
            return Err(Box::new((Path::new(&start.world.setup, Vec::new()), violation)));
        }
        Ok(start)
    }

    fn round(
        &mut self,
        setup: &Arc<Setup>,
        rng: &mut Rng,
        steps: usize,
        sequences: &mut Sequences,
    ) -> Result<(), PathWithViolation> {
        self.effort.rounds += 1;
        self.play_opening_scenarios(setup)?;
        let start = self.start(setup)?;
        // Allow longer paths if the members change, to reach bugs that follow a change.
        let phases = if start.world.setup.changes_members() { 2 } else { 1 };
        let mut round = Round {
            depth: phases * start.world.scale_to_cluster(rng.one_of(&PATH_LENGTH_LIMITS)),
            archive: Archive::default(),
            taken: Vec::new(),
        };
        let resized = self.try_resize(&round, &start);
        self.continue_after(resized)?;
        while round.taken.len() < steps && self.goes_on() && !self.nodes.is_cache_full() {
            let mut end = match round.archive.draw(rng) {
                Some(end) => end.clone(),
                None => self.start(setup)?,
            };
            let mut walked = self.walk(&mut round, &mut end, rng);
            if walked.is_ok() && self.effort.walks.is_multiple_of(RECOVERY_EVERY) {
                walked = self.recover(&round, end, rng);
            }
            self.continue_after(walked)?;
            self.play_sequences(sequences, &setup.offers)?;
        }
        Ok(())
    }

    fn walk(&mut self, round: &mut Round, end: &mut PathTip, rng: &mut Rng) -> Result<(), PathWithViolation> {
        self.effort.walks += 1;
        let last = end.step.map(|step| round.taken[step].1.node());
        let mut schedule = Schedule::new(
            Rng::new([rng.word()]),
            last,
            end.cuts,
            &mut end.world,
            &end.habits,
        );
        let steps_min = if schedule.is_calm {
            CALM_STEPS
        } else {
            round.depth / 5
        };
        let length = rng.one_of(&WALK_STEPS).max(steps_min);
        let goal = end.depth + length;
        let steps_max = end.world.steps + WALK_OVERRUN_FACTOR_MAX * length;
        while end.depth < goal && end.world.steps < steps_max {
            let action = schedule.next(&mut end.world, &end.habits);
            round.extend(end, action.clone());
            self.effort.crashes += usize::from(matches!(action, Action::Crash { .. }));
            let taken = end.world.take(&mut self.nodes, &action);
            self.effort.collect(&mut end.world);
            taken.map_err(|violation| Box::new((round.path(end), violation)))?;
            let moment = end.habits.note(&end.world, &action);
            self.try_branches(round, end, &action, moment)?;
            if end.depth < round.depth {
                end.cuts = schedule.cuts;
                for situation in end.habits.situation_digests(&end.world, action.node()) {
                    round.archive.add(situation, end);
                }
            }
            schedule.plan_follow_up(&mut end.world, &end.habits, &action, moment);
            end.depth += usize::from(!schedule.was_idle_step(moment));
        }
        Ok(())
    }

    /// Lets `run` take steps from a copy of `end`.
    fn branch(
        &mut self,
        round: &Round,
        end: &PathTip,
        run: impl FnOnce(&mut World, &mut Nodes, &mut Vec<Action>) -> Result<(), Violation>,
    ) -> Result<(), PathWithViolation> {
        let mut world = end.world.clone();
        let mut steps = Vec::new();
        let outcome = run(&mut world, &mut self.nodes, &mut steps);
        self.effort.collect(&mut world);
        outcome.map_err(|violation| {
            let mut path = round.path(end);
            path.steps.extend(steps);
            Box::new((path, violation))
        })
    }

    /// Whether a lack of progress has already been found. A second one would not be reported, so it is not
    /// worth waiting for.
    fn has_stalled(&self) -> bool {
        let stall = Kind::Breaks(Guarantee::Progress);
        self.found.iter().any(|(_, violation)| violation.kind == stall)
    }

    /// Chooses the lasting fault for the next recovery. Up to half of the recoveries have one, but only once
    /// the cluster has acknowledged a write, because a bootstrap may need all replicas.
    fn next_lasting_fault(&mut self, world: &World) -> Option<Fault> {
        if !world.checker.has_acknowledged() {
            return None;
        }
        let turn = self.fault_turn;
        self.fault_turn += 1;
        // Shift the replica by one with each cycle through the four faults, so that each replica gets each
        // fault.
        let one = world.ring_successor(0, turn / 4 + turn % 4);
        let pair = [one, world.ring_successor(one, 1)];
        let minority = Some(Fault::BothAway(pair)).filter(|fault| fault.leaves_quorum(world));
        let faults = [
            minority.or(Some(Fault::Away(one))),
            Some(Fault::Cut(pair)),
            None,
            None,
        ];
        faults[turn % faults.len()].filter(|fault| fault.allows_progress(world))
    }

    fn recover(&mut self, round: &Round, end: PathTip, rng: &mut Rng) -> Result<(), PathWithViolation> {
        let lasting = self.next_lasting_fault(&end.world);
        self.recover_with(round, end, lasting, rng)
    }

    fn recover_with(
        &mut self,
        round: &Round,
        mut end: PathTip,
        lasting: Option<Fault>,
        rng: &mut Rng,
    ) -> Result<(), PathWithViolation> {
        let level = rng.one_of(&end.world.setup.offers.levels);
        let level = lasting.map_or(level, |_| Level::Quorum);
        let mut steps = Vec::new();
        let time_limit = if self.has_stalled() {
            SHORT_TIME_LIMIT
        } else {
            TIME_LIMIT
        };
        let recovered = recover(
            &mut end.world,
            &mut self.nodes,
            level,
            lasting,
            time_limit,
            &mut steps,
        );
        self.effort.collect(&mut end.world);
        recovered.map_err(|violation| {
            Box::new((
                round.path(&end).with_recovery(level, lasting, steps, &violation),
                violation,
            ))
        })
    }
}

#[derive(Default)]
struct Round {
    /// No walk begins at the end of a path that is this long, or longer.
    depth: usize,
    archive: Archive<PathTip>,
    /// All steps of the round, each with the index of the step before it.
    taken: Vec<(Option<usize>, Action)>,
}

impl Round {
    /// Appends `action` to the path that leads to `end`.
    fn extend(&mut self, end: &mut PathTip, action: Action) {
        self.taken.push((end.step.replace(self.taken.len()), action));
    }

    fn path(&self, end: &PathTip) -> Path {
        let backwards = std::iter::successors(end.step, |step| self.taken[*step].0);
        let mut steps = Vec::from_iter(backwards.map(|step| self.taken[step].1.clone()));
        steps.reverse();
        Path::new(&end.world.setup, steps)
    }
}

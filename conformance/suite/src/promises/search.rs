//! Random walks. Each round draws the limits, and its walks mostly go on from situations that have been rare
//! in it.

use super::action::Action;
use super::alarm::{Alarm, Kind, Promise};
use super::figure_eight::figure_eight;
use super::finding::Finding;
use super::nodes::Nodes;
use super::offers::{Offers, Setup};
use super::path::{Path, Replayed};
use super::recovery::{TIME_LIMIT, fail_over, recover, rival};
use super::schedule::{Cuts, Habits, Moment, Schedule};
use super::verdict::{Effort, Verdict};
use super::world::{NODES, World, ask_for_offers};
use crate::process::Program;
use katakv_model_lib::process::terminal::Progress;
use katakv_model_search::mix::archive::{Archive, PathEnd};
use katakv_model_search::mix::dice::Dice;
use katakv_model_search::shard::Shard;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The steps of a round. Many rounds find sooner what needs certain limits, and deep faults need many steps
/// in one. So every second round gets twice as many, every fourth four times as many, and so on, for so many
/// doublings.
const ROUND_STEPS: usize = 1500;
const DOUBLINGS: u32 = 4;

/// The lengths of walks.
const WALK_STEPS: [usize; 5] = [12, 24, 48, 48, 96];

/// The longest paths of rounds. Most faults need few entries and epochs, and steps are cheap while logs are
/// short.
const DEPTHS: [usize; 8] = [60, 90, 90, 120, 120, 120, 200, 600];

/// At the end of one walk in so many the faults end. That takes longer than most walks.
const RECOVERY_EVERY: usize = 6;

/// One failover is tried for so many steps of the search.
const FAILOVER_EVERY: usize = 100;

/// What to search.
pub struct Plan {
    /// Decides every step.
    pub seed: u64,
    /// The share of the rounds.
    pub shard: Shard,
    /// No walk begins after this time.
    pub time: Duration,
    /// No walk begins after so many steps.
    pub steps: usize,
    /// The promises that are not judged.
    pub without: Vec<Promise>,
}

/// The end of a path.
#[derive(Clone)]
struct End {
    world: World,
    habits: Habits,
    cuts: Cuts,
    /// Its last step, among all that the round has taken.
    step: Option<usize>,
}

impl PathEnd for End {
    fn cost(&self) -> (usize, usize) {
        (self.world.steps, 0)
    }
}

/// A path with the alarm at its end.
type Raised = Box<(Path, Alarm)>;

struct Search<'a> {
    plan: &'a Plan,
    nodes: Nodes,
    started: Instant,
    progress: Progress,
    effort: Effort,
    /// For each kind of step, how often a failover was tried right after it.
    failovers: HashMap<u64, usize>,
}

impl Plan {
    /// Searches up to the first finding. It is an error if the program cannot be started.
    pub fn search(&self, program: &Program) -> anyhow::Result<Verdict> {
        self.verdict(program, Search::run)
    }

    /// Takes the steps of a saved finding as far as they are possible, and then ends the faults.
    pub fn replay(&self, program: &Program, file: &std::path::Path) -> anyhow::Result<Verdict> {
        let saved = Path::read(file)?;
        let mut verdict = self.verdict(program, |search, offers| search.replay(saved, offers))?;
        verdict.replayed = Some(file.to_owned());
        Ok(verdict)
    }

    fn verdict<'a>(
        &'a self,
        program: &Program,
        run: impl FnOnce(&mut Search<'a>, &Offers) -> Result<(), Raised>,
    ) -> anyhow::Result<Verdict> {
        let mut search = Search {
            plan: self,
            nodes: Nodes::new(program),
            started: Instant::now(),
            progress: Progress::new(),
            failovers: HashMap::new(),
            effort: Effort {
                seed: self.seed,
                without: self.without.clone(),
                ..Effort::default()
            },
        };
        let mut offers = Offers::default();
        let raised = match ask_for_offers(&mut search.nodes) {
            Ok(declared) => {
                offers = declared;
                run(&mut search, &offers).err()
            }
            Err(alarm) if alarm.kind == Kind::CannotStart => anyhow::bail!(alarm.why),
            Err(alarm) => Some(Box::new((
                Path::new(&search.setup(&offers, None), Vec::new()),
                alarm,
            ))),
        };
        search.progress.clear();
        search.effort.time = search.started.elapsed();
        let Search {
            mut nodes, effort, ..
        } = search;
        let finding = raised.map(|raised| {
            let (path, alarm) = *raised;
            match effort.replayed {
                Some(_) => Finding::told(&mut nodes, &offers, path, alarm),
                None => Finding::shrunk(&mut nodes, &offers, path, alarm),
            }
        });
        nodes.finish();
        Ok(Verdict {
            offers,
            effort,
            replayed: None,
            finding,
        })
    }
}

impl Search<'_> {
    fn run(&mut self, offers: &Offers) -> Result<(), Raised> {
        // Without any fault first, and twice. That gives the plainest error for a node that does not work at
        // all, or whose answers differ from process to process.
        let mut path = Path::new(&self.setup(offers, None), Vec::new());
        path.recovery = Some(offers.levels[0]);
        self.follow(&path, offers)?;
        self.nodes.renew();
        self.follow(&path, offers)?;
        let first = self.plan.shard.first_walk(0);
        for round in 1u64.. {
            if !self.goes_on() {
                break;
            }
            self.nodes.forget();
            let mut dice = Dice::new([self.plan.seed, first + round]);
            let setup = self.setup(offers, Some(&mut dice));
            self.round(
                setup,
                &mut dice,
                ROUND_STEPS << round.trailing_zeros().min(DOUBLINGS),
            )?;
        }
        Ok(())
    }

    fn replay(&mut self, mut path: Path, offers: &Offers) -> Result<(), Raised> {
        path.without.extend(&self.plan.without);
        self.effort.without.clone_from(&path.without);
        let level = path.recovery.filter(|level| offers.levels.contains(level));
        path.recovery = level.or(Some(offers.levels[0]));
        self.effort.replayed = Some((0, path.steps.len()));
        self.follow(&path, offers)
    }

    fn follow(&mut self, path: &Path, offers: &Offers) -> Result<(), Raised> {
        let Replayed {
            mut world,
            taken,
            unchanged,
            alarm,
        } = path.replay(&mut self.nodes, offers, TIME_LIMIT);
        self.effort.steps += world.steps;
        self.effort.collect(&mut world);
        if let Some((count, _)) = &mut self.effort.replayed {
            *count = unchanged;
        }
        alarm.map_or(Ok(()), |alarm| Err(Box::new((taken, alarm))))
    }

    fn setup(&self, offers: &Offers, mut dice: Option<&mut Dice>) -> Setup {
        Setup {
            offers: offers.clone(),
            seed: dice.as_mut().map_or(0, |dice| dice.word() as u32),
            limits: offers.draw_limits(dice),
            without: self.plan.without.clone(),
        }
    }

    fn goes_on(&self) -> bool {
        self.effort.steps < self.plan.steps && self.started.elapsed() < self.plan.time
    }

    fn round(&mut self, setup: Setup, dice: &mut Dice, steps: usize) -> Result<(), Raised> {
        let mut start = End {
            world: World::new(Arc::new(setup)),
            habits: Habits::default(),
            cuts: Cuts::default(),
            step: None,
        };
        if let Err(alarm) = start.world.start(&mut self.nodes) {
            return Err(Box::new((Path::new(&start.world.setup, Vec::new()), alarm)));
        }
        self.effort.rounds += 1;
        let mut round = Round {
            depth: dice.one_of(&DEPTHS),
            archive: Archive::default(),
            taken: Vec::new(),
        };
        self.branch(&round, &start, figure_eight)?;
        while round.taken.len() < steps && self.goes_on() && !self.nodes.is_full() {
            let mut end = round.archive.draw(dice).unwrap_or(&start).clone();
            self.walk(&mut round, &mut end, dice)?;
            if self.effort.walks.is_multiple_of(RECOVERY_EVERY) {
                self.recover(&round, end, dice)?;
            }
            self.progress
                .show(|| format!("searching: {}", self.effort.sizes()));
        }
        Ok(())
    }

    fn walk(&mut self, round: &mut Round, end: &mut End, dice: &mut Dice) -> Result<(), Raised> {
        self.effort.walks += 1;
        let last = end.step.map(|step| round.taken[step].1.node());
        let mut schedule = Schedule::new(
            Dice::new([dice.word()]),
            last,
            end.cuts,
            &mut end.world,
            &end.habits,
        );
        for _ in 0..dice.one_of(&WALK_STEPS).max(round.depth / 5) {
            let action = schedule.next(&mut end.world, &end.habits);
            round
                .taken
                .push((end.step.replace(round.taken.len()), action.clone()));
            self.effort.steps += 1;
            self.effort.crashes += usize::from(matches!(action, Action::Crash { .. }));
            let taken = end.world.take(&mut self.nodes, &action);
            self.effort.collect(&mut end.world);
            taken.map_err(|alarm| Box::new((round.path(end), alarm)))?;
            let moment = end.habits.note(&end.world, &action);
            if moment == Some(Moment::Wins) {
                self.try_rivalry(round, end, action.node())?;
            }
            if moment.is_some() {
                self.try_failover(round, end, action.node())?;
            }
            if end.world.steps < round.depth {
                end.cuts = schedule.cuts;
                for situation in end.habits.situations(&end.world, action.node()) {
                    round.archive.add(situation, end);
                }
            }
            schedule.react(&mut end.world, &end.habits, &action, moment);
        }
        Ok(())
    }

    /// What if the leader failed right after this step of `node`? A state in which that loses a write may
    /// last for one step. Each kind of step gets the same number of tries, so a rare one is tried each time.
    fn try_failover(&mut self, round: &Round, end: &End, node: u8) -> Result<(), Raised> {
        let Some(kind) = end.habits.last_step(&end.world, node) else {
            return Ok(());
        };
        let share = self.effort.steps / FAILOVER_EVERY / self.failovers.len().max(1);
        let tries = self.failovers.entry(kind).or_default();
        if *tries > share {
            return Ok(());
        }
        *tries += 1;
        let away = end.habits.last_to_lead().unwrap_or(node);
        self.branch(round, end, |world, nodes, steps| {
            fail_over(world, nodes, away, steps)
        })
    }

    /// What if the `winner` and an earlier leader both went on? If the node does not say who leads, nothing
    /// else shows two leaders in one epoch.
    fn try_rivalry(&mut self, round: &Round, end: &End, winner: u8) -> Result<(), Raised> {
        let earlier = NODES
            .into_iter()
            .find(|node| *node != winner && end.habits.seems_to_lead(*node));
        match earlier.filter(|_| end.world.judge.leaders.is_empty()) {
            Some(earlier) => self.branch(round, end, |world, nodes, steps| {
                rival(world, nodes, [earlier, winner], steps)
            }),
            None => Ok(()),
        }
    }

    /// Lets `run` take steps from a copy of `end`.
    fn branch(
        &mut self,
        round: &Round,
        end: &End,
        run: impl FnOnce(&mut World, &mut Nodes, &mut Vec<Action>) -> Result<(), Alarm>,
    ) -> Result<(), Raised> {
        let mut world = end.world.clone();
        let mut steps = Vec::new();
        let outcome = run(&mut world, &mut self.nodes, &mut steps);
        self.effort.steps += steps.len();
        self.effort.collect(&mut world);
        outcome.map_err(|alarm| {
            let mut path = round.path(end);
            path.steps.extend(steps);
            Box::new((path, alarm))
        })
    }

    fn recover(&mut self, round: &Round, mut end: End, dice: &mut Dice) -> Result<(), Raised> {
        let level = dice.one_of(&end.world.setup.offers.levels);
        let mut steps = Vec::new();
        let recovered = recover(&mut end.world, &mut self.nodes, level, TIME_LIMIT, &mut steps);
        self.effort.steps += steps.len();
        self.effort.collect(&mut end.world);
        recovered.map_err(|alarm| Box::new((round.path(&end).with_recovery(level, steps, &alarm), alarm)))
    }
}

struct Round {
    /// No walk begins where a path is longer.
    depth: usize,
    archive: Archive<End>,
    /// Each step, with the one before it.
    taken: Vec<(Option<usize>, Action)>,
}

impl Round {
    fn path(&self, end: &End) -> Path {
        let backwards = std::iter::successors(end.step, |step| self.taken[*step].0);
        let mut steps = Vec::from_iter(backwards.map(|step| self.taken[step].1.clone()));
        steps.reverse();
        Path::new(&end.world.setup, steps)
    }
}

//! The search for a fair cycle on which the goal stays owed, and its verdict.

use super::graph::Graph;
use super::{BuiltIn, Liveness, Point, Runs, lasso};
use crate::advice;
use crate::exhaustive::Exhaustive;
use crate::own::Trouble;
use crate::progress::{POLL_INTERVAL, Progress};
use crate::verdict::Verdict;
use katakv_model_actors::Action;
use katakv_model_actors::world::digest::mix;
use katakv_model_process::{memory, text::grouped};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The advice for a goal that is true from the start.
const WHENEVER_TRUE_ADVICE: &str =
    "With `--whenever true` the goal must become true again whenever it is false";

/// The most times that a path goes round a cycle. Three replicas have six renamings, so a cycle that closes
/// only up to a renaming closes exactly within this many laps.
const LAPS_MAX: usize = 7;

/// Why a search has ended.
pub(super) enum SearchEnd {
    Exhausted(Exhaustive),
    Limit,
    /// A counterexample: the choices that lead into the cycle, and the keys of the points around it.
    Cycle(Vec<usize>, Vec<u64>),
    /// A condition cannot be evaluated after these choices. The text is the reason. It is `None` if the
    /// condition is one of the user's constraints.
    Error(Vec<usize>, Option<String>),
}

pub(super) struct Search<'a> {
    property: &'a Liveness,
    runs: &'a Runs,
    pub(super) started: Instant,
    /// The time limit. `None` once the search has ended, and only its path is left to build.
    time: Option<Duration>,
    pub(super) graph: Graph,
    /// Whether `whenever` was true somewhere.
    has_applied: bool,
    /// The first point from which a fair run could not be followed further.
    cut: Option<usize>,
    /// Whether the goal was owed at a point where lost disks leave no majority, so that the property requires
    /// nothing.
    pub(super) has_excused: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(property: &'a Liveness, runs: &'a Runs, time: Duration) -> Self {
        Search {
            property,
            runs,
            started: Instant::now(),
            time: Some(time),
            graph: Graph::default(),
            has_applied: false,
            cut: None,
            has_excused: false,
        }
    }

    /// Searches breadth-first. Looks for a cycle each time that the graph has doubled, so that it can find
    /// one even in a scope that is too large to exhaust.
    pub(super) fn run(&mut self, progress: &mut dyn FnMut(&Progress)) -> SearchEnd {
        let stopped = self.expand_all(progress).err();
        let exhaustive = Exhaustive::of(&self.runs.faulty, self.graph.len(), self.graph.expanded());
        match stopped.unwrap_or(exhaustive.map_or(SearchEnd::Limit, SearchEnd::Exhausted)) {
            SearchEnd::Exhausted(_) | SearchEnd::Limit if let Err(cycle) = self.check_no_cycle() => cycle,
            end => end,
        }
    }

    /// A point from which the search could not decide what happens.
    fn undecided_point(&self) -> Option<usize> {
        self.cut.or(self.graph.unfair_cycle)
    }

    /// The verdict, whether the property was exercised, and the verdict in words.
    pub(super) fn verdict(&self, end: &SearchEnd) -> (Verdict, bool, String) {
        let open = |why: &str| (Verdict::NotExhausted, true, why.to_owned());
        let idle = |why: &str| (Verdict::NotExhausted, false, format!("not exercised: {why}"));
        let holds = |how: &str| (Verdict::Holds, true, format!("holds {how}"));
        match end {
            SearchEnd::Cycle(..) | SearchEnd::Error(..) => (Verdict::Fails, true, "VIOLATED".to_owned()),
            SearchEnd::Limit => {
                let scope = &self.runs.faulty.scope;
                let seconds = self.started.elapsed().as_secs_f64();
                let limit = advice::exceeded(&scope.stop, self.graph.len(), seconds, memory::resident_mib());
                open(&format!(
                    "not exhausted{}, with {} states still queued at depth {}: try more --seconds and --memory-mib{}",
                    limit.map_or(String::new(), |limit| format!(" within {limit}")),
                    grouped(self.graph.len() - self.graph.expanded()),
                    self.graph.depth(),
                    advice::smaller_bounds(scope)
                ))
            }
            _ if self.undecided_point().is_some() => {
                open("not decided: in some runs, elections or messages go on without end")
            }
            _ if !self.has_applied => idle("its condition never applied"),
            _ if BuiltIn::find(&self.property.name)
                .is_some_and(|it| it.lacks_writes(&self.runs.faulty.scope)) =>
            {
                idle("the scope has no write")
            }
            _ if self.graph.was_goal_ever_owed() => holds("in every fair run"),
            _ if !self.property.is_owed_once() => holds("at once, so nothing had to happen"),
            _ if self.property.one_stays_away => idle(&format!(
                "the goal is reached before a node stays away for a step. {WHENEVER_TRUE_ADVICE}"
            )),
            _ => holds(&format!(
                "at once, so nothing had to happen. {WHENEVER_TRUE_ADVICE}"
            )),
        }
    }

    /// The points of the run that shows why the search has ended, and the index of the point where its cycle
    /// begins.
    pub(super) fn run_to_show(&mut self, end: &SearchEnd) -> (Option<Vec<Point>>, Option<usize>) {
        match end {
            SearchEnd::Cycle(choices, cycle) => {
                let entry = self.runs.faulty.prefix.len() + choices.len();
                let points = self.path(choices, cycle);
                let start = lasso::find_cycle_start(&points[entry..]).map(|start| entry + start);
                (Some(points), start)
            }
            SearchEnd::Error(choices, _) => (Some(self.path(choices, &[])), None),
            SearchEnd::Exhausted(_) => {
                let choices = self
                    .undecided_point()
                    .map(|point| self.graph.choices_leading_to(point));
                (choices.map(|choices| self.path(&choices, &[])), None)
            }
            SearchEnd::Limit => (None, None),
        }
    }

    fn expand_all(&mut self, progress: &mut dyn FnMut(&Progress)) -> Result<(), SearchEnd> {
        let stop = self.runs.faulty.scope.stop;
        let is_owed_once = self.property.is_owed_once();
        self.has_applied = is_owed_once;
        // The prefix is a part of every run: the goal may become due in it, and be reached in it.
        let mut prefix = self.runs.start();
        let mut is_owed = is_owed_once;
        for point in &prefix {
            is_owed = self.is_owed(is_owed, point, |_| Vec::new())?;
        }
        let start = prefix.pop().expect("a run has a first point");
        self.graph.add(self.key(&start, is_owed), (0, 0));
        let mut frontier = VecDeque::from([(start, is_owed)]);
        let mut states = 1;
        let mut polled = Instant::now();
        while let Some((point, was_owed)) = frontier.pop_front() {
            let from = self.graph.expanded();
            let mut edges = Vec::new();
            let is_open = was_owed || !is_owed_once;
            let steps = if is_open {
                self.runs.steps(&point)
            } else {
                Vec::new()
            };
            let is_excused = self.property.is_excused_at(&point);
            self.has_excused |= is_excused && was_owed;
            if is_open && steps.is_empty() && !is_excused {
                self.cut.get_or_insert(from);
            }
            let fires = matches!(steps.first().and_then(Point::step), Some(Action::Timeout { .. }));
            states += steps.len();
            for (choice, next) in steps.into_iter().enumerate() {
                let choices = |graph: &Graph| [graph.choices_leading_to(from), vec![choice]].concat();
                let is_owed = self.is_owed(was_owed, &next, choices)?;
                let (to, is_new) = self.graph.add(self.key(&next, is_owed), (from, choice));
                edges.extend((is_owed && was_owed && next.is_fair() && !is_excused).then_some(to));
                frontier.extend(is_new.then_some((next, is_owed)));
            }
            self.graph.expand(&edges, fires);
            if from.is_power_of_two() {
                self.check_no_cycle()?;
            }
            if polled.elapsed() >= POLL_INTERVAL || self.graph.len() > stop.states_max {
                polled = Instant::now();
                let so_far = Progress {
                    unique: self.graph.len(),
                    states,
                    queue: Some(frontier.len()),
                    depth: self.graph.choices_leading_to(from).len(),
                    seconds: self.started.elapsed().as_secs_f64(),
                    seconds_max: stop.seconds_max,
                    memory_mib: memory::resident_mib(),
                };
                progress(&so_far);
                if so_far.exceeds(&stop) {
                    return Err(SearchEnd::Limit);
                }
            }
        }
        Ok(())
    }

    fn check_no_cycle(&mut self) -> Result<(), SearchEnd> {
        self.graph.find_cycle().map_or(Ok(()), |(entry, keys)| {
            Err(SearchEnd::Cycle(self.graph.choices_leading_to(entry), keys))
        })
    }

    fn key(&self, point: &Point, is_owed: bool) -> u64 {
        mix([self.runs.digest(point), is_owed.into()])
    }

    /// Whether the goal is owed at `point`, to which `choices` lead.
    fn is_owed(
        &mut self,
        was_owed: bool,
        point: &Point,
        choices: impl Fn(&Graph) -> Vec<usize>,
    ) -> Result<bool, SearchEnd> {
        if point.state.is_flagged() {
            return Err(SearchEnd::Error(choices(&self.graph), None));
        }
        let time = self.time.map(|time| time.saturating_sub(self.started.elapsed()));
        let status = self
            .property
            .goal_status(was_owed, &self.runs.faulty, point, time);
        let [is_due, is_owed] = status.map_err(|trouble| match trouble {
            Trouble::Time => SearchEnd::Limit,
            Trouble::Error(why) => SearchEnd::Error(choices(&self.graph), Some(why)),
        })?;
        self.has_applied |= is_due;
        Ok(is_owed)
    }

    /// The points of the prefix, then those that `choices` lead through, and then those around `cycle`.
    fn path(&mut self, choices: &[usize], cycle: &[u64]) -> Vec<Point> {
        let runs = self.runs;
        let mut path = self.runs.start();
        let steps = |path: &[Point]| runs.steps(&path[path.len() - 1]);
        for choice in choices {
            path.push(steps(&path).swap_remove(*choice));
        }
        self.time = None;
        for _ in 0..LAPS_MAX {
            for key in cycle {
                // Two steps may lead to the same state, while only one of them reaches a goal that reads the
                // last step. Take a step after which the goal is still owed.
                let next = steps(&path).into_iter().find(|next| {
                    self.key(next, true) == *key && self.is_owed(true, next, |_| Vec::new()).unwrap_or(true)
                });
                path.extend(next);
            }
            if lasso::find_cycle_start(&path[runs.faulty.prefix.len() + choices.len()..]).is_some() {
                break;
            }
        }
        path
    }
}

//! Liveness: in every fair run, something happens in the end.
//!
//! A run has two parts, as under partial synchrony (Dwork, Lynch and Stockmeyer 1988). The first is any path through the
//! scope. Then the faults end, and the second part is fair and has no budgets. The search pairs each state with one bit:
//! whether the goal is still owed. A counterexample is a cycle in the second part on which that bit stays set.
//!
//! | file | what it holds |
//! |---|---|
//! | `fair` | the steps of both parts |
//! | `graph` | the states that were reached, and a cycle among them |
//! | `lasso` | a counterexample as an ordinary trace; the cycle at the end of a trace |
//! | `built_in` | what KataKV promises |

mod built_in;
mod fair;
mod graph;
mod lasso;

pub use built_in::{BUILT_IN, BuiltIn};
pub use lasso::Cycle;

use crate::own::{self, Condition, Moment, Outcome, Own, Trouble};
use crate::progress::{POLL, Progress};
use crate::scope_report::Verdict;
use fair::{Point, Runs};
use graph::Graph;
use katakv_core::Sound;
use katakv_model_lib::mutants::Mutant;
use katakv_model_lib::process::{memory, text::grouped};
use katakv_model_lib::world::digest::mix;
use katakv_model_lib::{Action, Scope, System};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// `whenever` leads to `eventually`.
pub struct Liveness {
    /// The property in a few words.
    pub name: String,
    /// Without it, the goal is owed once, from the start.
    pub whenever: Option<Arc<dyn Condition>>,
    /// The goal.
    pub eventually: Arc<dyn Condition>,
    /// Whether any one node may stay away for good when the faults end.
    pub one_stays_away: bool,
}

impl BuiltIn {
    /// The property: whenever its goal is false, it becomes true again.
    pub fn property(&'static self) -> Liveness {
        Liveness {
            name: self.name.to_owned(),
            whenever: Some(Arc::new((self, false))),
            eventually: Arc::new((self, true)),
            one_stays_away: self.one_stays_away,
        }
    }

    /// Checks it in `scope`.
    pub fn check(
        &'static self,
        scope: Scope,
        mutant: Option<&Mutant>,
        progress: impl FnMut(&Progress),
    ) -> Outcome {
        self.property()
            .check(scope, mutant, &own::NONE, progress)
            .expect("it has no expression that could fail")
    }
}

/// Why a search has ended.
enum End {
    Exhausted,
    Limit,
    /// The choices that lead into a cycle, and the keys around it.
    Cycle(Vec<usize>, Vec<u64>),
    /// A condition cannot be evaluated after these choices. Without a reason it is a constraint.
    Error(Vec<usize>, Option<String>),
}

impl Liveness {
    /// Searches `scope` until one of its limits. The constraints of `own` restrict what happens before the faults end.
    ///
    /// # Errors
    /// Why a condition cannot be evaluated, with the path.
    pub fn check(
        &self,
        mut scope: Scope,
        mutant: Option<&Mutant>,
        own: &Own,
        mut progress: impl FnMut(&Progress),
    ) -> Result<Outcome, String> {
        self.whenever
            .iter()
            .chain([&self.eventually])
            .for_each(|condition| condition.fit(&mut scope));
        let (own, time) = (own.constraints(), Duration::from_secs(scope.stop.seconds_max));
        let system = own.watch(
            System::new(scope, mutant.map_or(&Sound, |mutant| mutant.rules)),
            Some(time),
        );
        let runs = &Runs::new(system, self.one_stays_away);
        let mut search = Search {
            property: self,
            runs,
            started: Instant::now(),
            time,
            graph: Graph::default(),
            has_applied: false,
            is_cut: false,
        };
        let end = search.run(&mut progress);
        let (unique, seconds) = (search.graph.len(), search.started.elapsed().as_secs_f64());
        let states = format!("{} states, {seconds:.1} s{}", grouped(unique), own.restriction());
        let is_open = |why: &str| (Verdict::NotExhausted, format!("{why}; {states}"), None);
        let mut is_exercised = true;
        let (verdict, text, trace) = match end {
            End::Cycle(choices, cycle) => {
                let (trace, text) = lasso::told(runs, mutant, &search.path(&choices, &cycle));
                (Verdict::Fails, format!("VIOLATED\n{text}"), Some(trace))
            }
            End::Error(choices, why) => {
                let (trace, _) = lasso::told(runs, mutant, &search.path(&choices, &[]));
                let why = why.map(|why| own::with_path(&why, &trace));
                return Err(why
                    .or_else(|| own.violated(&runs.faulty, &trace).err())
                    .unwrap_or_default());
            }
            End::Limit => is_open("not exhausted: try more --seconds and --memory-mib, or lower bounds"),
            End::Exhausted if search.is_cut || search.graph.has_storm => {
                is_open("not decided: in some runs, elections or messages go on without end")
            }
            End::Exhausted if !search.has_applied => {
                is_exercised = false;
                is_open("not exercised: its condition never applied")
            }
            End::Exhausted if !search.graph.has_owed() => (
                Verdict::Holds,
                format!("holds at once, so nothing had to happen; {states}"),
                None,
            ),
            End::Exhausted => (Verdict::Holds, format!("holds in every fair run; {states}"), None),
        };
        Ok(Outcome {
            name: format!("{} in {}", self.name, scope.name),
            verdict,
            is_exercised,
            text,
            trace,
            unique,
            seconds,
        })
    }
}

struct Search<'a> {
    property: &'a Liveness,
    runs: &'a Runs,
    started: Instant,
    time: Duration,
    graph: Graph,
    /// Whether `whenever` was true somewhere.
    has_applied: bool,
    /// Whether a fair run could not be followed to its end.
    is_cut: bool,
}

impl Search<'_> {
    /// Searches breadth-first. It looks for a cycle whenever the graph has doubled, so it finds one in a scope that is too large, too.
    fn run(&mut self, progress: &mut dyn FnMut(&Progress)) -> End {
        let end = self.expand_all(progress).err().unwrap_or(End::Exhausted);
        match end {
            End::Exhausted | End::Limit if let Err(cycle) = self.has_no_cycle() => cycle,
            End::Exhausted if self.runs.faulty.observed.has_gaps.load(Ordering::Relaxed) => End::Limit,
            end => end,
        }
    }

    fn expand_all(&mut self, progress: &mut dyn FnMut(&Progress)) -> Result<(), End> {
        let (start, stop, is_owed_once) = (
            self.runs.start(),
            self.runs.faulty.scope.stop,
            self.property.whenever.is_none(),
        );
        self.has_applied = is_owed_once;
        let is_owed = self.is_owed(is_owed_once, &start, None, |_| Vec::new())?;
        self.graph.add(self.key(&start, is_owed), (0, 0));
        let (mut frontier, mut states, mut polled) = (VecDeque::from([(start, is_owed)]), 1, Instant::now());
        while let Some((point, was_owed)) = frontier.pop_front() {
            let (from, mut edges) = (self.graph.expanded(), Vec::new());
            let is_open = was_owed || !is_owed_once;
            let steps = if is_open {
                self.runs.steps(&point)
            } else {
                Vec::new()
            };
            self.is_cut |= is_open && steps.is_empty();
            let fires = matches!(steps.first(), Some((Some(Action::Timeout { .. }), _)));
            states += steps.len();
            for (choice, (action, next)) in steps.into_iter().enumerate() {
                let choices = |graph: &Graph| [graph.choices(from), vec![choice]].concat();
                let is_owed = self.is_owed(was_owed, &next, action.as_ref(), choices)?;
                let (to, is_new) = self.graph.add(self.key(&next, is_owed), (from, choice));
                edges.extend((is_owed && was_owed && next.is_fair()).then_some(to));
                frontier.extend(is_new.then_some((next, is_owed)));
            }
            self.graph.expand(&edges, fires);
            if from.is_power_of_two() {
                self.has_no_cycle()?;
            }
            if polled.elapsed() >= POLL || self.graph.len() > stop.states_max {
                polled = Instant::now();
                let so_far = Progress {
                    unique: self.graph.len(),
                    states,
                    queue: Some(frontier.len()),
                    depth: self.graph.choices(from).len(),
                    seconds: self.started.elapsed().as_secs_f64(),
                    seconds_max: stop.seconds_max,
                    memory_mib: memory::resident_mib(),
                };
                progress(&so_far);
                if so_far.exceeds(&stop) {
                    return Err(End::Limit);
                }
            }
        }
        Ok(())
    }

    fn has_no_cycle(&mut self) -> Result<(), End> {
        self.graph.cycle().map_or(Ok(()), |(entry, keys)| {
            Err(End::Cycle(self.graph.choices(entry), keys))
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
        last: Option<&Action>,
        choices: impl Fn(&Graph) -> Vec<usize>,
    ) -> Result<bool, End> {
        if point.state.is_flagged() {
            return Err(End::Error(choices(&self.graph), None));
        }
        let time = self.time.saturating_sub(self.started.elapsed());
        let moment = Moment {
            system: &self.runs.faulty,
            state: &point.state,
            last,
            away: point.away(),
            time,
        };
        let is_true = |condition: &Arc<dyn Condition>| {
            condition.is_true(&moment).map_err(|trouble| match trouble {
                Trouble::Time => End::Limit,
                Trouble::Error(why) => End::Error(choices(&self.graph), Some(why)),
            })
        };
        let applies = was_owed || self.property.whenever.as_ref().map_or(Ok(false), is_true)?;
        self.has_applied |= applies;
        Ok(applies && !is_true(&self.property.eventually)?)
    }

    /// The steps by `choices`, and then those around a cycle.
    fn path(&mut self, choices: &[usize], cycle: &[u64]) -> Vec<(Option<Action>, Point)> {
        let (runs, start, mut path) = (self.runs, self.runs.start(), Vec::new());
        let steps = |path: &[(_, Point)]| runs.steps(path.last().map_or(&start, |(_, point)| point));
        for choice in choices {
            path.push(steps(&path).swap_remove(*choice));
        }
        self.time = Duration::MAX;
        for key in cycle {
            // Two steps may lead to one state, and only one of them reach a goal that names the last step.
            let next = steps(&path).into_iter().find(|(action, next)| {
                self.key(next, true) == *key
                    && self
                        .is_owed(true, next, action.as_ref(), |_| Vec::new())
                        .unwrap_or(true)
            });
            path.extend(next);
        }
        path
    }
}

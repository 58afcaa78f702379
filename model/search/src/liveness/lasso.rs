//! Converts between fair runs and traces.
//!
//! A counterexample to liveness is an ordinary trace, in a scope that allows more timeouts. A lost message is
//! never delivered in the trace, and a node that stays down takes no step. So every command can read the
//! trace, and real nodes can replay it. Its claim says where the faults end, which node stays down, and where
//! the cycle begins.

use super::Liveness;
use super::fair::{Point, Runs};
use crate::own::{EVALUATION_TIMEOUT, Trouble};
use katakv_model_actors::{Action, Cluster, scopes};
use katakv_model_mutants::Mutant;
use katakv_model_trace::{Claimed, FairRun, Trace};

const MORE_TIMEOUTS_BOUNDS: &str =
    "epochs=100,heartbeats=100,pre_votes=100,unanswered=true,unsteady=[],skip_no_op_deliveries=false";

/// The index of the latest earlier point that equals the last point, with a timeout between the two. `None`
/// if `points` do not end in such a fair cycle.
pub(super) fn find_cycle_start(points: &[Point]) -> Option<usize> {
    let end = points.last().filter(|end| end.is_fair())?.identity();
    let fires = |point: &Point| matches!(point.step(), Some(Action::Timeout { .. }));
    let before_a_timeout = &points[..points.iter().rposition(fires)?];
    before_a_timeout.iter().rposition(|point| point.identity() == end)
}

/// The points of a run so far, and since when the goal has been owed.
pub struct Followed<'a> {
    property: &'a Liveness,
    cluster: &'a Cluster,
    points: Vec<Point>,
    /// The index of the point since which the goal has been owed without a break.
    owed_since: Option<usize>,
}

impl<'a> Followed<'a> {
    /// Creates a run without any points.
    pub fn new(property: &'a Liveness, cluster: &'a Cluster) -> Followed<'a> {
        Followed {
            property,
            cluster,
            points: Vec::new(),
            owed_since: property.is_owed_once().then_some(0),
        }
    }

    /// Extends the run by `point`.
    pub fn push(&mut self, point: Point) -> Result<(), Trouble> {
        let [_, is_owed] = self.property.goal_status(
            self.owed_since.is_some(),
            self.cluster,
            &point,
            Some(EVALUATION_TIMEOUT),
        )?;
        self.owed_since = is_owed.then(|| self.owed_since.unwrap_or(self.points.len()));
        self.points.push(point);
        Ok(())
    }

    /// The last point.
    pub fn end(&self) -> &Point {
        self.points.last().expect("a run has a first point")
    }

    /// The number of the first step of a fair cycle in which the run ends, if the goal is owed all around it.
    pub fn cycle_from(&self) -> Option<usize> {
        let since = self.owed_since?;
        let start = since + find_cycle_start(&self.points[since..])?;
        let is_excused = self.points[start..]
            .iter()
            .any(|point| self.property.is_excused_at(point));
        (!is_excused).then(|| steps(&self.points[..=start]).count() + 1)
    }
}

fn steps(points: &[Point]) -> impl Iterator<Item = &Action> {
    points.iter().filter_map(Point::step)
}

impl Liveness {
    /// Replays a run: the points `faulty`, until the faults end, and then the `fair` steps. Returns `None` if
    /// that is not a fair run.
    pub fn follow<'a>(
        &'a self,
        runs: &'a Runs,
        faulty: impl Iterator<Item = Point>,
        run: FairRun,
        fair: &[Action],
    ) -> Result<Option<Followed<'a>>, Trouble> {
        let mut followed = Followed::new(self, &runs.faulty);
        for point in faulty {
            followed.push(point)?;
        }
        if run
            .away
            .is_some_and(|away| followed.end().state.find(away).is_none())
        {
            return Ok(None);
        }
        followed.push(runs.end_faults(followed.end(), run.away))?;
        for action in fair {
            let mut possible = runs.steps(followed.end()).into_iter();
            let Some(next) = possible.find(|next| next.step() == Some(action)) else {
                return Ok(None);
            };
            followed.push(next)?;
        }
        Ok(Some(followed))
    }

    /// Converts `points` to a trace, whose cycle leads back to the point at `cycle_start`. If no scope allows
    /// the fair steps, the trace stops where the faults end, and the returned text has those steps as
    /// comments.
    pub(super) fn to_trace(
        &self,
        runs: &Runs,
        mutant: Option<&Mutant>,
        points: &[Point],
        cycle_start: Option<usize>,
    ) -> (Claimed, String) {
        let scope = runs.faulty.scope;
        let mutant = mutant.map(|mutant| mutant.name);
        let all = Vec::from_iter(steps(points).cloned());
        let mut run = FairRun {
            faulty_steps: points[1..]
                .iter()
                .take_while(|point| point.step().is_some())
                .count(),
            away: points.last().and_then(Point::away),
            cycle_from: cycle_start.map(|start| steps(&points[..=start]).count() + 1),
        };
        let networks = ["", ",network=Unordered"];
        let wider = networks.map(|network| scopes::with(scope, &format!("{MORE_TIMEOUTS_BOUNDS}{network}")));
        let scopes = [scope].into_iter().chain(wider.into_iter().flatten());
        let mut traces = scopes.map(|scope| Trace::new(scope.name, mutant, all.clone()));
        let mut omitted_steps = String::new();
        let possible = traces.find(|trace| {
            trace
                .cluster()
                .is_ok_and(|cluster| trace.replay(&cluster).is_ok())
        });
        let trace = possible.unwrap_or_else(|| {
            omitted_steps += "\n# No scope allows the steps that follow the trace below:";
            for (number, step) in (1..).zip(&all).skip(run.faulty_steps) {
                omitted_steps.extend(run.before(number).iter().map(|mark| format!("\n# {mark}")));
                omitted_steps += &format!("\n# {number}. {step}");
            }
            run.cycle_from = None;
            Trace::new(scope.name, mutant, all[..run.faulty_steps].to_vec())
        });
        let mut claimed = Claimed::new(trace, self.question.clone());
        claimed.claim.run = Some(run);
        (claimed, omitted_steps)
    }
}

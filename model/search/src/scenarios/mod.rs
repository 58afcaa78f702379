//! Scenarios: the runs that answer the seven questions of `specs/protocol.md`.
//!
//! A witness is one state or one step. A scenario is a sequence of them, its *milestones*, which one path must
//! pass in order. [`ALL`] defines each scenario once, for four users:
//!
//! - `check` fails a guarantee whose graph has no such path.
//! - `find` prints the shortest path.
//! - The Explorer's lesson plays the scenario in the sandbox.
//! - The conformance suite replays the path on real nodes.
//!
//! One more scenario, [`WHOLE_DESIGN`], joins the answers in one run. Only `check` and `find` use it.

mod definitions;

pub use definitions::{ALL, WHOLE_DESIGN};

use katakv_core::NodeId;
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::{Action, Cluster, Scope, State};

/// A run that a guarantee's state graph must contain.
pub struct Scenario {
    /// The scenario's name on the command line.
    pub name: &'static str,
    /// The question that the scenario answers.
    pub question: &'static str,
    /// The guarantee that the scenario is about. If the run involves several, this is the last one.
    pub guarantee: &'static str,
    /// The scope in which the scenario must occur.
    pub scope: &'static str,
    milestones: &'static [Milestone],
}

/// A step that a path must have. Any steps may come between two milestones.
struct Milestone {
    says: &'static str,
    is_passed_by: fn(&Edge<'_>) -> bool,
    /// A replica that takes no step between the previous milestone and this one. A crash in the model includes
    /// the restart, so this is how a replica stays down.
    down: Option<NodeId>,
    /// Whether a scope must pass this milestone. For example, only some scopes have a client actor.
    applies_to: fn(&Scope) -> bool,
}

/// A step, with the states around it.
struct Edge<'a> {
    cluster: &'a Cluster,
    before: &'a State,
    action: &'a Action,
    after: &'a State,
}

/// The scenario called `name`, ignoring case.
pub fn named(name: &str) -> Option<&'static Scenario> {
    every().find(|it| it.name.eq_ignore_ascii_case(name.trim()))
}

/// The scenarios of the guarantees, and that of the whole design.
pub fn every() -> impl Iterator<Item = &'static Scenario> {
    ALL.iter().chain([&WHOLE_DESIGN])
}

/// The scenarios of the guarantee with this name.
pub fn of(guarantee: &str) -> impl Iterator<Item = &'static Scenario> {
    ALL.iter().filter(move |it| it.guarantee == guarantee)
}

impl Scenario {
    /// The milestones that a path passes: the number of the step, counted from 1, and the milestone's sentence.
    pub fn passed_by(&self, cluster: &Cluster, steps: &[Action]) -> Vec<(usize, &'static str)> {
        let mut passed = Vec::new();
        let mut before = cluster.initial();
        for (number, action) in (1..).zip(steps) {
            let Some(next) = self.milestone(cluster, passed.len()) else {
                break;
            };
            let Some(transition) = cluster.perform(&before, action) else {
                break;
            };
            if next.forbids(action) {
                return Vec::new();
            }
            let edge = Edge {
                cluster,
                before: &before,
                action,
                after: &transition.state,
            };
            if (next.is_passed_by)(&edge) {
                passed.push((number, next.says));
            }
            before = transition.state;
        }
        passed
    }

    /// The sentence of the first milestone that a path does not pass. `None` if the path is a run of the scenario.
    pub fn missed_by(&self, cluster: &Cluster, steps: &[Action]) -> Option<&'static str> {
        Some(
            self.milestone(cluster, self.passed_by(cluster, steps).len())?
                .says,
        )
    }

    fn milestone(&self, cluster: &Cluster, index: usize) -> Option<&Milestone> {
        let applies = |it: &&Milestone| (it.applies_to)(&cluster.scope);
        self.milestones.iter().filter(applies).nth(index)
    }

    /// Records the progress of a search in `state`, and flags the state after the last milestone.
    fn mark(&self, cluster: &Cluster, state: &mut State, passed: u8) {
        if self.milestone(cluster, passed.into()).is_none() {
            state.flag();
        } else if !state.is_flagged() {
            state.set_milestones(passed);
        }
    }
}

impl Milestone {
    /// Whether `action` is a step of the replica that is down. A client may still send to that replica.
    fn forbids(&self, action: &Action) -> bool {
        self.down == Some(action.node()) && !matches!(action, Action::ClientRequest { .. })
    }
}

impl Watcher for &'static Scenario {
    fn begins(&self, cluster: &Cluster, state: &mut State, _: Arrival<'_>) {
        self.mark(
            cluster,
            state,
            self.passed_by(cluster, &cluster.prefix).len() as u8,
        );
    }

    fn admits(&self, cluster: &Cluster, state: &mut State, arrival: Arrival<'_>) -> bool {
        let Some((before, action)) = arrival else {
            return true;
        };
        let Some(next) = self.milestone(cluster, before.milestones.into()) else {
            return false;
        };
        let is_passed = (next.is_passed_by)(&Edge {
            cluster,
            before,
            action,
            after: state,
        });
        self.mark(cluster, state, before.milestones + u8::from(is_passed));
        // No scenario needs a crash that is not a milestone, and crashes multiply the states.
        let is_other_crash = matches!(action, Action::Crash { .. }) && !is_passed;
        !is_other_crash && !next.forbids(action)
    }
}

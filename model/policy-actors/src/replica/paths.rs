//! Paths of the correct model, for a replay on real servers. They are the same in every run.
//!
//! A server's timers cannot be stepped like the model's ticks. So a path has only the faults and cures, and after each of them
//! the cluster settles. What the model promises by then does not depend on the order of messages.

use super::world::{Event, Fault, REPLICAS, World};
use super::{System, can_serve, has_majority, model, server, world};
use crate::tour::settle;
use katakv_core::{Correct, NodeId};
use stateright::Model;
use stateright::actor::ActorModelAction;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The state of the model once it has settled after an event.
pub struct Settled {
    /// For each replica, whether it answers a stale read.
    pub answers: [bool; 3],
    /// The replicas of which one must lead and serve. Empty if the model promises no service.
    pub able: Vec<NodeId>,
    /// The replica among `able` that leads in the model.
    pub leader: Option<NodeId>,
    /// The fault of each replica.
    pub faults: [Option<Fault>; 3],
    /// The node that has died.
    pub dead: Option<NodeId>,
}

/// Every sequence of faults and cures after which the world can do nothing more.
fn all_paths() -> Vec<Vec<Event>> {
    let mut open = vec![(World::default(), Vec::new())];
    let mut paths = Vec::new();
    while let Some((world, path)) = open.pop() {
        let mut events = world.events();
        events.retain(|event| !matches!(event, Event::Tick(_)));
        if events.is_empty() {
            paths.push(path.clone());
        }
        for event in events {
            let mut next = world.clone();
            next.record(event);
            open.push((next, [&path[..], &[event]].concat()));
        }
    }
    paths
}

/// Selects a few paths that together cover these cases: each fault as the first event at the leader and at a
/// follower, each cure of each fault, and each fault beside a dead node.
pub fn covering() -> Vec<Vec<Event>> {
    let all = Vec::from_iter(all_paths().into_iter().map(|path| (goals(&path), path)));
    let mut open = BTreeSet::from_iter(all.iter().flat_map(|(goals, _)| goals.clone()));
    let mut chosen = Vec::new();
    while !open.is_empty() {
        let rank = |(goals, path): &&(BTreeSet<CoverageGoal>, Vec<Event>)| {
            (Reverse(goals.intersection(&open).count()), path.len())
        };
        let (goals, path) = all.iter().min_by_key(rank).expect("some path has an open goal");
        open.retain(|goal| !goals.contains(goal));
        chosen.push(path.clone());
    }
    chosen
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CoverageGoal {
    /// This event comes first in a path. n0 leads then, and n1 stands for both followers.
    First(Event),
    /// This cure (a recovery, an acceptance or a rebuild) is applied to a node with this fault.
    Cure(Option<Fault>, Event),
    BesideDeath(Fault),
}

fn goals(path: &[Event]) -> BTreeSet<CoverageGoal> {
    let mut world = World::default();
    let mut goals = BTreeSet::new();
    for (place, &event) in path.iter().enumerate() {
        let fault = |node: NodeId| world.faults[usize::from(node.0)];
        let any = REPLICAS[0];
        goals.extend(match event {
            Event::Inject(NodeId(0 | 1), _) | Event::InjectAll(_) if place == 0 => {
                Some(CoverageGoal::First(event))
            }
            Event::Recover(node) => Some(CoverageGoal::Cure(fault(node), Event::Recover(any))),
            Event::Accept(node) => Some(CoverageGoal::Cure(fault(node), Event::Accept(any))),
            Event::Rebuild(node) => {
                let suspicion = fault(node).filter(|it| *it == Fault::Suspect);
                Some(CoverageGoal::Cure(suspicion, Event::Rebuild(any)))
            }
            Event::Die(node) => {
                let others = REPLICAS.into_iter().filter(|other| *other != node);
                others.filter_map(fault).next().map(CoverageGoal::BesideDeath)
            }
            _ => None,
        });
        world.record(event);
    }
    goals
}

/// Runs `path` in the correct model, and returns the settled state after each event.
pub fn follow(path: &[Event]) -> Vec<Settled> {
    let model = model(&Correct);
    let rest = |state| settle(&model, state, &mut Vec::new());
    let take = |state: &System, is_wanted: &dyn Fn(&Event) -> bool| {
        let mut actions = Vec::new();
        model.actions(state, &mut actions);
        let is_next =
            |it: &_| matches!(it, ActorModelAction::SelectRandom { random, .. } if is_wanted(random));
        let action = actions
            .into_iter()
            .find(is_next)
            .expect("the world offers the event");
        rest(
            model
                .next_state(state, action)
                .expect("the world takes what it offers"),
        )
    };
    let mut state = rest(model.init_states().remove(0));
    let settled = |event: &Event| {
        state = take(&state, &|it| it == event);
        while !world(&state).has_settled() {
            state = take(&state, &|it| matches!(it, Event::Tick(_)));
        }
        let is_able = |node: &NodeId| has_majority(&state) && can_serve(&state, *node);
        let able = Vec::from_iter(REPLICAS.into_iter().filter(is_able));
        Settled {
            answers: REPLICAS.map(|node| server(&state, node).would_answer(&Correct)),
            leader: able.iter().copied().find(|node| server(&state, *node).is_free()),
            able,
            faults: world(&state).faults,
            dead: world(&state).dead,
        }
    };
    path.iter().map(settled).collect()
}

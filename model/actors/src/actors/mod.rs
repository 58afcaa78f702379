//! The system as Stateright actors. Read `model/cli/examples/three_guarantees.rs` first: it is the same
//! idea without faults, scopes and caches.
//!
//! The replicas, and a scope's clients and router if it has any, are the actors of one [`ActorModel`], with
//! Stateright's network and timers. [`Actors`] is a thin [`Model`] around it:
//!
//! - Stateright delivers messages and fires timers.
//! - An `ActorModel` has no hook for the other events: a disk sync, a crash that keeps some unsynced records,
//!   a lost disk, a client's request, a clock tick. `Actors` adds these actions. Each reaches its actor as a
//!   random choice ([`Actor::on_random`](stateright::actor::Actor::on_random)).
//! - A search evaluates all properties (invariants) and all *witnesses*: situations that it must reach at
//!   least once, such as "a leader serves". Both are functions of a [`State`], so each state of the actors
//!   also carries a copy of itself as a `State`, its *view*.
//!
//! [`System`] is the same model with a network and timers of its own, and searches about twice as fast. Both
//! call the same code for what a process does, which actions a scope allows, and what the *ledger* records:
//! the history of a run, such as its acknowledged writes. `model/cli/tests/sweeps/actors.rs` checks that
//! both models reach the same set of states.
//!
//! | file | what it holds |
//! |---|---|
//! | `process` | the actors |
//! | `network` | conversions between Stateright's network and the network in a `State` |

mod network;
mod process;

use crate::model::{SystemModel, listed};
use crate::properties::{may_demand_effect, witnesses};
use crate::system::System;
use crate::system::action::Action;
use crate::system::step::{Step, Transition};
use crate::world::client::{CLIENT, SECOND_CLIENT};
use crate::world::ledger::Ledger;
use crate::world::network::NetworkKind;
use crate::world::nodes::MEMBERS;
use crate::world::state::State;
use katakv_core::NodeId;
pub use process::{Incident, Process, ProcessState};
use process::{ROUTER, id, node};
use stateright::actor::{ActorModel, ActorModelAction, ActorModelState, Network};
use stateright::{Model, Property};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// Wraps Stateright's `ActorModel`, and adds actions for disks, faults, clocks and client requests.
pub struct Actors {
    inner: ActorModel<Process, (), Arc<Ledger>>,
    system: Arc<System>,
}

/// Stateright's state of all actors, timers and messages. Its `history` field holds the ledger: the record of
/// the run that properties read.
pub type ProcessStates = ActorModelState<Process, Arc<Ledger>>;

/// One global state of the model, in two representations.
#[derive(Clone, PartialEq)]
pub struct ActorsState {
    /// The state as Stateright keeps it.
    pub actors: ProcessStates,
    /// The same state converted to a `State`, the type that properties are evaluated on.
    pub view: State,
}

impl Actors {
    /// Creates an actor for each replica, client and router in the scope of `system`.
    pub fn new(system: System) -> Actors {
        let system = Arc::new(system);
        let State {
            network,
            ledger,
            client,
            router,
            ..
        } = system.empty();
        let count = match system.scope.newcomers().last() {
            None => MEMBERS.len() + usize::from(client.is_some()) + usize::from(router.is_some()),
            Some(last) => usize::from(last.0) + 1,
        };
        let count = count + usize::from(system.scope.handovers > 0);
        let inner = ActorModel::new((), ledger)
            .actors((0..count).map(|_| Process(Arc::clone(&system))))
            .init_network(network::to_stateright(&system, &network));
        Actors { inner, system }
    }

    /// Performs `action`, or returns `None` if it yields no next state. Stateright runs the actor's handler.
    /// The bookkeeping afterwards, such as updating the ledger, is shared with [`System::perform`].
    fn perform(&self, state: &ActorsState, action: &Action) -> Option<(ProcessStates, Transition)> {
        let event = self.system.event(&state.view, action);
        let choose = |node: NodeId, random: Incident| ActorModelAction::SelectRandom {
            actor: id(node),
            key: String::new(),
            random,
        };
        let stateright_action = match (action, &event) {
            (Action::Deliver { from, to, msg }, _) => {
                let network = &state.view.network;
                ActorModelAction::Deliver {
                    src: network::source(&self.system, network.at(network.find(*from, *to, msg)?)),
                    dst: self.system.address(*to),
                    msg: msg.clone(),
                }
            }
            (Action::Timeout { node, timer }, _) => ActorModelAction::Timeout(id(*node), *timer),
            (Action::ClientRequest { node: SECOND_CLIENT }, _) => {
                choose(self.second_client(), Incident::Request(SECOND_CLIENT))
            }
            (Action::ClientRequest { node }, _) => choose(CLIENT, Incident::Request(*node)),
            (Action::NotifyRouter { result }, _) => choose(ROUTER, Incident::Elected(*result)),
            (Action::ResetRouter, _) => choose(ROUTER, Incident::Reset),
            (_, Some(event)) => choose(action.node(), Incident::Replica(event.clone())),
            (_, None) => unreachable!("{action} happens to a replica"),
        };
        let Some(mut actors) = self.inner.next_state(&state.actors, stateright_action) else {
            return self.wrongly_ignored(state, action);
        };
        if self.system.scope.router.is_some() {
            actors = self.relay(actors, action.node());
        }
        let step = match &*actors.actor_states[usize::from(action.node().0)] {
            ProcessState::Replica(step) if event.is_some() => Some(&**step),
            _ => None,
        };
        let next = self.view(&actors);
        let taken = action.place_in(&state.view.network);
        let transition = self.system.complete(&state.view, next, action, taken, step);
        let network = &transition.state.network;
        // Copy the network back to Stateright if `complete` may have changed it: by dropping messages, or by
        // marking messages as *late* (from or for a node that has since restarted). Always rebuild a
        // duplicating network. Stateright stores the last delivery there, which would make equal states
        // differ.
        let has_changed = network.envelopes().len() != actors.network.len() || network.has_late();
        if has_changed || network.kind() == NetworkKind::Duplicating {
            actors.network = network::to_stateright(&self.system, network);
        }
        actors.history = Arc::clone(&transition.state.ledger);
        Some((actors, transition))
    }

    /// The transition of a delivery without effect, if a step property forbids ignoring that message. Stateright
    /// generates no transition for such a delivery.
    fn wrongly_ignored(&self, state: &ActorsState, action: &Action) -> Option<(ProcessStates, Transition)> {
        if !may_demand_effect(&state.view, action) {
            return None;
        }
        let transition = self.system.perform(&state.view, action)?;
        transition.state.step_violations.as_ref()?;
        let mut actors = state.actors.clone();
        actors.network = network::to_stateright(&self.system, &transition.state.network);
        actors.history = Arc::clone(&transition.state.ledger);
        Some((actors, transition))
    }

    /// Delivers all messages between the client and its router at once, as if both ran on one machine. The
    /// router forwards the client's request to the replica `target`.
    fn relay(&self, mut actors: ProcessStates, target: NodeId) -> ProcessStates {
        let is_local = |action: &ActorModelAction<_, _, _>| match action {
            ActorModelAction::Deliver { src, dst, .. } => node(*src) >= CLIENT && node(*dst) >= CLIENT,
            ActorModelAction::SelectRandom { random, .. } => {
                matches!(random, Incident::Forward(replica, _) if *replica == target)
            }
            _ => false,
        };
        loop {
            let mut possible = Vec::new();
            self.inner.actions(&actors, &mut possible);
            let Some(action) = possible.into_iter().find(is_local) else {
                return actors;
            };
            // Within one machine, no message arrives twice.
            if let ActorModelAction::Deliver { src, dst, .. } = &action
                && let Network::UnorderedDuplicating(envelopes, _) = &mut actors.network
            {
                envelopes.retain(|it| (it.src, it.dst) != (*src, *dst));
            }
            match self.inner.next_state(&actors, action) {
                Some(next) => actors = next,
                None => return actors,
            }
        }
    }

    /// The second client's id among the actors.
    fn second_client(&self) -> NodeId {
        node(self.system.address(SECOND_CLIENT))
    }

    /// Converts Stateright's state to a `State`. The caller computes the hashes that identify the state.
    fn view(&self, actors: &ProcessStates) -> State {
        let process = |node: NodeId| actors.actor_states.get(usize::from(node.0)).map(|state| &**state);
        let replica = |node| match process(node) {
            Some(ProcessState::Replica(step)) => Arc::clone(&step.replica),
            _ => unreachable!("{node} is a replica"),
        };
        let client = |node| match process(node) {
            Some(ProcessState::Client(client)) => Some(Box::new(client.clone())),
            _ => None,
        };
        let mut newcomers = self.system.scope.newcomers().map(replica);
        State {
            replicas: MEMBERS.map(replica),
            newcomer: newcomers.next(),
            further: newcomers.collect(),
            network: network::from_stateright(&self.system, &actors.network),
            ledger: Arc::clone(&actors.history),
            client: self.system.scope.client.and(client(CLIENT)),
            second_client: client(self.second_client()),
            router: match process(ROUTER) {
                Some(ProcessState::Router(router)) => Some(router.clone()),
                _ => None,
            },
            step_violations: None,
            milestones: 0,
            digest: 0,
            property_digest: 0,
            ledger_digest: 0,
        }
    }
}

impl Model for Actors {
    type State = ActorsState;
    type Action = Action;

    /// Builds the initial state from empty disks, by running two lists of actions. The *prelude* sets up the
    /// scope's first state, for example by electing a leader. The *prefix* is an optional trace, as given
    /// with `--from`, at whose end the search begins.
    fn init_states(&self) -> Vec<ActorsState> {
        let begin = |actors: ProcessStates| {
            let mut view = self.view(&actors);
            view.update_digest(self.system.scope.symmetry);
            let mut before = None;
            let mut state = ActorsState { actors, view };
            for action in self.system.prelude().iter().chain(&self.system.prefix) {
                let (actors, transition) = self.perform(&state, action).expect("the step is possible");
                let view = transition.state;
                before = Some(std::mem::replace(&mut state, ActorsState { actors, view }).view);
            }
            let arrival = before.as_ref().zip(self.system.prefix.last());
            self.system.judge_origin(&mut state.view, arrival);
            state
        };
        self.inner.init_states().into_iter().map(begin).collect()
    }

    fn actions(&self, state: &ActorsState, actions: &mut Vec<Action>) {
        if !self.system.observed.expands() {
            return;
        }
        let mut possible = Vec::new();
        self.inner.actions(&state.actors, &mut possible);
        actions.extend(possible.into_iter().filter_map(|action| match action {
            ActorModelAction::Deliver { src, dst, msg } => {
                let [from, to] = [network::sender(src), dst].map(|end| self.system.at_address(end));
                Some(Action::Deliver { from, to, msg })
            }
            _ => None,
        }));
        self.system.enabled_besides_deliveries(&state.view, actions);
        // A timer fires only if the scope's budgets allow it (checked above) and the actor has set it.
        actions.retain(|action| match action {
            Action::Timeout { node, timer } => {
                let set = &state.actors.timers_set[usize::from(node.0)];
                set.iter().any(|other| other == timer)
            }
            _ => true,
        });
        for watcher in &self.system.watchers {
            watcher.reached(&self.system, &state.view, actions);
        }
    }

    fn next_state(&self, state: &ActorsState, action: Action) -> Option<ActorsState> {
        let (actors, mut transition) = self.perform(state, &action)?;
        self.system
            .judge(&mut transition.state, Some((&state.view, &action)))
            .then_some(())?;
        let step = Step {
            before: &state.view,
            action: &action,
            transition: &transition,
        };
        witnesses::observe_step(&self.system, &step);
        let view = transition.state;
        Some(ActorsState { actors, view })
    }

    fn properties(&self) -> Vec<Property<Actors>> {
        listed()
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }
}

impl SystemModel for Actors {
    fn system(&self) -> &System {
        &self.system
    }

    fn view(state: &ActorsState) -> &State {
        &state.view
    }
}

impl Hash for ActorsState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.view.hash(state);
    }
}

impl fmt::Debug for ActorsState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.view.fmt(f)
    }
}

//! The replicas, the clients and the router as Stateright actors, in one [`ActorModel`]. Stateright keeps their states, the
//! messages in flight and the timers, and calls their handlers.
//!
//! `model/cli/examples/three_guarantees.rs` shows the same idea in one file, without faults, scopes and caches.
//!
//! | file | what it holds | the production code that it calls |
//! |---|---|---|
//! | `replica` | `impl Actor` for a replica | [`katakv_core::step`] |
//! | `client` | `impl Actor` for a client | [`katakv_core::session`] |
//! | `router` | `impl Actor` for the router | [`katakv_core::Directory`] |
//! | `process` | the one type that an `ActorModel` needs for all three | |
//! | `step_cache` | steps of single replicas, each computed once | |
//!
//! Stateright takes each step, but [`Cluster::enabled`](crate::Cluster::enabled) decides which steps are
//! possible. `ActorModel::actions` is not used, because it knows no budgets and would offer a timer for ever.
//!
//! An actor's address is its [`NodeId`]. A router takes the address [`CLIENT`], since replicas see only the
//! router. The client behind it takes the next address.

mod client;
mod process;
mod replica;
mod router;
mod step_cache;

pub use client::ClientActor;
pub use process::{Process, ProcessState, Wakeup};
pub use replica::{ReplicaActor, ReplicaStep};
pub use router::RouterActor;

use crate::world::client::{CLIENT, SECOND_CLIENT, Workload};
use crate::world::network::{Envelope, Network, address};
use crate::world::nodes::MEMBERS;
use crate::world::replica::Event;
use katakv_core::{Elected, NodeId};
use stateright::Model;
use stateright::actor::{self, ActorModel, ActorModelAction, ActorModelState};
use std::sync::Arc;

/// The address of a client that has a router. A scope with a router has no node of this id.
pub(crate) const CLIENT_BEHIND_ROUTER: NodeId = NodeId(CLIENT.0 + 1);

/// Stateright's state: that of each actor, their timers, and the messages in flight.
pub type ActorStates = ActorModelState<Process>;

/// A step that Stateright takes.
pub type ActorAction = ActorModelAction<Arc<Envelope>, Wakeup, ()>;

/// The actors of one scope.
pub struct Actors {
    /// The actors by their addresses. This model alone has no bounds, so a search of it would not end.
    pub model: ActorModel<Process>,
    pub(crate) replica: Arc<ReplicaActor>,
    pub(crate) workload: Option<Arc<Workload>>,
}

impl Actors {
    pub(crate) fn new(replica: ReplicaActor, workload: Option<Workload>) -> Actors {
        let scope = replica.scope;
        let replica = Arc::new(replica);
        let workload = workload.map(Arc::new);
        let mut processes = Vec::new();
        let mut add = |node: NodeId, process| {
            processes.resize(processes.len().max(usize::from(node.0) + 1), Process::Absent);
            processes[usize::from(node.0)] = process;
        };
        for node in MEMBERS.into_iter().chain(scope.joining_nodes()) {
            add(node, Process::Replica(Arc::clone(&replica)));
        }
        if let Some(workload) = &workload {
            let client = |name| Process::Client(ClientActor::new(name, &scope, Arc::clone(workload)));
            if scope.router.is_some() {
                add(
                    CLIENT,
                    Process::Router(RouterActor {
                        rules: workload.rules,
                    }),
                );
                add(CLIENT_BEHIND_ROUTER, client(CLIENT));
            } else {
                add(CLIENT, client(CLIENT));
            }
            if scope.handovers > 0 {
                add(SECOND_CLIENT, client(SECOND_CLIENT));
            }
        }
        let model = ActorModel::new((), ())
            .actors(processes)
            .init_network(Network::of(scope.network, []));
        Actors {
            model,
            replica,
            workload,
        }
    }

    /// The initial states of the actors.
    pub(crate) fn started(&self) -> ActorStates {
        let mut states = self.model.init_states().remove(0);
        // No actor has random choices or storage, and empty lists cost a step nothing to copy.
        states.random_choices.clear();
        states.actor_storages.clear();
        states
    }

    /// Has Stateright deliver a message or fire a timer.
    #[inline]
    pub(crate) fn after(&self, before: &ActorStates, action: ActorAction) -> ActorStates {
        let next = self.model.next_state(before, action);
        let mut next = next.expect("each handler replaces its actor's state");
        if let actor::Network::UnorderedDuplicating(_, last_delivery) = &mut next.network {
            // Forget the last delivery, or it would make equal states differ.
            *last_delivery = None;
        }
        next
    }

    /// Delivers the message between a client and its router, if there is one. They share a machine, so it arrives at once, and
    /// only once.
    pub(crate) fn deliver_local_message(&self, before: ActorStates) -> ActorStates {
        let client = address(CLIENT_BEHIND_ROUTER);
        let mut envelopes = before.network.iter_deliverable();
        let Some(local) = envelopes.find(|it| it.src == client || it.dst == client) else {
            return before;
        };
        let local = local.to_cloned_msg();
        let actor::Envelope { src, dst, msg } = local.clone();
        let next = self.after(&before, ActorAction::Deliver { src, dst, msg });
        match next.network {
            actor::Network::UnorderedDuplicating(..) => self.after(&next, ActorAction::Drop(local)),
            _ => next,
        }
    }

    /// Applies an `event` that reaches a replica without a message, for which an `ActorModel` has no action.
    /// The event is a fault of the disk or the machine, a tick of the clock, or a request from an operator or
    /// from a client that is not an actor.
    pub(crate) fn after_event(&self, before: &ActorStates, node: NodeId, event: &Event) -> ActorStates {
        let place = usize::from(node.0);
        let ProcessState::Replica(last) = &*before.actor_states[place] else {
            unreachable!("{node} is a replica")
        };
        let step = self.replica.step(&last.replica, event);
        let mut next = before.clone();
        if !step.sent.is_empty() {
            next.network = Network::from(&before.network).with(&step.sent);
        }
        next.timers_set[place].cancel_all();
        for wakeup in replica::wakeups(&step.replica) {
            next.timers_set[place].set(wakeup);
        }
        next.actor_states[place] = Arc::new(ProcessState::Replica(step));
        next
    }

    /// Tells the router the result of an election, which also comes without a message.
    pub(crate) fn after_election(&self, before: &ActorStates, result: Elected) -> ActorStates {
        let mut next = before.clone();
        let ProcessState::Router(router) = Arc::make_mut(&mut next.actor_states[usize::from(CLIENT.0)])
        else {
            unreachable!("only a router hears of elections")
        };
        self.replica.rules.hear(&mut router.directory, result);
        next
    }
}

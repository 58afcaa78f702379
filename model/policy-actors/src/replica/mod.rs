//! Three replicas whose disks fail, as a plain Stateright [`ActorModel`].
//!
//! Each replica runs [`katakv_core::step`] and the rules of [`katakv_policy::replica`], as a server does. A fourth actor,
//! the *world*, makes replicas slow, hung, unreadable, halted or suspect, kills or cures them, and lets time pass.
//!
//! Liveness needs some timing, so the world acts only when the network is empty: messages are faster than timers. The
//! replicas get their ticks in turn, which stands for randomized election timeouts. Liveness then has a deadline, and so
//! becomes an `Always` property. Stateright's `Eventually` would not do, because it cannot say that a leader *stays*.

mod mutants;
pub mod paths;
mod server;
mod store;
mod words;
mod world;

pub use mutants::MUTANTS;
pub(crate) use words::PROMISES;
pub use world::{Event, Fault};

use katakv_core::{Epoch, Message, NodeId, Store};
use server::{Msg, Rules, Server};
use stateright::Expectation::{Always, Sometimes};
use stateright::actor::{Actor, ActorModel, ActorModelState, Id, Network, Out, model_timeout};
use std::borrow::Cow;
use world::{REPLICAS, World};

/// The replicas are the actors 0 to 2, and the world comes after them.
const WORLD: usize = 3;

/// The highest epoch that a run may reach. A run has too few ticks for that many elections, so a higher epoch
/// means that replicas hand the leadership back and forth while no time passes.
const EPOCH_MAX: Epoch = Epoch(250);

const NO_SUSPECT_VALUE: &str = "no value comes from a suspect store unless an operator has accepted that";
const NO_SUSPECT_SNAPSHOT: &str =
    "no snapshot comes from a suspect store unless an operator has accepted that";
const ABLE_REPLICA_LEADS: &str = "a replica that can serve ends up leading, and stays the leader";
const HALT_ENDS: &str = "a halt ends with its fault";
pub(crate) const LIVENESS: [&str; 2] = [ABLE_REPLICA_LEADS, HALT_ENDS];

/// An actor of the replica model.
#[derive(Clone)]
pub enum Process {
    /// A node, with its rules and its first state.
    Server(Rules, Box<Server>),
    /// The source of faults and of time.
    World,
}

/// The state of an actor.
#[derive(Clone, Debug, PartialEq, Hash)]
pub enum State {
    /// The state of a node.
    Server(Box<Server>),
    /// The state of the world.
    World(World),
}

/// The world's only timer. It can fire only when the network is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AtRest;

impl Actor for Process {
    type Msg = Msg;
    type State = State;
    type Timer = AtRest;
    type Storage = ();
    type Random = Event;

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> State {
        match self {
            Process::Server(_, server) => State::Server(server.clone()),
            Process::World => {
                out.set_timer(AtRest, model_timeout());
                State::World(World::default())
            }
        }
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, State>, src: Id, msg: Msg, out: &mut Out<Self>) {
        if let (Process::Server(rules, _), State::Server(server)) = (self, state.to_mut()) {
            let mut sent = Vec::new();
            server.receive(*rules, REPLICAS.get(usize::from(src)).copied(), msg, &mut sent);
            sent.into_iter().for_each(|(to, msg)| out.send(actor(to), msg));
        }
    }

    fn on_timeout(&self, _: Id, state: &mut Cow<'_, State>, _: &AtRest, out: &mut Out<Self>) {
        if let State::World(world) = state.to_mut() {
            world.is_choosing = true;
            out.choose_random("event", world.events());
        }
    }

    fn on_random(&self, _: Id, state: &mut Cow<'_, State>, event: &Event, out: &mut Out<Self>) {
        if let State::World(world) = state.to_mut() {
            for node in world.record(*event) {
                out.send(actor(node), Msg::Event(*event));
            }
            out.set_timer(AtRest, model_timeout());
        }
    }
}

/// The model of these `rules`.
pub fn model(rules: Rules) -> ActorModel<Process, Rules> {
    ActorModel::new(rules, ())
        .actors(Server::cluster().map(|server| Process::Server(rules, Box::new(server))))
        .actor(Process::World)
        .init_network(Network::new_ordered([]))
        .within_boundary(|_, state| is_timely(state))
        .property(Always, NO_SUSPECT_VALUE, |model, state| {
            let answers = |node| is_suspect(state, node) && server(state, node).would_answer(model.cfg);
            // The world records an event before the replicas learn of it, so only a state at rest counts.
            !(world(state).is_choosing && REPLICAS.into_iter().any(answers))
        })
        .property(Always, NO_SUSPECT_SNAPSHOT, |_, state| {
            !senders(state, is_snapshot).any(|node| is_suspect(state, node))
        })
        .property(Always, ABLE_REPLICA_LEADS, |model, state| {
            if has_endless_elections(state) {
                return false;
            }
            if !world(state).has_settled() || !has_majority(state) {
                return true;
            }
            let mut able = REPLICAS
                .into_iter()
                .filter(|node| can_serve(state, *node))
                .peekable();
            let serves = |node| server(state, node).is_free() && server(state, node).would_answer(model.cfg);
            able.peek().is_none() || able.any(serves)
        })
        .property(Always, HALT_ENDS, |_, state| {
            !world(state).has_settled()
                || !REPLICAS
                    .into_iter()
                    .any(|node| is_halted_without_fault(state, node))
        })
        // These show that the properties do not hold merely because nothing happens.
        .property(Sometimes, "a halted leader hands over", |_, state| {
            let hands_over = |message: &Message| matches!(message, Message::TimeoutNow { .. });
            senders(state, hands_over).any(|node| has_halted(state, node))
        })
        .property(
            Sometimes,
            "the third replica leads beside two faulty ones",
            |_, state| {
                let is_faulty = |node| fault(state, NodeId(node)).is_some();
                world(state).has_settled()
                    && is_faulty(0)
                    && is_faulty(1)
                    && server(state, NodeId(2)).is_free()
            },
        )
        .property(
            Sometimes,
            "an accepted store serves beside two suspect ones",
            |model, state| {
                let (suspects, others): (Vec<_>, _) =
                    REPLICAS.into_iter().partition(|node| is_suspect(state, *node));
                let is_accepted = |node: &NodeId| fault(state, *node) == Some(Fault::Accepted);
                let serves = |node: &NodeId| {
                    server(state, *node).is_free() && server(state, *node).would_answer(model.cfg)
                };
                suspects.len() == 2 && others.iter().all(|node| is_accepted(node) && serves(node))
            },
        )
        .property(Sometimes, "a rebuilt replica gets a snapshot", |_, state| {
            senders(state, is_snapshot).next().is_some()
        })
}

type System = ActorModelState<Process>;

/// Smaller boundaries for the search: the first allows one fault or cure, and the second allows two. The
/// simplest counterexample lies within the first boundary that contains any.
pub(crate) const SMALLER_BOUNDARIES: [fn(&Rules, &System) -> bool; 2] = [
    |_, state| is_timely(state) && world(state).faults_and_cures() <= 1,
    |_, state| is_timely(state) && world(state).faults_and_cures() <= 2,
];

/// Whether the state obeys the model's timing: the world chooses an event only when the network is empty.
fn is_timely(state: &System) -> bool {
    !world(state).is_choosing || state.network.len() == 0
}

fn has_endless_elections(state: &System) -> bool {
    REPLICAS
        .into_iter()
        .any(|node| server(state, node).node.epoch() > EPOCH_MAX)
}

fn is_suspect(state: &System, node: NodeId) -> bool {
    fault(state, node) == Some(Fault::Suspect)
}

/// Whether the node is a voter without a fault, or with one that an operator has accepted.
fn can_serve(state: &System, node: NodeId) -> bool {
    is_voter(state, node) && fault(state, node).is_none_or(|it| it == Fault::Accepted)
}

/// Whether two voters can still write their logs.
fn has_majority(state: &System) -> bool {
    let counts = |node: &NodeId| is_voter(state, *node) && fault(state, *node) != Some(Fault::Hung);
    REPLICAS.into_iter().filter(counts).count() >= 2
}

/// Whether the node is a voter, and alive.
fn is_voter(state: &System, node: NodeId) -> bool {
    server(state, node).node.membership().is_voter() && world(state).dead != Some(node)
}

fn is_halted_without_fault(state: &System, node: NodeId) -> bool {
    is_voter(state, node) && fault(state, node).is_none() && has_halted(state, node)
}

fn has_halted(state: &System, node: NodeId) -> bool {
    server(state, node).node.store().has_halted()
}

fn fault(state: &System, node: NodeId) -> Option<Fault> {
    world(state).faults[usize::from(node.0)]
}

/// The nodes that have a message of this kind in flight.
fn senders(state: &System, is_of_kind: fn(&Message) -> bool) -> impl Iterator<Item = NodeId> {
    let sent = state.network.iter_deliverable();
    sent.filter(move |it| matches!(it.msg, Msg::Peer(message) if is_of_kind(message)))
        .map(|it| REPLICAS[usize::from(it.src)])
}

fn is_snapshot(message: &Message) -> bool {
    matches!(message, Message::Snapshot { .. })
}

fn actor(node: NodeId) -> Id {
    Id::from(usize::from(node.0))
}

fn server(state: &System, node: NodeId) -> &Server {
    match &*state.actor_states[usize::from(node.0)] {
        State::Server(server) => server,
        State::World(_) => unreachable!("the world comes last"),
    }
}

fn world(state: &System) -> &World {
    match &*state.actor_states[WORLD] {
        State::World(world) => world,
        State::Server(_) => unreachable!("the world comes last"),
    }
}

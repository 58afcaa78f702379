//! The actors' handlers. They only pass events on, and hand the resulting messages to Stateright:
//!
//! | actor | its logic | the production code that it calls |
//! |---|---|---|
//! | replica | `world/replica.rs`, behind the cache in `System::step` | [`katakv_core::step`] |
//! | client | `world/client.rs` | [`katakv_core::session`] |
//! | router | `world/router.rs` | [`katakv_core::Directory`] |

use super::network::sender;
use crate::system::System;
use crate::system::step_cache::ReplicaStep;
use crate::world::client::{CLIENT, Client, SECOND_CLIENT};
use crate::world::network::Msg;
use crate::world::nodes::MEMBERS;
use crate::world::replica::Event;
use crate::world::router::Router;
use katakv_core::{Elected, Input, NodeId, Request, RequestBody, Timer};
use stateright::actor::{Actor, Id, Out, model_timeout};
use std::borrow::Cow;
use std::sync::Arc;

/// The router's id, which follows those of the three initial replicas and the client. A scope without a
/// router gives this id to the first node that joins, or else to the second client.
pub(super) const ROUTER: NodeId = NodeId(CLIENT.0 + 1);

/// An actor. Its id determines whether it is a replica, a client or the router.
#[derive(Clone)]
pub struct Process(pub(super) Arc<System>);

/// The state of an actor.
#[derive(Clone, Debug, PartialEq, Hash)]
#[allow(
    clippy::large_enum_variant,
    reason = "a box would cost an allocation in each state"
)]
pub enum ProcessState {
    /// A replica after its last step, including its disk. Stateright's own `Storage` is not used: it is saved
    /// atomically with the messages of the same step, which would hide a missing sync.
    Replica(Arc<ReplicaStep>),
    /// The client.
    Client(Client),
    /// The router.
    Router(Router),
}

/// An event at an actor that is neither a message nor a timeout. Stateright passes it to `on_random`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Incident {
    /// An event at a replica, such as a disk sync, a fault, or a client's operation.
    Replica(Event),
    /// The client sends its next request, to this replica or through the router. Two ids are special: `CLIENT`
    /// hands the session to the second client, and `SECOND_CLIENT` lets that client read.
    Request(NodeId),
    /// The router passes the client's request on to this replica.
    Forward(NodeId, Request),
    /// The router hears the result of an election.
    Elected(Elected),
    /// The router forgets everything.
    Reset,
}

impl Actor for Process {
    type Msg = Msg;
    type Timer = Timer;
    type State = ProcessState;
    type Storage = ();
    type Random = Incident;

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> ProcessState {
        match node(id) {
            CLIENT => ProcessState::Client(Client::default()),
            _ if self.0.at_address(id) == SECOND_CLIENT => ProcessState::Client(Client::default()),
            ROUTER if self.0.scope.moves == 0 => ProcessState::Router(Router::default()),
            member => {
                let replica = self.0.first_start(member);
                out.set_timer(replica.timer(), model_timeout());
                ProcessState::Replica(Arc::new(ReplicaStep::none(replica)))
            }
        }
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, ProcessState>, src: Id, msg: Msg, out: &mut Out<Self>) {
        match (&**state, msg) {
            (ProcessState::Replica(last), msg) => {
                let input = msg.input(node(sender(src))).expect("replicas get no replies");
                let step = self.0.step(&last.replica, &Event::Input(input));
                // To skip a delivery without effect, leave `state` and `out` untouched. Stateright then
                // generates no transition.
                if !(step.has_no_effect && self.0.skips_no_op_deliveries()) {
                    self.take_step(state, step, out);
                }
            }
            (ProcessState::Client(client), Msg::Reply(request, reply)) => {
                let mut client = client.clone();
                self.0.give_reply(&mut client, request, &reply);
                *state = Cow::Owned(ProcessState::Client(client));
            }
            (ProcessState::Router(router), Msg::Request(request)) => {
                let is_write = matches!(request.body, RequestBody::Write { .. });
                let targets = MEMBERS
                    .into_iter()
                    .filter(|member| router.may_send(is_write, *member));
                let targets = targets.map(|member| Incident::Forward(member, request.clone()));
                out.choose_random("target", targets.collect());
            }
            (ProcessState::Router(router), Msg::Reply(request, reply)) => {
                let mut router = router.clone();
                router.learn(self.0.rules, node(sender(src)), &reply);
                *state = Cow::Owned(ProcessState::Router(router));
                out.send(id(CLIENT), Msg::Reply(request, reply));
            }
            (ProcessState::Client(_) | ProcessState::Router(_), msg) => {
                unreachable!("nobody sends {msg:?} there")
            }
        }
    }

    fn on_timeout(&self, _: Id, state: &mut Cow<'_, ProcessState>, timer: &Timer, out: &mut Out<Self>) {
        self.happen(state, &Event::Input(Input::Timeout(*timer)), out);
    }

    fn on_random(&self, _: Id, state: &mut Cow<'_, ProcessState>, incident: &Incident, out: &mut Out<Self>) {
        match (incident, &**state) {
            (Incident::Replica(event), _) => self.happen(state, event, out),
            (Incident::Request(node), ProcessState::Client(client)) => {
                let mut client = client.clone();
                for (to, msg) in self.0.client_sends(&mut client, *node) {
                    out.send(
                        self.0.scope.router.map_or(self.0.address(to), |_| id(ROUTER)),
                        msg,
                    );
                }
                *state = Cow::Owned(ProcessState::Client(client));
            }
            (Incident::Forward(replica, request), _) => out.send(id(*replica), Msg::Request(request.clone())),
            (Incident::Elected(result), ProcessState::Router(router)) => {
                let mut router = router.clone();
                self.0.rules.hear(&mut router.directory, *result);
                *state = Cow::Owned(ProcessState::Router(router));
            }
            (Incident::Reset, _) => *state = Cow::Owned(ProcessState::Router(Router::default())),
            _ => unreachable!("{incident:?} does not happen to this actor"),
        }
    }
}

impl Process {
    /// Lets a replica take the step for `event`.
    fn happen(&self, state: &mut Cow<'_, ProcessState>, event: &Event, out: &mut Out<Self>) {
        let ProcessState::Replica(last) = &**state else {
            unreachable!("this happens to replicas only")
        };
        let step = self.0.step(&last.replica, event);
        self.take_step(state, step, out);
    }

    /// Makes `step` the replica's state, sends its messages, and sets its timer.
    fn take_step(&self, state: &mut Cow<'_, ProcessState>, step: Arc<ReplicaStep>, out: &mut Out<Self>) {
        for envelope in &step.sent {
            out.send(self.0.address(envelope.to), envelope.msg.clone());
        }
        // Stateright clears a timer when it fires, and the step may have changed the replica's role. So
        // cancel both timers, and set the one that the replica needs now.
        for timer in [Timer::Election, Timer::Heartbeat] {
            out.cancel_timer(timer);
        }
        out.set_timer(step.replica.timer(), model_timeout());
        *state = Cow::Owned(ProcessState::Replica(step));
    }
}

impl System {
    /// The address on Stateright's network to which messages for `node` go. Replicas reach the client through
    /// the router, if there is one. The second client is the last actor.
    pub(super) fn address(&self, node: NodeId) -> Id {
        match node {
            CLIENT if self.scope.router.is_some() => id(ROUTER),
            SECOND_CLIENT => id(NodeId(self.scope.newcomers().last().unwrap_or(CLIENT).0 + 1)),
            node => id(node),
        }
    }

    /// The inverse of [`System::address`]. The router counts as the client.
    pub(super) fn at_address(&self, address: Id) -> NodeId {
        match node(address) {
            ROUTER if self.scope.router.is_some() => CLIENT,
            _ if address == self.address(SECOND_CLIENT) => SECOND_CLIENT,
            node => node,
        }
    }
}

pub(super) fn id(node: NodeId) -> Id {
    Id::from(usize::from(node.0))
}

pub(super) fn node(id: Id) -> NodeId {
    NodeId(usize::from(id) as u8)
}

//! A client as an actor. It has one timer for each destination, so the search decides when and where it
//! sends. [`Client`] holds its session.

use super::Wakeup;
use crate::world::client::{CLIENT, Client, SECOND_CLIENT, SECOND_CLIENT_READ_ID_BASE, Workload};
use crate::world::network::{Envelope, Msg, address};
use crate::world::nodes::MEMBERS;
use crate::world::scope::Scope;
use katakv_core::NodeId;
use stateright::actor::{Actor, Id, Out, model_timeout};
use std::borrow::Cow;
use std::sync::Arc;

/// A client.
#[derive(Clone)]
pub struct ClientActor {
    /// [`CLIENT`] or [`SECOND_CLIENT`].
    name: NodeId,
    replicas: Vec<NodeId>,
    workload: Arc<Workload>,
}

impl Actor for ClientActor {
    type Msg = Arc<Envelope>;
    type Timer = Wakeup;
    type State = Box<Client>;
    type Storage = ();
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> Box<Client> {
        let chosen_replicas = self.replicas.iter().filter(|_| self.name == CLIENT);
        for node in chosen_replicas.chain([&self.name]) {
            out.set_timer(Wakeup::Request(*node), model_timeout());
        }
        Box::default()
    }

    fn on_msg(
        &self,
        _: Id,
        client: &mut Cow<'_, Box<Client>>,
        _: Id,
        envelope: Arc<Envelope>,
        _: &mut Out<Self>,
    ) {
        if let Msg::Reply(request, reply) = &envelope.msg {
            client.to_mut().receive(&self.workload, *request, reply);
        }
    }

    fn on_timeout(&self, _: Id, client: &mut Cow<'_, Box<Client>>, wakeup: &Wakeup, out: &mut Out<Self>) {
        let client = client.to_mut();
        match *wakeup {
            // A timer with the client's own id sends to no particular replica. The first client uses it to
            // hand over its token.
            Wakeup::Request(CLIENT) => {
                for token in client.hand_over() {
                    self.send(SECOND_CLIENT, token, out);
                }
            }
            // The second client sends its read to all replicas, and the first one that gets it answers.
            Wakeup::Request(SECOND_CLIENT) => {
                let read = client.next_session_read(&self.workload, SECOND_CLIENT_READ_ID_BASE);
                for replica in &self.replicas {
                    self.send(*replica, Msg::Request(read.clone()), out);
                }
            }
            Wakeup::Request(replica) => {
                self.send(replica, Msg::Request(client.next_request(&self.workload)), out)
            }
            Wakeup::Timer(_) | Wakeup::Sync | Wakeup::Reset => {
                unreachable!("a client does not set {wakeup:?}")
            }
        }
        out.set_timer(*wakeup, model_timeout());
    }
}

impl ClientActor {
    pub(super) fn new(name: NodeId, scope: &Scope, workload: Arc<Workload>) -> ClientActor {
        ClientActor {
            name,
            replicas: MEMBERS.into_iter().chain(scope.joining_nodes()).collect(),
            workload,
        }
    }

    fn send(&self, to: NodeId, msg: Msg, out: &mut Out<Self>) {
        let first_stop = if self.workload.has_router { CLIENT } else { to };
        out.send(address(first_stop), Envelope::new(self.name, to, msg));
    }
}

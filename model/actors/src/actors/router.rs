//! The router as an actor. It forwards requests and replies, and learns from the replies which replica leads.
//! [`Router`] holds that knowledge, and decides to which replicas a request may go.

use super::{CLIENT_BEHIND_ROUTER, Wakeup};
use crate::world::network::{Envelope, Msg, address};
use crate::world::replica::DynRules;
use crate::world::router::Router;
use stateright::actor::{Actor, Id, Out, model_timeout};
use std::borrow::Cow;
use std::sync::Arc;

/// The router.
#[derive(Clone)]
pub struct RouterActor {
    pub(super) rules: &'static DynRules,
}

impl Actor for RouterActor {
    type Msg = Arc<Envelope>;
    type Timer = Wakeup;
    type State = Router;
    type Storage = ();
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> Router {
        out.set_timer(Wakeup::Reset, model_timeout());
        Router::default()
    }

    fn on_msg(
        &self,
        _: Id,
        router: &mut Cow<'_, Router>,
        _: Id,
        envelope: Arc<Envelope>,
        out: &mut Out<Self>,
    ) {
        match &envelope.msg {
            Msg::Reply(_, reply) => {
                router.to_mut().learn_leader(self.rules, envelope.from, reply);
                out.send(address(CLIENT_BEHIND_ROUTER), envelope);
            }
            Msg::Request(_) | Msg::Peer(_) => out.send(address(envelope.to), envelope),
        }
    }

    /// Restarts the router, which forgets everything.
    fn on_timeout(&self, id: Id, router: &mut Cow<'_, Router>, _: &Wakeup, out: &mut Out<Self>) {
        *router = Cow::Owned(self.on_start(id, &None, out));
    }
}

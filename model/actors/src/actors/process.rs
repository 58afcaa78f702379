//! All actors of an `ActorModel` have one type. [`Process`] passes each call on to a replica, a client or the router.

use super::{ClientActor, ReplicaActor, ReplicaStep, RouterActor};
use crate::world::client::Client;
use crate::world::network::Envelope;
use crate::world::router::Router;
use katakv_core::{NodeId, Timer};
use stateright::actor::{Actor, Id, Out};
use std::borrow::Cow;
use std::sync::Arc;

/// An actor of any kind.
#[derive(Clone)]
pub enum Process {
    /// A replica. All replicas share one actor, and so its cache of steps.
    Replica(Arc<ReplicaActor>),
    /// A client.
    Client(ClientActor),
    /// The router.
    Router(RouterActor),
    /// The scope has no actor at this address.
    Absent,
}

/// The state of a [`Process`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "they are those of `Process`")]
pub enum ProcessState {
    Replica(Arc<ReplicaStep>),
    Client(Box<Client>),
    Router(Router),
    Absent,
}

/// A Stateright timer: something that an actor does by itself, at any time after it has set the timer, if the scope has a budget
/// left for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Wakeup {
    /// A replica's timer fires.
    Timer(Timer),
    /// A replica's disk syncs its oldest unsynced record.
    Sync,
    /// A client sends something, as in [`Action::ClientRequest`](crate::Action::ClientRequest).
    Request(NodeId),
    /// The router forgets everything.
    Reset,
}

/// Calls a `$handler` of the actor in `$process`, with that actor's own types of state and commands. The
/// state always counts as changed, so that the scope, and not Stateright, decides whether to skip a step
/// without effect.
macro_rules! dispatch {
    ($process:expr, $state:expr, $out:expr, $handler:ident($id:expr, $($argument:expr),*)) => {
        dispatch!(Replica Client Router: $process, $state, $out, |actor, state, out| {
            actor.$handler($id, &mut state, $($argument,)* &mut out)
        })
    };
    ($($kind:ident)*: $process:expr, $state:expr, $out:expr, |$actor:ident, $own:ident, $commands:ident| $call:expr) => {
        match ($process, &**$state) {
            $((Process::$kind($actor), ProcessState::$kind(own)) => {
                let mut $own = Cow::Borrowed(own);
                let mut $commands = Out::new();
                $call;
                *$state = Cow::Owned(ProcessState::$kind($own.into_owned()));
                *$out = Out::from_iter($commands);
            })*
            _ => unreachable!("nothing happens at an address without an actor"),
        }
    };
}

impl Actor for Process {
    type Msg = Arc<Envelope>;
    type Timer = Wakeup;
    type State = ProcessState;
    type Storage = ();
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> ProcessState {
        match self {
            Process::Replica(actor) => ProcessState::Replica(start(&**actor, id, out)),
            Process::Client(actor) => ProcessState::Client(start(actor, id, out)),
            Process::Router(actor) => ProcessState::Router(start(actor, id, out)),
            Process::Absent => ProcessState::Absent,
        }
    }

    fn on_msg(
        &self,
        id: Id,
        state: &mut Cow<'_, ProcessState>,
        src: Id,
        msg: Arc<Envelope>,
        out: &mut Out<Self>,
    ) {
        dispatch!(self, state, out, on_msg(id, src, msg));
    }

    fn on_timeout(&self, id: Id, state: &mut Cow<'_, ProcessState>, wakeup: &Wakeup, out: &mut Out<Self>) {
        dispatch!(self, state, out, on_timeout(id, wakeup));
    }
}

fn start<A>(actor: &A, id: Id, out: &mut Out<Process>) -> A::State
where
    A: Actor<Msg = Arc<Envelope>, Timer = Wakeup, Storage = (), Random = ()>,
{
    let mut commands = Out::new();
    let state = actor.on_start(id, &None, &mut commands);
    out.append(&mut commands);
    state
}

//! How a node replies to a request.

use katakv_core::{NodeId, Refusal, Reply};
use katakv_listener::replies::ReplyPermit;
use katakv_wire::span::Span;
use katakv_wire::wire::{BootstrapId, ClientReply, ClusterId, Response};
use tokio::sync::OwnedSemaphorePermit;

/// The identity of the node, which every response carries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Responder {
    pub(crate) cluster: ClusterId,
    pub(crate) bootstrap: Option<BootstrapId>,
    pub(crate) node: NodeId,
}

impl Responder {
    pub(crate) fn response(self, reply: impl Into<Reply>) -> ClientReply {
        ClientReply::Partition(Response {
            cluster: self.cluster,
            bootstrap: self.bootstrap,
            node: self.node,
            reply: reply.into(),
        })
    }
}

/// Where the reply to one request goes.
pub struct ReplySlot {
    pub(crate) responder: Responder,
    pub(crate) reply: ReplyPermit,
    /// The request's share of the budget for requests in flight.
    pub(crate) permit: Option<OwnedSemaphorePermit>,
    /// The request's tracing span, which ends with the reply.
    pub(crate) span: Span,
}

impl ReplySlot {
    /// Replies with a replica's answer, or with why there is none.
    pub(crate) fn reply(self, reply: impl Into<Reply>) {
        let reply = self.responder.response(reply);
        self.send(reply);
    }

    /// Sends any kind of reply, or `Busy` if there is no memory for it.
    pub(crate) fn send(self, reply: ClientReply) {
        self.reply.send(reply, || self.responder.response(Refusal::Busy));
    }
}

#[cfg(test)]
impl ReplySlot {
    /// Returns a slot with a queue of its own, and a function that takes the reply out of that queue.
    pub(crate) fn alone() -> (ReplySlot, impl FnMut() -> Option<ClientReply>) {
        let (reply, answer) = ReplyPermit::alone(usize::MAX);
        let slot = ReplySlot {
            responder: Responder {
                cluster: ClusterId(7),
                bootstrap: None,
                node: NodeId(1),
            },
            reply,
            permit: None,
            span: Span::default(),
        };
        (slot, answer)
    }
}

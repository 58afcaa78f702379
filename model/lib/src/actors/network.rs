//! Stateright's network and that of a [`State`](crate::State): the same messages in either form.
//!
//! Stateright's `Network::iter_all` repeats messages (0.31), so its variants are read here.

use crate::system::System;
use crate::world::network::{Envelope, Msg, Network, NetworkKind};
use stateright::actor::{self, Id};

pub(super) fn from_stateright(system: &System, network: &actor::Network<Msg>) -> Network {
    let mut own = Network::new(system.scope.network);
    let mut send = |src: Id, dst: Id, msg: &Msg| {
        let [from, to] = [src, dst].map(|end| system.at_address(end));
        own.send(Envelope::new(from, to, msg.clone()));
    };
    match network {
        actor::Network::Ordered(channels) => {
            for ((src, dst), messages) in channels {
                messages.iter().for_each(|msg| send(*src, *dst, msg));
            }
        }
        actor::Network::UnorderedNonDuplicating(envelopes) => {
            for (envelope, count) in envelopes.iter() {
                (0..*count).for_each(|_| send(envelope.src, envelope.dst, &envelope.msg));
            }
        }
        actor::Network::UnorderedDuplicating(envelopes, _) => {
            let envelopes = envelopes.iter();
            envelopes.for_each(|envelope| send(envelope.src, envelope.dst, &envelope.msg));
        }
    }
    own
}

pub(super) fn to_stateright(system: &System, network: &Network) -> actor::Network<Msg> {
    let envelopes = network.envelopes().map(|envelope| actor::Envelope {
        src: system.address(envelope.from),
        dst: system.address(envelope.to),
        msg: envelope.msg.clone(),
    });
    match network.kind() {
        NetworkKind::Ordered => actor::Network::new_ordered(envelopes),
        NetworkKind::Unordered => actor::Network::new_unordered_nonduplicating(envelopes),
        NetworkKind::Duplicating => actor::Network::new_unordered_duplicating(envelopes),
    }
}

//! Stateright's network and that of a [`State`](crate::State): the same messages in either form.
//!
//! Stateright's `Network::iter_all` repeats messages (0.31), so its variants are read here.
//!
//! An earlier start of a node is another sender: its messages come from an address above those of the actors.

use crate::system::System;
use crate::world::late::Late;
use crate::world::network::{Envelope, Msg, Network, NetworkKind};
use stateright::actor::{self, Id};

/// The actors have the addresses below this.
const ACTORS: usize = 256;

/// The address from which a message comes.
pub(super) fn source(system: &System, envelope: &Envelope) -> Id {
    let actor = usize::from(system.address(envelope.from));
    Id::from(actor + ACTORS * usize::from(envelope.late.code()))
}

/// The actor that has sent a message from `source`.
pub(super) fn sender(source: Id) -> Id {
    Id::from(usize::from(source) % ACTORS)
}

pub(super) fn from_stateright(system: &System, network: &actor::Network<Msg>) -> Network {
    let mut own = Network::new(system.scope.network);
    let mut send = |src: Id, dst: Id, msg: &Msg| {
        let [from, to] = [sender(src), dst].map(|end| system.at_address(end));
        let envelope = Envelope::new(from, to, msg.clone());
        match usize::from(src) / ACTORS {
            0 => own.send(envelope),
            code => own.send(envelope.delayed(Late::of_code(code as u16))),
        }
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
        src: source(system, envelope),
        dst: system.address(envelope.to),
        msg: envelope.msg.clone(),
    });
    match network.kind() {
        NetworkKind::Ordered => actor::Network::new_ordered(envelopes),
        NetworkKind::Unordered => actor::Network::new_unordered_nonduplicating(envelopes),
        NetworkKind::Duplicating => actor::Network::new_unordered_duplicating(envelopes),
    }
}

//! Converts the messages in flight between Stateright's network and that of a [`State`](crate::State).
//!
//! A message can outlive an *incarnation* of a node: one run of its process, from start to crash. Our
//! envelope records in `late` whether the message is from or for an earlier incarnation. Stateright's
//! envelope has no such field, so the source address encodes it: `actor + ACTORS * late.code()`. The code is
//! 0 for a message between current incarnations.

use crate::system::System;
use crate::world::late::Late;
use crate::world::network::{Envelope, Msg, Network, NetworkKind};
use stateright::actor::{self, Id};

/// The number of addresses that are reserved for actors. Higher source addresses mark late messages.
const ACTORS: usize = 256;

/// The source address of `envelope` on Stateright's network, which encodes both the sender and `late`.
pub(super) fn source(system: &System, envelope: &Envelope) -> Id {
    let actor = usize::from(system.address(envelope.from));
    Id::from(actor + ACTORS * usize::from(envelope.late.code()))
}

/// Decodes the sending actor from a source address.
pub(super) fn sender(source: Id) -> Id {
    Id::from(usize::from(source) % ACTORS)
}

/// Converts Stateright's network to ours. Matches on the network's variants, because `Network::iter_all`
/// yields some messages repeatedly in Stateright 0.31.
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

/// Converts our network to Stateright's.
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

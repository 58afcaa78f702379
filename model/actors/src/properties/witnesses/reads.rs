//! Linearizable reads and stale reads.

use super::Witness;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::queries::{leaders, nodes};
use crate::world::network::Msg;
use katakv_core::{Leadership, Message, Refusal, Reply};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a stale read lags",
        "stale reads report their lag",
        |cluster, state| {
            any_stale_read(cluster, state, |reply| {
                matches!(reply, Reply::StaleValue { lag: 1.., .. })
            })
        },
    ),
    Witness::in_state(
        "a learner refuses a stale read",
        "stale reads report their lag",
        |cluster, state| {
            any_stale_read(cluster, state, |reply| {
                matches!(reply, Reply::Refused(Refusal::NotCaughtUp { .. }))
            })
        },
    ),
    Witness::in_state(
        "every linearizable read is answered",
        "linearizable",
        |cluster, state| {
            let clients = state.history.client_history.as_ref();
            clients.is_some_and(|it| it.answered > 0 && it.answered == cluster.scope.reads)
        },
    ),
    Witness::in_state("a read waits at a deposed leader", "linearizable", |_, state| {
        let newest = leaders(state).map(|(node, _)| node.epoch()).max();
        leaders(state)
            .any(|(node, leadership)| !leadership.reads.waiting.is_empty() && Some(node.epoch()) < newest)
    }),
    Witness::in_state(
        "a confirmed read waits for its leader's disk",
        "linearizable",
        |_, state| {
            leaders(state).any(|(node, Leadership { reads, .. })| {
                let is_confirmed = |round| node.followers().any(|(_, it)| it.confirmed_round >= round);
                let mut waiting = reads.waiting.iter();
                waiting.any(|read| is_confirmed(read.round) && node.applied().index < read.index)
            })
        },
    ),
    Witness::in_state("reads wait for different rounds", "linearizable", |_, state| {
        leaders(state).any(|(_, Leadership { reads, .. })| {
            let ends = reads.waiting.front().zip(reads.waiting.back());
            ends.is_some_and(|(first, last)| first.round < last.round)
        })
    }),
    Witness::in_step(
        "a follower confirms its leader and forgets the epoch in a crash",
        "linearizable",
        |step| {
            let Action::Crash { node, .. } = step.action else {
                return false;
            };
            let epoch_in = |state: &State| state.replica(*node).node().epoch();
            let forgotten = epoch_in(step.before);
            // The confirmation may still arrive.
            let mut envelopes = step.before.network().envelopes();
            epoch_in(&step.transition.state) < forgotten
                && envelopes.any(|envelope| {
                    envelope.from == *node
                        && matches!(&envelope.msg, Msg::Peer(Message::Confirmed { epoch, .. })
                            if *epoch == forgotten)
                })
        },
    ),
];

fn any_stale_read(cluster: &Cluster, state: &State, is_it: impl Fn(Reply) -> bool) -> bool {
    nodes(state).any(|node| is_it(cluster.rules.stale_read(node, cluster.key())))
}

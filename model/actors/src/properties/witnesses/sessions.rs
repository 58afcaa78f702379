//! Session reads: what a replica would answer to each session token.

use super::Witness;
use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::properties::queries::{MemNode, nodes, session_answer};
use katakv_core::{Role, SessionRead};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a follower answers a session read",
        "read your writes",
        |cluster, state| {
            any_session_answer(cluster, state, |node, answer| {
                answer == SessionRead::Answer && !matches!(node.role(), Role::Leader(_))
            })
        },
    ),
    Witness::in_state(
        "a session gets NotCaughtUp",
        "read your writes",
        |cluster, state| any_session_answer(cluster, state, |_, answer| answer == SessionRead::NotCaughtUp),
    ),
    Witness::in_state("a session gets LOST", "no silent loss", |cluster, state| {
        any_session_answer(cluster, state, |_, answer| matches!(answer, SessionRead::Lost(_)))
    }),
    Witness::in_state(
        "one session is answered, and another gets LOST",
        "no silent loss",
        |cluster, state| {
            any_session_answer(cluster, state, |_, answer| answer == SessionRead::Answer)
                && any_session_answer(cluster, state, |_, answer| matches!(answer, SessionRead::Lost(_)))
        },
    ),
];

fn any_session_answer(
    cluster: &Cluster,
    state: &State,
    is_it: impl Fn(&MemNode, SessionRead) -> bool,
) -> bool {
    let mut acks = state.history.acks.iter();
    acks.any(|ack| nodes(state).any(|node| is_it(node, session_answer(cluster, node, ack))))
}

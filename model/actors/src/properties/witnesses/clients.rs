//! The client actor and its router: what they learn, and what is refused.

use super::{Step, Witness};
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::world::client::Client;
use katakv_core::{Effect, Input, Refusal, RequestBody};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "the client reads after its write",
        "client reads its writes",
        |_, state| client_matches(state, |client| client.wrote && client.answered > 0),
    ),
    Witness::in_state(
        "the router is reset after a put, and the get sees the put",
        "client reads its writes",
        |_, state| state.history.reset_within_session && client_matches(state, |client| client.has_read),
    ),
    Witness::in_state(
        "the client reads another client's write twice",
        "monotonic reads",
        |_, state| {
            client_matches(state, |client| {
                !client.wrote && client.has_read && client.answered > 1
            })
        },
    ),
    Witness::in_step(
        "a position in doubt turns out to be committed",
        "client reads its writes",
        |step| {
            let in_doubt = |state: &State| client_matches(state, |client| client.in_doubt.is_some());
            matches!(step.action, Action::Deliver { .. })
                && in_doubt(step.before)
                && !in_doubt(&step.transition.state)
        },
    ),
    Witness::in_state("a position in doubt is lost", "no silent loss", |_, state| {
        client_matches(state, |client| client.saw_lost && client.in_doubt.is_some())
    }),
    Witness::in_state("the client gets LOST", "no silent loss", |_, state| {
        client_matches(state, |client| client.saw_lost)
    }),
    Witness::in_step(
        "the client reads a value after LOST",
        "client reads its writes",
        |step| {
            client_step_matches(step, |before, after| {
                before.saw_lost && after.answered > before.answered
            })
        },
    ),
    Witness::in_step(
        "the client falls back from a silent replica",
        "client reads its writes",
        |step| {
            client_step_matches(step, |before, after| {
                before.awaited.is_some() && after.sent_reads > before.sent_reads
            })
        },
    ),
    Witness::in_state(
        "the leader's answer alone ends the client's read",
        "client reads its writes",
        |_, state| {
            client_matches(state, |client| {
                client.wrote && client.answered > 0 && client.sent_reads == 0
            })
        },
    ),
    Witness::in_step(
        "a write is refused by a full queue",
        "refusals change nothing",
        |step| is_refused_as_busy(step, |body| !body.ops().is_empty()),
    ),
    Witness::in_step(
        "a read is refused by a full queue",
        "refusals change nothing",
        |step| is_refused_as_busy(step, |body| matches!(body, RequestBody::LinearizableRead { .. })),
    ),
    Witness::in_step(
        "a stale election result is ignored",
        "publication is monotonic",
        |step| {
            let latest = |state: &State| state.router()?.directory.elected();
            let before = latest(step.before);
            let after = latest(&step.transition.state);
            matches!(step.action, Action::NotifyRouter { result }
            if before == after && before.is_some_and(|latest| result.epoch < latest.epoch))
        },
    ),
    Witness::in_step(
        "the router learns the leader from a reply",
        "client reads its writes",
        |step| {
            let (Action::ClientRequest { node }, Some(router)) = (step.action, step.before.router()) else {
                return false;
            };
            let asked = step.before.replica(*node).node();
            let sent = |state: &State| state.client().map(Client::sent_writes);
            let is_write = sent(&step.transition.state) > sent(step.before);
            // The router's last election result is an older one, so it must have learned of this leader from
            // a reply.
            let elected = router.directory.elected();
            let is_news = elected.is_some_and(|last| last.leader != *node && last.epoch < asked.epoch());
            is_write && is_news && asked.serving() && router.directory.leader() == Some(*node)
        },
    ),
    Witness::in_state(
        "tokens of three epochs are merged",
        "tokens always merge",
        |_, state| state.clients().any(|client| !client.dropped.is_empty()),
    ),
];

fn client_matches(state: &State, predicate: impl Fn(&Client) -> bool) -> bool {
    state.client().is_some_and(predicate)
}

/// Whether `predicate` holds of the client before and after the step.
fn client_step_matches(step: &Step<'_>, predicate: impl Fn(&Client, &Client) -> bool) -> bool {
    client_matches(step.before, |before| {
        client_matches(&step.transition.state, |after| predicate(before, after))
    })
}

/// Whether the step answers a matching request with `Busy`, whichever action has brought the request.
fn is_refused_as_busy(step: &Step<'_>, is_it: impl Fn(&RequestBody) -> bool) -> bool {
    let Some(Input::Requests(requests)) = step.transition.input.as_deref() else {
        return false;
    };
    requests.iter().filter(|it| is_it(&it.body)).any(|request| {
        step.transition.effects.contains(&Effect::Reply {
            request: request.id,
            reply: Refusal::Busy.into(),
        })
    })
}

//! Draws the picture of a lesson, entirely from the state of a game.

use super::stage;
use crate::diagram::figure::{Detail, Note, label};
use katakv_core::{EntryId, NodeId, Op, Reply, RequestBody};
use katakv_model_actors::{Action, CLIENT, Msg};
use katakv_model_search::play::{Answer, Game, GameState};

/// Renders the end of `game`. The reader has already seen its first `seen` steps.
pub(super) fn markup(game: &Game, seen: usize, details: &[Detail]) -> String {
    let current = &game.current;
    let client = &game.current.client;
    let mut figure = stage::figure(game, current);
    figure.details = details;
    figure.news = game.states.iter().zip(&game.trace.steps).skip(seen).collect();
    figure.notes.extend(
        current
            .ids()
            .into_iter()
            .filter_map(|id| latest_exchange_notes(current, id))
            .flatten(),
    );
    if let Some(Action::Deliver {
        from,
        to,
        msg: msg @ Msg::Peer(_),
    }) = game.trace.steps[seen..].last()
    {
        figure.notes.push(Note::new(
            [*from, *to],
            "arrived",
            format!("arrived: {}", label(msg)),
        ));
    }
    let mut in_flight = Vec::from_iter(current.state.network().envelopes());
    in_flight.retain(|it| matches!(it.msg, Msg::Peer(_)));
    in_flight.sort_by_key(|it| it.from < it.to);
    figure.notes.extend(
        in_flight
            .iter()
            .map(|it| Note::new([it.from, it.to], "", label(&it.msg))),
    );
    let writes = client
        .exchanges
        .iter()
        .filter_map(|it| match (&it.request, &it.answer) {
            (
                RequestBody::Write {
                    op: Op::Put { value, .. },
                    ..
                },
                Answer::Reply(Reply::Written { at, .. }),
            ) => Some((*at, value.to_string())),
            _ => None,
        });
    figure.markup(&figure.client(&client.token, writes))
}

/// The notes for the client's latest request to a node, and for its answer. `None` if that answer came before
/// the latest command.
fn latest_exchange_notes(current: &GameState, id: NodeId) -> Option<Vec<Note>> {
    let latest = current.client.exchanges.iter().rfind(|it| it.node == id);
    let exchange = latest.filter(|it| it.is_new || matches!(it.answer, Answer::Awaited(_)))?;
    let asked = match &exchange.request {
        RequestBody::Read { key, seen } if *seen == EntryId::ZERO => format!("get {key}, no token"),
        RequestBody::Read { key, seen } => format!("get {key}, token {seen}"),
        other => other.to_string(),
    };
    let asked = Note::new([CLIENT, id], "", asked);
    let is_on_its_way = || {
        current
            .state
            .network()
            .envelopes()
            .any(|it| (it.from, it.to) == (CLIENT, id))
    };
    let (class, answer) = match &exchange.answer {
        Answer::Reply(Reply::Written { at, .. }) => ("", format!("acknowledged as {at}")),
        Answer::Reply(reply @ Reply::Value { .. }) => ("", reply.to_string()),
        Answer::Reply(Reply::Lost(_)) => ("failed", "LOST".to_owned()),
        Answer::Reply(reply) => ("failed", reply.to_string()),
        Answer::Awaited(_) if !current.is_down(id) && is_on_its_way() => return Some(vec![asked]),
        Answer::Awaited(_) if !current.is_down(id) => ("held", "no answer yet".to_owned()),
        _ => ("held", "no answer".to_owned()),
    };
    Some(vec![asked, Note::new([id, CLIENT], class, answer)])
}

//! The clients in the picture of a cluster: their session tokens, and the writes whose acknowledgements they have.

use super::Figure;
use super::machine::{entries, entry, part};
use katakv_core::{EntryId, NodeId, session::Token};
use katakv_model_actors::{CLIENT, SECOND_CLIENT, State};
use katakv_model_process::text::joined;

const OWN_WRITES_TITLE: &str = "acknowledged writes";

impl Figure<'_> {
    /// Renders one client with its session token, and the entries and values of its acknowledged writes.
    pub(crate) fn client(&self, token: &Token, writes: impl Iterator<Item = (EntryId, String)>) -> String {
        titled_box(
            "client",
            &(token_part("", &token_text(token))
                + &self.render_acknowledged_writes(OWN_WRITES_TITLE, writes)),
        )
    }

    /// Renders each client of the state, and the messages between two clients. `writes` has the acknowledged
    /// writes of all clients.
    pub(crate) fn clients(&self, writes: &[(Option<NodeId>, EntryId, String)]) -> String {
        let acknowledged = |client: Option<NodeId>| {
            let own = Vec::from_iter(writes.iter().filter(|it| it.0 == client));
            let cells = own.iter().map(|(_, at, value)| (*at, value.clone()));
            let title = client.map_or("acknowledged to other clients", |_| OWN_WRITES_TITLE);
            let is_shown =
                !own.is_empty() || client == Some(CLIENT) && writes.iter().all(|it| it.0.is_some());
            is_shown.then(|| self.render_acknowledged_writes(title, cells))
        };
        let content = |place, client| {
            String::from_iter(self.token(place).into_iter().chain(acknowledged(Some(client))))
        };
        let first = titled_box(
            "client",
            &(content(0, CLIENT) + &acknowledged(None).unwrap_or_default()),
        );
        if self.state.clients().count() < 2 {
            return first;
        }
        let between = self.notes.iter().filter(|it| it.ends == [CLIENT, SECOND_CLIENT]);
        format!(
            "<div class=\"clients\">{first}{}{}</div>",
            String::from_iter(between.map(|note| note.markup("rightward"))),
            titled_box("client2", &content(1, SECOND_CLIENT))
        )
    }

    /// Renders the token of the client at index `place`. If the token differs from that of the correct
    /// protocol, also shows the entries that it has dropped, and the correct token.
    fn token(&self, place: usize) -> Option<String> {
        let token_in = |state: &State| state.clients().nth(place).map(|client| client.token());
        let own = token_in(self.state)?;
        let Some(correct) = self.correct.and_then(token_in).filter(|it| *it != own) else {
            return Some(token_part("", &token_text(&own)));
        };
        let has = |token: &Token, at: &EntryId| token.positions().any(|it| it == *at);
        let before = self.before.and_then(token_in)?;
        let dropped = before
            .positions()
            .filter(|at| has(&correct, at) && !has(&own, at));
        let dropped = String::from_iter(dropped.map(|at| format!(" <mark>dropped {at}</mark>")));
        Some(
            token_part("wrong", &(token_text(&own) + &dropped)) + &token_part("right", &token_text(&correct)),
        )
    }

    fn render_acknowledged_writes(
        &self,
        title: &str,
        writes: impl Iterator<Item = (EntryId, String)>,
    ) -> String {
        let writes = entries(writes.map(|(at, value)| entry(at, self.violation_class(at), &value)));
        part("acknowledged", "", &format!("<small>{title}</small>{writes}"))
    }
}

fn titled_box(name: &str, content: &str) -> String {
    format!("<div class=\"tier\"><strong>{name}</strong>{content}</div>")
}

fn token_part(class: &str, token: &str) -> String {
    let title = if class == "right" {
        "correct"
    } else {
        "session token"
    };
    part("token", class, &format!("<small>{title}</small><b>{token}</b>"))
}

/// A session token as text.
pub(crate) fn token_text(token: &Token) -> String {
    match token.newest {
        EntryId::ZERO => "empty".to_owned(),
        _ => joined(token.positions(), " and "),
    }
}

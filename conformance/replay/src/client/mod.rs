//! Replays the client's part of a trace on the real `Client` and the real router.
//!
//! ```text
//! put, get  -->  Client  -->  Router  -->  the harness, at the address of every node
//! ```
//!
//! The harness compares each request that leaves the router with the request of the model's client. It
//! answers with the trace's reply, which the replay of the nodes has shown to be the real node's reply. When
//! an operation ends, the harness compares its result and the session token with the model's.
//!
//! Connections are in memory and the clock is simulated, so a silent replica costs no time, and no result
//! depends on the scheduler.

mod application;
mod transport;

use super::model_run::ModelRun;
use super::real::Mismatch;
use application::Application;
use katakv_core::session::Token;
use katakv_core::{EntryId, NodeId, Reply, RequestBody};
use katakv_model_actors::{Action, CLIENT, Client, Cluster, Msg, SECOND_CLIENT, State};

/// What a client of the model does in one step.
enum Event {
    /// The client sends a request.
    Sends(RequestBody),
    /// The client gets the reply that it waits for. If the operation ends, `result` is what it returns.
    Receives {
        from: NodeId,
        reply: Reply,
        result: Option<Reply>,
    },
    /// The client merges another session's token, which has this position.
    Merges(EntryId),
}

/// A step of the trace, as one client sees it.
struct ClientStep {
    /// The step's number on the model's path, counted from 1.
    number: usize,
    event: Event,
    /// The session token of the model's client after the step.
    token: Token,
    /// Whether the model's client is in the middle of a merge after the step.
    is_merging: bool,
}

/// Replays what each client does on the model's path. Returns how many requests were compared, or the number
/// of the step that diverges, and how.
pub(super) fn replay(model: &ModelRun) -> Result<usize, (usize, Mismatch)> {
    let cluster = &model.cluster;
    let mut requests = 0;
    for name in [CLIENT, SECOND_CLIENT] {
        let mut steps = Vec::new();
        for (number, step) in (1..).zip(&model.path) {
            let after = &step.transition.state;
            if let Some(client) = client(after, name)
                && let Some(event) = event(cluster, name, model.state_after(number - 1), &step.action, after)
            {
                let token = client.token();
                steps.push(ClientStep {
                    number,
                    event,
                    token,
                    is_merging: client.is_merging(),
                });
            }
        }
        if !steps.is_empty() {
            requests += transport::run(Application::follow(name, cluster.key(), &steps))?;
        }
    }
    Ok(requests)
}

fn client(state: &State, name: NodeId) -> Option<&Client> {
    state.clients().nth(usize::from(name == SECOND_CLIENT))
}

/// What the client `name` does in the step from `before` to `after`, if anything.
fn event(cluster: &Cluster, name: NodeId, before: &State, action: &Action, after: &State) -> Option<Event> {
    let old = client(before, name)?;
    let new = client(after, name)?;
    match action {
        _ if old == new => None,
        Action::ClientRequest { .. } if new.awaited != old.awaited => {
            after
                .network()
                .envelopes()
                .find_map(|envelope| match &envelope.msg {
                    Msg::Request(request) if Some(request.id) == new.awaited => {
                        Some(Event::Sends(request.body.clone()))
                    }
                    _ => None,
                })
        }
        Action::Deliver {
            from,
            msg: Msg::Reply(id, reply),
            ..
        } => Some(match (*from, reply) {
            (CLIENT, Reply::Written { at, .. } | Reply::Value { at, .. }) => Event::Merges(*at),
            _ => Event::Receives {
                from: *from,
                reply: reply.clone(),
                result: cluster.give_reply(&mut old.clone(), *id, reply),
            },
        }),
        _ => None,
    }
}

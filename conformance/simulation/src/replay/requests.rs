//! Has real clients send the requests of the trace.
//!
//! A put or get of the trace begins as an operation of a real session. Its request comes to the gate, which steers it to the
//! node that the trace names, and releases it when the trace does. The replay removes the write id and the
//! waiting time from that request, because the model's request has neither.
//!
//! Requests that no session can make go through the replay's own connections: deletes, batches, transactions,
//! retries, a second client's reads, requests that are due while all real clients wait, and those of a client
//! that has given up in the trace.

use super::gate::Call;
use super::sessions::{Operation, Sessions, TRACE_SESSIONS};
use super::steps::compare;
use super::{KEY, Servers, Setup, partition};
use crate::cluster::Cluster;
use crate::cluster::process::describe_reply;
use crate::cluster::process::{Main, address};
use anyhow::bail;
use katakv_core::{
    Effect, EntryId, Epoch, Index, NodeId, Op, Outcome, Partition, Refusal, Reply, Request, RequestBody,
    RequestId,
};
use katakv_machines::STEP;
use katakv_model_actors::{Action, CLIENT, Cluster as ModelCluster, Msg, State};
use katakv_wire::wire::{ClientReply, ClientRequest, Hello, Wait, frame};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use tokio::io::AsyncWriteExt;
use tokio::task::JoinSet;

/// How many times [`STEP`] a client may take to send a request, for example to fall back from a silent replica.
const STEPS_TO_SEND_MAX: u32 = 400;

/// The gate's reply to a registration. The gate answers these itself, because an entry for one would shift
/// all indexes of the trace. The id is that of a barrier, so after the trace the nodes do not know the
/// client, and it registers again.
pub(super) const REGISTERED: Reply = Reply::Written {
    at: EntryId {
        epoch: Epoch(1),
        index: Index(1),
    },
    copies: 2,
    outcome: Outcome::Done,
};

/// A tick of the model's clocks is an hour, so that no key expires while a timer runs.
const TICK_MS: u64 = 3_600_000;

pub(super) struct Requests {
    /// The session that plays the model's client actor, for as long as it can.
    actor: Option<usize>,
    /// The sessions for other requests, in the order of preference.
    others: Vec<usize>,
    /// The epoch in which each of the `others` has sent its first request.
    first_epochs: BTreeMap<usize, Epoch>,
    /// The actor's requests that have not reached their node.
    prepared: BTreeMap<RequestId, Call>,
    /// The requests that have reached their node, and have no reply.
    pending: Vec<(RequestId, Call)>,
    /// The actor's last request.
    awaited: Option<(Request, Call)>,
}

impl Requests {
    pub fn new(model: &ModelCluster, setup: &Setup) -> Requests {
        let mut others = Vec::from_iter(0..TRACE_SESSIONS);
        others.rotate_left(usize::from(setup.through_redis));
        Requests {
            actor: model.scope.client.map(|_| others.remove(0)),
            others,
            first_epochs: BTreeMap::new(),
            prepared: BTreeMap::new(),
            pending: Vec::new(),
            awaited: None,
        }
    }

    /// Chooses an idle session for a request in `epoch`.
    fn choose_session(&mut self, sessions: &Sessions, epoch: Epoch) -> Option<usize> {
        let place = self
            .others
            .iter()
            .position(|session| sessions.is_idle(*session))?;
        let session = self.others[place];
        // Before its next write, a session with two epochs would send a read that the trace does not have.
        if *self.first_epochs.entry(session).or_insert(epoch) != epoch {
            self.others.remove(place);
        }
        Some(session)
    }
}

impl Servers<'_> {
    /// Has the actor's session send the request that the model's client has just sent to `node`. `state` is
    /// the model's state after that step.
    pub(super) fn prepare_request(&mut self, node: NodeId, state: &State) -> anyhow::Result<()> {
        let awaited = state.client().and_then(|client| client.awaited);
        let request = state
            .network()
            .envelopes()
            .find_map(|envelope| match &envelope.msg {
                Msg::Request(request) if Some(request.id) == awaited && state.find(node).is_some() => {
                    Some(request)
                }
                _ => None,
            });
        let (Some(session), Some(request)) = (self.requests.actor, request) else {
            return Ok(());
        };
        let body = to_server_request(&request.body);
        let is_retry = self
            .requests
            .awaited
            .take()
            .is_some_and(|(last, _)| last == *request);
        match Operation::of(&body) {
            Some(operation) if self.sessions.is_idle(session) => {
                self.sessions.begin(session, vec![operation])
            }
            Some(_) if is_retry || !body.needs_leader() => {}
            _ => {
                self.requests.actor = None;
                return Ok(());
            }
        }
        let call = self.steer_request_to(session, &body, node)?;
        self.requests.prepared.insert(request.id, call);
        self.requests.awaited = Some((request.clone(), call));
        Ok(())
    }

    /// Releases the `requests` of `action` together, so that their node takes them as one batch.
    pub(super) fn deliver_requests(
        &mut self,
        action: &Action,
        requests: &[Request],
        state: &State,
    ) -> anyhow::Result<()> {
        let node = action.node();
        let epoch = state.replica(node).node().epoch();
        let is_for_session = match action {
            Action::Write { count, .. } => *count == 1,
            // The gate could not tell the reads of a second session from those of the actor.
            Action::Read { .. } => self.model.scope.client.is_none(),
            _ => false,
        };
        for request in requests {
            let body = to_server_request(&request.body);
            let call = if let Some(operation) = Operation::of(&body).filter(|_| is_for_session)
                && let Some(session) = self.requests.choose_session(&self.sessions, epoch)
            {
                self.sessions.begin(session, vec![operation]);
                self.steer_request_to(session, &body, node)?
            } else {
                let prepared = self.requests.prepared.remove(&request.id);
                let usable = prepared.filter(|call| call.link.node == node && self.gate.is_open(call.link));
                usable.map_or_else(|| self.gate.own_call(node), Ok)?
            };
            self.gate
                .request(&self.cluster, call, non_deferrable_request(partition(), body));
            self.requests.pending.push((request.id, call));
        }
        Ok(())
    }

    /// Compares the replies that all servers have written to their connections with those of the model's `node`.
    pub(super) fn compare_replies(&mut self, node: NodeId, effects: &[Effect]) -> anyhow::Result<()> {
        let Servers { gate, requests, .. } = self;
        // A real client closes a connection that stays silent. Replies on a closed one are not compared.
        requests.pending.retain(|(_, call)| gate.is_open(call.link));
        let is_pending = |id| {
            requests
                .pending
                .iter()
                .any(|(pending, call)| (*pending, call.link.node) == (id, node))
        };
        let replies = Vec::from_iter(effects.iter().filter_map(|effect| match effect {
            Effect::Reply { request, reply } if is_pending(*request) => Some((*request, reply)),
            _ => None,
        }));
        let mut real = Vec::new();
        for (id, call) in std::mem::take(&mut requests.pending) {
            let Some(reply) = gate.take_reply(call) else {
                requests.pending.push((id, call));
                continue;
            };
            real.push(format!("to request {}: {}", id.0, describe_reply(&reply)));
            // The actor's replies wait for a step of their own.
            if let ClientReply::Partition(response) = reply
                && self.model.scope.sender_of(id) != Some(CLIENT)
            {
                gate.reply(&self.cluster, call, response.reply);
            }
        }
        let model = replies
            .iter()
            .map(|(id, reply)| format!("to request {}: {reply}", id.0));
        compare(&format!("{node} sends other replies"), model, real)
    }

    /// Releases the model's reply to the actor. It equals the reply that the server has sent.
    pub(super) fn deliver_reply(&mut self, id: RequestId, reply: &Reply) -> anyhow::Result<()> {
        let Some((request, call)) = self
            .requests
            .awaited
            .as_ref()
            .filter(|(request, _)| request.id == id)
        else {
            return Ok(());
        };
        let is_retried = self.model.scope.router.is_some() && request.body.write_level().is_some();
        let gives_up = match reply {
            Reply::Refused(_) => request.body.needs_leader() && !is_retried,
            reply => matches!(reply, Reply::Unknown { .. }),
        };
        // A real client keeps looking for the leader, and a crash breaks its connection. Its operation ends after the trace.
        if gives_up || !self.gate.is_open(call.link) {
            self.requests.actor = None;
        }
        self.gate.reply(&self.cluster, *call, reply.clone());
        self.settle(&[])
    }

    /// Runs the clients until `session` sends `body` to `node`. At any other node, the gate refuses the request.
    fn steer_request_to(&mut self, session: usize, body: &RequestBody, node: NodeId) -> anyhow::Result<Call> {
        let refusal = if body.needs_leader() {
            Refusal::NotLeader { leader: Some(node) }
        } else {
            Refusal::NotCaughtUp {
                applied: EntryId::ZERO,
            }
        };
        for _ in 0..STEPS_TO_SEND_MAX {
            self.settle(&[self.machines.application])?;
            let is_next = |sent: &RequestBody| *sent == RequestBody::Register || is_same_request(sent, body);
            let attempt = self
                .gate
                .traffic()
                .attempts
                .extract_if(.., |attempt| is_next(&attempt.body))
                .next();
            match attempt {
                Some(attempt) if attempt.body == RequestBody::Register => {
                    self.gate.reply(&self.cluster, attempt.call, REGISTERED)
                }
                Some(attempt) if attempt.call.link.node == node && self.gate.is_open(attempt.call.link) => {
                    return Ok(attempt.call);
                }
                Some(attempt) => self.gate.reply(&self.cluster, attempt.call, refusal.into()),
                None if self.sessions.is_idle(session) => break,
                None => self
                    .cluster
                    .run_only(&[self.machines.router, self.machines.application], STEP)?,
            }
        }
        let sent = BTreeSet::from_iter(
            self.gate
                .traffic()
                .attempts
                .iter()
                .map(|attempt| attempt.body.to_string()),
        );
        bail!(
            "a client does not send the model's request to {node}\n  model:  {body}\n  client: {}\n{}",
            Vec::from_iter(sent).join("; "),
            self.sessions.describe_history(session)
        )
    }
}

/// Whether a real client's request is the model's, apart from its write id.
fn is_same_request(real: &RequestBody, model: &RequestBody) -> bool {
    match model {
        RequestBody::Write { level, .. } => real.ops() == model.ops() && real.write_level() == Some(*level),
        _ => real == model,
    }
}

/// The model's request with its TTLs in milliseconds. A hash tag puts its second key into the partition of the first.
fn to_server_request(body: &RequestBody) -> RequestBody {
    let mut body = body.clone();
    for op in body.ops_mut() {
        if let Op::PutWithTtl { ttl_ms, .. } = op {
            *ttl_ms = ttl_ms.saturating_mul(TICK_MS);
        }
        let (Op::Put { key, .. }
        | Op::PutWithTtl { key, .. }
        | Op::Delete { key }
        | Op::Increment { key, .. }
        | Op::Extend { key, .. }
        | Op::Replace { key, .. }) = op;
        if *key != KEY.into() {
            *key = format!("{{{KEY}}}{key}").into();
        }
    }
    body
}

/// A request that the replica may not defer, as in the model.
pub(super) fn non_deferrable_request(partition: Partition, body: RequestBody) -> ClientRequest {
    ClientRequest::Partition {
        partition,
        body,
        wait: Wait::NONE,
    }
}

/// A process that keeps a connection to each node open. The gate writes requests to them, and takes the replies.
pub(super) fn own_connections(cluster: &Cluster<'_>) -> Main {
    async fn connect(node: SocketAddr) -> io::Result<u64> {
        let (mut reader, mut writer) = katakv_platform::current().connect(node).await?.into_halves();
        let mut hello = Vec::new();
        frame::encode(&mut hello, &Hello::Client);
        writer.write_all(&hello).await?;
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
    }
    let nodes = Vec::from_iter(
        cluster.hosts[..cluster.nodes.addresses.len()]
            .iter()
            .map(|host| address(&host.machine)),
    );
    Box::pin(async move {
        let keep_open = |node| async move {
            loop {
                let _ = connect(node).await;
            }
        };
        JoinSet::<()>::from_iter(nodes.into_iter().map(keep_open))
            .join_all()
            .await;
        Ok(())
    })
}

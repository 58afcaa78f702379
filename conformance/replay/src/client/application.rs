//! Calls the real client as the model's application would, and compares what the client does.

use super::transport::{self, Attempt};
use super::{ClientStep, Event};
use crate::real::Mismatch;
use katakv_client::client::{Client, Error, Session, any_key_in};
use katakv_core::session::Token;
use katakv_core::{Bytes, EntryId, LostRange, NodeId, Op, Outcome, Partition, Refusal, Reply, RequestBody};
use katakv_model_actors::MEMBERS;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

type OperationResult = Result<Option<Reply>, Error>;

/// What the real client and its router do next.
enum Activity {
    /// The router sends a request to a node.
    Sends(Attempt),
    /// The operation returns. Its result is converted to a `Reply`, for comparison with the model's. A merge has none.
    Returns(OperationResult),
}

pub(super) struct Application {
    /// The client's name in the model.
    name: NodeId,
    /// The key that the client reads.
    key: Bytes,
    client: Client,
    /// The session, as of the end of the last operation.
    session: Session,
    /// The session's writes that the last operation has reported as lost, if any.
    lost: Option<LostRange>,
    /// The operation in progress, which hands back the session when it ends.
    operation: Option<JoinHandle<(Session, OperationResult)>>,
    attempts: UnboundedReceiver<Attempt>,
    /// The real request that matches the last request of the model's client, and still waits for its reply.
    in_flight: Option<Attempt>,
    /// A request that the real client has sent ahead of the model. The real client continues right after a
    /// reply, while the model's client does so in a later step.
    ahead: Option<Attempt>,
    /// Whether the operation in progress is a merge.
    is_merging: bool,
}

impl Application {
    /// Starts a client and a router, and takes `steps` with them. Returns the number of requests.
    pub(super) async fn follow(
        name: NodeId,
        key: &Bytes,
        steps: &[ClientStep],
    ) -> Result<usize, (usize, Mismatch)> {
        let (client, attempts) = transport::start().await;
        let mut application = Application {
            name,
            key: key.clone(),
            client,
            session: Session::default(),
            lost: None,
            operation: None,
            attempts,
            in_flight: None,
            ahead: None,
            is_merging: false,
        };
        for (taken, step) in steps.iter().enumerate() {
            let result = application.take(step, &steps[taken..]).await;
            result.map_err(|mismatch| (step.number, mismatch))?;
        }
        Ok(requests(steps).count())
    }

    /// Takes `step`, which is the first of the `remaining` steps.
    async fn take(&mut self, step: &ClientStep, remaining: &[ClientStep]) -> Result<(), Mismatch> {
        match &step.event {
            Event::Sends(request) => {
                if self.operation.is_none() {
                    // The model's clients do their writes before their reads. So a read with a write still to
                    // come is part of that write: it checks whether an earlier write has survived a failover.
                    let write = requests(remaining).find(|request| request.write_level().is_some());
                    self.begin(self.in_one_partition(write.unwrap_or(request)));
                }
                // If a request is still in flight, its replica stays silent, and the router must fall back.
                self.in_flight = Some(self.expect_request(&self.in_one_partition(request)).await?);
            }
            Event::Receives { from, reply, result } => {
                self.redirect_to(*from).await?.reply(reply.clone());
                if self.is_merging {
                    self.expect_merge(step.is_merging).await?;
                } else {
                    self.expect_result(result.as_ref()).await?;
                }
            }
            Event::Merges(at) => {
                self.cancel().await;
                let mut other = Session::default();
                other.record_write(self.partition(), *at);
                if step.is_merging {
                    self.begin_merge(other);
                    self.expect_merge(true).await?;
                } else {
                    // This fails only in a trace of 0.6.0, where the model's token stays as it is, too.
                    let _ = self.session.merge(&other);
                    self.is_merging = false;
                }
            }
        }
        self.compare_token(step.token)
    }

    /// Starts the real client's operation for `request`. If the last operation has reported lost writes, the
    /// session first forgets them.
    fn begin(&mut self, request: RequestBody) {
        if let Some(lost) = self.lost.take() {
            self.session.forget(self.partition(), &lost);
        }
        let client = self.client.clone();
        let mut session = self.session.clone();
        self.operation = Some(tokio::spawn(async move {
            let result = match call(&client, &mut session, request).await {
                Err(Error::Lost { range, .. }) => Ok(Reply::Lost(range)),
                result => result,
            };
            (session, result.map(Some))
        }));
    }

    /// Starts to merge `other` into the session.
    fn begin_merge(&mut self, other: Session) {
        let client = self.client.clone();
        let mut session = self.session.clone();
        self.operation = Some(tokio::spawn(async move {
            let result = client.merge(&mut session, &other).await;
            (session, result.map(|_| None))
        }));
    }

    /// Checks that the real merge asks a replica if and only if the model's merge is still in progress.
    async fn expect_merge(&mut self, is_merging: bool) -> Result<(), Mismatch> {
        self.is_merging = is_merging;
        if is_merging {
            return self.expect_result(None).await;
        }
        match self.next_activity().await {
            Activity::Returns(Ok(None)) => Ok(()),
            other => Err(self.activity_mismatch("ends its merge".to_owned(), &other)),
        }
    }

    /// Runs the client and the router until they send a request or the operation returns. The operation's
    /// deadline bounds the wait.
    async fn next_activity(&mut self) -> Activity {
        if let Some(attempt) = self.ahead.take() {
            return Activity::Sends(attempt);
        }
        let operation = self.operation.as_mut().expect("an operation is in progress");
        tokio::select! {
            biased;
            Some(attempt) = self.attempts.recv() => Activity::Sends(attempt),
            ended = operation => {
                self.operation = None;
                Activity::Returns(match ended {
                    Ok((session, result)) => {
                        self.session = session;
                        result
                    }
                    Err(panic) => Err(Error::Invalid(panic.to_string())),
                })
            }
        }
    }

    async fn expect_request(&mut self, expected: &RequestBody) -> Result<Attempt, Mismatch> {
        match self.next_activity().await {
            Activity::Sends(attempt)
                if attempt.body == *expected && attempt.partition == self.partition() =>
            {
                Ok(attempt)
            }
            other => Err(self.activity_mismatch(describe_sent_request(expected), &other)),
        }
    }

    /// Steers the request in flight to `node`, which answers it in the trace, and returns the request. If the
    /// router has chosen another node, that node refuses, and the router must retry the same request
    /// elsewhere.
    async fn redirect_to(&mut self, node: NodeId) -> Result<Attempt, Mismatch> {
        let mut attempt = self
            .in_flight
            .take()
            .expect("the model's client waits for a reply");
        // The router knows only the initial members. If `node` has joined later, any member answers for it.
        while attempt.node != node && MEMBERS.contains(&node) {
            let refusal = if attempt.body.needs_leader() {
                Refusal::NotLeader { leader: Some(node) }
            } else {
                Refusal::NotCaughtUp {
                    applied: EntryId::ZERO,
                }
            };
            attempt.reply(refusal.into());
            attempt = self.expect_request(&attempt.body).await?;
        }
        Ok(attempt)
    }

    /// Compares what follows a reply: the operation returns `expected`, or continues if that is `None`.
    async fn expect_result(&mut self, expected: Option<&Reply>) -> Result<(), Mismatch> {
        match (expected, self.next_activity().await) {
            (None, Activity::Sends(attempt)) => self.ahead = Some(attempt),
            // The model's application gives up here, while the router would keep looking for the leader.
            (Some(Reply::Refused(_) | Reply::Unknown { .. }), Activity::Sends(attempt)) => {
                self.ahead = Some(attempt);
                self.cancel().await;
            }
            (Some(Reply::Written { outcome, .. }), Activity::Returns(Err(_))) if !outcome.is_done() => {}
            (Some(expected), Activity::Returns(Ok(Some(result)))) if *expected == result => {
                if let Reply::Lost(range) = result {
                    self.lost = Some(range);
                }
            }
            (Some(expected), other) => {
                return Err(self.activity_mismatch(format!("returns {expected}"), &other));
            }
            (None, other) => return Err(self.activity_mismatch("sends another request".to_owned(), &other)),
        }
        Ok(())
    }

    /// Makes the operation in progress fail, if there is one.
    async fn cancel(&mut self) {
        self.ahead = self.ahead.take().or(self.in_flight.take());
        while self.operation.is_some() {
            if let Activity::Sends(attempt) = self.next_activity().await {
                attempt.reject();
            }
        }
    }

    /// Compares the real session token with the model's. Skipped during an operation, when the token is
    /// compared as part of each request.
    fn compare_token(&self, model: Token) -> Result<(), Mismatch> {
        let real = self.session.token(self.partition());
        if self.operation.is_some() || real == model {
            return Ok(());
        }
        let [model, real] = [model, real].map(|token| match token.in_doubt {
            Some(in_doubt) => format!("has the token {}, and {in_doubt} in doubt", token.newest),
            None => format!("has the token {}", token.newest),
        });
        Err(Mismatch::State {
            node: self.name,
            model,
            real,
        })
    }

    fn activity_mismatch(&self, model: String, real: &Activity) -> Mismatch {
        let real = match real {
            Activity::Sends(attempt) => format!(
                "{} (to {} at {})",
                describe_sent_request(&attempt.body),
                attempt.partition,
                attempt.node
            ),
            Activity::Returns(Ok(Some(result))) => format!("returns {result}"),
            Activity::Returns(Ok(None)) => "ends its merge".to_owned(),
            Activity::Returns(Err(error)) => format!("fails: {error}"),
        };
        Mismatch::Effects {
            node: self.name,
            model,
            real,
        }
    }

    fn partition(&self) -> Partition {
        Partition::of_key(&self.key)
    }

    /// Rewrites the key of a write with a hash tag, so that it falls into the same partition as `self.key`.
    /// The model has only one partition.
    fn in_one_partition(&self, request: &RequestBody) -> RequestBody {
        let mut request = request.clone();
        // A merge may read any key of the partition.
        if self.is_merging
            && let RequestBody::Read { key, .. } = &mut request
        {
            *key = any_key_in(self.partition());
        }
        if let RequestBody::Write { op, .. } = &mut request
            && *op.key() != self.key
            && let Op::Put { key, .. }
            | Op::PutWithTtl { key, .. }
            | Op::Delete { key }
            | Op::Increment { key, .. }
            | Op::Extend { key, .. } = op
        {
            *key = format!("{{{}}}{key}", self.key).into();
        }
        request
    }
}

/// Calls the client's method for `request`. Converts the result to a `Reply`, for comparison with the
/// model's.
async fn call(client: &Client, session: &mut Session, request: RequestBody) -> Result<Reply, Error> {
    let read = match request {
        RequestBody::Read { key, .. } => client.get(session, key).await?,
        RequestBody::LinearizableRead { key } => client.get_newest(session, key).await?,
        RequestBody::Write { op, level } => {
            let written = client.transact(session, op.clone(), level).await?;
            let outcome = match (op, written.value) {
                (_, None) => Outcome::Done,
                (Op::Extend { .. }, Some(length)) => Outcome::Extended {
                    length: length as u64,
                },
                (_, Some(value)) => Outcome::Incremented { value },
            };
            return Ok(Reply::Written {
                at: written.at,
                copies: written.copies,
                outcome,
            });
        }
        other => unreachable!("the model's client does not send {other:?}"),
    };
    Ok(Reply::Value {
        value: read.value,
        version: read.version,
        expires_ms: read.expires_ms,
        at: read.at,
    })
}

fn requests(steps: &[ClientStep]) -> impl Iterator<Item = &RequestBody> {
    steps.iter().filter_map(|step| match &step.event {
        Event::Sends(request) => Some(request),
        _ => None,
    })
}

fn describe_sent_request(request: &RequestBody) -> String {
    format!("sends {request}")
}

//! Replays traces of the model of a Redis connection on a real router's Redis port.
//!
//! The gate holds every request that the port sends to a node, and answers it as the model's partition does. The port
//! must send the model's requests and no others, and must give the model's answers and tokens. The nodes take no part in
//! that: they only greet the router, and say who leads.

use super::Machines;
use super::gate::{Attempt, Gate};
use super::requests::REGISTERED;
use crate::cluster::Cluster;
use crate::cluster::process::{CLUSTER, address, redis_address};
use crate::data_dir::DataDir;
use crate::plan::Plan;
use crate::watchdog;
use crate::workload::SharedConnection;
use anyhow::{Context, bail, ensure};
use katakv_client::client::{Client, ClientOptions, Session, any_key_in};
use katakv_core::session::Token;
use katakv_core::{EntryId, Epoch, Index, Outcome, Partition, REPLICAS, Refusal, Reply, RequestBody};
use katakv_machines::STEP;
use katakv_model_policy::connection::traces::Selection;
use katakv_model_policy::connection::{Answer, Call, Command, Msg, Pipeline, Seen, Who};
use std::future::pending;
use std::mem::discriminant;
use std::path::Path;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// After this time every partition has a leader.
const ELECTED_WITHIN: Duration = Duration::from_secs(1);
/// The longest time for which the port pauses to give other servers a turn.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The only entry of each partition outside the model.
const FIRST_ENTRY: EntryId = EntryId {
    epoch: Epoch(1),
    index: Index(1),
};

/// Replays each trace of `selection`.
///
/// # Errors
/// At the first difference between the port and the model, with the trace up to there.
pub fn replay_on_redis_port(selection: Selection) -> anyhow::Result<()> {
    let traces = selection.traces();
    ensure!(!traces.is_empty(), "the model has no such trace");
    let record = DataDir::in_memory(None)?;
    watchdog::watch(
        "katakv-conformance replay --generated redis_connection",
        record.path(),
        || {
            let mut port = Port::start(record.path())?;
            traces.iter().try_for_each(|trace| port.follow_trace(trace))
        },
    )
}

struct Port<'a> {
    gate: Gate,
    /// The port's requests that have no reply. Those that a reply has caused come before older ones.
    held: Vec<Attempt>,
    /// The request that the model has sent last.
    asked: Option<Attempt>,
    /// The pipeline under way, and where the lines of its replies arrive.
    running: Option<(Vec<Call>, oneshot::Receiver<Vec<String>>)>,
    cluster: Cluster<'a>,
}

impl<'a> Port<'a> {
    fn start(record: &'a Path) -> anyhow::Result<Port<'a>> {
        let mut cluster = Cluster::new(&Plan::manual(0, REPLICAS), record);
        let gate = Gate::install(&cluster);
        // This question makes the router connect to every node.
        let router = address(&cluster.hosts[Machines::of(&cluster).router].machine);
        cluster.run_as_operator(Box::pin(async move {
            sleep(ELECTED_WITHIN / 2).await;
            let _ = Client::with_router(router.into(), ClientOptions::default())
                .status()
                .await;
            pending().await
        }));
        cluster.run_until(ELECTED_WITHIN, || false)?;
        gate.send_empty_bootstrap_frame(&cluster);
        Ok(Port {
            gate,
            held: Vec::new(),
            asked: None,
            running: None,
            cluster,
        })
    }

    /// Opens a connection in place of the last one.
    fn connect(&mut self) -> anyhow::Result<SharedConnection> {
        let address = redis_address(&self.cluster.hosts[Machines::of(&self.cluster).router].machine);
        let (opened, mut connection) = oneshot::channel();
        self.cluster.run_as_operator(Box::pin(async move {
            let _ = opened.send(SharedConnection::open(address));
            pending().await
        }));
        self.settle()?;
        let connection = connection.try_recv()?;
        // Warm the connection up: a new one takes one request at a time, and twice as many in each further
        // round.
        for _ in 0..4 {
            connection.send("PING");
            self.settle()?;
        }
        Ok(connection)
    }

    fn follow_trace(&mut self, trace: &[Msg]) -> anyhow::Result<()> {
        let connection = self.connect()?;
        for (step, msg) in trace.iter().enumerate() {
            if let Err(error) = self.take_step(&connection, msg) {
                let steps = String::from_iter(trace[..=step].iter().map(|msg| format!("\n  {msg:?}")));
                bail!("{error:#}\nThe model's messages:{steps}");
            }
        }
        Ok(())
    }

    fn take_step(&mut self, connection: &SharedConnection, msg: &Msg) -> anyhow::Result<()> {
        match msg {
            Msg::Pipeline(pipeline, token) => {
                self.running = Some((
                    pipeline.calls.clone(),
                    connection.send(&commands(pipeline, *token)),
                ));
                self.settle()?;
            }
            Msg::Request(request) => self.asked = Some(self.await_request(request)?),
            Msg::Reply(reply) => {
                let asked = self.asked.take().context("a reply follows a request")?;
                self.gate.reply(&self.cluster, asked.call, reply.clone());
                self.settle()?;
            }
            Msg::Answers(answers, own) => {
                let (calls, mut replies) = self.running.take().context("answers follow a pipeline")?;
                // `WAIT` and a linearizable read of several keys send requests side by side, and end at the first loss.
                let has_loss = answers
                    .iter()
                    .any(|(answer, _)| matches!(answer, Answer::Lost(_)));
                for Attempt { call, body, .. } in self.held.drain(..) {
                    ensure!(
                        matches!(body, RequestBody::AwaitLevel { .. }) || has_loss && reads_any_key(&body),
                        "the port also sends: {body}"
                    );
                    self.gate.reply(&self.cluster, call, Refusal::Busy.into());
                }
                let real = replies.try_recv().context("the port does not answer")?;
                let model = expected_replies(&calls, answers, *own);
                let is_same = |(real, model): (&String, &String)| {
                    real == model || model.starts_with("-LOST") && real.starts_with(model)
                };
                ensure!(
                    real.len() == model.len() && real.iter().zip(&model).all(is_same),
                    "the Redis port answers “{}”, and the model “{}”",
                    real.join(" "),
                    model.join(" ")
                );
            }
        }
        Ok(())
    }

    fn await_request(&mut self, request: &RequestBody) -> anyhow::Result<Attempt> {
        // The model's writes have no ids.
        let is_same = |real: &RequestBody| match request.transaction() {
            Some(_) => {
                (real.transaction(), real.write_level()) == (request.transaction(), request.write_level())
            }
            None if reads_any_key(real) => {
                discriminant(real) == discriminant(request) && real.seen() == request.seen()
            }
            None => real == request,
        };
        let end = self.cluster.now + PAUSE_MAX;
        while self.held.is_empty() && self.cluster.now < end {
            self.cluster.run_until(STEP, || false)?;
            self.settle()?;
        }
        let Some(place) = self.held.iter().position(|attempt| is_same(&attempt.body)) else {
            let sent = Vec::from_iter(self.held.iter().map(|attempt| attempt.body.to_string()));
            bail!(
                "the Redis port does not send the model's request “{request}”, but “{}”",
                sent.join("; ")
            );
        };
        Ok(self.held.remove(place))
    }

    /// Runs the application and the port until they wait, and takes the port's new requests. No time passes.
    fn settle(&mut self) -> anyhow::Result<()> {
        let machines = Machines::of(&self.cluster);
        self.cluster.run_only(&[machines.operator], Duration::ZERO)?;
        let new = std::mem::take(&mut self.gate.traffic().attempts);
        self.held.splice(..0, new);
        let mut unmodelled = self.held.iter().enumerate();
        let Some((place, reply)) = unmodelled.find_map(|(place, it)| Some((place, reply_outside_model(it)?)))
        else {
            return Ok(());
        };
        self.gate
            .reply(&self.cluster, self.held.remove(place).call, reply);
        self.settle()
    }
}

/// A partition outside the model.
fn unmodelled_partition() -> Partition {
    let mut others = Partition::all().filter(|it| *it != super::partition());
    others.next().expect("there are several partitions")
}

/// Whether this is the read of an arbitrary key by which the port learns how far the partition has committed.
fn reads_any_key(request: &RequestBody) -> bool {
    request.keys().eq([&any_key_in(super::partition())])
}

/// Returns the reply to a request that the model does not have: a registration, or a request for another
/// partition. Each other partition has one entry, which is on all disks.
fn reply_outside_model(attempt: &Attempt) -> Option<Reply> {
    let on_all_disks = Reply::Written {
        at: FIRST_ENTRY,
        copies: 3,
        outcome: Outcome::Done,
    };
    Some(match attempt.body {
        RequestBody::Register => REGISTERED,
        _ if attempt.partition() == Some(super::partition()) => return None,
        RequestBody::LinearizableRead { .. } => Reply::Value {
            value: None,
            version: None,
            expires_ms: None,
            at: FIRST_ENTRY,
        },
        RequestBody::AwaitLevel { at: FIRST_ENTRY, .. } | RequestBody::Idempotent { .. } => on_all_disks,
        RequestBody::AwaitLevel { at, .. } => Reply::NotYet { at, copies: 0 },
        _ => return None,
    })
}

/// Returns the Redis commands of a pipeline: its settings, its calls, and a request for the connection's own
/// token.
fn commands(pipeline: &Pipeline, token: Seen) -> String {
    let reads = if pipeline.reads_at_leader {
        "leader"
    } else {
        "session"
    };
    let settings = format!("KATAKV LEVEL {}; KATAKV READS {reads}; ", pipeline.level);
    let mut commands = settings.clone();
    for call in &pipeline.calls {
        let key = call.key();
        let value = call.value().unwrap_or_default();
        let with = match call.who {
            Who::Ann => format!("KATAKV WITH {} ", token_text(token)),
            Who::Bob => String::new(),
        };
        commands += &match call.command {
            Command::Get(_) => format!("{with}GET {key}; "),
            Command::Set(_) => format!("{with}SET {key} {value}; "),
            // A separate session keeps the other partition out of the connection's token.
            Command::SetElsewhere => format!(
                "KATAKV WITH {} SET {} 0; ",
                Session::default(),
                any_key_in(unmodelled_partition())
            ),
            Command::GetSet => format!("{with}GETSET {key} {value}; "),
            Command::Watch => format!("{with}WATCH {key}; "),
            Command::Exec => format!("MULTI; SET {key} {value}; {with}EXEC; "),
            Command::Wait => "WAIT 1 1000; ".to_owned(),
            Command::Reset => format!("RESET; {settings}"),
        };
    }
    commands + "KATAKV TOKEN"
}

/// Returns the expected replies to [`commands`]. For `LOST` this is only a prefix, because the real error
/// continues after its range.
fn expected_replies(calls: &[Call], answers: &[(Answer, Option<Seen>)], own: Seen) -> Vec<String> {
    let mut lines = vec!["+OK".to_owned(); 2];
    for (call, (answer, token)) in calls.iter().zip(answers) {
        match call.command {
            Command::Exec => lines.extend(["+OK", "+QUEUED"].map(str::to_owned)),
            Command::Reset => lines.extend(["+RESET", "+OK"].map(str::to_owned)),
            _ => {}
        }
        lines.push(match (answer, call.command) {
            (Answer::Done(_, Some(value)), _) => value.to_string(),
            (Answer::Done(..), Command::Get(_) | Command::GetSet) => "$-1".to_owned(),
            (Answer::Done(..) | Answer::Ok, _) => "+OK".to_owned(),
            (Answer::Aborted, _) => "*-1".to_owned(),
            (Answer::Followers(count), _) => format!(":{count}"),
            (Answer::Lost(range), _) => format!("-LOST a failover has truncated the entries {range} "),
        });
        lines.extend(token.map(token_text));
        if call.command == Command::SetElsewhere {
            lines.push(partition_token_text(
                unmodelled_partition(),
                Token::new(FIRST_ENTRY, None),
            ));
        }
    }
    lines.push(token_text(own));
    lines
}

fn token_text(seen: Seen) -> String {
    partition_token_text(super::partition(), seen.token())
}

fn partition_token_text(partition: Partition, token: Token) -> String {
    let mut session = Session::default();
    *session.token_mut(partition) = token;
    if session != Session::default() {
        session
            .bind_cluster(CLUSTER)
            .expect("the session has no cluster yet");
    }
    session.to_string()
}

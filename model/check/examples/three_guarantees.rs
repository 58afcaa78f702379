//! KataKV's three guarantees in one plain Stateright [`ActorModel`].
//!
//! Three replicas run [`katakv_core::step`], and a client runs [`katakv_core::session`]. The server and the
//! real client call the same functions. This file adds only the wiring and the properties. An *epoch*
//! is Raft's term, and `Sound` selects the protocol without any deliberate bug.
//!
//! ```text
//! cargo run --example three_guarantees -- check          every property holds
//! cargo run --example three_guarantees -- check --bug    prints a counterexample
//! cargo run --example three_guarantees -- explore --bug  serves Stateright's Explorer
//! ```
//!
//! The scenario is small enough to be searched without reductions:
//!
//! - Replica 0 campaigns at the start. Replica 1 campaigns once, at any moment, and may depose replica 0.
//! - The client writes a key at replica 0, which acknowledges before it has replicated the write. So the
//!   failover may lose the write.
//! - The client then reads the key at replica 2. If that replica is behind, it falls back to 1, then to 0.
//!
//! Nothing crashes here, and disks sync at once. The full model in `model/lib` adds those faults and more:
//! `katakv-model check --guarantee failover`.

use clap::{Parser, ValueEnum};
use katakv_core::session::{self, Next, Read, Token};
use katakv_core::{
    AckLevel, Bytes, Config, Effect, Index, Input, Limits, Log, MemLog, MemStore, Message, Node, NodeId, Op,
    Reply, Request, RequestBody, RequestId, Role, Sound, Timer,
};
use stateright::actor::{Actor, ActorModel, ActorModelState, Id, Network, Out, model_timeout};
use stateright::report::WriteReporter;
use stateright::{Checker, Expectation, Model};
use std::borrow::Cow;
use std::process::ExitCode;

/// The replicas are the actors 0 to 2, and the client comes after them.
const REPLICAS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const CLIENT: usize = 3;

const KEY: &str = "key";
const VALUE: &str = "value";

/// A replica with its log and its store in memory. The server's replica has them on disk.
type Replica = Node<MemLog, MemStore>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Msg {
    Peer(Message),
    Request(RequestBody),
    Reply(Reply),
}

#[derive(Clone)]
enum Process {
    Replica,
    /// With `has_bug`, a read that falls back to the next replica loses its session token.
    Client {
        has_bug: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum State {
    Replica(Box<Replica>),
    Client(Client),
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum Client {
    Writing,
    /// The write is acknowledged, and `request` is on its way to a replica.
    Reading {
        token: Token,
        read: Read,
        request: Box<RequestBody>,
    },
    /// The read has returned this value.
    Got(Option<Bytes>),
    /// The read has reported that the write is lost.
    Lost,
    /// The write or the read has failed, which breaks no guarantee.
    Failed,
}

impl Actor for Process {
    type Msg = Msg;
    type State = State;
    type Timer = Timer;
    type Storage = ();
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> State {
        if let Process::Client { .. } = self {
            let op = Op::Put {
                key: KEY.into(),
                value: VALUE.into(),
            };
            let level = AckLevel::Leader;
            out.send(Id::from(0), Msg::Request(RequestBody::Write { op, level }));
            return State::Client(Client::Writing);
        }
        // Without pre-votes, one timeout is enough to depose a leader.
        let limits = Limits {
            pre_vote: false,
            ..Limits::default()
        };
        let config = Config::new(REPLICAS[usize::from(id)], REPLICAS, limits);
        let mut replica = katakv_core::recover(
            config,
            [],
            MemLog::default(),
            MemStore::default(),
            &mut Vec::new(),
        )
        .expect("an empty disk is valid");
        match usize::from(id) {
            0 => step_replica(&mut replica, Input::Timeout(Timer::Election), out),
            1 => out.set_timer(Timer::Election, model_timeout()),
            _ => {}
        }
        State::Replica(Box::new(replica))
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, State>, src: Id, msg: Msg, out: &mut Out<Self>) {
        match (self, state.to_mut(), msg) {
            (_, State::Replica(replica), Msg::Peer(message)) => {
                let from = REPLICAS[usize::from(src)];
                step_replica(replica, Input::Receive { from, message }, out);
            }
            (_, State::Replica(replica), Msg::Request(body)) => {
                // The client has one request in flight, so it needs no ids.
                let request = Request {
                    id: RequestId(0),
                    body,
                };
                step_replica(replica, Input::Requests(vec![request]), out);
            }
            (Process::Client { has_bug }, State::Client(client), Msg::Reply(reply)) => {
                *client = step_client(client.clone(), src, reply, *has_bug, out);
            }
            _ => unreachable!("replies go to the client, and all else to replicas"),
        }
    }

    fn on_timeout(&self, _: Id, state: &mut Cow<'_, State>, timer: &Timer, out: &mut Out<Self>) {
        if let State::Replica(replica) = state.to_mut() {
            step_replica(replica, Input::Timeout(*timer), out);
        }
    }
}

/// Gives the protocol one input, and executes the effects. The server does the same with files and sockets.
fn step_replica(replica: &mut Replica, input: Input, out: &mut Out<Process>) {
    let mut effects = Vec::new();
    katakv_core::step(&Sound, replica, input, &mut effects);
    let mut records = 0;
    for effect in effects {
        match effect {
            Effect::Send { to, message } => out.send(Id::from(usize::from(to.0)), Msg::Peer(message)),
            Effect::Reply { reply, .. } => out.send(Id::from(CLIENT), Msg::Reply(reply)),
            Effect::Persist(_) => records += 1,
            // No timer is set again, which keeps the state space finite.
            Effect::Arm(_) => {}
        }
    }
    // The protocol holds back votes and acknowledgements until the disk has synced their records.
    if records > 0 {
        step_replica(replica, Input::Synced(records), out);
    }
}

/// Gives the client the reply of the replica `src`, and returns the client's next state.
fn step_client(client: Client, src: Id, reply: Reply, has_bug: bool, out: &mut Out<Process>) -> Client {
    match (client, reply) {
        // The token records the acknowledged write, and the read carries the token.
        (Client::Writing, Reply::Written { at, .. }) => {
            let mut token = Token::default();
            token.record_write(at);
            let read = Read::session();
            let request = Box::new(read.request(&token, KEY.into()));
            out.send(Id::from(2), Msg::Request(*request.clone()));
            Client::Reading { token, read, request }
        }
        // The replica has applied the write, or knows that it never will.
        (
            Client::Reading {
                mut token,
                mut read,
                request,
            },
            reply,
        ) if session::is_final(&request, &reply) => match (read.receive(&mut token, &reply), reply) {
            (Next::Return, Reply::Value { value, .. }) => Client::Got(value),
            (Next::Lost(_), _) => Client::Lost,
            _ => Client::Failed,
        },
        // The replica is behind, so the next one gets the request.
        (
            Client::Reading {
                token,
                read,
                mut request,
            },
            _,
        ) if src != Id::from(0) => {
            if has_bug {
                *request = read.request(&Token::default(), KEY.into());
            }
            out.send(Id::from(usize::from(src) - 1), Msg::Request(*request.clone()));
            Client::Reading { token, read, request }
        }
        _ => Client::Failed,
    }
}

fn model(has_bug: bool) -> ActorModel<Process> {
    ActorModel::new((), ())
        .actors(REPLICAS.map(|_| Process::Replica))
        .actor(Process::Client { has_bug })
        .init_network(Network::new_ordered([]))
        // Any two replicas agree on the entries that both have committed.
        .property(Expectation::Always, "replication", |_, state| {
            pairs(state).all(|(one, other)| logs_agree(one, other, one.commit().min(other.commit())))
        })
        // A leader is the only one of its epoch, and has all that was committed up to its epoch.
        .property(Expectation::Always, "failover", |_, state| {
            pairs(state)
                .filter(|(leader, other)| leads(leader) && other.epoch() <= leader.epoch())
                .all(|(leader, other)| {
                    let is_rival = leads(other) && other.epoch() == leader.epoch();
                    !is_rival && logs_agree(leader, other, other.commit())
                })
        })
        // A read after the acknowledged write returns that write, or reports its loss.
        .property(Expectation::Always, "read-your-writes", |_, state| {
            match client(state) {
                Client::Got(value) => *value == Some(VALUE.into()),
                _ => true,
            }
        })
        // The two `Sometimes` properties show that the guarantees do not hold merely because nothing happens.
        .property(
            Expectation::Sometimes,
            "the read returns the write",
            |_, state| matches!(client(state), Client::Got(Some(_))),
        )
        .property(
            Expectation::Sometimes,
            "a failover loses the write",
            |_, state| *client(state) == Client::Lost,
        )
}

/// Every ordered pair of different replicas.
fn pairs(state: &ActorModelState<Process>) -> impl Iterator<Item = (&Replica, &Replica)> {
    let replicas = || {
        state.actor_states.iter().filter_map(|actor| match &**actor {
            State::Replica(replica) => Some(&**replica),
            State::Client(_) => None,
        })
    };
    replicas()
        .flat_map(move |one| replicas().map(move |other| (one, other)))
        .filter(|(one, other)| one.id() != other.id())
}

fn client(state: &ActorModelState<Process>) -> &Client {
    match &*state.actor_states[CLIENT] {
        State::Client(client) => client,
        State::Replica(_) => unreachable!("the last actor is the client"),
    }
}

fn leads(replica: &Replica) -> bool {
    matches!(replica.role(), Role::Leader(_))
}

/// Whether both logs have the same entries up to the index `last`.
fn logs_agree(one: &Replica, other: &Replica, last: Index) -> bool {
    (1..=last.0).all(|index| one.log().entry(Index(index)) == other.log().entry(Index(index)))
}

/// The properties that a finished search has found false.
fn failures(checker: &impl Checker<ActorModel<Process>>) -> Vec<&'static str> {
    let discoveries = checker.discoveries();
    let mut properties = checker.model().properties();
    // A discovery is a counterexample to an `Always`, and an example of a `Sometimes`.
    properties.retain(|it| discoveries.contains_key(it.name) == (it.expectation == Expectation::Always));
    properties.iter().map(|property| property.name).collect()
}

/// Checks replication, failover and read-your-writes on a plain Stateright actor model.
#[derive(Parser)]
struct Args {
    command: Command,
    /// A read that falls back to the next replica loses its session token.
    #[arg(long)]
    bug: bool,
    /// The Explorer's port on the loopback interface.
    #[arg(long, default_value_t = 3000)]
    port: u16,
}

#[derive(Clone, ValueEnum)]
enum Command {
    /// Visit every state. The exit code is 1 if a property fails.
    Check,
    /// Serve Stateright's Explorer until Ctrl-C.
    Explore,
}

#[expect(clippy::print_stdout, reason = "this is a command-line program")]
fn main() -> ExitCode {
    let args = Args::parse();
    let checker = model(args.bug).checker();
    match args.command {
        Command::Check => {
            let checker = checker
                .spawn_bfs()
                .join_and_report(&mut WriteReporter::new(&mut std::io::stdout()));
            let failures = failures(&checker);
            if !failures.is_empty() {
                println!("VIOLATED: {}", failures.join(", "));
                return ExitCode::FAILURE;
            }
            println!("Every property holds.");
        }
        Command::Explore => {
            let address = ("127.0.0.1", args.port);
            // Stateright panics if it cannot listen.
            if let Err(error) = std::net::TcpListener::bind(address) {
                println!("Cannot listen: {error}. Choose another --port.");
                return ExitCode::FAILURE;
            }
            println!("Open http://127.0.0.1:{}", args.port);
            checker.serve(address);
        }
    }
    ExitCode::SUCCESS
}

#[test]
fn the_guarantees_hold() {
    let checker = model(false).checker().spawn_dfs().join();
    checker.assert_properties();
    assert!(failures(&checker).is_empty());
}

#[test]
fn the_bug_breaks_read_your_writes_and_nothing_else() {
    let checker = model(true).checker().spawn_dfs().join();
    assert_eq!(failures(&checker), ["read-your-writes"]);
}

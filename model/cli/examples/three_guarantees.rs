//! KataKV's three guarantees in one plain Stateright [`ActorModel`].
//!
//! Three replicas run [`katakv_core::step`], and a client runs [`katakv_core::session`]. The server and the
//! real client call the same functions. This file adds only the wiring and the properties. An *epoch*
//! is Raft's term, and `Correct` selects the protocol without any deliberate bug.
//!
//! ```text
//! cargo run --example three_guarantees -- check          every property holds
//! cargo run --example three_guarantees -- check --bug    prints a shortest counterexample
//! cargo run --example three_guarantees -- explore --bug  serves Stateright's Explorer
//! ```
//!
//! The scenario is small enough to be searched without reductions:
//!
//! - Replica 0 campaigns at the start. Replica 1 campaigns once, at any moment, and may depose replica 0.
//!   If replica 0 has committed nothing by then, it campaigns again.
//! - Each link delivers in order. Each append arrives twice in one step, and the second answer is lost.
//! - The client writes a key at replica 0, which acknowledges before it has replicated the write. So the
//!   failover may lose the write.
//! - The client then reads the key at replica 2. If that replica is behind, it falls back to 1, then to 0.
//!
//! To break the protocol, edit a rule in `model/core/src/rules.rs`, or replace `Correct` in `main` with your
//! own [`Rules`]. The tests at the end of this file do the latter.
//!
//! Nothing crashes here, and disks sync at once. The full model in `model/actors` adds those faults and more:
//! `katakv-model check failover`.

use clap::{Parser, ValueEnum};
use katakv_core::session::{self, Next, Read, Token};
use katakv_core::{
    AckLevel, Bytes, Config, Correct, Effect, Epoch, Index, Input, Limits, Log, MemLog, MemStore, Message,
    Node, NodeId, Op, Reply, Request, RequestBody, RequestId, Role, Rules, Timer,
};
use stateright::actor::{Actor, ActorModel, ActorModelState, Id, Network, Out, model_timeout};
use stateright::{Checker, Expectation, HasDiscoveries, Model};
use std::borrow::Cow;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::process::ExitCode;
use std::time::Duration;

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
    Replica(&'static (dyn Rules + Sync)),
    /// With `has_bug`, a read that falls back to the next replica loses its session token.
    Client {
        has_bug: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum State {
    Replica(Box<Replica>),
    Client(Client),
    /// An assertion has failed with this message, and the process has stopped.
    Panicked(String),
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
        catch_panic(|| match *self {
            Process::Replica(rules) => State::Replica(start_replica(rules, id, out)),
            Process::Client { .. } => State::Client(start_client(out)),
        })
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, State>, src: Id, msg: Msg, out: &mut Out<Self>) {
        *state = Cow::Owned(catch_panic(|| match (self, State::clone(state), msg) {
            (Process::Replica(rules), State::Replica(replica), Msg::Peer(message)) => {
                let from = REPLICAS[usize::from(src)];
                let arrives_twice = matches!(message, Message::Append { .. });
                let input = Input::Receive { from, message };
                let mut replica = step_replica(*rules, replica, input.clone(), out);
                if arrives_twice {
                    replica = step_replica(*rules, replica, input, &mut Out::new());
                }
                State::Replica(replica)
            }
            (Process::Replica(rules), State::Replica(replica), Msg::Request(body)) => {
                // The client has one request in flight, so it needs no ids.
                let id = RequestId(0);
                let input = Input::Requests(vec![Request { id, body }]);
                State::Replica(step_replica(*rules, replica, input, out))
            }
            (Process::Client { has_bug }, State::Client(client), Msg::Reply(reply)) => {
                State::Client(step_client(client, src, reply, *has_bug, out))
            }
            (_, stopped @ State::Panicked(_), _) => stopped,
            _ => unreachable!("replies go to the client, and all else to replicas"),
        }));
    }

    fn on_timeout(&self, _: Id, state: &mut Cow<'_, State>, timer: &Timer, out: &mut Out<Self>) {
        if let (Process::Replica(rules), State::Replica(replica)) = (self, State::clone(state)) {
            let step = || State::Replica(step_replica(*rules, replica, Input::Timeout(*timer), out));
            *state = Cow::Owned(catch_panic(step));
        }
    }
}

thread_local! {
    /// Whether this thread is inside [`catch_panic`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Turns a failed assertion into a state, so that the checker can show the path to it.
fn catch_panic(handler: impl FnOnce() -> State) -> State {
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(handler));
    IS_CATCHING.set(false);
    result.unwrap_or_else(|payload| {
        let literal = payload.downcast_ref::<&str>().map(|text| text.to_string());
        State::Panicked(literal.or(payload.downcast_ref().cloned()).unwrap_or_default())
    })
}

fn start_replica(rules: &dyn Rules, id: Id, out: &mut Out<Process>) -> Box<Replica> {
    let limits = Limits {
        // Without pre-votes, one timeout is enough to depose a leader.
        pre_vote: false,
        // A follower can get an old entry without the new leader's own, as in figure 8 of the Raft paper.
        append_entries_max: 1,
        ..Limits::default()
    };
    let config = Config::new(REPLICAS[usize::from(id)], REPLICAS, limits);
    let (log, store) = (MemLog::default(), MemStore::default());
    let replica = katakv_core::recover(config, [], log, store, &mut Vec::new());
    let mut replica = Box::new(replica.expect("an empty disk is valid"));
    match usize::from(id) {
        0 => replica = step_replica(rules, replica, Input::Timeout(Timer::Election), out),
        1 => out.set_timer(Timer::Election, model_timeout()),
        _ => {}
    }
    replica
}

/// Gives the protocol one input, and executes the effects. The server does the same with files and sockets.
fn step_replica(
    rules: &dyn Rules,
    mut replica: Box<Replica>,
    input: Input,
    out: &mut Out<Process>,
) -> Box<Replica> {
    let mut effects = Vec::new();
    katakv_core::step(rules, &mut replica, input, &mut effects);
    let mut records = 0;
    for effect in effects {
        match effect {
            Effect::Persist(_) => records += 1,
            Effect::Send { to, message } => {
                // A crash before the sync would make the replica forget its vote or its acknowledgement.
                let is_claim = matches!(
                    message,
                    Message::RequestVote { .. } | Message::Vote { .. } | Message::Appended { .. }
                );
                assert!(!is_claim || records == 0, "{message} is sent before the sync");
                out.send(Id::from(usize::from(to.0)), Msg::Peer(message));
            }
            Effect::Reply { reply, .. } => out.send(Id::from(CLIENT), Msg::Reply(reply)),
            Effect::Arm(Timer::Election) if campaigns_again(&replica) => {
                out.set_timer(Timer::Election, model_timeout());
            }
            Effect::Arm(_) => {}
        }
    }
    match records {
        0 => replica,
        _ => step_replica(rules, replica, Input::Synced(records), out),
    }
}

/// Whether this is replica 0, deposed before its first commit. No other timer is set again, which keeps the
/// state space small.
fn campaigns_again(replica: &Replica) -> bool {
    (replica.id(), replica.epoch(), replica.commit()) == (NodeId(0), Epoch(2), Index::ZERO)
}

fn start_client(out: &mut Out<Process>) -> Client {
    let (key, value) = (KEY.into(), VALUE.into());
    let (op, level) = (Op::Put { key, value }, AckLevel::Leader);
    out.send(Id::from(0), Msg::Request(RequestBody::Write { op, level }));
    Client::Writing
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

fn model(rules: &'static (dyn Rules + Sync), has_bug: bool) -> ActorModel<Process> {
    ActorModel::new((), ())
        .actors(REPLICAS.map(|_| Process::Replica(rules)))
        .actor(Process::Client { has_bug })
        .init_network(Network::new_ordered([]))
        // Two logs agree up to what both have committed, and up to any entry that both have (Log Matching).
        .property(Expectation::Always, "replication", |_, state| {
            pairs(state).all(|(one, other)| {
                let committed = one.commit().min(other.commit());
                logs_agree(one, other, committed.max(last_shared(one, other)))
            })
        })
        // An epoch has one leader at most (Election Safety). A leader has all that was committed up to its
        // epoch (Leader Completeness), and so has any replica whose log could win the next election.
        .property(Expectation::Always, "failover", |_, state| {
            pairs(state).all(|(one, other)| {
                let are_rivals = leads(one) && leads(other) && one.epoch() == other.epoch();
                let must_be_complete = (leads(one) && other.epoch() <= one.epoch()) || could_win(one, state);
                !are_rivals && (!must_be_complete || logs_agree(one, other, other.commit()))
            })
        })
        // A read after the acknowledged write returns that write, or reports its loss.
        .property(Expectation::Always, "read-your-writes", |_, state| {
            match client(state) {
                Some(Client::Got(value)) => *value == Some(VALUE.into()),
                _ => true,
            }
        })
        .property(Expectation::Always, "no assertion fails", |_, state| {
            panic_message(state).is_none()
        })
        // The two `Sometimes` properties show that the guarantees do not hold merely because nothing happens.
        .property(
            Expectation::Sometimes,
            "the read returns the write",
            |_, state| matches!(client(state), Some(Client::Got(Some(_)))),
        )
        .property(
            Expectation::Sometimes,
            "a failover loses the write",
            |_, state| client(state) == Some(&Client::Lost),
        )
}

fn replicas(state: &ActorModelState<Process>) -> impl Iterator<Item = &Replica> {
    state.actor_states.iter().filter_map(|actor| match &**actor {
        State::Replica(replica) => Some(&**replica),
        _ => None,
    })
}

/// Every ordered pair of different replicas.
fn pairs(state: &ActorModelState<Process>) -> impl Iterator<Item = (&Replica, &Replica)> {
    replicas(state)
        .flat_map(move |one| replicas(state).map(move |other| (one, other)))
        .filter(|(one, other)| one.id() != other.id())
}

fn client(state: &ActorModelState<Process>) -> Option<&Client> {
    match &*state.actor_states[CLIENT] {
        State::Client(client) => Some(client),
        _ => None,
    }
}

fn panic_message(state: &ActorModelState<Process>) -> Option<&str> {
    state.actor_states.iter().find_map(|actor| match &**actor {
        State::Panicked(message) => Some(message.as_str()),
        _ => None,
    })
}

fn leads(replica: &Replica) -> bool {
    matches!(replica.role(), Role::Leader(_))
}

/// Whether the candidate's log is at least as up to date as the logs of a majority.
fn could_win(candidate: &Replica, state: &ActorModelState<Process>) -> bool {
    let voters = replicas(state).filter(|voter| voter.log().last() <= candidate.log().last());
    voters.count() > REPLICAS.len() / 2
}

/// The last index at which both logs have an entry of the same epoch.
fn last_shared(one: &Replica, other: &Replica) -> Index {
    (1..=one.log().last().index.0)
        .map(Index)
        .rfind(|&index| one.log().epoch_at(index) == other.log().epoch_at(index))
        .unwrap_or(Index::ZERO)
}

/// Whether both logs have the same entries up to the index `last`.
fn logs_agree(one: &Replica, other: &Replica, last: Index) -> bool {
    (1..=last.0).all(|index| one.log().entry(Index(index)) == other.log().entry(Index(index)))
}

/// Starts a breadth-first search. It ends soon after a counterexample, because a broken protocol may have
/// infinitely many states.
fn search(model: ActorModel<Process>) -> impl Checker<ActorModel<Process>> {
    model
        .checker()
        .finish_when(HasDiscoveries::AnyFailures)
        .spawn_bfs()
}

/// The properties that a finished search has found false.
fn failures(checker: &impl Checker<ActorModel<Process>>) -> Vec<&'static str> {
    let discoveries = checker.discoveries();
    let mut properties = checker.model().properties();
    // A discovery is a counterexample to an `Always`, and an example of a `Sometimes`.
    properties.retain(|it| discoveries.contains_key(it.name) == (it.expectation == Expectation::Always));
    // A counterexample ends the search early, so a missing example then means nothing.
    if properties.iter().any(|it| it.expectation == Expectation::Always) {
        properties.retain(|it| it.expectation == Expectation::Always);
    }
    properties.iter().map(|property| property.name).collect()
}

/// Describes a shortest counterexample or example of one property. While any other property is undecided,
/// Stateright overwrites a discovery with later, longer ones. So this search has only that one property.
fn explain(mut model: ActorModel<Process>, name: &'static str) -> String {
    model.properties.retain(|property| property.name == name);
    let checker = model.checker().spawn_bfs().join();
    let kind = checker.discovery_classification(name);
    let Some(path) = checker.discovery(name) else {
        return format!("Found no {kind} of {name:?}");
    };
    let indices = path.encode(checker.model());
    let text = format!("Discovered {name:?} {kind} {path}Action index path: {indices}");
    match panic_message(path.last_state()) {
        Some(message) => format!("{text}\nFailed assertion: {message}"),
        None => text,
    }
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
    /// Visit every state, or stop at a counterexample. The exit code is 1 if a property fails.
    Check,
    /// Serve Stateright's Explorer until Ctrl-C.
    Explore,
}

#[expect(clippy::print_stdout, reason = "this is a command-line program")]
fn main() -> ExitCode {
    let args = Args::parse();
    let model = model(&Correct, args.bug);
    // A search may fail one assertion thousands of times. The counterexample has the message once.
    let print_panic = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if !IS_CATCHING.get() {
            print_panic(info);
        }
    }));
    match args.command {
        Command::Check => {
            let checker = search(model.clone());
            while !checker.is_done() {
                std::thread::sleep(Duration::from_secs(1));
                println!("Found {} states.", checker.unique_state_count());
            }
            let failures = failures(&checker.join());
            for property in &model.properties {
                let has_example = failures.is_empty() && property.expectation == Expectation::Sometimes;
                if has_example || failures.contains(&property.name) {
                    println!("{}", explain(model.clone(), property.name));
                }
            }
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
            model.checker().serve(address);
        }
    }
    ExitCode::SUCCESS
}

#[test]
fn the_guarantees_hold() {
    let checker = model(&Correct, false).checker().spawn_dfs().join();
    checker.assert_properties();
    assert!(failures(&checker).is_empty());
}

#[test]
fn the_bug_breaks_read_your_writes_and_nothing_else() {
    let checker = model(&Correct, true).checker().spawn_dfs().join();
    assert_eq!(failures(&checker), ["read-your-writes"]);
}

#[test]
fn the_counterexample_is_a_shortest_one() {
    let text = explain(model(&Correct, true), "read-your-writes");
    assert!(text.contains("counterexample Path[17]"), "{text}");
}

/// Each test overrides one rule, and names a part of the report that `check` must then print.
macro_rules! broken_rules {
    ($($test:ident: $expected:literal, $rule:item)*) => {$(
        #[test]
        fn $test() {
            struct Broken;
            impl Rules for Broken { $rule }
            let failures = failures(&search(model(&Broken, false)).join());
            let report: String = failures.iter().map(|name| explain(model(&Broken, false), name)).collect();
            assert!(report.contains($expected), "{report}");
            assert!(!report.contains("Found no"), "{report}");
        }
    )*};
}

broken_rules! {
    two_votes_in_an_epoch: r#""failover" counterexample Path[5]"#,
    fn may_vote(&self, _: Option<NodeId>, _: NodeId) -> bool { true }

    no_consistency_check: r#""replication" counterexample Path[14]"#,
    fn matches_prev(&self, own: Option<Epoch>, _: Epoch) -> bool { own.is_some() }

    copies_commit_an_entry_of_an_older_epoch: r#""failover" counterexample"#,
    fn may_commit(&self, _: Epoch, _: Epoch) -> bool { true }

    a_repeated_append_truncates: "Failed assertion: committed entries are never truncated",
    fn has_entry(&self, _: Option<Epoch>, _: Epoch) -> bool { false }

    no_message_waits_for_the_sync: "is sent before the sync",
    fn waits_for_sync(&self, _: &Message) -> bool { false }
}

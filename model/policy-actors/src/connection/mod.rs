//! Two users on one Redis connection, as a plain Stateright [`ActorModel`].
//!
//! | actor | what it does |
//! |---|---|
//! | `Application` | sends pipelines for Ann, who has a session token, and for Bob, who has none |
//! | `Port` | executes them in the server's order of steps, and takes each decision from [`ConnectionRules`] |
//! | `Partition` | answers as a leader and its lagging followers would, and fails over once |
//!
//! The partition is abstract: it is one log with a commit index. The main model checks that real replicas behave like that.
//! The properties see only the application's history and that log, never what the port remembers.
//!
//! The model has one partition and one connection. It leaves out timeouts, scans, scripts, `KATAKV SESSION`,
//! `KATAKV CONFIRM`, followers that are out of touch, and the limit of 512 keys on the minimum read position.
//!
//! [`traces`] selects paths of this model, which the conformance suite replays on the real Redis port.

mod application;
mod mutants;
mod partition;
mod port;
mod properties;
pub mod traces;
mod vocabulary;
mod words;

pub use mutants::MUTANTS;
pub use vocabulary::{Answer, Call, Command, Msg, Pipeline, Seen, Who};
pub(crate) use words::PROMISES;

use application::Application;
use katakv_policy::connection::ConnectionRules;
use partition::{Event, Partition};
use port::Port;
use properties::{ALWAYS, EXAMPLES};
use stateright::Expectation;
use stateright::actor::{Actor, ActorModel, Id, Network, Out};
use std::borrow::Cow;

const APPLICATION: usize = 0;
const PORT: usize = 1;
const PARTITION: usize = 2;

/// The model with these `rules`, and all its properties.
pub fn model(rules: &'static (dyn ConnectionRules + Sync)) -> ActorModel<Process> {
    let mut model = ActorModel::new((), ())
        .actors([Process::Application, Process::Port(rules), Process::Partition])
        .init_network(Network::new_ordered([]));
    for (name, condition) in ALWAYS {
        model = model.property(Expectation::Always, name, condition);
    }
    for (name, condition) in EXAMPLES {
        model = model.property(Expectation::Sometimes, name, condition);
    }
    model
}

/// An actor of the connection model.
#[derive(Clone)]
#[allow(missing_docs, reason = "the module's table describes them")]
pub enum Process {
    Application,
    Port(&'static (dyn ConnectionRules + Sync)),
    Partition,
}

/// The state of an actor.
#[derive(Clone, Debug, PartialEq, Hash)]
#[allow(missing_docs, reason = "the module's table describes them")]
pub enum State {
    Application(Application),
    Port(Port),
    Partition(Partition),
}

/// What an actor may do next. Stateright tries each choice.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Choice {
    /// The application sends this pipeline.
    Send(Pipeline),
    /// The partition takes this step.
    Partition(Event),
}

impl Actor for Process {
    type Msg = Msg;
    type State = State;
    type Timer = ();
    type Storage = ();
    type Random = Choice;

    fn name(&self) -> String {
        let name = match self {
            Process::Application => "application",
            Process::Port(_) => "Redis port",
            Process::Partition => "partition",
        };
        name.to_owned()
    }

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> State {
        let state = match self {
            Process::Application => State::Application(Application::new()),
            Process::Port(_) => State::Port(Port::default()),
            Process::Partition => State::Partition(Partition::new()),
        };
        offer_choices(&state, out);
        state
    }

    fn on_msg(&self, _: Id, state: &mut Cow<'_, State>, _: Id, msg: Msg, out: &mut Out<Self>) {
        match (self, state.to_mut(), msg) {
            (_, State::Application(application), Msg::Answers(answers, _)) => application.receive(answers),
            (_, State::Partition(partition), Msg::Request(request)) => partition.receive(request),
            (Process::Port(rules), State::Port(port), msg) => match port.receive(*rules, msg) {
                request @ Msg::Request(_) => out.send(Id::from(PARTITION), request),
                answers => out.send(Id::from(APPLICATION), answers),
            },
            _ => unreachable!("each message goes to the actor that takes it"),
        }
        offer_choices(state, out);
    }

    fn on_random(&self, _: Id, state: &mut Cow<'_, State>, choice: &Choice, out: &mut Out<Self>) {
        let msg = match (state.to_mut(), choice) {
            (State::Application(application), Choice::Send(pipeline)) => Some(application.send(pipeline)),
            (State::Partition(partition), Choice::Partition(event)) => partition.step(*event).map(Msg::Reply),
            _ => unreachable!("each actor gets its own choices"),
        };
        match msg {
            Some(msg) => out.send(Id::from(PORT), msg),
            None => offer_choices(state, out),
        }
    }
}

fn offer_choices(state: &State, out: &mut Out<Process>) {
    let choices = match state {
        State::Application(it) => Vec::from_iter(it.next_pipelines().into_iter().map(Choice::Send)),
        State::Partition(it) => Vec::from_iter(it.events().into_iter().map(Choice::Partition)),
        State::Port(_) => Vec::new(),
    };
    if !choices.is_empty() {
        out.choose_random("next", choices);
    }
}

//! Two plain Stateright actor models of the rules in `katakv-policy`. `katakv-model serving` and the main job search them.

pub mod connection;
pub mod replica;
mod search;
pub mod tour;

pub use search::{Counterexample, Finding, Outcome};

use katakv_core::Correct;
use std::iter::repeat_n;
use std::sync::Arc;
use tour::{Promise, Stop};

/// A deliberate bug in the rules `R`, which the model must find.
pub struct Mutant<R: ?Sized + 'static> {
    /// The name on the command line.
    pub name: &'static str,
    /// What the mutant does wrong.
    pub description: &'static str,
    /// The property that must be violated.
    pub violates: &'static str,
    /// The wrong rules.
    pub rules: &'static R,
}

/// One of the two models.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// See [`replica`].
    Replica,
    /// See [`connection`].
    Connection,
}

impl Subject {
    /// Both models.
    pub const ALL: [Subject; 2] = [Subject::Replica, Subject::Connection];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Subject::Replica => "replica",
            Subject::Connection => "connection",
        }
    }

    /// The guarantee that the model is a part of.
    pub fn guarantee(self) -> &'static str {
        match self {
            Subject::Replica => "failover",
            Subject::Connection => "read-your-writes",
        }
    }

    /// A short description of the model.
    pub fn description(self) -> &'static str {
        match self {
            Subject::Replica => "replicas with faulty disks",
            Subject::Connection => "two users on one Redis connection",
        }
    }

    /// The names of the actors whose steps are shown.
    pub fn lanes(self) -> &'static [&'static str] {
        match self {
            Subject::Replica => &["n0", "n1", "n2"],
            Subject::Connection => &["the application", "the Redis port", "the partition"],
        }
    }

    /// The text that explains the model's terms, which a reader needs to follow a path.
    pub fn terms(self) -> &'static str {
        match self {
            Subject::Replica => {
                "A leader with a fault should hand its leadership over. The balancer prefers n0. In each second, the \
                 timers of n0, n1 and n2 fire in turn, and all messages arrive in between."
            }
            Subject::Connection => {
                "Ann sends her session token with each command, and Bob uses the connection's own session. e1:2 is the log \
                 entry of epoch 1 at index 2. A read asks for a state that includes the entry that it has \
                 “seen”. The minimum read position is the oldest state that the connection's next read may \
                 return. A write at level leader is acknowledged before it is committed. The partition has \
                 two followers, and one more key, b. The port also reads a for its own ends: to learn how \
                 far the leader has committed, or whether an entry has survived a failover."
            }
        }
    }

    /// The properties that must be true in every state.
    pub fn promises(self) -> &'static [Promise] {
        match self {
            Subject::Replica => replica::PROMISES,
            Subject::Connection => connection::PROMISES,
        }
    }

    /// The names of the model's liveness properties.
    pub fn liveness(self) -> &'static [&'static str] {
        match self {
            Subject::Replica => &replica::LIVENESS,
            Subject::Connection => &[],
        }
    }

    /// The model's mutants, without their rules.
    pub fn mutants(self) -> Vec<Mutant<()>> {
        match self {
            Subject::Replica => replica::MUTANTS.iter().map(Mutant::without_rules).collect(),
            Subject::Connection => connection::MUTANTS.iter().map(Mutant::without_rules).collect(),
        }
    }

    /// Searches every state of the model. Under a `mutant`, the search checks only the property that the
    /// mutant must violate. Calls `progress` with the number of states so far.
    pub fn check(self, mutant: Option<&str>, progress: &mut dyn FnMut(usize)) -> Outcome {
        let listed = self.mutants().into_iter().find(|it| Some(it.name) == mutant);
        let only = listed.map(|it| it.violates);
        match self {
            Subject::Replica => {
                let rules = rules(replica::MUTANTS, mutant, &Correct);
                let correct = mutant.map(|_| replica::model(&Correct));
                search::check(
                    || replica::model(rules),
                    correct,
                    &replica::SMALLER_BOUNDARIES,
                    only,
                    progress,
                )
            }
            Subject::Connection => {
                let rules = rules(connection::MUTANTS, mutant, &Correct);
                let correct = mutant.map(|_| connection::model(&Correct));
                search::check(|| connection::model(rules), correct, &[], only, progress)
            }
        }
    }

    /// Returns the model's initial [`Stop`], under the correct rules or under those of a `mutant`.
    pub fn start(self, mutant: Option<&str>) -> Arc<Stop> {
        match self {
            Subject::Replica => {
                let model = replica::model(rules(replica::MUTANTS, mutant, &Correct));
                tour::start(model, None, &[], "")
            }
            Subject::Connection => {
                let model = connection::model(rules(connection::MUTANTS, mutant, &Correct));
                tour::start(model, None, &[], "")
            }
        }
    }

    /// Describes a counterexample of this model as text: its strides, what is wrong at its end, and what a
    /// client would notice.
    pub fn tell(self, found: &Counterexample) -> String {
        let path = found.start.follow(repeat_n(0, found.steps));
        let end = path.last().map_or(&found.start, |stride| &stride.to);
        let mut text = "The counterexample:\n".to_owned();
        text += &tour::text(self.lanes(), &path);
        if let Some((Promise { says, notice, .. }, why)) = &end.violation {
            text += &format!("Promised: {says}\nWhat went wrong: {why}.\nFor a client: {notice}\n");
        }
        if found.may_be_long {
            text += "A shorter path may exist: the search for one has reached its limit.\n";
        }
        text
    }
}

impl<R: ?Sized> Mutant<R> {
    fn without_rules(&self) -> Mutant<()> {
        Mutant {
            name: self.name,
            description: self.description,
            violates: self.violates,
            rules: &(),
        }
    }
}

/// The rules of the mutant called `name`, or without a name the `correct` ones.
///
/// # Panics
/// If there is no such mutant.
fn rules<R: ?Sized>(mutants: &[Mutant<R>], name: Option<&str>, correct: &'static R) -> &'static R {
    let find = |name| mutants.iter().find(|mutant| mutant.name == name);
    name.map_or(correct, |name| {
        find(name).expect("the mutant is of this model").rules
    })
}

//! Two plain Stateright actor models of the rules in `katakv-policy`. `katakv-model serving` and the main job search them.

pub mod connection;
pub mod replica;
mod search;

pub use search::{Counterexample, Finding, Outcome};

use katakv_core::Sound;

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
    /// Both.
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

    /// What the model is about.
    pub fn description(self) -> &'static str {
        match self {
            Subject::Replica => "replicas with faulty disks",
            Subject::Connection => "two users on one Redis connection",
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

    /// Searches every state. Under a `mutant`, the search looks only at the property that this one must violate. `progress`
    /// gets the number of states so far.
    pub fn check(self, mutant: Option<&str>, progress: &mut dyn FnMut(usize)) -> Outcome {
        let listed = self.mutants().into_iter().find(|it| Some(it.name) == mutant);
        let only = listed.map(|it| it.violates);
        match self {
            Subject::Replica => {
                let rules = rules(replica::MUTANTS, mutant, &Sound);
                search::check(|| replica::model(rules), &replica::SIMPLER, only, progress)
            }
            Subject::Connection => {
                let rules = rules(connection::MUTANTS, mutant, &Sound);
                search::check(|| connection::model(rules), &[], only, progress)
            }
        }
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

/// The rules of the mutant called `name`, or without a name the `sound` ones.
///
/// # Panics
/// If there is no such mutant.
pub fn rules<R: ?Sized>(mutants: &[Mutant<R>], name: Option<&str>, sound: &'static R) -> &'static R {
    let find = |name| mutants.iter().find(|mutant| mutant.name == name);
    name.map_or(sound, |name| {
        find(name).expect("the mutant is of this model").rules
    })
}

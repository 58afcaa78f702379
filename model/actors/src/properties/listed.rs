//! The built-in properties as Stateright sees them: invariants as `always`, and witnesses as `sometimes`.
//!
//! Each named property costs Stateright a look-up in every state, which is about 1 % of a search. So
//! Stateright gets a few invariants by name, and all the others as one property.

use super::witnesses::{self, Seen};
use super::{FLAGGED_BIT, bits, observe, reasons, violated};
use crate::cluster::Cluster;
use crate::cluster::listed::{Example, Listed};
use crate::cluster::state::State;
use stateright::{Model, Property};
use std::sync::atomic::{AtomicBool, Ordering};

/// The invariants that have a name by default: those that state the three guarantees.
const NAMED_INVARIANTS: [&str; NAMED_INVARIANTS_MAX] = [
    super::log_matching::PROPERTY.name,
    super::state_machine_safety::PROPERTY.name,
    super::leader_acks_durable::PROPERTY.name,
    super::quorum_acks_durable::PROPERTY.name,
    super::election_safety::PROPERTY.name,
    super::leader_completeness::PROPERTY.name,
    super::read_your_writes::PROPERTY.name,
    super::no_silent_loss::PROPERTY.name,
    super::client_reads_its_writes::PROPERTY.name,
    super::monotonic_reads::PROPERTY.name,
];

const NAMED_INVARIANTS_MAX: usize = 10;
const LISTED_WITNESSES_MAX: usize = 8;

/// Stateright takes plain function pointers, so each property needs a function of its own.
macro_rules! conditions {
    ($condition:ident: $($index:literal)*) => {
        [$(|model, state| model.$condition($index, state)),*]
    };
}

type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

/// A model that evaluates the properties of a [`Listed`], each by its index.
pub trait PropertyChecker: Model {
    /// Whether the invariant holds.
    fn holds(&self, index: usize, state: &Self::State) -> bool;

    /// See [`Listed::is_first_example`].
    fn is_first_example(&self, index: usize, state: &Self::State) -> bool;
}

impl Listed {
    /// Lists these groups of invariants, each as a name and its [`bits`], and one more group for all other
    /// invariants. Groups after the tenth get no name of their own.
    pub fn of_groups(cluster: &Cluster, groups: impl IntoIterator<Item = (&'static str, u64)>) -> Listed {
        let mut always = Vec::from_iter(
            groups
                .into_iter()
                .filter(|(_, bits)| *bits != 0)
                .take(NAMED_INVARIANTS_MAX),
        );
        let own = (!cluster.watchers.is_empty()).then_some(("your own properties", FLAGGED_BIT));
        let listed = always.iter().chain(&own).fold(0, |all, (_, bits)| all | bits);
        always.push(("every other property", !listed));
        always.extend(own);
        Listed {
            always,
            sometimes: Vec::new(),
        }
    }

    /// Lists the invariants with these names one by one, and the witnesses of the scope too.
    pub fn new(cluster: &Cluster, names: &[&'static str]) -> Listed {
        let required = witnesses::all().filter(|it| cluster.scope.shows.contains(&it.name));
        let examples = required.filter_map(|witness| match witness.seen {
            Seen::InState(is_shown_by) => Some(Example {
                name: witness.name,
                is_shown_by,
                is_found: AtomicBool::new(false),
            }),
            // Stateright's properties cannot see steps.
            Seen::InStep(_) => None,
        });
        Listed {
            sometimes: examples.take(LISTED_WITNESSES_MAX).collect(),
            ..Listed::of_groups(cluster, names.iter().map(|name| (*name, bits(&[name]))))
        }
    }

    /// The bits of [`observe`] that the invariant called `name` stands for.
    pub fn bits_of(&self, name: &str) -> Option<u64> {
        self.always.iter().find(|it| it.0 == name).map(|it| it.1)
    }

    /// The properties, for a cluster or for a model that wraps one.
    pub fn properties<M: PropertyChecker>(&self) -> Vec<Property<M>> {
        let holds: [Condition<M>; NAMED_INVARIANTS_MAX + 2] = conditions!(holds: 0 1 2 3 4 5 6 7 8 9 10 11);
        let shows: [Condition<M>; LISTED_WITNESSES_MAX] = conditions!(is_first_example: 0 1 2 3 4 5 6 7);
        let always = self.always.iter().zip(holds);
        let sometimes = self.sometimes.iter().zip(shows);
        always
            .map(|((name, _), holds)| Property::always(name, holds))
            .chain(sometimes.map(|(example, shows)| Property::sometimes(example.name, shows)))
            .collect()
    }

    /// Whether `state` is the first that shows a witness. Stateright would replace an example by each later one, whose path is
    /// usually longer.
    pub fn is_first_example(&self, index: usize, cluster: &Cluster, state: &State) -> bool {
        let example = &self.sometimes[index];
        !example.is_found.load(Ordering::Relaxed)
            && (example.is_shown_by)(cluster, state)
            && !example.is_found.swap(true, Ordering::Relaxed)
    }
}

impl Cluster {
    /// The built-in properties as Stateright sees them.
    pub fn listed(&self) -> &Listed {
        self.listed.get_or_init(|| Listed::new(self, &NAMED_INVARIANTS))
    }

    /// Chooses how the cluster gives Stateright its built-in properties.
    pub fn with_listed(self, listed: Listed) -> Cluster {
        Cluster {
            listed: listed.into(),
            ..self
        }
    }

    /// A sentence for each built-in property that `state` violates. Use this to see which property is behind
    /// "every other property".
    pub fn violations(&self, state: &State) -> Vec<String> {
        reasons(self, state, violated(self, state))
    }
}

impl PropertyChecker for Cluster {
    /// The first call for a state evaluates all invariants, and the others find the result in the cache. The last call also records
    /// what the state shows, and may end the search.
    fn holds(&self, index: usize, state: &State) -> bool {
        if self.observed.has_failed() {
            return true;
        }
        let always = &self.listed().always;
        if index + 1 < always.len() {
            return violated(self, state) & always[index].1 == 0;
        }
        let violated = observe(self, state);
        if violated != 0 {
            self.observed.note_violation();
        }
        violated & always[index].1 == 0
    }

    fn is_first_example(&self, index: usize, state: &State) -> bool {
        !self.observed.has_failed() && self.listed().is_first_example(index, self, state)
    }
}

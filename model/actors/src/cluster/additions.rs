//! What a user of the library adds to a [`Cluster`]: rules, properties, and a history variable.

use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use crate::world::digest::digest;
use crate::world::scope::Scope;
use stateright::{Expectation, Model, Property};
use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

/// A way in which a search skips states. No reduction changes a verdict on the built-in rules and properties,
/// but each can hide a violation that involves yours. So a cluster switches reductions off when you add to
/// it, and [`Cluster::reduce`] keeps one on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reduction {
    /// States that differ only in the ids of the replicas count as one. Safe if your rules and properties
    /// treat all replicas alike, and your history contains no replica id.
    Symmetry,
    /// A message is dropped once its receiver would always ignore it. Safe if you look at no message, in flight or delivered,
    /// and a step that changes nothing leaves your history as it is.
    DeadMessages,
    /// A message stays in flight while its delivery would change nothing. Safe under the same condition as
    /// [`Reduction::DeadMessages`].
    NoOpDeliveries,
}

impl Reduction {
    /// Every reduction.
    pub const ALL: [Reduction; 3] = [
        Reduction::Symmetry,
        Reduction::DeadMessages,
        Reduction::NoOpDeliveries,
    ];

    fn switch(self, scope: &mut Scope) -> &mut bool {
        match self {
            Reduction::Symmetry => &mut scope.symmetry,
            Reduction::DeadMessages => &mut scope.drop_dead_messages,
            Reduction::NoOpDeliveries => &mut scope.skip_no_op_deliveries,
        }
    }
}

/// The rules, properties and history variable that a user has added to a cluster.
#[derive(Clone, Default)]
pub struct Additions {
    /// The user's properties.
    pub properties: Vec<Property<Cluster>>,
    /// Whether the rules are the user's.
    pub has_own_rules: bool,
    /// The first value of the user's history.
    pub(crate) history: Option<OwnHistory>,
    /// The reductions that the user has asked for.
    allowed: Vec<Reduction>,
    /// The scope's reductions that were switched off because of the user's additions.
    suspended: Vec<Reduction>,
}

impl Additions {
    /// Whether the cluster takes steps that the built-in model cannot repeat.
    pub fn changes_steps(&self) -> bool {
        self.has_own_rules || self.history.is_some()
    }
}

impl Cluster {
    /// Marks the rules as a user's. They may treat one replica unlike the others, so this switches [`Reduction::Symmetry`] off.
    #[must_use]
    pub fn with_own_rules(mut self) -> Cluster {
        self.additions.has_own_rules = true;
        self.suspend_reductions(&[Reduction::Symmetry])
    }

    /// Adds a property, as `ActorModel::property` does. That switches off every [`Reduction`] that you have not asked for.
    ///
    /// # Panics
    /// If the cluster has a property of this name.
    #[must_use]
    pub fn property(
        mut self,
        expectation: Expectation,
        name: &'static str,
        condition: fn(&Cluster, &State) -> bool,
    ) -> Cluster {
        assert!(
            self.properties().iter().all(|it| it.name != name),
            "there is already a property “{name}”"
        );
        self.additions.properties.push(Property {
            expectation,
            name,
            condition,
        });
        self.suspend_reductions(&Reduction::ALL)
    }

    /// Adds a variable to each state, which [`State::own_history`] reads. It begins as `initial`, on empty
    /// disks, and `record` updates it after each step. States with different values are different states, so
    /// keep the values few. This switches reductions off as [`Cluster::property`] does.
    ///
    /// # Panics
    /// If the cluster has a history of yours already. Use a tuple or a struct for several variables.
    #[must_use]
    pub fn own_history<H>(mut self, initial: H, record: fn(&mut H, &Step<'_>)) -> Cluster
    where
        H: Clone + Debug + Hash + Send + Sync + 'static,
    {
        assert!(
            self.additions.history.is_none(),
            "a cluster takes one history of yours: use a tuple or a struct"
        );
        self.additions.history = Some(
            TypedHistory {
                value: initial,
                record,
            }
            .shared(),
        );
        self.suspend_reductions(&Reduction::ALL)
    }

    /// Keeps a reduction of the scope on in spite of your additions. You must make sure that it hides no
    /// violation.
    #[must_use]
    pub fn reduce(mut self, reduction: Reduction) -> Cluster {
        self.additions.allowed.push(reduction);
        for _ in self.additions.suspended.extract_if(.., |it| *it == reduction) {
            *reduction.switch(&mut self.scope) = true;
        }
        self
    }

    fn suspend_reductions(mut self, reductions: &[Reduction]) -> Cluster {
        for &reduction in reductions {
            if !self.additions.allowed.contains(&reduction)
                && std::mem::take(reduction.switch(&mut self.scope))
            {
                self.additions.suspended.push(reduction);
            }
        }
        self
    }

    /// Panics if a new [`Cluster::scope`] has switched a reduction on again: a search could pass wrongly.
    pub(crate) fn assert_suspended(&self) {
        let mut scope = self.scope;
        for reduction in &self.additions.suspended {
            assert!(
                !*reduction.switch(&mut scope),
                "{reduction:?} is on again: change the scope before you make the cluster"
            );
        }
    }
}

impl State {
    /// The variable that [`Cluster::own_history`] has added.
    ///
    /// # Panics
    /// If the cluster has no history of this type.
    pub fn own_history<H: 'static>(&self) -> &H {
        let value = self
            .own_history
            .as_ref()
            .and_then(|it| it.variable.value().downcast_ref());
        value.unwrap_or_else(|| panic!("the cluster has no history of the type {}", type_name::<H>()))
    }
}

/// A user's history variable. Its type is erased, so that no search and no property needs a type parameter.
#[derive(Clone)]
pub(crate) struct OwnHistory {
    variable: Arc<dyn HistoryVariable>,
    pub(crate) digest: u64,
}

impl OwnHistory {
    pub(crate) fn after(&self, step: &Step<'_>) -> OwnHistory {
        self.variable.after(step)
    }
}

impl PartialEq for OwnHistory {
    fn eq(&self, other: &OwnHistory) -> bool {
        self.digest == other.digest
    }
}

impl Eq for OwnHistory {}

impl fmt::Display for OwnHistory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.variable.show(f)
    }
}

trait HistoryVariable: Send + Sync {
    fn value(&self) -> &dyn Any;
    fn after(&self, step: &Step<'_>) -> OwnHistory;
    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
}

#[derive(Clone)]
struct TypedHistory<H> {
    value: H,
    record: fn(&mut H, &Step<'_>),
}

impl<H: Clone + Debug + Hash + Send + Sync + 'static> TypedHistory<H> {
    fn shared(self) -> OwnHistory {
        OwnHistory {
            digest: digest(&self.value),
            variable: Arc::new(self),
        }
    }
}

impl<H: Clone + Debug + Hash + Send + Sync + 'static> HistoryVariable for TypedHistory<H> {
    fn value(&self) -> &dyn Any {
        &self.value
    }

    fn after(&self, step: &Step<'_>) -> OwnHistory {
        let mut next = self.clone();
        (self.record)(&mut next.value, step);
        next.shared()
    }

    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.value)
    }
}

//! What a user of the library adds to a [`System`]: properties, and a history variable.

use crate::system::System;
use crate::system::state::State;
use crate::system::step::Step;
use crate::world::digest::digest;
use crate::world::scope::Scope;
use stateright::{Expectation, Model, Property};
use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

/// A way in which a search skips states. No reduction changes the verdict on a built-in property, but each can hide the
/// violation of yours. So [`System::property`] switches them off, and [`System::reduce`] lets you have one back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reduction {
    /// States that differ only in the names of the replicas count as one. Safe if you treat all replicas alike.
    Symmetry,
    /// A message is dropped once its receiver would always ignore it. Safe if you look at no message, in flight or delivered.
    DeadMessages,
    /// A message stays in flight while its delivery would change nothing. Safe under the same condition.
    NoOpDeliveries,
}

impl Reduction {
    /// All of them.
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

/// See the module.
#[derive(Clone, Default)]
pub struct Additions {
    /// The user's properties.
    pub properties: Vec<Property<System>>,
    /// The first value of the user's history.
    pub(crate) history: Option<OwnHistory>,
    /// The reductions that the user has asked for.
    allowed: Vec<Reduction>,
    /// The reductions of the scope that are off for the user's sake.
    suspended: Vec<Reduction>,
}

impl System {
    /// Adds a property, as `ActorModel::property` does. That switches off every [`Reduction`] that you have not asked for.
    ///
    /// # Panics
    /// If the system has a property of this name.
    #[must_use]
    pub fn property(
        mut self,
        expectation: Expectation,
        name: &'static str,
        condition: fn(&System, &State) -> bool,
    ) -> System {
        assert!(
            self.properties().iter().all(|it| it.name != name),
            "there is already a property “{name}”"
        );
        self.additions.properties.push(Property {
            expectation,
            name,
            condition,
        });
        self.suspend_reductions()
    }

    /// Adds a variable to each state, which [`State::history`] reads. It begins as `initial`, on empty disks, and `record`
    /// updates it after each step. States with different values are different states, so keep the values few.
    /// This switches reductions off as [`System::property`] does.
    ///
    /// # Panics
    /// If the system has a history already. Use a tuple or a struct for several variables.
    #[must_use]
    pub fn history<H>(mut self, initial: H, record: fn(&mut H, &Step<'_>)) -> System
    where
        H: Clone + Debug + Hash + Send + Sync + 'static,
    {
        assert!(
            self.additions.history.is_none(),
            "a system has one history: use a tuple or a struct"
        );
        self.additions.history = Some(
            Recorded {
                value: initial,
                record,
            }
            .shared(),
        );
        self.suspend_reductions()
    }

    /// Keeps a reduction of the scope on in spite of your properties. It is up to you that it hides nothing from them.
    #[must_use]
    pub fn reduce(mut self, reduction: Reduction) -> System {
        self.additions.allowed.push(reduction);
        *reduction.switch(&mut self.scope) |= self.additions.suspended.contains(&reduction);
        self
    }

    fn suspend_reductions(mut self) -> System {
        for reduction in Reduction::ALL {
            if !self.additions.allowed.contains(&reduction)
                && std::mem::take(reduction.switch(&mut self.scope))
            {
                self.additions.suspended.push(reduction);
            }
        }
        self
    }
}

impl State {
    /// The variable that [`System::history`] has added.
    ///
    /// # Panics
    /// If the system has no history of this type.
    pub fn history<H: 'static>(&self) -> &H {
        let value = self
            .own_history
            .as_ref()
            .and_then(|it| it.variable.value().downcast_ref());
        value.unwrap_or_else(|| panic!("the system has no history of the type {}", type_name::<H>()))
    }
}

/// A user's history variable. Its type is erased, so that no search and no property needs a type parameter.
#[derive(Clone)]
pub(crate) struct OwnHistory {
    variable: Arc<dyn Variable>,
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

trait Variable: Send + Sync {
    fn value(&self) -> &dyn Any;
    fn after(&self, step: &Step<'_>) -> OwnHistory;
    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
}

#[derive(Clone)]
struct Recorded<H> {
    value: H,
    record: fn(&mut H, &Step<'_>),
}

impl<H: Clone + Debug + Hash + Send + Sync + 'static> Recorded<H> {
    fn shared(self) -> OwnHistory {
        OwnHistory {
            digest: digest(&self.value),
            variable: Arc::new(self),
        }
    }
}

impl<H: Clone + Debug + Hash + Send + Sync + 'static> Variable for Recorded<H> {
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

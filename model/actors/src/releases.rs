//! The models of earlier releases, in which their stored traces are still possible.

use crate::scopes;
use crate::system::System;
use crate::world::scope::Scope;
use crate::world::start::Starts;

impl System {
    /// What makes a system that of today, of 0.4.0, of 0.3.0, of 0.6.0 and of 0.7.0. The Explorer's addresses have these
    /// indexes. A stored trace is of the newest model in which it is possible.
    pub const RELEASES: [fn(System) -> System; 5] = [
        std::convert::identity,
        System::with_former_starts,
        System::with_former_nodes,
        System::with_former_crashes,
        System::with_former_scope,
    ];

    /// The same system with the budgets and the network that its scope had in 0.7.0.
    fn with_former_scope(self) -> System {
        let name = self.scope.name;
        let scope = Scope {
            name,
            ..scopes::with_former_bounds(self.scope, name)
        };
        System {
            repeats_writes: true,
            checks_refinement: self.checks_refinement,
            ..self.alike(scope, self.rules)
        }
    }

    /// The same system with the crashes that the model of 0.6.0 allows.
    fn with_former_crashes(self) -> System {
        System {
            has_former_crashes: true,
            ..self.with_former_scope()
        }
    }

    /// The same system with replicas that start as in the model of 0.4.0.
    fn with_former_starts(self) -> System {
        System {
            starts: Starts::former(&self.scope, true),
            ..self.with_former_crashes()
        }
    }

    /// The same system with the nodes of 0.3.0.
    fn with_former_nodes(self) -> System {
        System {
            starts: Starts::former(&self.scope, false),
            has_former_nodes: true,
            ..self.with_former_crashes()
        }
    }
}

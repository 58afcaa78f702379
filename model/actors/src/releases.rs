//! The models of earlier releases, in which the traces that those releases have stored can still be replayed.

use crate::cluster::Cluster;
use crate::scopes;
use crate::world::scope::Scope;
use crate::world::start::Starts;

impl Cluster {
    /// The functions that turn a cluster into the model of a release: the current one, 0.4.0, 0.3.0, 0.6.0
    /// and 0.7.0. The Explorer's URLs contain indexes into this array. A stored trace belongs to the newest
    /// model in which its steps are possible.
    pub const RELEASES: [fn(Cluster) -> Cluster; 5] = [
        std::convert::identity,
        Cluster::with_former_starts,
        Cluster::with_former_nodes,
        Cluster::with_former_crashes,
        Cluster::with_former_scope,
    ];

    /// The same cluster with the budgets and the network that its scope had in 0.7.0.
    fn with_former_scope(self) -> Cluster {
        let name = self.scope.name;
        let scope = Scope {
            name,
            ..scopes::with_former_bounds(self.scope, name)
        };
        let mut former = self
            .alike(scope, self.rules)
            .with_refinement_if(self.checks_refinement);
        former.release.repeats_writes = true;
        former
    }

    /// The same cluster with the crashes that the model of 0.6.0 allows.
    fn with_former_crashes(self) -> Cluster {
        let mut former = self.with_former_scope();
        former.release.has_former_crashes = true;
        former
    }

    /// The same cluster with replicas that start as in the model of 0.4.0.
    fn with_former_starts(self) -> Cluster {
        let starts = Starts::former(&self.scope, true);
        let mut former = self.with_former_crashes();
        former.release.starts = starts;
        former
    }

    /// The same cluster with the nodes of 0.3.0.
    fn with_former_nodes(self) -> Cluster {
        let starts = Starts::former(&self.scope, false);
        let mut former = self.with_former_crashes();
        former.release.starts = starts;
        former.release.has_former_nodes = true;
        former
    }
}

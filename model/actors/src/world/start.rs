//! What a replica is told when it starts. The core's [`Startup`] decides that, as it does in the server. The model only supplies
//! what a node knows, and a number that no replica has used where a node draws a random one.

use crate::world::mutation::MemNode;
use crate::world::nodes::MEMBERS;
use crate::world::replica::Replica;
use crate::world::scope::Scope;
use katakv_core::{Arrival, Epoch, HardState, Joined, NodeId, StartFact, Startup};

/// The start id of a replica at its first start, in a scope with moves.
pub fn first_start_id(node: NodeId) -> u64 {
    (u64::from(node.0) + 1) * 1000
}

/// How the replicas of a cluster start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Starts {
    /// Whether the scope has moves. Without them no id depends on the name of a replica, so replicas can change places.
    pub(crate) has_moves: bool,
    /// Whether an older release has bootstrapped the cluster, and the upgrade is not finished.
    is_older_cluster: bool,
    /// Set if the replicas start as in the model of an earlier release.
    former: Option<FormerStarts>,
}

/// Up to 0.4.0 the model told a replica only what its scope needed. Stored traces depend on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct FormerStarts {
    names_votes: bool,
    knows_bootstrap: bool,
}

impl Starts {
    /// As in a server.
    pub(crate) fn of(scope: &Scope) -> Starts {
        Starts {
            has_moves: scope.moves > 0,
            is_older_cluster: scope.older_cluster,
            former: None,
        }
    }

    /// As in the model of 0.4.0. Without `knows_bootstrap`, as in that of 0.3.0.
    pub(crate) fn former(scope: &Scope, knows_bootstrap: bool) -> Starts {
        let has_losses = scope.losses.0 > 0;
        let former = FormerStarts {
            names_votes: scope.moves > 0 && has_losses,
            knows_bootstrap: knows_bootstrap && has_losses,
        };
        Starts {
            former: Some(former),
            ..Starts::of(scope)
        }
    }

    /// Whether a committed bootstrap names the first directories.
    pub(crate) fn knows_bootstrap(self) -> bool {
        self.former
            .map_or(!self.is_older_cluster, |former| former.knows_bootstrap)
    }
}

impl Replica {
    /// What its node knows at its latest start.
    fn startup(&self) -> Startup {
        let (past, id) = (self.past(), self.node().id());
        let first_id = if past.starts.has_moves {
            first_start_id(id)
        } else {
            (past.loss + 1) * 1000
        };
        Startup {
            start_id: first_id + past.rebuild_ids.len() as u64,
            is_added: !MEMBERS.contains(&id) && past.rebuild_ids.is_empty(),
            names_votes: !past.starts.is_older_cluster,
            first_epoch: Epoch::ZERO,
            // Any other directory starts with the least that a node knows. `learns_bootstrap` may add more.
            joined: if past.is_bootstrap_member {
                Joined::AsBootstrapMember
            } else {
                Joined::Former(Arrival::Late)
            },
            has_changed: false,
        }
    }

    /// The inputs of its latest start, for `started`, which has just recovered in its place.
    pub fn first_inputs(&self, started: &MemNode) -> Vec<StartFact> {
        match self.past().starts.former {
            None => self.startup().inputs(started).collect(),
            Some(former) => self.former_inputs(former),
        }
    }

    /// What a replica with an empty disk is told if the bootstrap does not name its directory. If an older
    /// program has bootstrapped the cluster, the replica is told nothing, so a search takes both ways.
    pub(crate) fn learns_bootstrap(&self) -> impl Iterator<Item = StartFact> {
        let startup = Startup {
            joined: Joined::Later,
            ..self.startup()
        };
        let past = self.past();
        let has_bootstrap = past.starts.former.is_none() && past.starts.knows_bootstrap();
        let is_told = self.node().is_new() && !past.is_bootstrap_member && has_bootstrap;
        startup.inputs(self.node()).filter(move |_| is_told)
    }

    /// What a replica is told once its node has heard that the members of its partition have changed.
    pub(crate) fn learns_of_change(&self) -> impl Iterator<Item = StartFact> {
        let startup = Startup {
            has_changed: true,
            // The start has settled that, also in the model of an earlier release.
            names_votes: false,
            ..self.startup()
        };
        startup.inputs(self.node())
    }

    fn former_inputs(&self, former: FormerStarts) -> Vec<StartFact> {
        let (startup, past, node) = (self.startup(), self.past(), self.node());
        let mut inputs = Vec::new();
        let start_id = first_start_id(node.id()) + 100 * past.losses_summed;
        if startup.is_added {
            inputs.push(StartFact::Join { start_id });
        } else if past.starts.has_moves {
            inputs.extend([StartFact::Allow { start_id }, StartFact::Seed(startup.start_id)]);
        } else if node.config().limits.recall_attempts > 0 {
            inputs.push(StartFact::Seed(startup.start_id));
        }
        inputs.extend(former.names_votes.then_some(StartFact::NameVotes));
        let is_empty_member = past.is_bootstrap_member && node.hard() == HardState::default();
        inputs.extend(is_empty_member.then_some(StartFact::BootstrapMember));
        inputs
    }
}

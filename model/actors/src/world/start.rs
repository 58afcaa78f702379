//! The inputs that a replica gets when it starts. The core's [`Startup`] chooses them, as it does in the
//! server. The model only supplies what a node knows. Where a node would draw a random number, the model
//! supplies one that no replica has used.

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
    /// Whether the scope has moves. Without moves, no start id depends on a replica's id, so the replicas are
    /// interchangeable.
    pub(crate) has_moves: bool,
    /// Whether an older release has bootstrapped the cluster, and the upgrade is not finished.
    is_older_cluster: bool,
    /// Set if the replicas start as in the model of an earlier release.
    former: Option<FormerStarts>,
}

/// How replicas start in the models up to 0.4.0, which told a replica only what its scope needed. Stored
/// traces depend on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct FormerStarts {
    names_votes: bool,
    knows_bootstrap: bool,
}

impl Starts {
    /// The replicas of `scope` start as they do in a server.
    pub(crate) fn of(scope: &Scope) -> Starts {
        Starts {
            has_moves: scope.moves > 0,
            is_older_cluster: scope.older_cluster,
            former: None,
        }
    }

    /// The replicas start as in the model of 0.4.0, or as in that of 0.3.0 if `knows_bootstrap` is false.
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

    /// Whether a committed bootstrap record lists the replicas' first directories.
    pub(crate) fn knows_bootstrap(self) -> bool {
        self.former
            .map_or(!self.is_older_cluster, |former| former.knows_bootstrap)
    }
}

impl Replica {
    /// What the replica's node knows at its latest start.
    fn startup(&self) -> Startup {
        let past = self.past();
        let id = self.node().id();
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
            // In any other directory, the node starts with the least that it can know. `bootstrap_facts` may
            // add more.
            joined: if past.is_bootstrap_member {
                Joined::AsBootstrapMember
            } else {
                Joined::Former(Arrival::Late)
            },
            has_changed: false,
        }
    }

    /// The inputs of the replica's latest start. `started` is the node that has just recovered, and will get
    /// them.
    pub fn first_inputs(&self, started: &MemNode) -> Vec<StartFact> {
        match self.past().starts.former {
            None => self.startup().inputs(started).collect(),
            Some(former) => self.former_inputs(former),
        }
    }

    /// The inputs that tell a replica with an empty disk that the bootstrap record does not list its
    /// directory. If an older release has bootstrapped the cluster, the replica never gets them, so a search
    /// tries both cases.
    pub(crate) fn bootstrap_facts(&self) -> impl Iterator<Item = StartFact> {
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
    pub(crate) fn member_change_facts(&self) -> impl Iterator<Item = StartFact> {
        let startup = Startup {
            has_changed: true,
            // The start has already decided whether votes name their log, even in the model of an earlier
            // release.
            names_votes: false,
            ..self.startup()
        };
        startup.inputs(self.node())
    }

    fn former_inputs(&self, former: FormerStarts) -> Vec<StartFact> {
        let startup = self.startup();
        let past = self.past();
        let node = self.node();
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

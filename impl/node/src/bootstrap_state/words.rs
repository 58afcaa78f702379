//! Explains what keeps a node from working, for the log, `/readyz` and `katakv status`. Each text omits its
//! subject, which is the node.

use super::BootstrapState;
use katakv_core::{NodeId, Partition};
use katakv_policy::bootstrap::{Bootstrap, Origin};
use katakv_wire::wire::Hindrances;
use std::collections::BTreeSet;
use std::fmt::Display;

impl BootstrapState {
    /// What the node waits for and what it has stopped, for `katakv status`.
    pub(crate) fn hindrances(&self, node: NodeId) -> Hindrances {
        let stopped = self.stopped();
        let refuses = self.refuses().filter(|_| stopped.is_none());
        let waits = self.waits().into_iter().chain(refuses);
        let waits = waits.reduce(|waits, refuses| format!("{waits}. It also {refuses}"));
        Hindrances { node, waits, stopped }
    }

    /// Whom the node or its replicas wait for, if anybody.
    pub fn waits(&self) -> Option<String> {
        let opened = self.opened.get()?;
        let bootstrap = opened.bootstrap.now();
        if !bootstrap.origin().is_decided() {
            let is_stopped = bootstrap.strangers().next().is_some();
            return (!is_stopped).then(|| describe_bootstrap_wait(&bootstrap, opened.own));
        }
        let awaited = self.awaited.lock();
        let peers = list(BTreeSet::from_iter(awaited.values().flatten().copied()))?;
        Some(format!(
            "does not count in {} until {peers} says what it had promised. Start that node; one that is being rebuilt \
             cannot say it. If two disks of a partition are lost for good, use `katakv recover`",
            list(awaited.keys())?
        ))
    }

    /// Which peers have another history, if any.
    pub(super) fn refuses(&self) -> Option<String> {
        let strangers = self.with_bootstrap(|bootstrap| list(bootstrap.strangers()))??;
        Some(format!(
            "refuses {strangers}, which has another history. Keep a copy of that directory: it may have the only copy of \
             earlier writes, and `katakv recover` reads it. Then rebuild {strangers}"
        ))
    }

    /// Describes which partitions the node has stopped and why, if any.
    pub fn stopped(&self) -> Option<String> {
        let opened = self.opened.get()?;
        let bootstrap = opened.bootstrap.now();
        let peers = Partition::all().flat_map(|partition| bootstrap.stopped_by(partition));
        let peers = list(BTreeSet::from_iter(peers))?;
        let partitions = list(Partition::all().filter(|partition| bootstrap.stops(*partition)))?;
        let own = opened.own;
        let why = if bootstrap.is_restored() {
            format!(
                "the cluster of {peers} has begun, and is not known to have begun with the backup of {own}. To replace \
                 one node while all others are up, use `katakv rebuild`"
            )
        } else {
            format!(
                "{peers} has another history than {own}. Keep a copy of all directories: `katakv recover` reads either \
                 history. Then rebuild the nodes of the wrong one; if they stay away, restart the others"
            )
        };
        Some(format!(
            "has stopped {partitions} and keeps its data, because {why}"
        ))
    }
}

/// Why the node `own` knows no bootstrap yet.
fn describe_bootstrap_wait(bootstrap: &Bootstrap, own: NodeId) -> String {
    if bootstrap.origin().in_version_14() == Some(Origin::Joining) {
        return "has no data, and waits to be reached by a node that has. Start the other nodes".to_owned();
    }
    let is = if bootstrap.is_restored() {
        "is restored"
    } else {
        "is new"
    };
    if let Some(misplaced) = list(bootstrap.misplaced()) {
        return format!(
            "{is}, and {misplaced} has another placement than {own}, or another backup. Give all nodes the same \
             configuration, and restore all or none of them"
        );
    }
    if let Some(joining) = list(bootstrap.joining()) {
        return format!(
            "{is}, but {joining} says that the cluster has begun. Start a node that has its data. If there is none, \
             empty all directories and run `katakv init` or `katakv restore` on each"
        );
    }
    if let Some(mute) = list(bootstrap.mute()) {
        return format!(
            "{is}, and bootstraps no cluster, because {mute} accepts connections and has not said that it \
             is new. If that node has the cluster's data, tell it the address of {own} with \
             `katakv node address`"
        );
    }
    match list(bootstrap.silent()) {
        Some(silent) => format!(
            "{is}, and bootstraps a cluster when {silent} can be reached, unless there is one already. \
             Start the missing nodes"
        ),
        None => format!("{is}, and bootstraps a cluster as soon as all nodes can reach each other"),
    }
}

/// Formats the items as `n1, n2`. `None` if there are no items.
fn list(all: impl IntoIterator<Item: Display>) -> Option<String> {
    let all = Vec::from_iter(all.into_iter().map(|one| one.to_string()));
    (!all.is_empty()).then(|| all.join(", "))
}

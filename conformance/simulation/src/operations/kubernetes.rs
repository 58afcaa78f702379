//! An operator that stops nodes as Kubernetes does with `impl/deploy/kubernetes.yaml`.
//!
//! An *eviction* waits for the disruption budget, which knows only `/readyz`, and then deletes the pod. A
//! *deletion* runs the pod's preStop hook, and then sends SIGTERM whatever the hook has answered.

use super::convergence::get;
use super::world::{HTTP_PORT, RunResult, SECOND, World};
use crate::plan::FaultKind;
use katakv_core::NodeId;
use std::time::Duration;
use tokio::time::timeout;

/// How long the preStop hook waits. This time and the grace period are shorter than in the manifest, because
/// the simulated data is smaller.
const HOOK_WAITS: Duration = Duration::from_secs(30);
const GRACE_PERIOD: Duration = Duration::from_secs(40);

impl World<'_> {
    /// From now on, a connection from a machine to its own address hangs, as behind a NAT without hairpinning.
    pub fn disable_hairpin(&mut self) {
        self.add_to_story("no node reaches its own address".into());
        for host in &self.hosts {
            host.machine.set_reaches_itself(false);
        }
    }

    /// Does all that an eviction does before SIGTERM: waits until the other nodes are ready, as the
    /// PodDisruptionBudget demands, and runs the preStop hook. Returns whether both allow the stop.
    pub(super) fn begin_eviction(&mut self, node: NodeId) -> RunResult<bool> {
        self.add_to_story(format!("{node} is to be evicted"));
        for other in self.members() {
            if other != node && !self.probe_succeeds_within(other, "/readyz", 30 * SECOND)? {
                return Ok(false);
            }
        }
        self.run_pre_stop_hook(node)
    }

    /// Runs the pod's preStop hook, and returns whether `/stopz` has allowed the stop. Either way the hook
    /// must end within the grace period.
    pub(super) fn run_pre_stop_hook(&mut self, node: NodeId) -> RunResult<bool> {
        self.add_to_story(format!("the pod of {node} is deleted"));
        let server = self.address(self.nodes[&node].machine, HTTP_PORT);
        let path = format!("/stopz?wait={}", HOOK_WAITS.as_secs());
        let began = self.now;
        let answer = self.ask(async move |_| timeout(GRACE_PERIOD, get(server, &path)).await)?;
        let answer = answer.map_err(|_| format!("the hook of {node} outlasts the grace period"))?;
        match answer {
            Err(why) if self.now < began + HOOK_WAITS => {
                Err(format!("the hook of {node} does not wait: {why}"))
            }
            answer => Ok(answer.is_ok()),
        }
    }
}

/// The machines of a partition are drained in turn. No pod can connect to its own published address.
pub fn pods_without_hairpin_are_evicted(world: &mut World<'_>) -> RunResult {
    let (partition, replicas) = world.any_group()?;
    world.disable_hairpin();
    for node in replicas {
        if !world.begin_eviction(node)? {
            return Err(format!("{node} may never stop"));
        }
        world.restart_under_load(node, partition)?;
    }
    Ok(())
}

/// A pod is deleted while another replica is down, as when a whole cluster is stopped. The hook waits in
/// vain, and must still end.
pub fn a_needed_pod_is_deleted(world: &mut World<'_>) -> RunResult {
    let (_, [first, second, _]) = world.any_group()?;
    world.with_node_away(first, FaultKind::Stop, |world| {
        if world.run_pre_stop_hook(second)? {
            return Err(format!("{second} may stop although {first} is down"));
        }
        world.with_node_away(second, FaultKind::Stop, |_| Ok(()))
    })
}

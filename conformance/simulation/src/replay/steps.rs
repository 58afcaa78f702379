//! Takes the model's steps on whole servers, and compares the two sides after each.

use super::requests::{non_deferrable_request, own_connections};
use super::skip_reason::{has_left, has_no_replica_yet};
use super::{KEY, Servers, SkipReason, partition};
use crate::cluster::process::describe_reply;
use anyhow::{Context, bail, ensure};
use katakv_core::{Effect, EntryId, Input, Log, NodeId, Partition, RequestBody, Timer};
use katakv_machines::STEP;
use katakv_model_actors::transitions::no_op_request;
use katakv_model_actors::{Action, Disks, Msg, State, StoreAfterCrash, Transition};
use katakv_server::server::Timing;
use katakv_wire::wire::{ClientReply, ClientRequest, PartitionStatus};
use std::time::Duration;

/// The longest that a timer may run. A sync that the trace has held back stretches the next election timeout.
const TIMER_MAX: Duration = Duration::from_secs(10);

/// A small store flushes its memtable within this time.
const FLUSH_DELAY: Duration = Duration::from_millis(1010);

impl Servers<'_> {
    /// Bootstraps the cluster and takes `actions`. Returns the model's last state.
    pub(super) fn follow_trace<'a>(
        &mut self,
        actions: impl Iterator<Item = &'a Action>,
    ) -> anyhow::Result<State> {
        self.cluster.run_as_operator(own_connections(&self.cluster));
        self.settle(&Vec::from_iter(0..self.cluster.hosts.len()))?;
        self.gate.traffic().holds_messages = true;
        let mut state = self.model.empty();
        for action in actions {
            self.during = action.to_string();
            let next = self
                .model
                .perform(&state, action)
                .context("the step is not possible in the model")?;
            for disk in &self.disks {
                disk.take_inputs();
            }
            self.take_step(action, &state, &next)?;
            if state.find(action.node()).is_some() {
                self.compare_messages(action.node(), &next.effects, has_left(&state, action.node()))?;
                self.compare_replies(action.node(), &next.effects)?;
                self.compare_state(action.node(), &next.state)?;
            }
            state = next.state;
        }
        Ok(state)
    }

    fn take_step(&mut self, action: &Action, before: &State, next: &Transition) -> anyhow::Result<()> {
        let node = action.node();
        let machine = usize::from(node.0);
        match (action, next.input.as_deref()) {
            (Action::ClientRequest { .. }, _) => return self.prepare_request(node, &next.state),
            (
                Action::Deliver {
                    msg: Msg::Reply(id, reply),
                    ..
                },
                _,
            ) => return self.deliver_reply(*id, reply),
            // The real router watches the nodes by itself.
            (Action::NotifyRouter { .. } | Action::ResetRouter, _) => return Ok(()),
            (Action::Crash { keep, store, .. }, _) => self.crash(node, *keep, *store)?,
            (Action::Lose { .. }, _) => self.rebuild(node, next.state.history.losses.into()),
            (Action::Transfer { to, .. }, _) => self.transfer_leadership(node, *to)?,
            (Action::Ask { input, .. }, _) => self.change_layout(node, input)?,
            (Action::Compact { .. }, _) => {
                let replica = before.replica(node).node();
                self.compact(node, replica.log().compacted().index, replica.applied().index)?;
            }
            (_, Some(Input::Requests(requests))) => self.deliver_requests(action, requests, &next.state)?,
            (_, Some(Input::Receive { from, message })) => {
                if has_no_replica_yet(before, action) {
                    self.announce_move(before.replica(*from).node(), node)?;
                }
                self.deliver(*from, node, message)?;
            }
            (_, Some(Input::Timeout(timer))) => self.fire_timer(node, *timer)?,
            (_, Some(Input::Synced(_))) => ensure!(
                self.disks[machine].release_sync(),
                "{node} is not syncing its log"
            ),
            _ => unreachable!("whole servers cannot take the step: {action}"),
        }
        self.settle(&[machine])?;
        while self.model.scope.disks == Disks::Immediate && self.disks[machine].release_sync() {
            self.settle(&[machine])?;
        }
        Ok(())
    }

    /// Advances the clock of `node` until its timer fires. No other step advances it, so the timer runs for its whole time.
    fn fire_timer(&mut self, node: NodeId, timer: Timer) -> anyhow::Result<()> {
        let machine = usize::from(node.0);
        let mut waited = Duration::ZERO;
        while waited < TIMER_MAX {
            for input in self.disks[machine].take_inputs() {
                match input {
                    Input::Timeout(fired) => {
                        let is_early =
                            fired == Timer::Election && waited + STEP < Timing::default().election_min;
                        ensure!(
                            fired == timer && !is_early,
                            "the {fired:?} timer of {node} fires after {waited:?}"
                        );
                        return Ok(());
                    }
                    Input::UncountedHeartbeat => bail!(SkipReason::StretchedTimer),
                    Input::StepDown | Input::Transfer { .. } => bail!(SkipReason::OwnDecision),
                    _ => {}
                }
            }
            self.cluster.run_only(&[machine], STEP)?;
            waited += STEP;
        }
        bail!("the {timer:?} timer of {node} has not fired after {waited:?}")
    }

    /// Ends the process of `node`, and starts another.
    fn crash(&mut self, node: NodeId, keep: u8, store: StoreAfterCrash) -> anyhow::Result<()> {
        let machine = usize::from(node.0);
        if store == StoreAfterCrash::Kept {
            // The node's timers fire, too. But what it sends is dropped, and what it appends is never synced.
            self.disks[machine].release_flushes();
            self.cluster.hosts[machine].pause(FLUSH_DELAY);
            self.settle(&[machine])?;
            self.gate.traffic().messages.clear();
        }
        let host = &mut self.cluster.hosts[machine];
        // After `kill -9`, the page cache still has the record whose sync had begun.
        host.kill();
        if keep == 0 {
            host.machine.discard_unsynced();
            host.lose_power();
        }
        self.restart(node);
        Ok(())
    }

    /// Compares what `node` tells a client: its status, a read with the token of each acknowledged write, and the fate of
    /// the last entry of each log that conflicts with its own.
    fn compare_state(&mut self, node: NodeId, state: &State) -> anyhow::Result<()> {
        let mut replica = state.replica(node).node().clone();
        // A node that has left sends clients away. The validator still checks each of its steps.
        if has_left(state, node) {
            return Ok(());
        }
        let status = self.status(node, partition())?;
        let model = PartitionStatus {
            epoch: replica.epoch(),
            leader: replica.leader(),
            serving: replica.serving(),
            last: replica.log().last(),
            durable: replica.durable(),
            commit: replica.commit(),
            applied: replica.applied(),
            ..status.clone()
        };
        compare(
            &format!("{node} has another state"),
            [describe_positions(&model)],
            [describe_positions(&status)],
        )?;
        let tokens = state.history.acks.iter().map(|ack| ack.at).chain([EntryId::ZERO]);
        let mut reads = Vec::from_iter(tokens.map(|seen| RequestBody::Read {
            key: KEY.into(),
            seen,
        }));
        for at in state.all().map(|other| other.node().log().last()) {
            let conflicts = replica
                .log()
                .epoch_at(at.index)
                .is_some_and(|own| own != at.epoch);
            reads.extend(conflicts.then_some(RequestBody::Fate { at }));
        }
        for read in reads {
            let mut effects = Vec::new();
            self.model
                .rules
                .step(&mut replica, no_op_request(read.clone()), &mut effects);
            let model = effects.iter().filter_map(|effect| match effect {
                Effect::Reply { reply, .. } => Some(reply.to_string()),
                _ => None,
            });
            let what = format!("{node} has another reply to `{read}`");
            let real = self.ask(node, non_deferrable_request(partition(), read))?;
            compare(&what, model, [describe_reply(&real)])?;
        }
        Ok(())
    }

    pub(super) fn status(&mut self, node: NodeId, partition: Partition) -> anyhow::Result<PartitionStatus> {
        let found = self
            .replica_statuses(node)?
            .into_iter()
            .find(|it| it.partition == partition);
        found.with_context(|| format!("the status of {node} lacks {partition}"))
    }

    pub(super) fn replica_statuses(&mut self, node: NodeId) -> anyhow::Result<Vec<PartitionStatus>> {
        let ClientReply::Status(status) = self.ask(node, ClientRequest::Status)? else {
            bail!("{node} does not tell its status");
        };
        Ok(status.partitions)
    }

    /// Sends a request that `node` must answer at once.
    pub(super) fn ask(&mut self, node: NodeId, request: ClientRequest) -> anyhow::Result<ClientReply> {
        let call = self.gate.own_call(node)?;
        self.gate.request(&self.cluster, call, request.clone());
        self.settle(&[])?;
        if !self.gate.traffic().holds_messages {
            // After the trace, the request may be behind packets that a fault has delayed.
            self.cluster
                .run_until(TIMER_MAX, || self.gate.traffic().replies[&call].is_some())?;
        }
        self.gate.take_reply(call).with_context(|| match request {
            ClientRequest::Partition { body, .. } => format!("{node} does not answer “{body}”"),
            _ => format!("{node} does not answer an operator's request"),
        })
    }
}

fn describe_positions(status: &PartitionStatus) -> String {
    let leader = status
        .leader
        .map_or("none".to_owned(), |leader| leader.to_string());
    format!(
        "epoch {}, leader {leader}, serving {}, last {}, durable {}, commit {}, applied {}",
        status.epoch, status.serving, status.last, status.durable, status.commit, status.applied
    )
}

/// Fails with `what` and both sides, unless they have the same items.
pub(super) fn compare(
    what: &str,
    model: impl IntoIterator<Item = String>,
    real: impl IntoIterator<Item = String>,
) -> anyhow::Result<()> {
    let [model, real] = [Vec::from_iter(model), Vec::from_iter(real)].map(|mut items| {
        items.sort();
        if items.is_empty() {
            "nothing".to_owned()
        } else {
            items.join("; ")
        }
    });
    ensure!(model == real, "{what}\n  model:  {model}\n  server: {real}");
    Ok(())
}

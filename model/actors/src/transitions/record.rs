//! What a transition adds to the history.

use crate::cluster::Cluster;
use crate::cluster::action::{Action, ControlInput};
use crate::cluster::state::State;
use crate::transitions::idempotent::FIRST_REGISTRATION;
use crate::world::client::{CLIENT, Client};
use crate::world::history::{Expects, History};
use crate::world::mutation::NO_REQUESTER;
use crate::world::network::Msg;
use crate::world::replica::Replica;
use crate::world::scope::{Scope, Start};
use katakv_core::{
    Effect, Epoch, Log, Membership, MembershipChange, Message, NodeId, Outcome, Payload, Reply, RequestId,
    Timer,
};

impl Cluster {
    /// Updates the history of `next`. The rest of `next` already shows the step.
    pub(crate) fn record(&self, before: &State, next: &mut State, action: &Action, effects: &[Effect]) {
        let node = action.node();
        self.record_action(before, next, action);
        self.record_client_history(before, next, action, effects);
        for effect in effects {
            if let Effect::Reply { request, reply } = effect
                && *request != NO_REQUESTER
            {
                self.record_reply(next.history_mut(), node, *request, reply);
            }
        }
        if node != CLIENT && self.scope.compactions > 0 {
            record_dropped_entries(next, before.replica(node), effects);
        }
        if node != CLIENT && next.history.is_rebuilding(node) && is_voter_again(next, node) {
            next.history_mut().rebuilding &= !(1 << node.0);
        }
        if is_removal(action, before, next) {
            // A removed replica gives up the writes that it had acknowledged at level `leader`.
            let acks = next.history_mut().acks.iter_mut();
            acks.filter(|ack| ack.node == node)
                .for_each(|ack| ack.is_disk_lost = true);
        }
        if next.router().is_some() {
            let results = next.replicas().map(|replica| replica.node().elected());
            for result in results.into_iter().flatten() {
                if let Err(place) = next.history.published.binary_search(&result) {
                    next.history_mut().published.insert(place, result);
                }
            }
        }
    }

    /// Records the budget that `action` spends, and the requests that clients send in it.
    fn record_action(&self, before: &State, next: &mut State, action: &Action) {
        if let Action::Deliver { .. }
        | Action::Sync { .. }
        | Action::NoOp { .. }
        | Action::NotifyRouter { .. } = action
        {
            return;
        }
        let node = action.node();
        let suspects_leader = self.scope.limits.pre_vote && suspects_leader(before, next, action);
        if self.scope.ttl.is_some() {
            record_clock(&self.scope, before, next, action);
        }
        let group = |state: &State| Some(state.find(node)?.node().group()?.at);
        let changes_members = group(next) > group(before);
        let sent_writes = next.client().map_or(0, Client::sent_writes);
        let history = next.history_mut();
        if suspects_leader {
            history.suspecting |= 1 << node.0;
        }
        match action {
            Action::Write { level, count, .. } => {
                history.levels.extend((0..*count).map(|_| *level));
            }
            Action::Transact { level, .. } => {
                history.transactions.push(history.levels.len() as u8);
                history.levels.push(*level);
            }
            Action::Idempotent { write, .. } if usize::from(*write) < history.levels.len() => {
                history.idempotent_writes.retries += 1;
            }
            Action::Idempotent { level, expects, .. } => {
                if *expects != Expects::Anything {
                    history.transactions.push(history.levels.len() as u8);
                }
                history.levels.push(*level);
                history.idempotent_writes.expects.push(*expects);
            }
            Action::Register { .. } => history.idempotent_writes.registrations += 1,
            // A router may make the client send a write again.
            Action::ClientRequest { .. }
                if usize::from(self.scope.first_client_write()) + sent_writes > history.levels.len()
                    && sent_writes > 0 =>
            {
                let script = self.scope.client.expect("a client has a script");
                history.levels.push(script.writes[sent_writes - 1]);
            }
            Action::Ask {
                input: ControlInput::ChangeMembers(MembershipChange::Undo),
                ..
            } => history.undos += u8::from(changes_members),
            Action::Ask {
                input: ControlInput::AskIfRemoved(_),
                ..
            } => history.pre_votes += 1,
            Action::Ask { .. } => history.moves += u8::from(changes_members),
            Action::Crash { .. } => history.crashes += 1,
            Action::Lose { loss, .. } => history.lose_disk(node, *loss),
            Action::Compact { .. } => history.compactions += 1,
            Action::Tick { .. } => history.ticks += 1,
            Action::Expire { .. } => history.expiries += 1,
            Action::Transfer { .. } | Action::StepDown { .. } => history.transfers += 1,
            Action::Timeout { timer, .. } => match timer {
                Timer::Heartbeat => history.heartbeats += 1,
                Timer::Election => {
                    let replica = before.replica(node);
                    let only_asks = self.only_asks_if_removed(replica) || self.asks_as_learner(replica);
                    history.pre_votes += u8::from(self.scope.limits.pre_vote || only_asks);
                }
            },
            Action::ResetRouter => {
                history.router_resets += 1;
                let client = before.client();
                history.reset_within_session |= client.is_some_and(Client::is_between_write_and_read);
            }
            _ => {}
        }
    }

    /// Records a reply. It counts when it leaves the replica, even if the client never receives it.
    fn record_reply(&self, history: &mut History, node: NodeId, request: RequestId, reply: &Reply) {
        match reply {
            Reply::Written { at, .. } if request.0 >= FIRST_REGISTRATION => {
                history.idempotent_writes.client.get_or_insert(*at);
                return;
            }
            Reply::Written { at, outcome, .. } => {
                if *outcome != Outcome::Done || !self.is_put_or_delete(request.0 as u8) {
                    history.outcomes.insert((*at, *outcome));
                }
                if outcome.is_done() {
                    history.acknowledge(request, *at, node);
                }
            }
            _ => return,
        }
        if self.scope.start == Start::Registered {
            history.idempotent_writes.answered |= 1 << request.0;
        }
    }
}

/// Whether a replica accepts its removal from its group.
fn is_removal(action: &Action, before: &State, next: &State) -> bool {
    let membership = |state: &State| state.replica(action.node()).node().membership();
    matches!(
        action,
        Action::Deliver {
            msg: Msg::Peer(Message::Dismissed { .. }),
            ..
        }
    ) && membership(before) != membership(next)
}

/// Whether the action gives its replica a reason to suspect that nobody leads. Timeouts, crashes and
/// operators' requests are such reasons, but messages are not. Nothing counts before the first epoch, when
/// there is no leader to suspect.
fn suspects_leader(before: &State, next: &State, action: &Action) -> bool {
    let has_reason = match action {
        Action::Timeout {
            node,
            timer: Timer::Heartbeat,
        } => {
            // The leader has stepped down, because its followers were silent for too long.
            next.replica(*node).node().leader().is_none()
        }
        Action::Timeout { .. }
        | Action::Crash { .. }
        | Action::Transfer { .. }
        | Action::StepDown { .. }
        | Action::Lose { .. } => true,
        _ => false,
    };
    has_reason && before.replica(action.node()).node().epoch() > Epoch::ZERO
}

/// Records the leader's clock for each write that it has appended.
fn record_clock(scope: &Scope, before: &State, next: &mut State, action: &Action) {
    let sent = before.history.levels.len();
    let writes = match action {
        Action::Write { count, .. } => sent..sent + usize::from(*count),
        Action::Transact { .. } => sent..sent + 1,
        Action::Idempotent { write, .. } => usize::from(*write)..usize::from(*write) + 1,
        _ => return,
    };
    let [old, new] = [before, &*next].map(|state| state.replica(action.node()));
    if new.node().log().last() > old.node().log().last() {
        let clock_ms = old.clock_ms();
        let first = History::first_accept_time_index(scope, old.node().epoch());
        let clocks_ms = &mut next.history_mut().accepted_at_ms;
        clocks_ms.resize(clocks_ms.len().max(first + writes.end), 0);
        clocks_ms[first..][writes].fill(clock_ms);
    }
}

/// Keeps the entries that a replica's log has dropped, or that a snapshot it sends stands for.
fn record_dropped_entries(next: &mut State, before: &Replica, effects: &[Effect]) {
    let dropped = next.replica(before.node().id()).node().log().compacted().index;
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send {
            message: Message::Snapshot { snapshot, .. },
            ..
        } => Some(snapshot.last().index),
        _ => None,
    });
    let to = sent.fold(dropped, Ord::max);
    if to.0 as usize > next.history.dropped.len() {
        next.history_mut().keep_dropped_entries(before.node().log(), to);
    }
}

/// Whether a rebuilt replica has committed its promotion entry. This goes by the log, and trusts the replica
/// only for its rebuild id.
fn is_voter_again(next: &State, node: NodeId) -> bool {
    let replica = next.replica(node).node();
    let (Membership::Learner { rebuild_id } | Membership::Rebuilt { rebuild_id }) = replica.membership()
    else {
        return false;
    };
    let entries = replica.log().all().iter();
    let mut committed = entries.take_while(|entry| entry.id.index <= replica.commit());
    committed.any(|entry| entry.payload == Payload::Promote { rebuild_id })
}

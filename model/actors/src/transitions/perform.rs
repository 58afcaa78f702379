//! One transition: the state that an action leads to.
//!
//! Three reductions are built in. Each is argued here, and a test compares it with its absence.
//! - *Renaming*: see `world/state.rs`.
//! - *Dead messages*: a message is dropped if its receiver's disk has an epoch in which it ignores the
//!   message. No crash takes back a synced epoch, so the message can never have an effect again. A lost disk
//!   does take it back: while one may still be lost, no message is dropped.
//! - *Deliveries without effect*: on an unordered network, a message whose delivery changes nothing stays in
//!   flight. The state without it can do nothing that the state with it cannot. The delivery stays in if the
//!   replica should have done something.
//!
//! A client's write is atomic at the replica, and a crash and the restart are one action. Between them the
//! others see only silence, which an undelivered message is, too.

use crate::properties;
use crate::system::System;
use crate::system::action::Action;
use crate::system::step::{Step, Transition};
use crate::system::step_cache::ReplicaStep;
use crate::world::client::{CLIENT, SECOND_CLIENT};
use crate::world::network::{Envelope, Msg, Network, NetworkKind};
use crate::world::nodes::IDS;
use crate::world::replica::{DynRules, Event};
use crate::world::router::Router;
use crate::world::state::State;
use katakv_core::{Epoch, Message};
use std::sync::Arc;

impl System {
    /// The transition by `action` from `before`; `None` if the action changes nothing or is not possible.
    #[inline]
    pub fn perform(&self, before: &State, action: &Action) -> Option<Transition> {
        self.perform_taking(before, action, action.place_in(&before.network))
    }

    /// The same, where a delivery takes the message at the place `taken`.
    #[inline]
    pub(super) fn perform_taking(
        &self,
        before: &State,
        action: &Action,
        taken: Option<usize>,
    ) -> Option<Transition> {
        let replica = || before.replica(action.node());
        let (mut next, step);
        let mut is_skippable = false;
        if let Action::Deliver { from, msg, .. } = action {
            let place = taken?;
            let input = || Event::Input(msg.input(*from).expect("only the client gets replies"));
            let digest = before.network.delivery_digest(place);
            step = (action.node() != CLIENT).then(|| self.step_by_digest(replica(), digest, input));
            is_skippable =
                step.as_ref().is_some_and(|step| step.has_no_effect) && self.skips_no_op_deliveries();
            // Many deliveries end here, so neither the state nor the message is copied yet.
            if is_skippable && !properties::may_demand_effect(before, action) {
                return None;
            }
            next = before.clone();
            next.network.take(place);
        } else {
            step = self
                .event(before, action)
                .map(|event| self.step(replica(), &event));
            next = before.clone();
        }
        match &step {
            Some(step) => {
                for envelope in &step.sent {
                    next.network.send(Arc::clone(envelope));
                }
                next.replace(Arc::clone(&step.replica));
            }
            None => self.perform_at_client(&mut next, action),
        }
        let transition = self.complete(before, next, action, taken, step.as_deref());
        (!is_skippable || transition.state.step_violations.is_some()).then_some(transition)
    }

    /// The same as a search takes it: see [`System::judge`].
    pub fn follow(&self, before: &State, action: &Action) -> Option<Transition> {
        let mut transition = self.perform(before, action)?;
        self.judge(&mut transition.state, Some((before, action)))
            .then_some(transition)
    }

    /// The state in which a search begins, as the watchers have judged it: the one after [`System::prefix`].
    pub fn outset(&self) -> State {
        let (mut before, mut state) = (None, self.initial());
        for action in &self.prefix {
            let next = self.perform(&state, action).expect("the prefix is possible");
            before = Some(std::mem::replace(&mut state, next.state));
        }
        self.judge_origin(&mut state, before.as_ref().zip(self.prefix.last()));
        state
    }

    /// The client and its router take their step together, as if they ran on one machine.
    fn perform_at_client(&self, next: &mut State, action: &Action) {
        let (name, client) = match action.is_at_second_client() {
            true => (SECOND_CLIENT, &mut next.second_client),
            false => (CLIENT, &mut next.client),
        };
        match (action, client, &mut next.router) {
            (Action::ClientRequest { node }, Some(client), _) => {
                for (to, msg) in self.client_sends(client, *node) {
                    next.network.send(Envelope::new(name, to, msg));
                }
            }
            (Action::Deliver { from, msg, .. }, Some(client), router) => {
                if let Msg::Reply(request, reply) = msg {
                    self.give_reply(client, *request, reply);
                    router
                        .iter_mut()
                        .for_each(|router| router.learn(self.rules, *from, reply));
                }
            }
            (Action::NotifyRouter { result }, _, Some(router)) => {
                self.rules.hear(&mut router.directory, *result);
            }
            (Action::ResetRouter, _, Some(router)) => *router = Router::default(),
            _ => unreachable!("{action} needs a client or a router"),
        }
    }

    /// Completes a transition after the processes have taken their step and sent their messages: the ledger,
    /// lost and dead messages, and what step properties say. The Stateright actors share this.
    #[inline]
    pub(crate) fn complete(
        &self,
        before: &State,
        mut next: State,
        action: &Action,
        taken: Option<usize>,
        step: Option<&ReplicaStep>,
    ) -> Transition {
        let effects = step.map_or_else(Arc::default, |step| Arc::clone(&step.effects));
        self.record(before, &mut next, action, &effects);
        if let Action::Deliver {
            from: SECOND_CLIENT,
            to,
            msg,
        } = action
        {
            // The read has gone to this replica, and so to no other.
            next.network
                .drop_where(|envelope| envelope.msg == *msg && envelope.to != *to);
        }
        if let Action::Deliver { msg, .. } = action
            && self.scope.network == NetworkKind::Duplicating
            && msg.is_of_write()
            && !self.repeats_writes
        {
            // Each copy would be one more write, beyond every budget. `retries` repeat writes within one.
            next.network.drop_where(|envelope| envelope.msg == *msg);
        }
        if let Action::ClientRequest { .. } = action {
            drop_abandoned_reads(before, &mut next);
        }
        let sent = step.map_or(&[][..], |step| &step.sent);
        if let Some(network) = self.network_across_starts(&before.network, action, taken, sent) {
            next.network = network;
        }
        if self.scope.drop_dead_messages && next.ledger.losses == self.scope.losses.0 {
            drop_dead_messages(self.rules, &mut next);
        }
        let mut transition = Transition {
            state: next,
            input: step.and_then(|step| step.input.clone()),
            effects,
        };
        let step = Step {
            before,
            action,
            transition: &transition,
        };
        self.watchers.iter().for_each(|watcher| watcher.stepped(&step));
        if let Some(violations) = properties::violations_after(self, &step) {
            transition.state.record_step_violations(violations);
        }
        transition.state.update_digest_after(before, self.scope.symmetry);
        transition
    }
}

impl Action {
    /// The place of the message that this action delivers. `None` if it is no delivery, or the message is not in flight.
    pub(crate) fn place_in(&self, network: &Network) -> Option<usize> {
        match self {
            Action::Deliver { from, to, msg } => network.find(*from, *to, msg),
            _ => None,
        }
    }
}

/// Drops the in-flight request or reply of a read that the client has given up to try another replica, as
/// closing the connection would. No behaviour is lost, because a session read changes no replica.
fn drop_abandoned_reads(before: &State, next: &mut State) {
    let abandoned = (before.clients().zip(next.clients()))
        .find_map(|(old, new)| old.awaited.filter(|_| new.awaited != old.awaited));
    next.network.drop_where(|envelope| match &envelope.msg {
        Msg::Request(request) => Some(request.id) == abandoned,
        Msg::Reply(request, _) => Some(*request) == abandoned,
        Msg::Peer(_) => false,
    });
}

fn drop_dead_messages(rules: &DynRules, next: &mut State) {
    let has_moves = next.newcomer.is_some();
    let mut answers_appends = [false; IDS];
    let mut durable = [Epoch::ZERO; IDS];
    for replica in next.all() {
        let node = replica.node();
        durable[usize::from(node.id().0)] = replica.disk().hard().epoch;
        answers_appends[usize::from(node.id().0)] = node.is_vacant() && node.start_id().is_some();
    }
    next.network.drop_where(|envelope| match &envelope.msg {
        // A dismissed replica gets an answer in any epoch, and a vacant one gives one.
        Msg::Peer(Message::PreVote { .. } | Message::RequestVote { .. }) if has_moves => false,
        Msg::Peer(Message::Append { .. }) if answers_appends[usize::from(envelope.to.0)] => false,
        Msg::Peer(message) => {
            let epoch = durable[usize::from(envelope.to.0)];
            // A message of an old epoch can be dropped only if the rules ignore it. A mutant may act on it.
            message.is_stale(epoch) && rules.rules().ignores_stale_epoch(message, epoch)
        }
        Msg::Request(_) | Msg::Reply(..) => false,
    });
}

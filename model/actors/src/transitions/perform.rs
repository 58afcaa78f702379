//! One transition: the state that an action leads to.
//!
//! Three reductions are built in. This list says why each is sound, and a test compares each with a search
//! without it.
//! - *Renaming*: see `cluster/state.rs`.
//! - *Dead messages*: a message is dropped if its receiver has synced an epoch in which it ignores the
//!   message. No crash undoes a synced epoch, so the message can never have an effect again. A lost disk does
//!   undo it, so no message is dropped while a disk may still be lost.
//! - *Deliveries without effect*: on an unordered network, a message whose delivery changes nothing stays in
//!   flight. The state with the message can do everything that the state without it can. The search still
//!   takes the delivery if a step property says that the replica should have acted.
//!
//! A client's write is atomic at the replica. A crash and its restart are one action, because between the two
//! the peers see only silence, which undelivered messages already model.

use crate::actors::{ActorAction, ActorStates, Wakeup};
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::cluster::step::{Step, Transition};
use crate::properties;
use crate::world::client::{CLIENT, SECOND_CLIENT};
use crate::world::network::{Envelope, Msg, NetworkKind, address};
use crate::world::nodes::NODE_ID_SLOTS;
use crate::world::replica::DynRules;
use katakv_core::{Epoch, Message};
use stateright::actor;
use std::sync::Arc;

impl Cluster {
    /// The transition by `action` from `before`; `None` if the action changes nothing or is not possible.
    #[inline]
    pub fn perform(&self, before: &State, action: &Action) -> Option<Transition> {
        let taken = match action {
            Action::Deliver { from, to, msg } => Some(before.network().find(*from, *to, msg)?),
            _ => None,
        };
        self.perform_with_envelope(before, action, taken)
    }

    /// As [`Cluster::perform`], but the caller chooses the message `taken` that a delivery takes.
    pub(super) fn perform_with_envelope(
        &self,
        before: &State,
        action: &Action,
        taken: Option<&Arc<Envelope>>,
    ) -> Option<Transition> {
        let is_skippable =
            self.skips_no_op_deliveries() && taken.is_some_and(|it| self.has_no_effect(before, it));
        if is_skippable && !properties::may_demand_effect(before, action) {
            return None;
        }
        let next = before.with(self.actors_after(before, action, taken));
        let transition = self.complete(before, next, action, taken);
        (!is_skippable || transition.state.step_violations.is_some()).then_some(transition)
    }

    fn has_no_effect(&self, state: &State, envelope: &Envelope) -> bool {
        let receiver = state.find(envelope.to);
        receiver.is_some_and(|replica| self.actors().replica.receive(replica, envelope).has_no_effect)
    }

    /// Lets the actors take their step.
    fn actors_after(&self, before: &State, action: &Action, taken: Option<&Arc<Envelope>>) -> ActorStates {
        let actors = self.actors();
        let next = match (action.of_stateright(before, taken), action) {
            (Some(action), _) => actors.after(&before.actors, action),
            (None, Action::NotifyRouter { result }) => actors.after_election(&before.actors, *result),
            (None, _) => actors.after_event(&before.actors, action.node(), &self.event(before, action)),
        };
        if self.scope.router.is_some() {
            actors.deliver_local_message(next)
        } else {
            next
        }
    }

    /// As [`Cluster::perform`], but also `None` if a search would not enter the state: see
    /// [`Cluster::check_state`].
    pub fn follow(&self, before: &State, action: &Action) -> Option<Transition> {
        let mut transition = self.perform(before, action)?;
        self.check_state(&mut transition.state, Some((before, action)))
            .then_some(transition)
    }

    /// The state after [`Cluster::prefix`], in which a search begins. The watchers have checked it.
    pub fn outset(&self) -> State {
        let mut before = None;
        let mut state = self.initial();
        for action in &self.prefix {
            let next = self.perform(&state, action).expect("the prefix is possible");
            before = Some(std::mem::replace(&mut state, next.state));
        }
        self.check_start_state(&mut state, before.as_ref().zip(self.prefix.last()));
        state
    }

    /// Completes a transition after the actors have taken their step. Updates the history, drops lost and
    /// dead messages, and evaluates the step properties.
    #[inline]
    fn complete(
        &self,
        before: &State,
        mut next: State,
        action: &Action,
        taken: Option<&Arc<Envelope>>,
    ) -> Transition {
        let is_at_replica = !matches!(action, Action::ClientRequest { .. });
        let step = next.last_step(action.node()).filter(|_| is_at_replica).cloned();
        let step = step.as_deref();
        let effects = step.map_or_else(Arc::default, |step| Arc::clone(&step.effects));
        self.record(before, &mut next, action, &effects);
        if let Action::Deliver {
            from: SECOND_CLIENT,
            to,
            msg,
        } = action
        {
            // The second client's read has reached this replica, so drop its copies to the other replicas.
            // This is a bound of the model: the second client asks only one replica.
            next.drop_messages(|envelope| envelope.msg == *msg && envelope.to != *to);
        }
        if let Action::Deliver { msg, .. } = action
            && self.scope.network == NetworkKind::Duplicating
            && msg.is_write_or_its_reply()
            && !self.release.repeats_writes
        {
            // Do not repeat a write: each copy would be one more write, outside every budget. `retries`
            // models repeated writes within a budget.
            next.drop_messages(|envelope| envelope.msg == *msg);
        }
        if let Action::ClientRequest { .. } = action {
            drop_abandoned_reads(before, &mut next);
        }
        let sent = step.map_or(&[][..], |step| &step.sent);
        if let Some(network) = self.network_across_starts(before.network(), action, taken, sent) {
            next.actors.network = network;
        }
        if self.scope.drop_dead_messages && next.history.losses == self.scope.losses.0 {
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
        let violations = properties::violations_after(self, &step);
        transition.state.own_history = before.own_history.as_ref().map(|history| history.after(&step));
        if let Some(violations) = violations {
            transition.state.record_step_violations(violations);
        }
        transition.state.update_digest_after(before, self.scope.symmetry);
        transition
    }
}

impl Action {
    /// The same action in Stateright's terms, if it delivers the message `taken` or fires a timer.
    pub fn of_stateright(&self, state: &State, taken: Option<&Arc<Envelope>>) -> Option<ActorAction> {
        let (actor, wakeup) = match *self {
            Action::Deliver { .. } => {
                let actor::Envelope { src, dst, msg } = Arc::clone(taken?).into_stateright();
                return Some(ActorAction::Deliver { src, dst, msg });
            }
            Action::Timeout { node, timer } => (node, Wakeup::Timer(timer)),
            Action::Sync { node } => (node, Wakeup::Sync),
            Action::ClientRequest { node: SECOND_CLIENT } => (SECOND_CLIENT, Wakeup::Request(SECOND_CLIENT)),
            Action::ClientRequest { node } => (state.client_address(), Wakeup::Request(node)),
            Action::ResetRouter => (CLIENT, Wakeup::Reset),
            _ => return None,
        };
        Some(ActorAction::Timeout(address(actor), wakeup))
    }
}

/// Drops the in-flight request or reply of a read that the client has given up to try another replica, as
/// closing the connection would. No behaviour is lost, because a session read changes no replica.
fn drop_abandoned_reads(before: &State, next: &mut State) {
    let abandoned = (before.clients().zip(next.clients()))
        .find_map(|(old, new)| old.awaited.filter(|_| new.awaited != old.awaited));
    next.drop_messages(|envelope| match &envelope.msg {
        Msg::Request(request) => Some(request.id) == abandoned,
        Msg::Reply(request, _) => Some(*request) == abandoned,
        Msg::Peer(_) => false,
    });
}

fn drop_dead_messages(rules: &DynRules, next: &mut State) {
    let has_moves = next.has_joining_nodes();
    let mut answers_appends = [false; NODE_ID_SLOTS];
    let mut durable = [Epoch::ZERO; NODE_ID_SLOTS];
    for replica in next.all() {
        let node = replica.node();
        durable[usize::from(node.id().0)] = replica.disk().hard().epoch;
        answers_appends[usize::from(node.id().0)] = node.is_empty_learner() && node.start_id().is_some();
    }
    next.drop_messages(|envelope| match &envelope.msg {
        // Keep these in any epoch: members answer a removed replica's requests, and an empty learner answers
        // appends.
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

//! Which actions are possible in a state. An action that would exceed a budget of the scope is not possible.

use crate::actors::Wakeup;
use crate::cluster::Cluster;
use crate::cluster::action::{Action, ControlInput};
use crate::cluster::state::State;
use crate::world::client::{CLIENT, Client, RequestKind, SECOND_CLIENT};
use crate::world::client_history::LINEARIZABLE_READ_ID_BASE;
use crate::world::disk::DAMAGE_DEPTH;
use crate::world::history::History;
use crate::world::losses::Loss;
use crate::world::network::Envelope;
use crate::world::replica::Replica;
use crate::world::scope::Start;
use katakv_core::{EntryId, Log, Role, Store, Timer};

impl Cluster {
    /// Adds every action that is possible in `state`. Equal states give the same order.
    pub fn enabled(&self, state: &State, actions: &mut Vec<Action>) {
        for Envelope { from, to, msg, .. } in state.network().deliverable() {
            actions.push(Action::Deliver {
                from: *from,
                to: *to,
                msg: msg.clone(),
            });
        }
        for replica in state.all() {
            let node = replica.node().id();
            self.enabled_wakeups(replica, state, actions);
            self.enabled_requests(replica, &state.history, actions);
            self.enabled_faults(replica, &state.history, actions);
            self.enabled_moves(replica, state, actions);
            if self.scope.losses.0 > 0 {
                actions.extend(
                    replica
                        .bootstrap_facts()
                        .map(ControlInput::Start)
                        .map(|input| Action::Ask { node, input }),
                );
            }
            self.enabled_losses(replica, &state.history, actions);
            if self.may_get_client_request(state, replica) {
                actions.push(Action::ClientRequest { node });
            }
            if self.scope.no_ops {
                let no_ops = self.no_ops_at(replica, state).into_iter();
                actions.extend(no_ops.map(|input| Action::NoOp { node, input }));
            }
        }
        if let (Some(first), Some(second), Some(script)) =
            (state.client(), state.second_client(), &self.scope.client)
        {
            if first.handovers < self.scope.handovers && first.seen != EntryId::ZERO {
                actions.push(Action::ClientRequest { node: CLIENT });
            }
            if sent_reads(state) < script.reads {
                actions.push(Action::ClientRequest { node: SECOND_CLIENT });
            }
            if self.scope.takes_turns {
                actions.retain(|action| leads_to_merge(state, first, second, action));
            }
        }
        if self.scope.no_ops {
            self.enabled_late_writes(state, actions);
        }
        if self.scope.losses.0 > 0 {
            actions.retain(|action| self.assumes(state, action));
        }
        if let (Some(router), Some(resets)) = (state.router(), self.scope.router) {
            let published = state.history.published.iter();
            actions.extend(published.map(|result| Action::NotifyRouter { result: *result }));
            let has_something_to_forget = router.directory != Default::default();
            if state.history.router_resets < resets && has_something_to_forget {
                actions.push(Action::ResetRouter);
            }
        }
    }

    /// Adds the writes that follow the client actor's. The actor expects its own write to be the key's last.
    /// So these writes wait until its read has ended, and the actor sends no request after them.
    fn enabled_late_writes(&self, state: &State, actions: &mut Vec<Action>) {
        let late = self.scope.late_writes();
        let next = state.history.levels.len();
        if next > late.start {
            actions.retain(|action| !matches!(action, Action::ClientRequest { .. }));
        }
        let is_reading = state
            .clients()
            .any(|it| it.awaited.is_some_and(|id| id.0 >= LINEARIZABLE_READ_ID_BASE));
        if late.contains(&next) && !is_reading {
            for leader in state.all().filter(|replica| replica.node().serving()) {
                let node = leader.node().id();
                actions.extend(self.scope.levels.iter().map(|&level| Action::Write {
                    node,
                    level,
                    count: 1,
                }));
            }
        }
    }

    /// Whether this replica is a learner whose timeouts send pre-votes: it has campaigned, or asks if it was
    /// removed. These timeouts begin no epoch, so only `pre_votes` can bound them. The model of 0.3.0 did not
    /// bound them.
    pub(super) fn asks_as_learner(&self, replica: &Replica) -> bool {
        let node = replica.node();
        let has_campaigned = node.hard().vote == Some(node.id());
        let may_be_removed = node.start_id().is_some() && !node.is_empty_learner();
        let is_learner = !node.membership().is_voter() && !node.checks_rollback();
        is_learner && (has_campaigned || may_be_removed) && !self.release.has_former_nodes
    }

    /// Adds the syncs and timeouts for which the replica has set a timer.
    fn enabled_wakeups(&self, replica: &Replica, state: &State, actions: &mut Vec<Action>) {
        let node = replica.node().id();
        if state.wakeups(node).any(|wakeup| wakeup == Wakeup::Sync) {
            actions.push(Action::Sync { node });
        }
        for wakeup in state.wakeups(node) {
            if let Wakeup::Timer(timer) = wakeup
                && self.may_fire(replica, timer, &state.history)
            {
                actions.push(Action::Timeout { node, timer });
            }
        }
    }

    fn may_fire(&self, replica: &Replica, timer: Timer, history: &History) -> bool {
        let has_budget = match timer {
            Timer::Election if self.only_asks_if_removed(replica) => {
                history.pre_votes < self.scope.pre_votes && !replica.node().is_empty_learner()
            }
            Timer::Election => {
                let may_ask = match (self.scope.limits.pre_vote, self.asks_as_learner(replica)) {
                    (true, _) => history.pre_votes < self.scope.pre_votes,
                    (false, true) => history.pre_votes < self.scope.pre_votes.max(1),
                    (false, false) => true,
                };
                may_ask && replica.node().epoch().0 < self.scope.epochs
            }
            Timer::Heartbeat => history.heartbeats < self.scope.heartbeats,
        };
        // During a rollback check, a timeout repeats the questions. Either `pre_votes` or the check's limited
        // wait must bound that.
        let is_bounded = || self.scope.limits.pre_vote || replica.node().waits_out(self.rules.rules());
        has_budget && (!replica.node().checks_rollback() || (self.scope.unanswered && is_bounded()))
    }

    /// Adds the client requests that this replica would accept. Other replicas would refuse them, which
    /// changes nothing.
    fn enabled_requests(&self, replica: &Replica, history: &History, actions: &mut Vec<Action>) {
        let node = replica.node().id();
        let levels = || self.scope.levels.iter().copied();
        if self.scope.start == Start::Registered {
            self.enabled_idempotent(replica, history, actions);
        } else if replica.node().serving() {
            for count in self.scope.batches.iter().copied() {
                if history.writes() + usize::from(count) <= usize::from(self.scope.writes) {
                    actions.extend(levels().map(|level| Action::Write { node, level, count }));
                }
            }
            if history.transactions.len() < usize::from(self.scope.transactions) {
                let seen = history.acks.iter().map(|ack| Some(ack.at));
                for expects in seen.chain([None]) {
                    actions.extend(levels().map(|level| Action::Transact { node, level, expects }));
                }
            }
        }
        if let Some(clients) = &history.client_history
            && clients.reads < self.scope.reads
            && !self.scope.has_writing_client()
            && self.serves(replica)
        {
            actions.push(Action::Read { node });
        }
    }

    /// Whether the replica leads and serves clients, by the rules of this cluster.
    pub(crate) fn serves(&self, replica: &Replica) -> bool {
        let node = replica.node();
        matches!(node.role(), Role::Leader(leadership)
            if self.rules.rules().serves(leadership.barrier, node.commit()))
    }

    /// Adds the crashes, transfers, ticks, expiries and compactions that are possible at this replica.
    fn enabled_faults(&self, replica: &Replica, history: &History, actions: &mut Vec<Action>) {
        let node = replica.node().id();
        let scope = &self.scope;
        if history.crashes < scope.crashes {
            let of = replica.disk().unsynced().len() as u8;
            for store in scope.stores.iter().copied() {
                actions.extend((0..=of).map(|keep| Action::Crash {
                    node,
                    keep,
                    of,
                    store,
                }));
            }
        }
        let leads = matches!(replica.node().role(), Role::Leader(_));
        if leads && history.transfers < scope.transfers && replica.node().epoch().0 < scope.epochs {
            let peers = replica.node().peers();
            match scope.sick {
                true => actions.push(Action::StepDown { node }),
                false => actions.extend(peers.map(|to| Action::Transfer { node, to })),
            }
        }
        if history.ticks < scope.ticks {
            actions.push(Action::Tick { node });
        }
        let store = replica.node().store();
        let now_ms = replica.clock_ms().max(store.clock_ms());
        if leads && history.expiries < scope.expiries && !store.deadlines().due(now_ms, 1).is_empty() {
            actions.push(Action::Expire { node });
        }
        let dropped = replica.node().log().compacted().index;
        if history.compactions < scope.compactions && replica.node().applied().index > dropped {
            actions.push(Action::Compact { node });
        }
    }

    /// Adds the ways in which this replica's disk may be lost, damaged or rolled back.
    fn enabled_losses(&self, replica: &Replica, history: &History, actions: &mut Vec<Action>) {
        let node = replica.node().id();
        let (losses_max, losses) = self.scope.losses;
        if history.losses >= losses_max {
            return;
        }
        let is_possible = |loss: &Loss| match loss {
            Loss::Disk | &Loss::ALL_RECORDS => true,
            Loss::Record => replica.disk().before(DAMAGE_DEPTH).is_some(),
            Loss::Latest(records) => replica.disk().before(*records).is_some(),
        };
        let losses = losses.iter().copied().filter(is_possible);
        actions.extend(losses.map(|loss| Action::Lose { node, loss }));
    }

    /// Whether the client's next request may go to this replica. A write goes where the router sends it;
    /// without a router, to a leader. A session read goes to any replica.
    fn may_get_client_request(&self, state: &State, replica: &Replica) -> bool {
        let (Some(client), Some(script)) = (state.client(), &self.scope.client) else {
            return false;
        };
        match (client.next_request_kind(self.workload()), state.router()) {
            (None, _) => false,
            _ if state.history.writes() < self.scope.first_client_write().into() => false,
            (Some(RequestKind::SessionRead), _) => sent_reads(state) < script.reads,
            (Some(RequestKind::Write), Some(router)) => router.may_send(true, replica.node().id()),
            (Some(RequestKind::Write | RequestKind::LinearizableRead), _) => replica.node().serving(),
        }
    }
}

fn sent_reads(state: &State) -> u8 {
    state.clients().map(|client| client.sent_reads).sum()
}

/// Whether `action` keeps to the order of `takes_turns`: the first client writes once in each of two epochs,
/// the second client reads in a later epoch, and then it merges the first one's token into its own. Without
/// this order, a search would need millions of states to reach that merge.
fn leads_to_merge(state: &State, first: &Client, second: &Client, action: &Action) -> bool {
    let is_later = |at: EntryId| first.in_doubt.is_some() && at.epoch > first.seen.epoch;
    match *action {
        Action::ClientRequest { node: CLIENT } => is_later(second.seen),
        Action::ClientRequest { node: SECOND_CLIENT } if second.sent_reads == 0 => {
            state.all().any(|replica| is_later(replica.node().applied()))
        }
        Action::ClientRequest { node: SECOND_CLIENT } => second.is_merging() || !second.dropped.is_empty(),
        Action::ClientRequest { node } => {
            let epoch = state.replica(node).node().epoch();
            first.sent_writes() < 2 && epoch.0 == first.sent_writes() as u64 + 1
        }
        _ => true,
    }
}

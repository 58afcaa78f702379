//! The system: a scope and the rules that it runs under.
//!
//! [`System::initial`] is where it begins, [`System::enabled`] (`enabled.rs`) says what is possible next, and
//! [`System::perform`] (`perform.rs`) takes a step. Searches, traces and the replay on real nodes use these
//! three.

use crate::properties::{PropertyCache, subjects, witnesses};
use crate::search::coverage::Coverage;
use crate::search::observed::Observed;
use crate::show::banner::Banner;
use crate::transitions::action::{Action, Loss};
use crate::transitions::perform::Transition;
use crate::transitions::step_cache::StepCache;
use crate::world::client::Client;
use crate::world::history::History;
use crate::world::ledger::Ledger;
use crate::world::network::{Network, NetworkKind};
use crate::world::replica::{DynRules, Replica, first_start_id};
use crate::world::router::Router;
use crate::world::scope::{Scope, Start};
use crate::world::state::State;
use katakv_core::{Bytes, Config, NodeId, Op, REPLICAS, Regroup, Request, Timer};
use std::sync::Arc;

/// The members of the one replication group that is modelled.
pub const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

/// The node that is no member at first, in scopes with moves. The id before it is the client's.
pub const NEWCOMER: NodeId = NodeId(4);

/// Every id that a replica can have.
pub(crate) const NODES: [NodeId; 6] = [NodeId(0), NodeId(1), NodeId(2), NEWCOMER, NodeId(5), NodeId(6)];

/// How long an array is that has a place for each of them, by id.
pub(crate) const IDS: usize = NODES.len() + 1;

/// A second key, which some writes change besides the first one or instead of it.
pub(crate) const OTHER_KEY: &str = "other";

/// A scope with the rules that it runs under.
pub struct System {
    /// The bounds.
    pub scope: Scope,
    /// The decisions of the protocol.
    pub rules: &'static DynRules,
    pub(crate) observed: Observed,
    /// The witnesses that a search looks for, as bits. Looking for all of them would take a quarter of its
    /// time.
    pub(crate) wanted_witnesses: u128,
    /// The same for what the properties are about.
    pub(crate) possible_subjects: u128,
    /// Whether each step is checked against the proved protocol.
    pub(crate) checks_refinement: bool,
    pub(crate) step_cache: StepCache,
    pub(crate) property_cache: PropertyCache,
    pub(crate) coverage: Option<&'static Coverage>,
    /// What Stateright's Explorer shows above a state.
    pub(crate) explorer_banner: Option<Banner>,
    key: Bytes,
    values: Vec<Bytes>,
}

impl System {
    /// `scope` under `rules`.
    ///
    /// # Panics
    /// If the scope contradicts itself.
    pub fn new(scope: Scope, rules: &'static DynRules) -> System {
        assert_eq!(scope.contradiction(), None, "{}", scope.name);
        let client_writes = scope.client.map_or(0, |script| script.writes.len() as u8);
        let writes = scope.writes.max(client_writes) + scope.transactions;
        System {
            scope,
            rules,
            observed: Observed::default(),
            wanted_witnesses: witnesses::bits(scope.shows.iter().copied()),
            possible_subjects: subjects::possible(&scope),
            checks_refinement: false,
            step_cache: StepCache::default(),
            property_cache: PropertyCache::default(),
            coverage: None,
            explorer_banner: None,
            key: Bytes::from("k"),
            values: (0..writes)
                .map(|write| Bytes::from(format!("v{write}").as_str()))
                .collect(),
        }
    }

    /// The same system, and a search of it looks for every witness.
    pub fn with_all_witnesses(self) -> System {
        System {
            wanted_witnesses: witnesses::bits(witnesses::all().map(|witness| witness.name)),
            ..self
        }
    }

    /// The same system, in which each step must refine the proved protocol. `check` searches such systems. Mutants are
    /// searched without it: it would catch many of them first, and no longer show which guarantee they break. That text of
    /// the proof has no moves, so a scope with them stays as it is.
    pub fn with_refinement(self) -> System {
        System {
            checks_refinement: self.scope.moves == 0,
            step_cache: StepCache::default(),
            ..self
        }
    }

    /// The actions of the proved protocol that its steps have been so far.
    pub fn refined_actions(&self) -> Vec<&'static str> {
        self.observed.actions()
    }

    /// `scope` under the sound rules, and a search of it notes what it covers.
    pub(crate) fn with_coverage(scope: Scope) -> System {
        // Rules are `'static`, and these take a few hundred bytes.
        let coverage: &'static Coverage = Box::leak(Box::default());
        System {
            coverage: Some(coverage),
            ..System::new(scope, coverage).with_all_witnesses()
        }
    }

    /// The key that every scope writes.
    pub fn key(&self) -> &Bytes {
        &self.key
    }

    /// The value of a write.
    pub fn value(&self, write: u8) -> &Bytes {
        &self.values[usize::from(write)]
    }

    /// The write whose value this is.
    pub(crate) fn write_of(&self, value: &Bytes) -> Option<u8> {
        let place = self.values.iter().position(|other| other == value);
        place.map(|place| place as u8)
    }

    /// What a write changes, at a leader whose clock shows `since_ms`.
    pub(crate) fn op(&self, write: u8, since_ms: u64) -> Op {
        // The client actor's later writes change another key. So its reads show what became of the first one.
        let key = match self.scope.client {
            Some(_) if write > 0 => Bytes::from(OTHER_KEY),
            _ => self.key.clone(),
        };
        let value = self.value(write).clone();
        if self.scope.increments {
            // The value shows which writes there were, and in which order.
            return match write % 2 {
                0 => Op::Increment { key, by: 1 << write },
                _ => Op::Extend { key, value },
            };
        }
        match self.scope.ttl {
            _ if self.scope.deletes && write % 2 == 1 => Op::Delete { key },
            Some(ttl) => Op::PutWithTtl {
                key,
                value,
                ttl_ms: u64::from(ttl),
                since_ms,
            },
            None => Op::Put { key, value },
        }
    }

    /// Whether `op` is what a write changes, by whatever clock.
    pub(crate) fn is_op_of(&self, op: &Op, write: u8) -> bool {
        *op == self.op(write, op.since_ms().unwrap_or(0))
    }

    pub(crate) fn next_request(&self, client: &mut Client) -> Request {
        let script = self.scope.client.as_ref().expect("a client has a script");
        client.next_request(script, &self.key, |write| self.op(write, 0))
    }

    /// Whether a delivery without effect is left out. On an ordered network it makes room for the next
    /// message.
    pub(crate) fn skips_no_op_deliveries(&self) -> bool {
        self.scope.skip_no_op_deliveries && self.scope.network != NetworkKind::Ordered
    }

    /// The state that the scope begins with.
    pub fn initial(&self) -> State {
        self.begin().1
    }

    /// The steps from empty disks to [`System::initial`].
    pub fn prelude(&self) -> Vec<Action> {
        self.begin().0
    }

    fn begin(&self) -> (Vec<Action>, State) {
        let (mut steps, mut state) = (Vec::new(), self.empty());
        let election = Action::Timeout {
            node: NodeId(0),
            timer: Timer::Election,
        };
        let mut next = (self.scope.start != Start::Fresh).then_some(election);
        while let Some(action) = next {
            state = self.perform(&state, &action).expect("it is possible").state;
            steps.push(action);
            let has_registered = state.ledger.idempotent_writes.registrations > 0;
            let registers = self.scope.start == Start::Registered && !has_registered;
            next = self
                .next_drain_step(&state)
                .map(|(action, _)| action)
                .or_else(|| registers.then_some(Action::Register { node: NodeId(0) }))
                .or_else(|| self.towards_stage(&state))
                .or_else(|| self.towards_moved(&state))
                .filter(|_| !self.is_at_stage(&state));
        }
        (steps, state)
    }

    /// Three replicas with empty disks, before the prelude.
    pub fn empty(&self) -> State {
        let mut newcomers = self.scope.newcomers().map(|id| Arc::new(self.first_start(id)));
        let mut state = State {
            replicas: MEMBERS.map(|id| Arc::new(self.first_start(id))),
            newcomer: newcomers.next(),
            further: newcomers.collect(),
            network: Network::new(self.scope.network),
            ledger: Arc::new(Ledger {
                history: (self.scope.reads > 0).then(History::new),
                ..Ledger::default()
            }),
            client: self.scope.client.map(|_| Box::default()),
            router: self.scope.router.map(|_| Router::default()),
            digest: 0,
            property_digest: 0,
            ledger_digest: 0,
        };
        state.update_digest(self.scope.symmetry);
        state
    }

    /// A replica at its first start.
    pub(crate) fn first_start(&self, id: NodeId) -> Replica {
        let corruptible = self
            .scope
            .losses
            .1
            .iter()
            .any(|loss| ![Loss::Disk, Loss::ALL_RECORDS].contains(loss));
        let (start_id, limits) = (first_start_id(id), self.scope.limits);
        let new = |members| Replica::new(Config::new(id, members, limits), corruptible);
        let replica = match id {
            _ if self.scope.moves == 0 => new(MEMBERS),
            _ if MEMBERS.contains(&id) => new(MEMBERS).moving(Regroup::Allow { start_id }),
            _ => new([MEMBERS[0], MEMBERS[1], id]).moving(Regroup::Join { start_id }),
        };
        match self.scope.names_votes() {
            true => replica.moving(Regroup::NameVotes),
            false => replica,
        }
    }

    /// A sync or a delivery that changes something, if one is possible, and the state after it. On a duplicating
    /// network, many deliveries lead back to the same state.
    pub(crate) fn next_drain_step(&self, state: &State) -> Option<(Action, State)> {
        let mut actions = Vec::new();
        self.enabled(state, &mut actions);
        let (action, next) = self.drain_step_among(state, &actions)?;
        Some((action.clone(), next.state))
    }

    /// The same among the `actions` that are possible.
    pub(crate) fn drain_step_among<'a>(
        &self,
        state: &State,
        actions: &'a [Action],
    ) -> Option<(&'a Action, Transition)> {
        actions
            .iter()
            .filter(|action| matches!(action, Action::Sync { .. } | Action::Deliver { .. }))
            .filter_map(|action| Some((action, self.perform(state, action)?)))
            .find(|(_, next)| next.state.digest() != state.digest())
    }
}

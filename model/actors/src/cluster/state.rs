//! One state of the whole cluster, and the digest that identifies it.
//!
//! The protocol treats its members alike, so a state and its five renamings count as one. The model does not
//! rewrite them into a canonical state. Instead they share one *digest*, the least over the renamings, and a
//! search remembers only digests. So replicas keep their ids along a path, and a counterexample is easy to
//! read.
//!
//! Each replica has a signature that does not depend on ids. The model tries only the renamings that sort the
//! replicas by signature, which is usually just one.

use crate::actors::{ActorStates, CLIENT_BEHIND_ROUTER, ProcessState, ReplicaStep, Wakeup};
use crate::cluster::additions::OwnHistory;
use crate::world::client::{CLIENT, Client, SECOND_CLIENT};
use crate::world::digest::{digest, mix};
use crate::world::history::History;
use crate::world::network::{Envelope, Network, NetworkKind};
use crate::world::nodes::{JOINING, MEMBERS};
use crate::world::renaming::Renaming;
use crate::world::replica::Replica;
use crate::world::router::Router;
use katakv_core::{NodeId, REPLICAS};
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The digest of a state that is [flagged](State::flag).
const FLAGGED_DIGEST: u64 = u64::MAX;

/// Why step properties are violated, by their index.
pub(crate) type StepViolations = BTreeMap<usize, String>;

/// The state of the whole cluster at one moment. Clones share what a step does not change.
#[derive(Clone, PartialEq, Eq)]
pub struct State {
    /// Stateright's state of the replicas, the clients, the router and the network. It is boxed because a
    /// search moves each state several times.
    pub actors: Box<ActorStates>,
    /// What clients were answered, and the budgets.
    pub history: Arc<History>,
    /// A user's variable: see [`State::own_history`].
    pub(crate) own_history: Option<OwnHistory>,
    /// The step properties that were violated on the way here. The digest leaves out the reasons.
    pub(crate) step_violations: Option<Arc<StepViolations>>,
    /// In a search for a scenario: how many of its milestones the path to this state has passed.
    pub milestones: u8,
    pub(crate) digest: u64,
    /// The digest of what cached properties read: everything but the network, the router and what is spent of budgets.
    pub property_digest: u64,
    /// [`History::digest_without_names`], mixed with the step violations.
    pub(crate) history_digest: u64,
}

impl State {
    /// A copy of this state with other `actors`. The caller updates the digest.
    pub(crate) fn with(&self, actors: ActorStates) -> State {
        State {
            actors: Box::new(actors),
            history: Arc::clone(&self.history),
            own_history: self.own_history.clone(),
            step_violations: self.step_violations.clone(),
            ..*self
        }
    }

    fn process(&self, node: NodeId) -> Option<&ProcessState> {
        self.actors.actor_states.get(usize::from(node.0)).map(|it| &**it)
    }

    /// The replica `node`. Panics if `node` is not a replica.
    #[inline]
    pub fn replica(&self, node: NodeId) -> &Replica {
        self.find(node).expect("it is a replica")
    }

    /// The replica `node`, or `None` if `node` is not a replica.
    #[inline]
    pub fn find(&self, node: NodeId) -> Option<&Arc<Replica>> {
        self.last_step(node).map(|step| &step.replica)
    }

    #[inline]
    pub(crate) fn last_step(&self, node: NodeId) -> Option<&Arc<ReplicaStep>> {
        match self.process(node)? {
            ProcessState::Replica(step) => Some(step),
            _ => None,
        }
    }

    /// The three initial members, in the order of their ids.
    #[inline]
    pub fn replicas(&self) -> [&Arc<Replica>; REPLICAS] {
        MEMBERS.map(|node| self.find(node).expect("each member is a replica"))
    }

    /// Every replica, in the order of their ids.
    #[inline]
    pub fn all(&self) -> impl Iterator<Item = &Arc<Replica>> + Clone {
        self.actors
            .actor_states
            .iter()
            .filter_map(|process| match &**process {
                ProcessState::Replica(step) => Some(&step.replica),
                _ => None,
            })
    }

    /// Whether there are nodes to which replicas can move, from [`JOINING`] on.
    pub fn has_joining_nodes(&self) -> bool {
        self.find(JOINING).is_some()
    }

    /// The address of the first client, if there is one.
    pub(crate) fn client_address(&self) -> NodeId {
        if self.router().is_some() {
            CLIENT_BEHIND_ROUTER
        } else {
            CLIENT
        }
    }

    fn client_at(&self, address: NodeId) -> Option<&Client> {
        match self.process(address)? {
            ProcessState::Client(client) => Some(client),
            _ => None,
        }
    }

    /// The client actor, in scopes that have one.
    pub fn client(&self) -> Option<&Client> {
        self.client_at(self.client_address())
    }

    /// The client that gets the first client's token, in scopes with `handovers`.
    pub fn second_client(&self) -> Option<&Client> {
        self.client_at(SECOND_CLIENT)
    }

    /// The client actors: none, one or two.
    pub fn clients(&self) -> impl Iterator<Item = &Client> {
        self.client().into_iter().chain(self.second_client())
    }

    /// The router, in scopes that have one.
    pub fn router(&self) -> Option<&Router> {
        match self.process(CLIENT)? {
            ProcessState::Router(router) => Some(router),
            _ => None,
        }
    }

    /// The timers that the actor at `address` has set, in no order.
    pub(crate) fn wakeups(&self, address: NodeId) -> impl Iterator<Item = Wakeup> {
        self.actors.timers_set[usize::from(address.0)].iter().copied()
    }

    /// The messages in flight.
    pub fn network(&self) -> Network<'_> {
        Network::from(&self.actors.network)
    }

    /// Drops the messages that `is_dead` selects.
    #[inline]
    pub(crate) fn drop_messages(&mut self, is_dead: impl Fn(&Envelope) -> bool) {
        // Usually no message is dead, so avoid rebuilding the network.
        if self.network().has(&is_dead) {
            self.keep_messages(self.network().kind(), |envelope| !is_dead(envelope));
        }
    }

    /// Keeps only the messages that `stays` selects. A duplicating network becomes an unordered one, which
    /// repeats nothing.
    pub fn keep_messages_once(&mut self, stays: impl Fn(&Envelope) -> bool) {
        match self.network().kind() {
            NetworkKind::Duplicating => self.keep_messages(NetworkKind::Unordered, stays),
            _ => self.drop_messages(|envelope| !stays(envelope)),
        }
    }

    /// Keeps only the messages that `stays` selects, on a network of this `kind`.
    pub fn keep_messages(&mut self, kind: NetworkKind, stays: impl Fn(&Envelope) -> bool) {
        let kept = self
            .network()
            .sorted()
            .into_iter()
            .filter(|envelope| stays(envelope));
        self.actors.network = Network::of(kind, kept.cloned());
    }

    pub(crate) fn history_mut(&mut self) -> &mut History {
        Arc::make_mut(&mut self.history)
    }

    pub(crate) fn record_step_violations(&mut self, violations: StepViolations) {
        let bits = violations
            .keys()
            .filter_map(|index| 1_u16.checked_shl(*index as u32));
        self.history_mut().broken = bits.sum();
        self.step_violations = Some(Arc::new(violations));
    }

    /// Identifies the state, up to renaming if the scope says so.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Sets how many milestones the path has passed. That changes the digest, so a search distinguishes this
    /// state from an equal one with another count.
    pub fn set_milestones(&mut self, passed: u8) {
        self.milestones = passed;
        self.digest = mix([self.digest, passed.into()]);
    }

    /// Marks the state so that a search ends here as at a violation, even if it has reached the same state
    /// before by another step.
    pub fn flag(&mut self) {
        self.digest = FLAGGED_DIGEST;
    }

    /// Whether a watcher has flagged the step that led to this state.
    pub fn is_flagged(&self) -> bool {
        self.digest == FLAGGED_DIGEST
    }

    /// The digest of what cached properties read. It is the key of their cache.
    pub fn property_digest(&self) -> u64 {
        self.property_digest
    }

    /// Computes the digest again. With `symmetry`, it does not depend on the names of the replicas.
    pub fn update_digest(&mut self, symmetry: bool) {
        let violated = self.step_violations.iter().flat_map(|it| it.keys());
        let add = |digest, index: &usize| mix([digest, *index as u64]);
        self.update_digest_with(violated.fold(self.history.digest_without_names(), add), symmetry);
    }

    /// Updates the digest after a step from `before`. Most steps leave the history unchanged, so its digest
    /// is reused.
    pub(crate) fn update_digest_after(&mut self, before: &State, symmetry: bool) {
        match Arc::ptr_eq(&self.history, &before.history) {
            true => self.update_digest_with(before.history_digest, symmetry),
            false => self.update_digest(symmetry),
        }
    }

    fn update_digest_with(&mut self, history_digest: u64, symmetry: bool) {
        self.history_digest = history_digest;
        let digests = self
            .renamings(symmetry)
            .map(|renaming| self.digests_renamed(renaming));
        (self.digest, self.property_digest) = digests.min().expect("three signatures can be sorted");
    }

    /// The renamings that are tried. `symmetry` is that of the scope.
    fn renamings(&self, symmetry: bool) -> impl Iterator<Item = Renaming> {
        let signatures = self.replicas().map(|replica| replica.signature());
        // Without symmetry, pass distinct ascending signatures, which only the identity sorts.
        Renaming::all_that_sort(if symmetry { signatures } else { [0, 1, 2] })
    }

    /// The renamings that turn this state into its canonical form, which all its renamings share. There are
    /// several if exchanging replicas changes nothing. `symmetry` is that of the scope.
    pub fn canonical_renamings(&self, symmetry: bool) -> impl Iterator<Item = Renaming> {
        let renamings = self.renamings(symmetry);
        renamings.filter(move |renaming| self.digests_renamed(*renaming).0 == self.digest)
    }

    /// The first of the [canonical renamings](State::canonical_renamings). Renamed by it, an action is the
    /// same in every renaming of the state.
    pub fn canonical_renaming(&self, symmetry: bool) -> Renaming {
        let least = self.canonical_renamings(symmetry).min();
        least.expect("the digest is that of one renaming")
    }

    /// The renamings that exchange only replicas which are in the same state, such as two idle followers.
    /// Messages in flight do not count.
    pub fn symmetries(&self) -> impl Iterator<Item = Renaming> {
        let renamed = |renaming| self.digests_renamed(renaming).1;
        let all = Renaming::ALL.into_iter();
        all.filter(move |renaming| renamed(*renaming) == renamed(Renaming::IDENTITY))
    }

    /// Two digests under `renaming`: that of the whole state, and that of what cached properties read.
    fn digests_renamed(&self, renaming: Renaming) -> (u64, u64) {
        let name = |id: NodeId| renaming.name(id);
        let mut replicas = [0; REPLICAS];
        for replica in self.replicas() {
            let config = replica.node().config();
            let [first, second] = config.peers;
            let exchanged = usize::from(name(first) > name(second));
            replicas[usize::from(name(config.id).0)] = replica.digests()[exchanged];
        }
        let joining = self.all().skip(REPLICAS).map(|replica| replica.digests()[0]);
        let joining = joining.reduce(|others, last| mix([others, last])).unwrap_or(0);
        let read_by_properties = mix([
            mix(replicas) ^ joining,
            self.history_digest,
            self.history.digest_renamed(name),
            self.client()
                .map_or(0, |client| digest(&(client, self.second_client()))),
        ]);
        let whole = mix([
            read_by_properties,
            self.history.spent(),
            self.network().digest_renamed(name),
            self.router().map_or(0, |router| router.digest_renamed(name)),
        ]);
        let whole = self
            .own_history
            .as_ref()
            .map_or(whole, |own| mix([whole, own.digest]));
        (whole, read_by_properties)
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

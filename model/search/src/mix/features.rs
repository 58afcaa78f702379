//! The features and bounds that `mix` combines. A new feature, or a new key of a scope, needs a line in one
//! of the tables here.

use katakv_core::{Effect, Message, Reply, Role, Store};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::{Action, Loss, State};

/// A feature or a fault. Each pair of them is searched exhaustively, and each triple by random walks.
pub struct Feature {
    /// The feature's name in the matrix.
    pub name: &'static str,
    /// The bounds that enable the feature, in the syntax of `--with`. `#` stands for how often it may occur.
    pub(super) bounds: &'static str,
    /// Whether the feature really occurs in a step. It is not enough that it was allowed, or asked for.
    occurs: fn(&Step<'_>) -> bool,
    /// Whether the feature is an *upheaval*: it changes which replicas have the data, or which of them
    /// decide.
    is_upheaval: bool,
}

const fn feature(name: &'static str, bounds: &'static str, occurs: fn(&Step<'_>) -> bool) -> Feature {
    Feature {
        name,
        bounds,
        occurs,
        is_upheaval: false,
    }
}

const fn upheaval(name: &'static str, bounds: &'static str, occurs: fn(&Step<'_>) -> bool) -> Feature {
    Feature {
        is_upheaval: true,
        ..feature(name, bounds, occurs)
    }
}

/// Every feature.
#[rustfmt::skip]
pub const FEATURES: &[Feature] = &[
    upheaval("failover", "epochs=2", is_reelected),
    upheaval("crash", "crashes=#,stores=[Kept,Lost]", |step| matches!(step.action, Action::Crash { .. })),
    upheaval("lost disk", "losses=[#,[Disk]],heartbeats=1", |step| matches!(loss(step), Some(Loss::Disk))),
    upheaval("old disk", "losses=[#,[{Latest=1},{Latest=2}]],recall_attempts=1", |step| matches!(loss(step), Some(Loss::Latest(1 | 2)))),
    upheaval("init", "losses=[#,[{Latest=255}]],recall_attempts=1", |step| loss(step) == Some(Loss::ALL_RECORDS)),
    upheaval("move", "moves=#,symmetry=false", has_moved),
    feature("compaction", "compactions=#", |step| matches!(step.action, Action::Compact { .. })),
    feature("transfer", "transfers=#,epochs=2", hands_over),
    feature("read", "reads=#", |step| grows(step, |state| state.history.client_history.as_ref().map(|it| it.answered))),
    feature("TTL", "ttl=1,ticks=#,expiries=#", expires),
    feature("retry", "start=Registered,retries=#", |step| grows(step, |state| state.history.idempotent_writes.retries)),
    feature("transaction", "transactions=#", answers_transaction),
    feature("client", "client={writes=[],reads=#}", |step| grows(step, |state| state.client().map(|client| client.answered))),
];

/// Further bounds for the scopes of random walks. Each row has the percentage of scopes that get it, and the
/// alternatives from which one is drawn. Bounds that conflict with earlier ones are skipped.
#[rustfmt::skip]
pub(super) const VARIATIONS: &[(usize, &[&str])] = &[
    (50, &["network=Unordered"]),
    (4, &["network=Duplicating"]),
    (50, &["disks=Deferred"]),
    (25, &["start=Fresh"]),
    (50, &["levels=[Leader]", "levels=[Quorum]", "levels=[Leader,All]"]),
    (30, &["batches=[1,2]"]),
    (45, &["deletes=true", "increments=true"]),
    (30, &["counts=true"]),
    (50, &["registrations=1"]),
    (20, &["sick=true"]),
    (50, &["unanswered=true"]),
    (8, &["no_ops=true"]),
    (6, &["losses=[2,[Record]]"]),
    (50, &["nodes=5", "nodes=6"]),
    (80, &["leaving=[2,4]", "leaving=[0,1,2]", "leaving=[2,1,0,4,5,6]"]),
    (75, &["stage=Joint", "stage=Joint", "stage=Joint", "stage=Last", "stage=Finished", "moved=1", "moved=2,moves=3,nodes=5", "moved=3,moves=4,nodes=6"]),
    (50, &["undos=1", "undos=2"]),
    (30, &["unsteady=[2]", "unsteady=[2]", "unsteady=[0]", "unsteady=[2,4]", "unsteady=[0,1,2]"]),
    (40, &["router=1"]),
    (40, &["handovers=1"]),
];

/// Like [`VARIATIONS`], for the protocol's limits. Half of the large scopes keep the limits of a server.
#[rustfmt::skip]
pub(super) const OTHER_LIMITS: &[(usize, &[&str])] = &[
    (85, &["pre_vote=false"]),
    (50, &["push_commit=false"]),
    (50, &["window=1", "window=2"]),
    (50, &["append_entries_max=1", "append_entries_max=2", "append_bytes_max=1"]),
    (40, &["uncommitted_max=1", "uncommitted_max=2"]),
    (40, &["reads_waiting_max=1"]),
    (30, &["leader_acks_max=1"]),
    (70, &["quorum_heartbeats=0", "quorum_heartbeats=2"]),
    (50, &["transfer_heartbeats=0", "transfer_heartbeats=1"]),
    (20, &["quarantine=false"]),
    (50, &["clients_max=1"]),
    (30, &["expired_max=1"]),
    (70, &["recall_attempts=0", "recall_attempts=1"]),
];

/// Some features, as bits in the order of [`FEATURES`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Features(pub(super) u32);

const _: () = assert!(FEATURES.len() < 32, "sets of features are a `u32`");

impl Features {
    /// The features with these indexes in [`FEATURES`].
    pub fn of(places: impl IntoIterator<Item = usize>) -> Features {
        Features(places.into_iter().fold(0, |bits, place| bits | 1 << place))
    }

    /// Every set of `count` features.
    pub fn combinations(count: u32) -> Vec<Features> {
        let all = (0..1u32 << FEATURES.len()).filter(|bits| bits.count_ones() == count);
        all.map(Features).collect()
    }

    /// The names of the features.
    pub fn names(self) -> Vec<&'static str> {
        self.iter().map(|feature| feature.name).collect()
    }

    pub(super) fn iter(self) -> impl Iterator<Item = &'static Feature> {
        let all = FEATURES.iter().enumerate();
        all.filter_map(move |(place, feature)| (self.0 >> place & 1 == 1).then_some(feature))
    }

    /// Those of the features that change which replicas have the data, or which of them decide.
    pub(super) fn upheavals(self) -> Features {
        let all = Features::of((0..FEATURES.len()).filter(|place| FEATURES[*place].is_upheaval));
        Features(self.0 & all.0)
    }

    pub(super) fn includes(self, other: Features) -> bool {
        self.0 & other.0 == other.0
    }

    /// These features, plus those that occur in `step`.
    pub(super) fn with_features_of_step(self, step: &Step<'_>) -> Features {
        let has = |place: &usize| self.0 >> place & 1 == 1 || (FEATURES[*place].occurs)(step);
        Features::of((0..FEATURES.len()).filter(has))
    }
}

fn grows<T: Ord>(step: &Step<'_>, count: fn(&State) -> T) -> bool {
    count(&step.transition.state) > count(step.before)
}

fn loss(step: &Step<'_>) -> Option<Loss> {
    match step.action {
        Action::Lose { loss, .. } => Some(*loss),
        _ => None,
    }
}

fn is_reelected(step: &Step<'_>) -> bool {
    step.replica().is_some_and(|(before, after)| {
        let is_later = matches!(after.node().role(), Role::Leader(leadership) if leadership.barrier.0 > 1);
        is_later && after.node().serving() && !before.node().serving()
    })
}

/// Whether a leader commits a group with different replicas in `step`.
fn has_moved(step: &Step<'_>) -> bool {
    step.replica().is_some_and(|(before, after)| {
        let before = before.node();
        let after = after.node();
        before.serving()
            && after.serving()
            && before.committed_members().replicas != after.committed_members().replicas
    })
}

/// Whether the target of a leadership transfer campaigns in `step`.
fn hands_over(step: &Step<'_>) -> bool {
    matches!(step.delivered(), Some((_, _, Message::TimeoutNow { epoch }))
        if step.replica().is_some_and(|(before, after)| before.node().epoch().max(*epoch) < after.node().epoch()))
}

/// Whether a replica removes an expired key in `step`.
fn expires(step: &Step<'_>) -> bool {
    step.replica().is_some_and(|(before, after)| {
        let before = before.node().store();
        let after = after.node().store();
        after.data().len() < before.data().len() && !before.deadlines().due(after.clock_ms(), 1).is_empty()
    })
}

fn answers_transaction(step: &Step<'_>) -> bool {
    let transactions = &step.transition.state.history.transactions;
    step.effects().any(|effect| {
        matches!(effect, Effect::Reply { request, reply: Reply::Written { .. } }
            if transactions.iter().any(|write| u64::from(*write) == request.0))
    })
}

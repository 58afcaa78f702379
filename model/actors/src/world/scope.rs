//! A scope: the bounded part of an infinite world that a search covers.

use crate::world::client::Script;
use crate::world::losses::{Loss, StoreAfterCrash};
use crate::world::network::NetworkKind;
use crate::world::nodes::JOINING;
use crate::world::scope_set::ScopeSet;
use katakv_core::{AckLevel, Limits, NodeId};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

/// The bounds of one search. Within them, a search skips only the states that a reduction shows to be
/// redundant (`specs/model.md`).
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Scope {
    /// The scope's name on the command line.
    #[serde(skip)]
    pub name: &'static str,
    /// What the scope bounds, and why that is enough for its purpose.
    #[serde(skip)]
    pub description: &'static str,
    /// The set that the scope belongs to, which depends on how long its search takes.
    #[serde(skip, default = "quick")]
    pub set: ScopeSet,
    /// How messages travel.
    pub network: NetworkKind,
    /// When records become durable.
    pub disks: Disks,
    /// The bounds of the protocol itself.
    #[serde(flatten)]
    pub limits: Limits,
    /// The initial state.
    pub start: Start,
    /// The last epoch for which a timeout or a transfer may begin an election. A leader that a move removes
    /// hands over even beyond it.
    pub epochs: u64,
    /// The budget of writes, not counting transactions. A client actor that writes begins after them.
    pub writes: u8,
    /// Whether every other write is a delete.
    pub deletes: bool,
    /// Whether every write adds to a key: an increment, or an extension.
    pub increments: bool,
    /// Whether every idempotent write also increments a counter, which shows if a write is applied twice.
    pub counts: bool,
    /// The TTL of every put, in ticks of the replicas' clocks.
    pub ttl: Option<u8>,
    /// How often a clock may advance by one, summed over all replicas. Each replica has its own clock, and
    /// the clocks need not agree.
    pub ticks: u8,
    /// How often a leader is given the time while keys are due.
    pub expiries: u8,
    /// Transactions, at the same levels as the writes. Each expects a version that a client was told of, or
    /// none.
    pub transactions: u8,
    /// The sizes of the batches in which writes come.
    #[serde(deserialize_with = "leaked")]
    pub batches: &'static [u8],
    /// The levels at which writes come.
    #[serde(deserialize_with = "leaked")]
    pub levels: &'static [AckLevel],
    /// The budget of linearizable reads. If the client actor writes, it also sends these reads, before its
    /// session reads.
    pub reads: u8,
    /// Crashes, each with its restart.
    pub crashes: u8,
    /// What a crash may do to the applied store.
    #[serde(deserialize_with = "leaked")]
    pub stores: &'static [StoreAfterCrash],
    /// Whether a restarted replica may end its rollback check before all its peers have answered.
    pub unanswered: bool,
    /// Heartbeat timeouts.
    pub heartbeats: u8,
    /// The budget of election timeouts at which a replica asks for pre-votes, summed over all replicas. A
    /// replica may ask any number of times in one epoch, so `epochs` bounds timeouts only if pre-votes are
    /// off.
    ///
    /// With `moves`, this budget also covers the timeouts of replicas that may not campaign. It also covers
    /// those of a learner that has campaigned, which gets one timeout even if the budget is 0.
    pub pre_votes: u8,
    /// The budget of leadership transfers. Each names one follower as its target. That also covers a leader
    /// that chooses the target itself.
    pub transfers: u8,
    /// Whether the leader is unhealthy, and steps down at once in place of each transfer.
    pub sick: bool,
    /// Compactions. No other step depends on how much of its log a replica holds, so only scopes about
    /// compaction need them.
    pub compactions: u8,
    /// Whether the search checks recoverability too.
    pub recoverability: bool,
    /// Whether every replica also gets, in every state, the inputs that must change nothing.
    pub no_ops: bool,
    /// How many disks may be lost, and in which ways. Losses and crashes stay within the assumptions about
    /// faults.
    #[serde(deserialize_with = "losses")]
    pub losses: (u8, &'static [Loss]),
    /// Whether faults may go beyond the assumptions about faults. Such a scope shows why the assumptions are
    /// needed.
    pub losses_at_once: bool,
    /// The ids of the only replicas that may lose a disk, crash, or suspect their first leader. Empty means
    /// all replicas.
    #[serde(default, deserialize_with = "leaked")]
    pub unsteady: &'static [u8],
    /// The budget of moves, each of a replica to a node that is not a member. Moves need `symmetry=false`.
    pub moves: u8,
    /// The number of nodes in a scope with moves: four to six.
    #[serde(default = "base_nodes")]
    pub nodes: u8,
    /// How many moves are already finished in the initial state, in this order: n2 to n4, n1 to n5, n0 to n6.
    /// The removed replicas know of their removal. These moves count against the budgets.
    #[serde(default)]
    pub moved: u8,
    /// The ids of the replicas that a move may remove.
    #[serde(deserialize_with = "leaked")]
    pub leaving: &'static [u8],
    /// How often a move is undone.
    pub undos: u8,
    /// The stage of the first move in the initial state, if that move has begun. Its steps count against the
    /// budgets.
    pub stage: Option<Stage>,
    /// Retries of idempotent writes.
    pub retries: u8,
    /// Clients that register besides the one that writes.
    pub registrations: u8,
    /// The client actor's script, if there is one.
    pub client: Option<Script>,
    /// How often the client sends its token to a second client, which only reads. With 0 there is no second
    /// client.
    #[serde(default)]
    pub handovers: u8,
    /// Whether the two clients take turns: two writes in two epochs, a read in the third, and then the handover.
    #[serde(default)]
    pub takes_turns: bool,
    /// Whether the cluster has a node of an older release, so that no bootstrap record lists its members.
    #[serde(default)]
    pub older_cluster: bool,
    /// Whether the scope is for interactive use. Such a scope may have more writes, and its session reads may
    /// carry any position.
    #[serde(default)]
    pub sandbox: bool,
    /// How often the router may forget everything. `None` if there is no router.
    pub router: Option<u8>,
    /// Whether a state and its renamings count as one.
    pub symmetry: bool,
    /// Whether a search drops the messages that can no longer have an effect.
    pub drop_dead_messages: bool,
    /// Whether deliveries without effect are left out, on networks where that makes no difference.
    pub skip_no_op_deliveries: bool,
    /// The witnesses that a search of the scope must find.
    #[serde(skip)]
    pub shows: &'static [&'static str],
    /// When the search gives up.
    #[serde(skip, default = "base_stop")]
    pub stop: Stop,
}

fn quick() -> ScopeSet {
    ScopeSet::Quick
}

fn base_nodes() -> u8 {
    Scope::BASE.nodes
}

fn base_stop() -> Stop {
    Scope::BASE.stop
}

/// Deserializes a list and leaks it, so that `Scope` can be `Copy`. A scope's few lists stay until the
/// process ends.
pub(super) fn leaked<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<&'static [T], D::Error> {
    Ok(Vec::deserialize(from)?.leak())
}

fn losses<'de, D: Deserializer<'de>>(from: D) -> Result<(u8, &'static [Loss]), D::Error> {
    let (count, kinds) = <(u8, Vec<Loss>)>::deserialize(from)?;
    Ok((count, kinds.leak()))
}

/// When records become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Disks {
    /// Each record is synced in a separate step, oldest first. A crash keeps any prefix of the unsynced
    /// records.
    Deferred,
    /// Records are synced in the step that appends them. This hides every durability bug, so it suits only
    /// scopes about other things.
    Immediate,
}

/// Where a scope begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Start {
    /// Three empty disks.
    Fresh,
    /// Replica 0 was elected in epoch 1 and serves, and no message is in flight. Real steps lead there.
    Leading,
    /// As `Leading`, and a client has registered. All writes are idempotent writes of this client.
    Registered,
}

/// How far a move has progressed. The move removes the first replica in `leaving`, and replica 0 leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The joining replica has caught up, and the leader has just appended the entry of the joint group.
    Joint,
    /// The leader has just appended the move's last entry, which has only the new group.
    Last,
    /// The move's last entry is committed. The removed replica does not know that yet.
    Finished,
}

/// What ends a search early. Random walks end only this way.
#[derive(Clone, Copy, Debug)]
pub struct Stop {
    /// The maximum number of unique states.
    pub states_max: usize,
    /// The maximum duration, in seconds.
    pub seconds_max: u64,
    /// The maximum resident memory of the process, in MiB.
    pub memory_mib_max: u64,
}

impl Scope {
    /// The smallest scope: three empty disks, one election, no write, no crash. Other scopes say how they
    /// differ.
    pub const BASE: Scope = Scope {
        name: "base",
        description: "",
        set: ScopeSet::Quick,
        network: NetworkKind::Unordered,
        disks: Disks::Deferred,
        limits: Limits {
            window: 1,
            append_entries_max: 2,
            append_bytes_max: 1 << 20,
            uncommitted_max: 16,
            reads_waiting_max: 16,
            push_commit: false,
            leader_acks_max: 16,
            pre_vote: false,
            quorum_heartbeats: 0,
            transfer_heartbeats: 0,
            quarantine: false,
            clients_max: 2,
            expired_max: 2,
            recall_attempts: 0,
        },
        start: Start::Fresh,
        epochs: 1,
        writes: 0,
        deletes: false,
        increments: false,
        counts: false,
        ttl: None,
        ticks: 0,
        expiries: 0,
        transactions: 0,
        batches: &[1],
        levels: &[AckLevel::Quorum],
        reads: 0,
        crashes: 0,
        stores: &[StoreAfterCrash::Kept],
        unanswered: false,
        heartbeats: 0,
        pre_votes: 0,
        transfers: 0,
        sick: false,
        compactions: 0,
        recoverability: false,
        no_ops: false,
        losses: (0, &[]),
        losses_at_once: false,
        unsteady: &[],
        moves: 0,
        nodes: 4,
        moved: 0,
        leaving: &[2],
        undos: 0,
        stage: None,
        retries: 0,
        registrations: 0,
        client: None,
        handovers: 0,
        takes_turns: false,
        older_cluster: false,
        sandbox: false,
        router: None,
        symmetry: true,
        drop_dead_messages: true,
        skip_no_op_deliveries: true,
        shows: &[],
        stop: Stop {
            states_max: usize::MAX,
            seconds_max: 600,
            memory_mib_max: 12 * 1024,
        },
    };

    /// Every bound, by its key.
    pub fn fields(&self) -> Map<String, Value> {
        match serde_json::to_value(self) {
            Ok(Value::Object(fields)) => fields,
            _ => unreachable!("a scope consists of named values"),
        }
    }

    /// The nodes that are not members at first, from [`JOINING`] on.
    pub fn joining_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let count = if self.moves > 0 { self.nodes - 3 } else { 0 };
        (JOINING.0..JOINING.0 + count).map(NodeId)
    }

    /// Whether the client actor writes. Then other clients write only before it, and send no linearizable reads.
    pub fn has_writing_client(&self) -> bool {
        self.client.is_some_and(|script| !script.writes.is_empty())
    }

    /// The number of the client actor's first write. The scope's `writes` come before it.
    pub fn first_client_write(&self) -> u8 {
        if self.has_writing_client() { self.writes } else { 0 }
    }

    /// How many writes there are in all: plain ones, transactions, and those of the client actor.
    pub fn all_writes(&self) -> usize {
        let scripted = self.client.map_or(0, |script| script.writes.len());
        usize::from(self.writes) + usize::from(self.transactions) + scripted
    }

    /// The name of the built-in scope that this one is, or extends.
    pub fn root_name(&self) -> &'static str {
        self.name.split(' ').next().unwrap_or_default()
    }

    /// The numbers of the plain writes that may follow those of the client actor. Only a sandbox has any, so
    /// that its user can still write after a path on which the actor has written.
    pub(crate) fn late_writes(&self) -> std::ops::Range<usize> {
        let first = self.all_writes();
        if self.has_writing_client() && self.sandbox {
            first..self.writes_max().into()
        } else {
            first..first
        }
    }

    /// The most writes that the scope may allow. Only a sandbox with plain writes can exceed 8: increments
    /// and idempotent writes are tracked with one bit each, and the linearizability tester tries every order.
    pub(crate) fn writes_max(&self) -> u8 {
        let are_plain = !self.increments && self.start != Start::Registered && self.reads == 0;
        if self.sandbox && are_plain { 200 } else { 8 }
    }

    /// The bounds as text: every field that differs from [`Scope::BASE`].
    pub fn bounds(&self) -> String {
        let base = Scope::BASE.fields();
        let changed = self.fields().into_iter();
        let changed = changed.filter(|(name, value)| base.get(name) != Some(value));
        let bounds: Vec<String> = changed.map(|(name, value)| format!("{name}: {value}")).collect();
        bounds.join("; ").replace('"', "").replace(',', ", ")
    }

    /// This scope without the symmetry reduction: for replaying on real nodes, and for checking the
    /// reduction.
    pub fn without_symmetry(self) -> Scope {
        Scope {
            symmetry: false,
            ..self
        }
    }

    /// This scope with every message kept in flight, for checking the reduction that drops dead messages.
    pub fn with_dead_messages(self) -> Scope {
        Scope {
            drop_dead_messages: false,
            ..self
        }
    }

    /// This scope with the deliveries that change nothing, for checking the reduction that skips them.
    pub fn with_no_op_deliveries(self) -> Scope {
        Scope {
            skip_no_op_deliveries: false,
            ..self
        }
    }
}

//! The three guarantees. `check`, `liveness`, `explore`, `replay` and the main job all take their scopes and
//! properties from this table, so the graphs that are replayed are graphs that are checked.

use crate::world::scope::Scope;
use std::path::Path;

/// One of the things that the project promises.
#[derive(Debug)]
pub struct Guarantee {
    /// The guarantee's name on the command line.
    pub name: &'static str,
    /// The guarantee in words.
    pub says: &'static str,
    /// The guarantee's own scopes, which are searched first, in this order. The first has the settings of a
    /// server. Each is here for bugs or a scenario that the others cannot show.
    pub scopes: &'static [&'static str],
    /// The scopes that check the guarantee in the rest of the core. They are searched only with their own
    /// bounds.
    pub shared: &'static [&'static str],
    /// The safety properties that state the guarantee. A search evaluates all other properties, too.
    pub properties: &'static [&'static str],
    /// The liveness property: what must happen in every fair run.
    pub liveness: &'static str,
}

/// The small scopes that every guarantee has. Together they reach every branch of the core with a write at
/// stake. Any branch can break any guarantee: a wrong retry acknowledges too early, and a wrong expiry
/// deletes a write. `model/cli/tests/sweeps/shared_scopes.rs` states that rule, and fails if a branch or a
/// witness is left out.
const SHARED: &[&str] = &[
    // Elections, replication and reads
    "tiny",
    "reordered",
    "duplicates",
    "slow-disks",
    "quorum-disks",
    "snapshot-contents",
    "server-compaction",
    "small-refusals",
    "merge",
    // Retries and transactions
    "retried-refusals",
    "retried-rebuild",
    "increments",
    "increments-crash",
    "small-transactions",
    "small-conflict",
    "small-eviction",
    // Expiry
    "expiry-backlog",
    "expiry-crash",
    "expiry-transfer",
    // Leadership transfers
    "small-transfers",
    "sick-leader",
    "recall-transfer",
    // Lost disks, and disks that go back
    "rebuild-snapshot",
    "damaged-snapshot",
    "small-rebuild-reads",
    "restored-write",
    "restored-unanswered",
    "recall-unanswered",
    "init-early",
    // Moves
    "move",
    "move-joint",
    "move-crash",
    "move-restored",
    "move-leader-undone",
    "move-undone-write",
    "move-back-write",
    "small-move-production",
    "small-move-snapshot",
];

/// Every guarantee.
pub static GUARANTEES: [Guarantee; 3] = [
    Guarantee {
        name: "replication",
        says: "All replicas apply the same log. A write is acknowledged only once it is on as many disks as \
               its level asks for. Once the faults stop, a committed write reaches every running replica.",
        scopes: &[
            "server",
            "replication-unordered",
            "server-restart",
            "server-window",
            "large-entries",
            "full-queue",
            "empty-disks",
            "third-leader",
            "reordered",
            "two-restarts",
            "server-compaction",
            "figure-8",
            "window",
            "slow-disks",
            "overtaken-append",
            "duplicates",
            "late-heartbeat",
            "snapshot-conflict",
            "snapshot-crash",
            "snapshot-contents",
            "compacted-epochs",
        ],
        shared: SHARED,
        properties: &[
            "log matching",
            "state machine safety",
            "leader acknowledgements durable",
            "quorum acknowledgements durable",
        ],
        liveness: "a committed write reaches every replica",
    },
    Guarantee {
        name: "failover",
        says: "An epoch has at most one leader, and a later leader has every committed write. Once the \
               faults stop, a leader serves again, even if any one replica stays down.",
        scopes: &[
            "server",
            "dead-leader",
            "third-leader",
            "empty-disks",
            "reordered",
            "two-restarts",
            "detection",
            "check-quorum",
            "rolled-back",
            "candidates",
            "lone-candidate",
            "three-crashes",
            "figure-8",
            "quorum-disks",
            "quarantine",
            "server-failover",
        ],
        shared: SHARED,
        properties: &[
            "election safety",
            "leader completeness",
            "quorum acknowledgements durable",
        ],
        liveness: "after a leader dies, another serves",
    },
    Guarantee {
        name: "read-your-writes",
        says: "A client reads its own write, whichever replica answers. If it had asked for one copy only, \
               and a failover has dropped the write, it gets the error LOST and never an older value. Once \
               the faults stop, every running replica answers.",
        scopes: &[
            "session-server",
            "stale-follower",
            "fallback",
            "server-reader",
            "server-reads",
            "server-compaction",
            "third-leader",
            "empty-disks",
            "two-restarts",
            "overwrite",
            "client-writes",
            "rerouting",
            "client-newest",
            "handover",
            "reads",
            "read-rounds",
            "snapshot-overwrite",
        ],
        shared: SHARED,
        properties: &[
            "client reads its writes",
            "read your writes",
            "monotonic reads",
            "no silent loss",
        ],
        liveness: "a session's read is answered",
    },
];

impl Guarantee {
    /// The witness of a failover.
    pub const FAILOVER: &str = "a later epoch's leader serves";

    /// Looks up a guarantee by name, ignoring case.
    ///
    /// # Errors
    /// If the name is unknown. The message lists the guarantees.
    pub fn named(name: &str) -> Result<&'static Guarantee, String> {
        let found = GUARANTEES
            .iter()
            .find(|it| it.name.eq_ignore_ascii_case(name.trim()));
        found.ok_or_else(|| {
            let names = GUARANTEES.each_ref().map(|it| it.name).join(", ");
            format!("there is no guarantee {name:?}; choose one of: {names}")
        })
    }

    /// Looks up a guarantee whose name the user gave in place of a scope. A file of the same name takes precedence.
    pub fn in_place_of_scope(name: &str) -> Option<&'static Guarantee> {
        Guarantee::named(name).ok().filter(|_| !Path::new(name).is_file())
    }

    /// Whether `scope` is one of the guarantee's, even if the user has changed its bounds.
    pub fn has(&self, scope: &Scope) -> bool {
        self.scope_names().any(|name| name == scope.root_name())
    }

    /// The names of the guarantee's own scopes, and then those of the shared ones.
    pub fn scope_names(&self) -> impl Iterator<Item = &'static str> {
        let shared = self.shared.iter().filter(|name| !self.scopes.contains(name));
        self.scopes.iter().chain(shared).copied()
    }

    /// The guarantee's own scopes, and then the shared ones.
    pub fn all_scopes(&self) -> Vec<Scope> {
        self.scope_names().map(built_in_scope).collect()
    }

    /// The guarantee's scopes without the shared ones.
    pub fn own_scopes(&self) -> Vec<Scope> {
        self.scopes.iter().copied().map(built_in_scope).collect()
    }
}

fn built_in_scope(name: &str) -> Scope {
    super::find(name).expect("a guarantee names built-in scopes")
}

//! The three guarantees. `check`, `liveness`, `explore`, `replay` and the main job all take their scopes and
//! properties from this table, so the graphs that are checked are the graphs that are replayed.

use crate::world::scope::Scope;
use std::path::Path;

/// One of the things that the project promises.
#[derive(Debug)]
pub struct Guarantee {
    /// Its name on the command line.
    pub name: &'static str,
    /// The guarantee in words.
    pub says: &'static str,
    /// The scopes in which safety is checked, in this order. The first has the settings of a server. Each
    /// is small, and is here for bugs or a scenario that the others cannot show.
    pub scopes: &'static [&'static str],
    /// The safety properties that state the guarantee. A search evaluates all other properties, too.
    pub properties: &'static [&'static str],
    /// The liveness property: what must happen in every fair run.
    pub liveness: &'static str,
}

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
            "duplicates",
            "late-heartbeat",
            "snapshot-conflict",
            "snapshot-crash",
            "snapshot-contents",
            "compacted-epochs",
        ],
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
        ],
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

    /// Looks up a guarantee whose name the user gave in place of a scope. A scope or a file of the same name
    /// takes precedence, so `failover` returns `None`.
    pub fn in_place_of_scope(name: &str) -> Option<&'static Guarantee> {
        let is_taken = super::among(&super::ALL, name.trim()).is_some() || Path::new(name).is_file();
        Guarantee::named(name).ok().filter(|_| !is_taken)
    }

    /// A sentence for a user who has named a scope, and may have meant the guarantee of the same name.
    pub fn namesake_hint(names: &[String], command: &str) -> Option<String> {
        let mut scopes = names
            .iter()
            .filter(|name| Guarantee::in_place_of_scope(name).is_none());
        let name = scopes.find_map(|name| Guarantee::named(name).ok())?.name;
        Some(format!(
            "`{name}` alone is one scope. For the guarantee, run `{command} --guarantee {name}`."
        ))
    }

    /// Whether `scope` is one of the guarantee's, even if the user has changed its bounds.
    pub fn has(&self, scope: &Scope) -> bool {
        self.scopes.contains(&scope.root_name())
    }

    /// The guarantee's scopes.
    pub fn all_scopes(&self) -> Vec<Scope> {
        let find = |name: &&str| super::find(name).expect("a guarantee names built-in scopes");
        self.scopes.iter().map(find).collect()
    }
}

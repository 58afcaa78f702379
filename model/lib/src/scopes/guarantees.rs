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
    /// The scopes in which safety is checked. Each has a failover and a client. The first has the settings of
    /// a server, and the second a network that reorders messages.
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
        says: "All replicas apply the same log. A write that asks for three copies is acknowledged only once \
               three disks have it. Once the faults stop, a committed write reaches every running replica.",
        scopes: &["replication-server", "replication-unordered"],
        properties: &[
            "log matching",
            "state machine safety",
            "quorum acknowledgements durable",
        ],
        liveness: "a committed write reaches every replica",
    },
    Guarantee {
        name: "failover",
        says: "An epoch has at most one leader, and a later leader has every committed write. Once the \
               faults stop, a leader serves again, even if any one replica stays down.",
        scopes: &["production", "failover-unordered"],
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
            "session-unordered",
            "client-writes",
            "client-newest",
            "two-clients",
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

    /// The guarantee that `scope` belongs to, even if the user has changed the scope's bounds.
    pub fn of(scope: &Scope) -> Option<&'static Guarantee> {
        let root = super::root(scope).name;
        GUARANTEES.iter().find(|it| it.scopes.contains(&root))
    }

    /// Requires a search of `scope` to reach a failover, if `shows` requires nothing else. Changing a scope's
    /// bounds clears `shows`, and a search without a failover says little about any guarantee.
    pub fn with_failover(scope: Scope) -> Scope {
        if !scope.shows.is_empty() {
            return scope;
        }
        Scope {
            shows: &["a later epoch's leader serves"],
            ..scope
        }
    }

    /// The names of its scopes, as [`all_chosen`](super::all_chosen) takes them.
    pub fn scope_names(&self) -> Vec<String> {
        self.scopes.iter().map(ToString::to_string).collect()
    }
}

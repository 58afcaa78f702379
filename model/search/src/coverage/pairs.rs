//! Pairs of features. Two features can each be correct alone and wrong together, such as a TTL and a retry,
//! or a snapshot and a crash. So each pair must occur together in some scope that is searched exhaustively,
//! unless `EXCUSED_PAIRS` gives a reason.
//!
//! The features of a scope follow from its bounds. `features` names every bound, so a new one does not
//! compile until it is decided here which feature it is.

use katakv_core::{AckLevel, Limits};
use katakv_model_actors::{Loss, NetworkKind, Scope, ScopeSet, Start, StoreAfterCrash, scopes};

/// The pairs that need no scope, with reasons. Each row pairs its first feature with every feature in its
/// list.
const EXCUSED_PAIRS: &[(&str, &[&str], &str)] = &[
    (
        "delete",
        &[
            "increment",
            "TTL",
            "conditional write",
            "idempotent write",
            "another client",
            "linearizable read",
            "level all",
            "lost disk",
            "damaged record",
            "disk that goes back",
            "repeated messages",
            "leadership transfer",
            "leader that steps down",
            "rollback check",
        ],
        "a delete is a put without a value: only the store and the quarantine tell them apart",
    ),
    (
        "another client",
        &[
            "increment",
            "TTL",
            "conditional write",
            "batch",
            "linearizable read",
            "level all",
            "crash",
            "store behind its log",
            "lost disk",
            "damaged record",
            "disk that goes back",
            "repeated messages",
            "compaction",
            "leadership transfer",
            "leader that steps down",
            "quarantine",
            "rollback check",
        ],
        "it can only push the first client out of the client table, and that is replicated like all data",
    ),
    (
        "batch",
        &[
            "increment",
            "TTL",
            "idempotent write",
            "linearizable read",
            "lost disk",
            "damaged record",
            "disk that goes back",
            "compaction",
            "leadership transfer",
        ],
        "a batch is several entries in one record and one append, as a follower gets them after an absence",
    ),
    (
        "linearizable read",
        &["increment", "TTL", "conditional write", "idempotent write"],
        "`mix` draws scopes with reads and each kind of write",
    ),
    (
        "linearizable read",
        &["damaged record", "disk that goes back", "repeated messages"],
        "a read leaves nothing on a disk, and a repeated confirmation names its round",
    ),
    (
        "damaged record",
        &[
            "increment",
            "TTL",
            "conditional write",
            "idempotent write",
            "level leader",
            "level all",
            "crash",
            "store behind its log",
            "lost disk",
            "disk that goes back",
            "repeated messages",
            "leadership transfer",
            "leader that steps down",
            "quarantine",
            "rollback check",
        ],
        "a replica that finds one is rebuilt, as after a lost disk",
    ),
    (
        "disk that goes back",
        &["store behind its log"],
        "such a disk takes its store with it, and the replica applies its log again",
    ),
    (
        "disk that goes back",
        &["compaction", "leadership transfer", "leader that steps down"],
        "these lead to elections and to snapshots, which a replica meets as a learner after a lost disk, too",
    ),
    (
        "repeated messages",
        &[
            "store behind its log",
            "lost disk",
            "disk that goes back",
            "compaction",
            "leadership transfer",
            "leader that steps down",
            "quarantine",
            "rollback check",
        ],
        "the core's random walks repeat messages among all of these; a search would take hours",
    ),
    (
        "move",
        &["delete", "conditional write", "another client", "batch"],
        "a move carries entries and snapshots, whatever is in them; the simulation has all of these among moves",
    ),
    (
        "move",
        &["damaged record", "repeated messages", "leadership transfer"],
        "four nodes with these are too many states; a leader that leaves transfers its leadership in `move-leader`, \
         and the simulation has damage and transfers among moves",
    ),
];

/// Every feature, and whether `scope` has it.
fn features(scope: &Scope) -> Vec<(&'static str, bool)> {
    let Scope {
        // These fields configure the search, and not the cluster.
        name: _,
        description: _,
        set: _,
        shows: _,
        stop: _,
        recoverability: _,
        no_ops: _,
        sandbox: _,
        symmetry: _,
        drop_dead_messages: _,
        skip_no_op_deliveries: _,
        // The client actor and its router see only replies, and every scope evaluates the same promises at
        // every replica.
        client: _,
        handovers: _,
        takes_turns: _,
        router: _,
        // Clocks matter to TTLs alone.
        ticks: _,
        expiries: _,
        // Almost every scope has these.
        disks: _,
        epochs: _,
        heartbeats: _,
        // A late answer is part of the rollback check, and so is a start without bootstrap members.
        unanswered: _,
        older_cluster: _,
        pre_votes: _,
        writes: _,
        network,
        limits,
        start,
        deletes,
        increments,
        counts,
        ttl,
        transactions,
        batches,
        levels,
        reads,
        crashes,
        stores,
        transfers,
        sick,
        compactions,
        losses,
        // Simultaneous losses are outside the fault model.
        losses_at_once: _,
        retries: _,
        registrations,
        moves,
        leaving: _,
        nodes: _,
        moved: _,
        undos: _,
        stage: _,
        unsteady: _,
    } = scope;
    let Limits {
        // These bound queues, windows and messages. A small bound only lets more happen in a small scope.
        window: _,
        append_entries_max: _,
        append_bytes_max: _,
        uncommitted_max: _,
        reads_waiting_max: _,
        leader_acks_max: _,
        transfer_heartbeats: _,
        clients_max: _,
        expired_max: _,
        // Without pre-votes, a replica can still campaign whenever it could with them.
        pre_vote: _,
        // A pushed commit index is a heartbeat at another time.
        push_commit: _,
        quorum_heartbeats,
        quarantine,
        recall_attempts,
    } = limits;
    let loses = |is_it: fn(&Loss) -> bool| losses.0 > 0 && losses.1.iter().any(is_it);
    vec![
        ("delete", *deletes),
        ("increment", *increments || *counts),
        ("TTL", ttl.is_some()),
        ("conditional write", *transactions > 0),
        ("idempotent write", *start == Start::Registered),
        ("another client", *registrations > 0),
        ("batch", batches.iter().any(|count| *count > 1)),
        ("linearizable read", *reads > 0),
        ("level leader", levels.contains(&AckLevel::Leader)),
        ("level all", levels.contains(&AckLevel::All)),
        ("crash", *crashes > 0),
        (
            "store behind its log",
            *crashes > 0 && stores.contains(&StoreAfterCrash::Lost),
        ),
        ("lost disk", loses(|loss| matches!(loss, Loss::Disk))),
        ("damaged record", loses(|loss| matches!(loss, Loss::Record))),
        (
            "disk that goes back",
            loses(|loss| matches!(loss, Loss::Latest(_)) && *loss != Loss::ALL_RECORDS),
        ),
        ("repeated messages", *network == NetworkKind::Duplicating),
        ("compaction", *compactions > 0),
        ("leadership transfer", *transfers > 0 && !sick),
        ("leader that steps down", *quorum_heartbeats > 0 || *sick),
        ("quarantine", *quarantine),
        ("rollback check", *recall_attempts > 0),
        ("move", *moves > 0),
    ]
}

/// Two features.
pub type Pair = (&'static str, &'static str);

/// Returns two lists. The first has the pairs that share no scope and are not excused. The second has the
/// excused pairs that are out of date, because they do share a scope, or one of the features does not exist.
pub fn missing_and_out_of_date() -> (Vec<Pair>, Vec<Pair>) {
    let scopes = scopes::of(ScopeSet::Full);
    let of_scopes: Vec<_> = scopes.iter().map(features).collect();
    let names = features(&Scope::BASE).into_iter().map(|(name, _)| name);
    let names: Vec<_> = names.collect();
    let meet = |(one, other): Pair| {
        let has = |features: &[(&str, bool)], name| features.contains(&(name, true));
        of_scopes
            .iter()
            .any(|features| has(features, one) && has(features, other))
    };
    let excused = EXCUSED_PAIRS
        .iter()
        .flat_map(|(one, others, _)| others.iter().map(|other| (*one, *other)));
    let excused: Vec<Pair> = excused.collect();
    let is_excused = |(one, other): Pair| excused.contains(&(one, other)) || excused.contains(&(other, one));
    let pairs =
        (0..names.len()).flat_map(|place| names[place + 1..].iter().map(move |other| (place, *other)));
    let pairs = pairs.map(|(place, other)| (names[place], other));
    let missing = pairs.filter(|pair| !meet(*pair) && !is_excused(*pair)).collect();
    let exists = |(one, other): &Pair| names.contains(one) && names.contains(other);
    let out_of_date = excused
        .iter()
        .copied()
        .filter(|pair| !exists(pair) || meet(*pair));
    (missing, out_of_date.collect())
}

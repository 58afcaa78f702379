//! Which guarantee must catch which mutant. A test checks each row, and fails for a mutant that has none.

use crate::Mutant;

/// Mutants that a guarantee must catch.
pub struct Assignment {
    /// The guarantee's name.
    pub guarantee: &'static str,
    /// A scope of the guarantee in which `check` fails. `None` if `liveness` fails instead.
    pub scope: Option<&'static str>,
    /// The names of the mutants, separated by spaces.
    mutants: &'static str,
}

/// Mutants of a feature that no guarantee's own scopes have. The shared scopes catch many of them, and `katakv-model
/// mutants` catches all.
struct Exemption {
    reason: &'static str,
    mutants: &'static str,
}

const fn checked(guarantee: &'static str, scope: &'static str, mutants: &'static str) -> Assignment {
    Assignment {
        guarantee,
        scope: Some(scope),
        mutants,
    }
}

const fn by_liveness(guarantee: &'static str, mutants: &'static str) -> Assignment {
    Assignment {
        guarantee,
        scope: None,
        mutants,
    }
}

const ASSIGNMENTS: &[Assignment] = &[
    checked(
        "replication",
        "server",
        "append-acknowledged-before-sync own-copy-unsynced commit-on-one-copy held-forever \
         window-blocks-probe",
    ),
    checked(
        "replication",
        "figure-8",
        "append-without-prev-check count-older-epochs",
    ),
    checked("replication", "window", "stale-append-truncates"),
    checked(
        "replication",
        "late-heartbeat",
        "acknowledges-its-last-index commit-beyond-match",
    ),
    checked(
        "replication",
        "server-restart",
        "acknowledge-before-sync truncation-keeps-durable",
    ),
    checked("replication", "full-queue", "leader-acks-unbounded"),
    checked(
        "replication",
        "snapshot-conflict",
        "snapshot-epoch-unchecked snapshot-always-installed quarantine-skipped-by-snapshot",
    ),
    checked(
        "replication",
        "snapshot-crash",
        "snapshot-before-sync compacts-unapplied",
    ),
    checked(
        "replication",
        "snapshot-contents",
        "snapshot-never-sent snapshot-without-client-table snapshot-without-deadlines",
    ),
    checked("replication", "compacted-epochs", "epoch-history-forgotten"),
    by_liveness("replication", "heartbeat-hides-a-gap"),
    checked(
        "failover",
        "third-leader",
        "vote-without-freshness stale-epoch-heard",
    ),
    checked(
        "failover",
        "candidates",
        "two-votes-an-epoch vote-not-persisted vote-sent-before-sync forget-vote-on-restart \
         early-vote-request epoch-not-persisted",
    ),
    checked("failover", "figure-8", "count-older-epochs"),
    checked(
        "failover",
        "dead-leader",
        "pre-vote-against-a-leader pre-vote-for-stale-log pre-vote-needs-newer-log",
    ),
    checked("failover", "lone-candidate", "pre-vote-keeps-epoch"),
    checked(
        "failover",
        "check-quorum",
        "never-steps-down idle-heartbeats-not-counted",
    ),
    checked("failover", "quorum-disks", "busy-disks-not-heard"),
    checked(
        "failover",
        "quarantine",
        "quarantine-without-deletes quarantine-forgotten-at-restart",
    ),
    by_liveness("failover", "waits-for-every-peer fresher-must-be-longer"),
    checked(
        "read-your-writes",
        "session-server",
        "no-token-check no-owner-check fallback-drops-token",
    ),
    checked(
        "read-your-writes",
        "client-writes",
        "write-hides-a-loss lost-resets-session deposed-write-untracked",
    ),
    checked(
        "read-your-writes",
        "server-reader",
        "reads-keep-old-token stale-read-of-the-log lag-ignores-uncommitted",
    ),
    checked(
        "read-your-writes",
        "rerouting",
        "last-publication-wins router-never-corrected",
    ),
    checked("read-your-writes", "client-newest", "later-leader-is-trusted"),
    checked(
        "read-your-writes",
        "third-leader",
        "fate-committed-from-log fate-truncated-from-log fate-only-higher-truncates",
    ),
    checked(
        "read-your-writes",
        "server-compaction",
        "level-status-by-index level-status-lost-from-log level-status-downgraded",
    ),
    checked(
        "read-your-writes",
        "reads",
        "reads-before-barrier reads-without-round reads-unapplied",
    ),
    checked("read-your-writes", "read-rounds", "reads-join-a-round"),
    by_liveness("read-your-writes", "token-must-be-passed"),
];

const EXEMPTIONS: &[Exemption] = &[
    Exemption {
        reason: "the bug is in leadership transfers, and a failover has none",
        mutants: "pre-vote-on-transfer sick-leader-waits-for-its-disk sick-leader-refuses-its-writes \
                  stale-timeout-now-obeyed transfer-before-caught-up transfer-never-aborted \
                  writes-during-transfer",
    },
    Exemption {
        reason: "only a lost or damaged disk shows the bug, and a crash keeps the disk",
        mutants: "damage-is-a-torn-tail empty-disk-is-a-voter learner-acknowledges \
                  learner-answers-stale-reads learner-campaigns learner-confirms learner-is-counted \
                  learner-votes promoted-when-appended snapshot-taken-for-compacted lost-snapshot-is-empty",
    },
    Exemption {
        reason: "the bug is in the detection of disk rollbacks and replaced disks",
        mutants: "init-is-believed empty-disk-votes-again learner-is-a-witness founders-begin-again \
                  later-epoch-excuses life-id-from-logs old-vote-counts rules-of-0-2-0 rules-of-0-3-0 \
                  one-answer-is-enough rebuild-id-used-again overtaken-message-counts stale-answer-counts \
                  founder-is-doubted restarts-without-asking sent-taken-for-synced votes-not-remembered \
                  heartbeat-delays-the-question",
    },
    Exemption {
        reason: "only a membership change shows the bug",
        mutants: "dismissed-early dismissed-is-heard late-dismissal-obeyed old-group-elects \
                  new-group-elects new-group-commits group-in-force-when-committed regroups-before-barrier \
                  newcomer-fed-early two-stages-at-once no-joint-stage newcomer-not-awaited move-abandoned \
                  snapshot-without-members compaction-forgets-members newcomer-asked-once",
    },
    Exemption {
        reason: "the bug is in transactions, increments, retries or admission control",
        mutants: "answered-before-applied conflicts-not-remembered increment-forgets-value \
                  partial-transaction queue-bound-off-by-one results-forgotten-early \
                  retries-before-barrier retry-reports-own-epoch unapplied-retries-missed \
                  unknown-client-served version-is-index absent-now-is-enough",
    },
    Exemption {
        reason: "only the expiry of a key shows the bug",
        mutants: "clock-rounded-up expires-early expiries-pile-up time-before-barrier ttl-from-log-time \
                  ttl-from-own-clock backlog-is-served overdue-without-leader",
    },
    Exemption {
        reason: "only a merge of two sessions after two failovers shows the bug",
        mutants: "merge-refused merge-drops-doubt",
    },
];

fn lists(names: &str, mutant: &Mutant) -> bool {
    names.split(' ').any(|name| name == mutant.name)
}

/// The guarantees that must catch `mutant`.
pub fn assignments(mutant: &Mutant) -> impl Iterator<Item = &'static Assignment> {
    ASSIGNMENTS.iter().filter(|row| lists(row.mutants, mutant))
}

/// Why no guarantee has to catch `mutant`.
pub fn exemption(mutant: &Mutant) -> Option<&'static str> {
    Some(EXEMPTIONS.iter().find(|row| lists(row.mutants, mutant))?.reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mutant_has_either_a_guarantee_or_a_reason() {
        for mutant in crate::ALL {
            assert_ne!(
                assignments(mutant).next().is_some(),
                exemption(mutant).is_some(),
                "list {} in either ASSIGNMENTS or EXEMPTIONS",
                mutant.name
            );
        }
        let rows = ASSIGNMENTS
            .iter()
            .map(|row| row.mutants)
            .chain(EXEMPTIONS.iter().map(|row| row.mutants));
        for name in rows.flat_map(|names| names.split(' ')) {
            assert!(crate::find(name).is_some(), "there is no mutant {name}");
        }
    }
}

//! The *subject* of each property: the situation that the property is about. If the subject never occurs in a
//! search, the property holds vacuously, and is reported as *not exercised*.

use super::queries::{has_applied, last_committed_members, leader_acks, nodes, quorum_acks};
use super::witnesses::{self, Seen};
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::world::nodes::JOINING;
use crate::world::scope::Scope;
use katakv_core::{Index, Log, Message, Store};
use katakv_model_proof::refinement;
use std::sync::LazyLock;

struct Subject {
    /// The properties that are about this subject.
    of: &'static [&'static str],
    /// Whether the subject can occur in a scope. A search looks for it only if it can.
    is_possible: fn(&Scope) -> bool,
    seen: Seen,
}

static ALL: LazyLock<Vec<Subject>> = LazyLock::new(|| {
    let subject = |of, is_possible, seen| Subject {
        of,
        is_possible,
        seen,
    };
    let witness = |name| {
        let witness = witnesses::all().find(|witness| witness.name == name);
        witness.expect("it is a witness").seen
    };
    let always: fn(&Scope) -> bool = |_| true;
    let writes: fn(&Scope) -> bool =
        |scope| scope.writes > 0 || scope.transactions > 0 || scope.client.is_some();
    let failovers: fn(&Scope) -> bool = |scope| scope.epochs > 1;
    let clients: fn(&Scope) -> bool = |scope| scope.client.is_some();
    let pre_votes: fn(&Scope) -> bool = |scope| scope.limits.pre_vote;
    let losses: fn(&Scope) -> bool = |scope| scope.losses.0 > 0;
    let transfers: fn(&Scope) -> bool = |scope| scope.transfers > 0;
    let moves: fn(&Scope) -> bool = |scope| scope.moves > 0;
    let ttls: fn(&Scope) -> bool = |scope| scope.ttl.is_some();
    vec![
        subject(
            &[
                "election safety",
                "leader completeness",
                "the durable index is synced",
            ][..],
            always,
            witness("a leader serves"),
        ),
        subject(
            &["log matching"],
            always,
            Seen::InState(|_, state| {
                nodes(state)
                    .filter(|node| node.log().last().index > Index::ZERO)
                    .count()
                    > 1
            }),
        ),
        subject(
            &["state machine safety"],
            always,
            Seen::InState(|_, state| {
                nodes(state)
                    .filter(|node| node.applied().index > Index::ZERO)
                    .count()
                    > 1
            }),
        ),
        subject(
            &["no valid message is refused"],
            always,
            Seen::InStep(|step| step.delivered().is_some()),
        ),
        subject(
            &["stale reads report their lag"],
            always,
            witness("a stale read lags"),
        ),
        subject(
            &[
                "read your writes",
                "applied as specified",
                "level status is correct",
                "reported fates are correct",
            ],
            writes,
            Seen::InState(|cluster, state| {
                let mut acks = state.history.acks.iter();
                acks.any(|ack| nodes(state).any(|node| has_applied(cluster, state, node, ack)))
            }),
        ),
        subject(
            &["quorum acknowledgements durable"],
            writes,
            Seen::InState(|_, state| quorum_acks(state).next().is_some()),
        ),
        subject(
            &["a deposed leader acknowledges no lost write"],
            failovers,
            witness("a deposed leader acknowledges what its successor has"),
        ),
        subject(
            &[
                "leader acknowledgements durable",
                "leader acknowledgements bounded",
            ],
            writes,
            Seen::InState(|_, state| leader_acks(state).next().is_some()),
        ),
        subject(&["no silent loss"], failovers, witness("a session gets LOST")),
        subject(
            &["lost writes are in quarantine"],
            |scope| scope.limits.quarantine,
            witness("a lost write's operation is reported"),
        ),
        subject(
            &["client reads its writes"],
            clients,
            witness("the client reads after its write"),
        ),
        subject(
            &["monotonic reads"],
            clients,
            Seen::InState(|_, state| state.client().is_some_and(|client| client.answered > 1)),
        ),
        subject(
            &["publication is monotonic"],
            |scope| scope.router.is_some(),
            witness("a stale election result is ignored"),
        ),
        subject(
            &["linearizable"],
            |scope| scope.reads > 0,
            Seen::InState(|_, state| {
                state
                    .history
                    .client_history
                    .as_ref()
                    .is_some_and(|it| it.answered > 0)
            }),
        ),
        subject(
            &["a connected leader stays"],
            pre_votes,
            witness("a pre-vote starts while the others have a leader"),
        ),
        subject(
            &["a pre-vote predicts the vote"],
            pre_votes,
            Seen::InStep(|step| step.sends(|message| matches!(message, Message::PreVoted { .. }))),
        ),
        subject(
            &["compaction keeps the epoch history"],
            |scope| scope.compactions > 0,
            witness("a session whose token is compacted is answered"),
        ),
        subject(
            &["transaction outcomes are final"],
            writes,
            Seen::InState(|_, state| !state.history.outcomes.is_empty()),
        ),
        subject(
            &["exactly once", "no false duplicate"],
            |scope| scope.retries > 0,
            Seen::InState(|_, state| state.history.idempotent_writes.retries > 0),
        ),
        subject(
            &["refusals change nothing"],
            |scope| scope.no_ops,
            Seen::InStep(|step| matches!(step.action, Action::NoOp { .. })),
        ),
        subject(
            &["a learner never campaigns", "a learner is never counted"],
            losses,
            Seen::InState(|_, state| state.history.rebuilding != 0),
        ),
        subject(
            &["a learner never votes"],
            losses,
            witness("a learner is asked for its vote"),
        ),
        subject(
            &["a learner is promoted"],
            losses,
            witness("a learner passes its promotion entry"),
        ),
        subject(
            &["forgotten promises never count"],
            losses,
            witness("a replica finds out that its disk has gone back"),
        ),
        subject(
            &["a whole disk needs no rebuild"],
            |scope| scope.limits.recall_attempts > 0,
            witness("a restarted replica has kept its promises"),
        ),
        subject(
            &["a transfer target is caught up"],
            transfers,
            Seen::InStep(|step| step.sends(|message| matches!(message, Message::TimeoutNow { .. }))),
        ),
        subject(
            &["no write during a transfer"],
            transfers,
            witness("a write is refused during a transfer"),
        ),
        subject(
            &["only the leader transfers leadership"],
            transfers,
            witness("a stale TimeoutNow is in flight"),
        ),
        subject(
            &["a sick leader steps down"],
            transfers,
            Seen::InStep(|step| matches!(step.action, Action::StepDown { .. })),
        ),
        subject(
            &["log time is monotonic"],
            ttls,
            Seen::InState(|_, state| nodes(state).any(|node| node.store().clock_ms() > 0)),
        ),
        subject(
            &["no key expires early", "one expiry at a time"],
            ttls,
            witness("a key expires"),
        ),
        subject(
            &["no overdue key is served"],
            ttls,
            witness("an expiry leaves a backlog"),
        ),
        subject(
            &["no absence hides a value"],
            |scope| scope.transactions > 0,
            witness("a transaction is applied"),
        ),
        subject(
            &["tokens always merge"],
            |scope| scope.handovers > 0,
            witness("tokens of three epochs are merged"),
        ),
        subject(
            &["two groups never decide apart"],
            moves,
            Seen::InState(|_, state| nodes(state).any(|node| node.group().is_some())),
        ),
        subject(
            &["moving loses nothing"],
            moves,
            Seen::InState(|_, state| {
                quorum_acks(state).next().is_some() && last_committed_members(state).contains(JOINING)
            }),
        ),
        subject(
            &["a dismissed replica neither wins nor disturbs"],
            moves,
            Seen::InStep(|step| step.sends(|message| matches!(message, Message::Dismissed { .. }))),
        ),
        subject(
            &["no id of a life is used twice"],
            |scope| scope.losses.0 > 0 || scope.moves > 0,
            witness("a replica begins a second life"),
        ),
        subject(
            &["a partition is founded once"],
            |scope| scope.losses.0 > 0 && scope.moves > 0,
            witness("a new founder finds that its partition has moved"),
        ),
        subject(
            &[refinement::NAME],
            always,
            Seen::InState(|cluster, _| cluster.checks_refinement),
        ),
    ]
});

/// The subjects that a search of `scope` looks for, as bits. They fit in a `u128`, because each subject has a
/// property of its own.
pub(crate) fn possible_subject_bits(scope: &Scope) -> u128 {
    let subjects = ALL.iter().rev();
    subjects.fold(0, |bits, subject| {
        bits << 1 | u128::from((subject.is_possible)(scope))
    })
}

/// Records each subject that `is_seen` recognises and that has not occurred before.
pub(super) fn observe(cluster: &Cluster, is_seen: impl Fn(Seen) -> bool) {
    let subjects = &cluster.observed.subjects;
    subjects.set_where(cluster.possible_subjects, |place| is_seen(ALL[place].seen));
}

/// The properties that are about these subjects.
pub fn properties(bits: u128) -> Vec<&'static str> {
    let occurred = ALL.iter().enumerate().filter(|(place, _)| bits >> place & 1 == 1);
    occurred.flat_map(|(_, subject)| subject.of).copied().collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_property_has_one_subject() {
        let mut with_subject = super::properties(u128::MAX);
        let mut all: Vec<_> = crate::properties::ALL
            .iter()
            .map(|property| property.name)
            .collect();
        with_subject.sort_unstable();
        all.sort_unstable();
        assert_eq!(with_subject, all);
    }
}

//! The scopes: bounded worlds that a search goes through, one a file, in three sets.

mod bounded;
mod catchup;
mod client;
mod client_evicted;
mod client_writes;
mod clocks;
mod compaction;
mod compaction_crash;
mod duplicating;
mod epochs;
mod expiry;
mod expiry_crash;
mod expiry_snapshot;
mod failover;
mod fate;
mod heartbeats;
mod increments;
mod increments_crash;
mod main;
mod overtaken;
mod pipeline;
mod pre_vote;
mod push;
mod quarantine;
mod quarantine_snapshot;
mod quorum;
mod quorum_disks;
mod read_crash;
mod read_maintenance;
mod read_rounds;
mod reader;
mod reads;
mod rebuild;
mod rebuild_crash;
mod rebuild_damage;
mod rebuild_maintenance;
mod rebuild_quorum;
mod rebuild_reads;
mod rebuild_snapshot;
mod rebuild_twice;
mod recall;
mod recall_snapshot;
mod recall_unanswered;
mod refusals;
mod restored;
mod restored_later;
mod restored_twice;
mod retried_conflict;
mod retried_crash;
mod retried_duplicating;
mod retried_rebuild;
mod retried_refusals;
mod retried_restored;
mod retried_snapshot;
mod retried_transfer;
mod retries;
mod router;
mod sick_leader;
mod snapshot;
mod storm;
mod streams;
mod succession;
mod takeover;
mod three_epochs;
mod tiny;
mod transactions;
mod transfer;
mod transfers_and_elections;
mod versions;
mod votes;

use crate::transitions::action::{Loss, StoreAfterCrash};
use crate::world::client::Script;
use crate::world::network::NetworkKind;
use crate::world::scope::{Disks, Scope, Start, Stop};
use crate::world::scope_set::ScopeSet;
use katakv_core::{AckLevel, Limits};

/// Every scope.
pub fn all() -> Vec<Scope> {
    vec![
        tiny::SCOPE,
        takeover::SCOPE,
        epochs::SCOPE,
        votes::SCOPE,
        succession::SCOPE,
        client::SCOPE,
        client_writes::SCOPE,
        reader::SCOPE,
        push::SCOPE,
        failover::SCOPE,
        pipeline::SCOPE,
        duplicating::SCOPE,
        overtaken::SCOPE,
        heartbeats::SCOPE,
        catchup::SCOPE,
        main::SCOPE,
        three_epochs::SCOPE,
        bounded::SCOPE,
        storm::SCOPE,
        streams::SCOPE,
        pre_vote::SCOPE,
        quorum::SCOPE,
        quorum_disks::SCOPE,
        compaction::SCOPE,
        compaction_crash::SCOPE,
        snapshot::SCOPE,
        transactions::SCOPE,
        versions::SCOPE,
        fate::SCOPE,
        reads::SCOPE,
        read_rounds::SCOPE,
        read_maintenance::SCOPE,
        read_crash::SCOPE,
        transfer::SCOPE,
        transfers_and_elections::SCOPE,
        sick_leader::SCOPE,
        quarantine::SCOPE,
        quarantine_snapshot::SCOPE,
        refusals::SCOPE,
        rebuild::SCOPE,
        rebuild_crash::SCOPE,
        rebuild_reads::SCOPE,
        rebuild_twice::SCOPE,
        rebuild_snapshot::SCOPE,
        rebuild_damage::SCOPE,
        rebuild_quorum::SCOPE,
        rebuild_maintenance::SCOPE,
        restored::SCOPE,
        restored_later::SCOPE,
        restored_twice::SCOPE,
        recall::SCOPE,
        recall_snapshot::SCOPE,
        recall_unanswered::SCOPE,
        retries::SCOPE,
        client_evicted::SCOPE,
        retried_conflict::SCOPE,
        retried_crash::SCOPE,
        retried_duplicating::SCOPE,
        retried_rebuild::SCOPE,
        retried_restored::SCOPE,
        retried_transfer::SCOPE,
        increments::SCOPE,
        increments_crash::SCOPE,
        retried_snapshot::SCOPE,
        retried_refusals::SCOPE,
        router::SCOPE,
        expiry::SCOPE,
        clocks::SCOPE,
        expiry_crash::SCOPE,
        expiry_snapshot::SCOPE,
    ]
}

/// The scopes that are checked when `set` is asked for.
pub fn of(set: ScopeSet) -> Vec<Scope> {
    let includes = |scope: &Scope| set.includes(scope.set);
    all().into_iter().filter(includes).collect()
}

/// The scopes with these names, in the order of [`all`]. A name is that of a scope or of a set. Returns the
/// first unknown name if there is one.
pub fn named(names: &[String]) -> Result<Vec<Scope>, &str> {
    let set = |name: &str| ScopeSet::ALL.into_iter().find(|set| set.name() == name);
    let is_unknown = |name: &&String| set(name).is_none() && find(name).is_none();
    if let Some(unknown) = names.iter().find(is_unknown) {
        return Err(unknown);
    }
    let means = |name: &String, scope: &Scope| {
        name == scope.name || set(name).is_some_and(|set| set.includes(scope.set))
    };
    let is_named = |scope: &Scope| names.iter().any(|name| means(name, scope));
    Ok(all().into_iter().filter(is_named).collect())
}

/// Every name that [`named`] knows.
pub fn names() -> Vec<&'static str> {
    let sets = ScopeSet::ALL.into_iter().map(ScopeSet::name);
    sets.chain(all().iter().map(|scope| scope.name)).collect()
}

/// The scope called `name`.
pub fn find(name: &str) -> Option<Scope> {
    all().into_iter().find(|scope| scope.name == name)
}

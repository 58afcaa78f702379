//! The important results of a step: who leads now, and what is committed, truncated, answered or refused.

use crate::decision;
use crate::earlier::is_restart;
use katakv_core::{
    Effect, Entry, EntryId, Index, Input, Log, Message, PeerClaim, Reply, RequestBody, RequestId, Role,
    SessionRead, Store,
};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::record_text;
use katakv_model_actors::{Action, Cluster, MemNode, Replica, State};
use katakv_model_process::text::{joined, listed};
use std::sync::Arc;

/// A phrase for each result, in words that follow the step's subject.
pub(crate) fn result_phrases(cluster: &Cluster, step: &Step<'_>) -> Vec<String> {
    match step.replica() {
        // After one failure, the model does not record whether a restart fails as well.
        Some((before, _)) if before.refused() && is_restart(step.action) => Vec::new(),
        Some((before, after)) if is_restart(step.action) => restart_phrases(step.action, before, after),
        // The text of the violation gives the reason.
        Some((before, after)) if after.refused() && !before.refused() => {
            let words = if after.has_panicked() {
                "fails an assertion"
            } else {
                "refuses the message as invalid"
            };
            vec![words.to_owned()]
        }
        Some((before, after)) => replica_phrases(cluster, step, before, after),
        None => client_phrases(step.action, step.before, &step.transition.state),
    }
}

/// Whether the replica of `step` refuses its own disk.
pub(crate) fn fails_to_restart(step: &Step<'_>) -> bool {
    is_restart(step.action)
        && step
            .replica()
            .is_some_and(|(before, after)| after.refused() && !before.refused())
}

fn replica_phrases(cluster: &Cluster, step: &Step<'_>, before: &Replica, after: &Replica) -> Vec<String> {
    let old = before.node();
    let new = after.node();
    let mut phrases = Vec::from_iter(peer_report_phrase(step));
    if !decision::loses_quorum(step) {
        phrases.extend(role_phrases(old, after));
    }
    phrases.extend(notable_message(step, after));
    phrases.extend(membership_phrase(old, new));
    if !new.is_empty_learner() {
        phrases.extend(log_phrases(&step.transition.state, old, new));
        phrases.extend(store_phrases(old, new));
    }
    phrases.extend(step.effects().filter_map(|effect| match effect {
        Effect::Reply { request, reply } => Some(reply_phrase(step, *request, reply)),
        _ => None,
    }));
    for ack in &step.transition.state.history.acks {
        let is_lost = |node: &MemNode| {
            matches!(
                cluster.rules.session_read(node.log(), node.applied(), ack.at),
                SessionRead::Lost(_)
            )
        };
        if is_lost(new) && !is_lost(old) {
            phrases.push(format!(
                "would now answer LOST to the session that wrote v{} ({})",
                ack.write, ack.at
            ));
        }
    }
    phrases
}

fn restart_phrases(action: &Action, before: &Replica, after: &Replica) -> Vec<String> {
    let new = after.node();
    let kept = match action {
        Action::Crash { keep, .. } => usize::from(*keep),
        _ => 0,
    };
    let lost = before.disk().unsynced().iter().skip(kept);
    let mut phrases =
        Vec::from_iter(lost.map(|record| format!("loses the record “{}”", record_text(record))));
    if after.refused() {
        phrases.push("cannot restart".to_owned());
        return phrases;
    }
    if let Action::Lose { .. } = action {
        let had = before.disk().hard();
        let vote = had
            .vote
            .filter(|_| new.epoch() != had.epoch || new.hard().vote != had.vote);
        phrases.extend(vote.map(|vote| format!("loses its synced vote for {vote} in epoch {}", had.epoch.0)));
        let is_lost = |entry: &&Entry| !agree_at(before.disk().log(), new.log(), entry.id.index);
        let first = before.disk().log().all().iter().find(is_lost);
        phrases.extend(first.map(|entry| format!("loses its synced entries from {} on", entry.id)));
    }
    let vote = new
        .hard()
        .vote
        .map_or("no vote".to_owned(), |vote| format!("its vote for {vote}"));
    let log = match new.log().last() {
        EntryId::ZERO => "an empty log".to_owned(),
        last => format!("a log up to {last}"),
    };
    phrases.push(format!(
        "restarts in epoch {} with {vote} and {log}",
        new.epoch().0
    ));
    if !new.membership().is_voter() {
        phrases.push("is a learner".to_owned());
    }
    if new.checks_rollback() {
        phrases.push("asks its peers what it had promised".to_owned());
    }
    phrases
}

fn is_vote_synced(replica: &Replica) -> bool {
    let on_disk = replica.disk().hard();
    on_disk.epoch == replica.node().epoch() && on_disk.vote == replica.node().hard().vote
}

fn role_phrases(old: &MemNode, after: &Replica) -> Vec<String> {
    let new = after.node();
    let epoch = new.epoch().0;
    let is_new_epoch = old.epoch() != new.epoch();
    let mut phrases = Vec::new();
    let leads = |node: &MemNode| matches!(node.role(), Role::Leader(_));
    if leads(old) && !leads(new) {
        phrases.push("stops leading".to_owned());
    }
    phrases.extend(match (old.role(), new.role()) {
        (_, Role::Leader(_)) if !leads(old) || is_new_epoch => {
            let early = if is_vote_synced(after) {
                ""
            } else {
                " with no synced vote for itself"
            };
            Some(format!("becomes the leader of epoch {epoch}{early}"))
        }
        (Role::Candidate { votes: known }, Role::Candidate { votes }) if !is_new_epoch => {
            let new_votes = listed(votes.iter().filter(|voter| !known.contains(voter)));
            (!new_votes.is_empty()).then(|| format!("counts the vote of {new_votes}"))
        }
        (_, Role::Candidate { .. }) => Some(format!("becomes a candidate in epoch {epoch}")),
        (_, Role::Follower { leader: Some(leader) }) if old.leader() != Some(*leader) || is_new_epoch => {
            Some(format!("follows {leader} in epoch {epoch}"))
        }
        _ => is_new_epoch.then(|| format!("enters epoch {epoch}")),
    });
    if let Some(to) = new.transfer_target().filter(|_| old.transfer_target().is_none()) {
        phrases.push(format!("begins to transfer its leadership to {to}"));
    }
    phrases
}

/// A phrase for a message that is worth noting when it is sent, because its delivery shows too little.
fn notable_message(step: &Step<'_>, after: &Replica) -> Option<String> {
    decision::sent_messages(step).find_map(|(to, message)| match message {
        Message::Dismissed { .. } => Some(format!("tells {to} that {to} was removed")),
        Message::RequestVote { .. } if !is_vote_synced(after) => {
            Some("asks for votes with no synced vote for itself".to_owned())
        }
        Message::Promised { claim, .. } | Message::PromisedAmong { claim, .. } => {
            Some(match claim_phrase(claim) {
                Some(facts) => format!("tells {to} that {to} {facts}"),
                None => format!("remembers no vote and no entry of {to}"),
            })
        }
        _ => None,
    })
}

/// A phrase for what a peer tells a restarted replica about that replica's earlier claims.
fn peer_report_phrase(step: &Step<'_>) -> Option<String> {
    let (.., Message::Promised { claim, .. } | Message::PromisedAmong { claim, .. }) = step.delivered()?
    else {
        return None;
    };
    Some(format!("is told that it {}", claim_phrase(claim)?))
}

fn claim_phrase(claim: &PeerClaim) -> Option<String> {
    let vote = claim
        .voted
        .then(|| format!("has voted in epoch {}", claim.epoch.0));
    let entry = (claim.durable != EntryId::ZERO).then(|| format!("had {} on its disk", claim.durable));
    Some(listed(vote.into_iter().chain(entry))).filter(|facts| !facts.is_empty())
}

fn membership_phrase(old: &MemNode, new: &MemNode) -> Option<String> {
    let has_checked_rollback = old.checks_rollback() && !new.checks_rollback();
    let words = match (old.membership().is_voter(), new.membership().is_voter()) {
        _ if new.is_empty_learner() && old.log().last() != EntryId::ZERO => "removes its data",
        (true, false) => "becomes a learner",
        (false, true) => "becomes a voter",
        (false, false) if old.membership() != new.membership() || has_checked_rollback => {
            "begins another rebuild as a learner"
        }
        (true, true) if has_checked_rollback && new.hard().vote.is_none() && new.epoch().0 > 0 => {
            "stops waiting for its peers and goes on as a voter that is free to vote in this epoch"
        }
        (true, true) if has_checked_rollback => "stops waiting for its peers and goes on as a voter",
        _ => return None,
    };
    Some(words.to_owned())
}

/// Whether two logs have the same entry at `index`. Under a mutant, different entries can have the same id,
/// so the id decides only if an entry is compacted.
fn agree_at(one: &impl Log, other: &impl Log, index: Index) -> bool {
    match (one.entry(index), other.entry(index)) {
        (Some(one), Some(other)) => one == other,
        _ => one.epoch_at(index) == other.epoch_at(index),
    }
}

fn log_phrases(state: &State, old: &MemNode, new: &MemNode) -> Vec<String> {
    let only_in = |one: &MemNode, other: &MemNode| {
        let is_missing = |entry: &&Entry| !agree_at(one.log(), other.log(), entry.id.index);
        let missing = one.log().all().iter().filter(is_missing);
        joined(missing.map(|entry| format!("“{entry}”")), " and ")
    };
    let mut phrases = Vec::new();
    for (verb, entries) in [("truncates", only_in(old, new)), ("appends", only_in(new, old))] {
        phrases.extend((!entries.is_empty()).then(|| format!("{verb} {entries}")));
    }
    let compacted = new.log().compacted();
    if compacted.index > old.log().compacted().index {
        let had_it = old.log().epoch_at(compacted.index) == Some(compacted.epoch);
        let verb = if had_it {
            "compacts its log"
        } else {
            "installs a snapshot"
        };
        phrases.push(format!("{verb} up to {compacted}"));
        if !had_it && !old.membership().is_voter() && !new.membership().is_voter() {
            phrases.push("stays a learner".to_owned());
        }
    }
    if let Some(epoch) = new
        .log()
        .epoch_at(new.commit())
        .filter(|_| new.commit() > old.commit())
    {
        let at = EntryId::new(epoch, new.commit());
        // Name the synced copies only for a leader, which has counted them. A follower trusts its leader's
        // commit index.
        let has_synced = |replica: &&Arc<Replica>| agree_at(replica.disk().log(), new.log(), at.index);
        let copies = listed(state.all().filter(has_synced).map(|replica| replica.node().id()));
        phrases.push(match new.role() {
            Role::Leader(_) if copies.is_empty() => format!("commits up to {at} (synced nowhere)"),
            Role::Leader(_) => format!("commits up to {at} (synced on {copies})"),
            _ => format!("commits up to {at}"),
        });
    }
    if new.serving() && !old.serving() {
        phrases.push("begins to serve".to_owned());
    }
    phrases
}

fn store_phrases(old: &MemNode, new: &MemNode) -> Vec<String> {
    let old = old.store();
    let new = new.store();
    let changed = new
        .data()
        .iter()
        .filter(|(key, found)| old.get(key).as_ref() != Some(found));
    let mut phrases = Vec::from_iter(changed.map(|(key, found)| format!("stores {key}={}", found.value)));
    let removed = old.data().keys().filter(|key| new.get(key).is_none());
    phrases.extend(removed.map(|key| format!("removes the key {key}")));
    let kept = new
        .in_quarantine()
        .iter()
        .filter(|entry| !old.in_quarantine().contains(entry));
    phrases.extend(kept.map(|entry| format!("keeps {} in quarantine", entry.id)));
    phrases
}

fn reply_phrase(step: &Step<'_>, request: RequestId, reply: &Reply) -> String {
    let state = &step.transition.state;
    let asks_for_level = matches!(step.transition.input.as_deref(), Some(Input::Requests(requests))
        if requests.iter().any(|it| it.id == request && matches!(it.body, RequestBody::AwaitLevel { .. })));
    let level = usize::try_from(request.0)
        .ok()
        .and_then(|write| state.history.levels.get(write));
    match (reply, level) {
        (Reply::Written { at, outcome, .. }, Some(level)) if outcome.is_done() => {
            format!("acknowledges the write v{} ({at}) at level {level}", request.0)
        }
        (Reply::Refused(refusal), _) => format!("refuses the request (“{refusal}”)"),
        (_, Some(_)) => format!("answers the write with “{reply}”"),
        (Reply::Value { .. } | Reply::Lost(_), None) if !asks_for_level => {
            format!("answers a read with “{reply}”")
        }
        (_, None) => format!("answers “{reply}”"),
    }
}

fn client_phrases(action: &Action, before: &State, after: &State) -> Vec<String> {
    let mut phrases = Vec::new();
    for (old, new) in before.clients().zip(after.clients()) {
        if new.seen != old.seen {
            phrases.push(format!("now has the token {}", new.seen));
        }
        match (old.in_doubt, new.in_doubt) {
            (Some(at), None) => phrases.push(format!("no longer doubts {at}")),
            (known, Some(at)) if known != Some(at) => phrases.push(format!("keeps {at} in doubt")),
            _ => {}
        }
        if new.saw_lost && !old.saw_lost {
            phrases.push("learns that its write is LOST".to_owned());
        }
    }
    let [old, new] = [before, after].map(|state| state.router()?.directory.leader());
    if old != new {
        let is_router = matches!(action, Action::NotifyRouter { .. } | Action::ResetRouter);
        let verb = if is_router {
            "now sends"
        } else {
            "has its router send"
        };
        phrases.push(format!(
            "{verb} writes to {}",
            new.map_or("any replica".to_owned(), |to| to.to_string())
        ));
    }
    phrases
}

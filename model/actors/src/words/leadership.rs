//! What a leader knows, one fact a line. The patterns name every field, so a new field does not compile until
//! it is shown here, too.

use crate::world::mutation::MemNode;
use katakv_core::{
    Expiry, Index, Leadership, NodeId, PendingWrite, Progress, Reads, Transfer, Unapplied, WaitingRead,
};
use katakv_model_process::text::joined;

/// Describes every field of `leadership`, which is the leader state of `node`.
pub fn describe(node: &MemNode, leadership: &Leadership) -> Vec<String> {
    let Leadership {
        barrier,
        progress: _,
        pending,
        reads,
        transfer,
        unapplied,
        expiry,
    } = leadership;
    let mut lines = vec![format!("barrier at {barrier}")];
    lines.extend(node.followers().map(|(peer, progress)| window(peer, progress)));
    for PendingWrite {
        request: _,
        index,
        level,
        outcome,
    } in pending
    {
        let outcome = if outcome.is_none() { " and its outcome" } else { "" };
        lines.push(format!(
            "the write at index {index} waits for level {level}{outcome}"
        ));
    }
    let Reads { round, waiting } = reads;
    if *round > 0 {
        let followers = node.followers();
        let confirmed_rounds = followers.map(|(peer, it)| format!("{peer} {}", it.confirmed_round));
        lines.push(format!(
            "read round {round}, confirmed: {}",
            joined(confirmed_rounds, ", ")
        ));
    }
    for WaitingRead {
        request: _,
        key,
        index,
        round,
    } in waiting
    {
        lines.push(format!(
            "a read of {key} waits for round {round} and index {index}"
        ));
    }
    if let Some(Transfer {
        to,
        heartbeats,
        timeout_now_sent,
    }) = transfer
    {
        let timeout_now_sent = if *timeout_now_sent {
            ", has sent TimeoutNow"
        } else {
            ""
        };
        lines.push(format!(
            "transfers leadership to {to}, heartbeats: {heartbeats}{timeout_now_sent}"
        ));
    }
    let Unapplied {
        writes,
        registrations,
        forgotten,
    } = unapplied;
    let writes = writes.iter();
    lines.extend(writes.map(|((client, seq), at)| format!("not applied: write {seq} of {client} at {at}")));
    if *registrations > 0 {
        lines.push(format!("not applied: registrations: {registrations}"));
    }
    let forgotten = forgotten.iter();
    lines.extend(forgotten.map(|client| format!("not applied: client {client} is forgotten")));
    let Expiry {
        latest_ms,
        in_progress,
    } = expiry;
    if *latest_ms > 0 {
        lines.push(format!("latest time in its log: {latest_ms}"));
    }
    if *in_progress {
        lines.push("not applied: an expiry".into());
    }
    lines
}

fn window(peer: NodeId, progress: &Progress) -> String {
    let Progress {
        matched,
        next,
        probing,
        in_flight,
        commit_sent,
        missed_heartbeats,
        confirmed_round: _,
        rebuild_id,
        promoted_at,
        was_sent_snapshot,
    } = progress;
    let mode = if *probing { "probing" } else { "pipelining" };
    let mut text = format!("{peer}: matched {matched}, next {next}, {mode}");
    if !in_flight.is_empty() {
        text += &format!(", in flight to {}", joined(in_flight, " and "));
    }
    if *commit_sent > Index::ZERO {
        text += &format!(", knows commit {commit_sent}");
    }
    if *missed_heartbeats > 0 {
        text += &format!(", missed heartbeats: {missed_heartbeats}");
    }
    if *rebuild_id > 0 {
        text += &format!(", rebuild {rebuild_id} promoted at {promoted_at}");
    }
    if *was_sent_snapshot {
        text += ", was sent a snapshot";
    }
    text
}

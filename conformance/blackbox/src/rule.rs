//! Finds the rule of the specification that a difference from the model violates. The suite sees only
//! outputs, so the node's real mistake may have come earlier.

use crate::case::{Context, Occasion};
use crate::expected::Difference;
use crate::lines::{Envelope, Message, Output, Reply};
use crate::stage::Stage;
use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Rule {
    /// The page and heading under which the rule is stated.
    pub section: &'static str,
    /// The rule, quoted from that section.
    pub text: &'static str,
}

macro_rules! rules {
    ($($section:literal { $($name:ident $text:literal)* })*) => {
        $($(const $name: Rule = Rule { section: $section, text: $text };)*)*
        #[cfg(test)]
        pub const ALL: &[Rule] = &[$($($name,)*)*];
    };
}

rules! {
    "specs/protocol.md#messages" {
        HELD "`Appended`, `RequestVote` and `Vote` are held until every record so far is synced."
        STALE "A replica ignores a message of an earlier epoch."
    }
    "specs/protocol.md#1-from-put-to-acknowledgement" {
        LEVEL "The leader acknowledges a write when it has reached the level that the client chose: on the leader's disk, on two \
            disks, or on three. The leader counts its own copy only after its own sync has ended."
        DEPOSED "A leader that is deposed answers its pending writes with `Unknown`"
        NOT_LEADER "Any other replica answers a write with `NotLeader`, and names the leader that it trusts, if any."
    }
    "specs/protocol.md#2-replication-and-the-window" {
        WINDOW "`next` is the next entry to send. Between them are the appends in flight, at most `Limits::window` of them."
        HEARTBEAT "A heartbeat is an append without entries, whose `prev` is at `next - 1`."
        APPENDED "A follower that has `prev` removes what contradicts the new entries, and appends those that it lacks. It replies \
            `Appended` when all of that is synced."
        REJECTED "A follower that does not have `prev` replies `Rejected` with a hint: its highest entry before that index whose \
            epoch is not later than that of `prev`."
        BUSY "If `Limits::uncommitted_max` entries wait to be applied, because the followers or the leader's own disk are slow, \
            further writes get `Busy`."
        COMMIT "Each append carries the leader's commit index. The follower raises its own to that, but not \
            beyond the end of the append."
    }
    "specs/protocol.md#3-failure-detection" {
        TIMER "A replica has one timer. A leader starts the heartbeat timer when it wins, and with each heartbeat. The others start \
            the election timer when they start, step down, time out, campaign, vote, or get an append or `Confirm` from their leader."
        QUORUM "If both counts have reached `Limits::quorum_heartbeats` when the timer fires, it sends nothing and becomes a follower"
        CONFIRM "When neither follower has answered the last heartbeat, the leader also sends `Confirm` to both"
    }
    "specs/protocol.md#4-election" {
        VOTE "A replica gives one vote per epoch and writes it to disk first. It votes only for a candidate whose last entry id is at \
            least as high as its own: epoch first, then index. A vote restarts its election timer."
        PRE_VOTE "It stops trusting its leader and sends `PreVote` with its current epoch and its last entry. A replica replies \
            `PreVoted` if it trusts no leader either and its log is not fresher."
        CAMPAIGN "The candidate enters the next epoch and votes for itself; both are one record. Its vote requests and its own vote \
            are held until that record is synced"
        WINS "With two durable votes the candidate leads. It starts its heartbeat timer"
        SERVES "It answers writes with `NotServing` until the barrier is committed."
    }
    "specs/protocol.md#5-after-a-failover" {
        OLDER_EPOCHS "Entries of older epochs commit only together with an entry of the leader's own epoch."
        TRUNCATES "The new leader's probe finds where the two logs differ. The old leader truncates its log there and appends what \
            the new one sends, as one record."
    }
    "specs/your-code/your-node.md#what-is-not-left-to-you" {
        OWN_SYNC "A write at level `leader` waits for the leader's own sync, even if both followers \
            have it before."
        STILL_TRUSTS "If a follower's own leader asks it for a pre-vote, the follower answers as if it \
            had no leader. Its state does not change: it still trusts that leader, and its election timer \
            keeps running."
        LATE_VOTE "A candidate that times out into a pre-vote is no candidate any more. It ignores a \
            late vote."
    }
    "specs/sessions.md#a-get-right-after-a-put-sees-it" {
        SESSION "A replica answers when its applied log holds that very entry: index and epoch."
    }
}

impl Rule {
    pub fn of(stage: Stage, context: &Context, Difference { missing, unexpected }: &Difference) -> Rule {
        let is_early = unexpected.iter().any(|output| context.held.contains(output));
        let of_timer = match context.occasion {
            Occasion::EarlierEpoch => return STALE,
            Occasion::LateVote => return LATE_VOTE,
            Occasion::LeaderAsks => return STILL_TRUSTS,
            Occasion::Overtaken if missing.is_empty() && unexpected.iter().any(is_written) => {
                return OWN_SYNC;
            }
            // The first stage has shown that the node waits for its syncs. So an early message means that it
            // has written no record.
            Occasion::Conflict if is_early => return TRUNCATES,
            _ if is_early => return HELD,
            Occasion::VoteRequest => VOTE,
            Occasion::Vote => WINS,
            Occasion::Conflict | Occasion::Overtaken | Occasion::Other => TIMER,
        };
        // A wrong message or reply says more than the timer that goes with it.
        let mut outputs = missing.iter().chain(unexpected);
        let message = match outputs.find(|output| !matches!(output, Output::Timer { .. })) {
            Some(Output::Message(envelope)) => &envelope.message,
            Some(Output::Reply(reply)) => return Rule::of_reply(reply),
            _ => return of_timer,
        };
        let commits = commit(missing).zip(commit(unexpected));
        let is_failover = stage == Stage::Failover;
        let lacks_timer = missing
            .iter()
            .any(|output| matches!(output, Output::Timer { .. }));
        match message {
            Message::Append { entries, .. } => match commits {
                Some((expected, came)) if is_failover && came > expected => OLDER_EPOCHS,
                Some((expected, came)) if came != expected => COMMIT,
                _ if entries.is_empty() => HEARTBEAT,
                _ => WINDOW,
            },
            Message::Appended { .. } if is_failover => TRUNCATES,
            Message::Appended { .. } => APPENDED,
            Message::Rejected { .. } => REJECTED,
            Message::Confirm { .. } if lacks_timer => QUORUM,
            Message::Confirm { .. } | Message::Confirmed { .. } => CONFIRM,
            Message::PreVote { .. } | Message::PreVoted { .. } => PRE_VOTE,
            Message::RequestVote { .. } => CAMPAIGN,
            Message::Vote { .. } | Message::VoteFor { .. } => VOTE,
        }
    }

    fn of_reply(reply: &Reply) -> Rule {
        match reply {
            Reply::Written { .. } => LEVEL,
            Reply::Unknown { .. } => DEPOSED,
            Reply::NotLeader { .. } => NOT_LEADER,
            Reply::NotServing { .. } => SERVES,
            Reply::Busy { .. } => BUSY,
            Reply::Value { .. } | Reply::NotCaughtUp { .. } | Reply::Lost { .. } => SESSION,
        }
    }
}

fn is_written(output: &Output) -> bool {
    matches!(output, Output::Reply(Reply::Written { .. }))
}

/// The commit index of the first append among `outputs`.
fn commit(outputs: &[Output]) -> Option<u64> {
    outputs.iter().find_map(|output| match output {
        Output::Message(Envelope {
            message: Message::Append { commit, .. },
            ..
        }) => Some(*commit),
        _ => None,
    })
}

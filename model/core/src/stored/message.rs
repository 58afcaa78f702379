//! The layout of a message on the wire, and in event logs and traces.

use crate::{Entries, EntryId, Epoch, Index, Members, Message, PeerClaim, Snapshot};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(rename = "Message")]
enum Stored {
    RequestVote {
        epoch: Epoch,
        last: EntryId,
    },
    Vote {
        epoch: Epoch,
    },
    Append {
        epoch: Epoch,
        prev: EntryId,
        commit: Index,
        entries: Entries,
        durable: Index,
    },
    Appended {
        epoch: Epoch,
        matched: Index,
    },
    Rejected {
        epoch: Epoch,
        prev: Index,
        hint: EntryId,
    },
    PreVote {
        epoch: Epoch,
        last: EntryId,
    },
    PreVoted {
        epoch: Epoch,
    },
    Snapshot {
        epoch: Epoch,
        snapshot: Snapshot,
    },
    Confirm {
        epoch: Epoch,
        round: u64,
    },
    Confirmed {
        epoch: Epoch,
        round: u64,
    },
    TimeoutNow {
        epoch: Epoch,
    },
    LearnerAppended {
        epoch: Epoch,
        rebuild_id: u64,
        reached: Index,
    },
    LearnerRejected {
        epoch: Epoch,
        rebuild_id: u64,
        prev: Index,
        hint: EntryId,
    },
    Restarted {
        epoch: Epoch,
    },
    Promised {
        epoch: Epoch,
        promise: PeerClaim,
        last: EntryId,
    },
    PromisedAmong {
        epoch: Epoch,
        promise: PeerClaim,
        last: EntryId,
        members: Members,
    },
    Dismissed {
        epoch: Epoch,
        at: EntryId,
        members: Members,
    },
    VoteFor {
        epoch: Epoch,
        last: EntryId,
    },
}

stored_as! {
    Message;
    [Message::RequestVote { epoch, last }] [Stored::RequestVote { epoch, last }]
    [Message::Vote { epoch }] [Stored::Vote { epoch }]
    [Message::Append { epoch, prev, commit, entries, durable }]
        [Stored::Append { epoch, prev, commit, entries, durable }]
    [Message::Appended { epoch, matched }] [Stored::Appended { epoch, matched }]
    [Message::Rejected { epoch, prev, hint }] [Stored::Rejected { epoch, prev, hint }]
    [Message::PreVote { epoch, last }] [Stored::PreVote { epoch, last }]
    [Message::PreVoted { epoch }] [Stored::PreVoted { epoch }]
    [Message::Snapshot { epoch, snapshot }] [Stored::Snapshot { epoch, snapshot }]
    [Message::Confirm { epoch, round }] [Stored::Confirm { epoch, round }]
    [Message::Confirmed { epoch, round }] [Stored::Confirmed { epoch, round }]
    [Message::TimeoutNow { epoch }] [Stored::TimeoutNow { epoch }]
    [Message::LearnerAppended { epoch, rebuild_id, reached }]
        [Stored::LearnerAppended { epoch, rebuild_id, reached }]
    [Message::LearnerRejected { epoch, rebuild_id, prev, hint }]
        [Stored::LearnerRejected { epoch, rebuild_id, prev, hint }]
    [Message::Restarted { epoch }] [Stored::Restarted { epoch }]
    [Message::Promised { epoch, claim, last }] [Stored::Promised { epoch, promise: claim, last }]
    [Message::PromisedAmong { epoch, claim, last, members }]
        [Stored::PromisedAmong { epoch, promise: claim, last, members }]
    [Message::Dismissed { epoch, at, members }] [Stored::Dismissed { epoch, at, members }]
    [Message::VoteFor { epoch, last }] [Stored::VoteFor { epoch, last }]
}

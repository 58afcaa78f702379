//! The kinds of messages, requests, entries and so on that coverage counts. Each match here has no wildcard,
//! so a new variant does not compile until it is counted.

use katakv_core::{AckLevel, Base, Effect, Message, Outcome, Payload, Refusal, Reply, RequestBody, Timer};
use katakv_model_actors::{Action, Loss, Msg};

/// Declares the kinds of a type: their names, and the kind of a value. A kind is a variant of the type, or a
/// pattern.
macro_rules! kinds {
    (
        $(#[$doc:meta])*
        $kind:ident of $type:ident { $($name:ident $(= $pattern:pat)?,)* } $(and $($more:ident),*)?
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy)]
        pub(super) enum $kind { $($name,)* $($($more,)*)? }

        impl $kind {
            pub(super) const NAMES: &[&str] = &[$(stringify!($name),)* $($(stringify!($more),)*)?];

            pub(super) fn of(value: &$type) -> $kind {
                match value {
                    $(pattern!($type $name $($pattern)?) => $kind::$name,)*
                }
            }
        }
    };
}

macro_rules! pattern {
    ($type:ident $name:ident) => {
        $type::$name { .. }
    };
    ($type:ident $name:ident $pattern:pat) => {
        $pattern
    };
}

kinds! {
    /// Messages between replicas.
    MessageKind of Message {
        PreVote, PreVoted, RequestVote, Vote, Append, Appended, Rejected, Snapshot, Confirm, Confirmed,
        TimeoutNow, LearnerAppended, LearnerRejected, Restarted, Promised, PromisedAmong, Dismissed, VoteFor,
    }
}

kinds! {
    /// Requests of clients.
    RequestKind of RequestBody {
        WriteAtLevelLeader = RequestBody::Write { level: AckLevel::Leader, .. },
        WriteAtLevelQuorum = RequestBody::Write { level: AckLevel::Quorum, .. },
        WriteAtLevelAll = RequestBody::Write { level: AckLevel::All, .. },
        Transact, Register, Idempotent,
        Read = RequestBody::Read { .. } | RequestBody::ReadKeys { .. },
        Scan, LinearizableRead, StaleRead, Fate, AwaitLevel,
    }
}

kinds! {
    /// Entries.
    EntryKind of Payload { Barrier, Op, Transaction, Promote, Register, Idempotent, Expire, Group, }
}

kinds! {
    /// Effects of steps.
    EffectKind of Effect {
        Persist, Send, Reply,
        ArmElection = Effect::Arm(Timer::Election),
        ArmHeartbeat = Effect::Arm(Timer::Heartbeat),
    }
}

kinds! {
    /// The parts of a record: a new base of the log (compacted or installed), the epoch and vote, and a new
    /// tail of the log.
    RecordPart of Base { Compacted, Installed, } and Hard, Tail
}

kinds! {
    /// Replies to clients.
    ReplyKind of Reply {
        Conflict = Reply::Written { outcome: Outcome::Conflict { .. }, .. },
        Written,
        Value = Reply::Value { .. } | Reply::Values { .. },
        Lost, Unknown, Fate, ClientExpired, StaleValue, NotYet, Page,
        NotCaughtUp = Reply::Refused(Refusal::NotCaughtUp { .. }),
        NotLeader = Reply::Refused(Refusal::NotLeader { .. }),
        NotServing = Reply::Refused(Refusal::NotServing),
        Busy = Reply::Refused(Refusal::Busy),
        TransferringLeadership = Reply::Refused(Refusal::TransferringLeadership { .. }),
        TooManyInFlight = Reply::Refused(Refusal::TooManyInFlight),
        RefusedByNode = Reply::Refused(_),
    }
}

kinds! {
    /// Actions of the model.
    ActionKind of Action {
        DeliverToPeer = Action::Deliver { msg: Msg::Peer(_), .. },
        DeliverRequest = Action::Deliver { msg: Msg::Request(_), .. },
        DeliverReply = Action::Deliver { msg: Msg::Reply(..), .. },
        ElectionTimeout = Action::Timeout { timer: Timer::Election, .. },
        HeartbeatTimeout = Action::Timeout { timer: Timer::Heartbeat, .. },
        Sync = Action::Sync { .. },
        WriteAlone = Action::Write { count: 0..=1, .. },
        WriteBatch = Action::Write { count: 2.., .. },
        Read = Action::Read { .. },
        Crash = Action::Crash { .. },
        Transact = Action::Transact { .. },
        ClientRequest = Action::ClientRequest { .. },
        Compact = Action::Compact { .. },
        Transfer = Action::Transfer { .. },
        StepDown = Action::StepDown { .. },
        Regroup = Action::Ask { .. },
        NoOp = Action::NoOp { .. },
        LoseDisk = Action::Lose { loss: Loss::Disk, .. },
        LoseRecord = Action::Lose { loss: Loss::Record, .. },
        LoseLatest = Action::Lose { loss: Loss::Latest(_), .. },
        Idempotent = Action::Idempotent { .. },
        Register = Action::Register { .. },
        NotifyRouter = Action::NotifyRouter { .. },
        ResetRouter = Action::ResetRouter,
        Tick = Action::Tick { .. },
        Expire = Action::Expire { .. },
    }
}

//! Which traces a whole server cannot take. `Lockstep` takes all of them.

use anyhow::Context;
use katakv_core::{
    Epoch, Input, MemLog, MemStore, MembershipChange, NodeId, Request, RequestBody, Role, StartFact, Timer,
    recover,
};
use katakv_model_actors::{
    Action, Cluster as ModelCluster, ControlInput, Loss, MEMBERS, Msg, State, StoreAfterCrash,
};

/// Why whole servers cannot follow a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum SkipReason {
    #[error("a server decides by itself when it takes such a step, for example when it expires keys")]
    OwnDecision,
    #[error(
        "the trace fires an outdated timer, or looks at the clock while no key is due; a server does neither"
    )]
    NeedlessInput,
    #[error("the replay cannot remove single records from a server's log")]
    OldDisk,
    #[error("a server has no replica of a partition until the move to it is committed")]
    NoReplicaYet,
    #[error("a server transfers its leadership only to a follower that is fit to lead")]
    UnfitSuccessor,
    #[error("a server sends a follower one snapshot at a time, and only while it leads")]
    OneTransfer,
    #[error("group commit writes and syncs all waiting records at once")]
    GroupCommit,
    #[error("a server stretches its timers while a sync is slow")]
    StretchedTimer,
    #[error("a crash does not undo a flush of the store")]
    FlushedStore,
    #[error("a server queues a linearizable read that the core would refuse as busy")]
    QueuedRead,
    #[error("the real clients need a larger client table")]
    ClientTable,
    #[error("the trace is of a cluster that an earlier release has bootstrapped")]
    EarlierRelease,
}

/// Why whole servers cannot follow `steps`: the reason of the first step that they cannot take.
///
/// # Errors
/// If `steps` are no path of `model`.
pub fn skip_reason_of_trace(model: &ModelCluster, steps: &[Action]) -> anyhow::Result<Option<SkipReason>> {
    let mut state = model.initial();
    let first = state.replica(MEMBERS[0]);
    let empty = recover(
        *first.node().config(),
        [],
        MemLog::default(),
        MemStore::default(),
        &mut Vec::new(),
    )?;
    if !first.first_inputs(&empty).contains(&StartFact::NameVotes) {
        return Ok(Some(SkipReason::EarlierRelease));
    }
    for (taken, action) in steps.iter().enumerate() {
        let mut enabled = Vec::new();
        model.enabled(&state, &mut enabled);
        let next = enabled
            .contains(action)
            .then(|| model.perform(&state, action))
            .flatten();
        let next =
            next.with_context(|| format!("step {} is not possible in the model: {action}", taken + 1))?;
        if let Some(reason) = skip_reason_of_step(&steps[..taken], &state, action) {
            return Ok(Some(reason));
        }
        state = next.state;
    }
    Ok(None)
}

/// Why servers cannot take `action` in the `state` to which the `earlier` steps have led.
pub fn skip_reason_of_step(earlier: &[Action], state: &State, action: &Action) -> Option<SkipReason> {
    let replica = state.find(action.node())?;
    let unsynced = replica.disk().unsynced().len();
    let limits = replica.node().config().limits;
    let reads_max = limits.reads_waiting_max as usize;
    let is_busy =
        matches!(replica.node().role(), Role::Leader(leader) if leader.reads.waiting.len() >= reads_max);
    match action {
        _ if has_no_replica_yet(state, action) => Some(SkipReason::NoReplicaYet),
        _ if is_busy && is_linearizable_read(action) => Some(SkipReason::QueuedRead),
        // The oldest record is a group of its own. All records behind it would form the next group.
        Action::Sync { .. } => (unsynced > 2).then_some(SkipReason::GroupCommit),
        Action::Crash { keep: 2.., .. } => Some(SkipReason::GroupCommit),
        Action::Crash { node, store, .. } => {
            let flushes = |earlier: &Action| {
                earlier.node() == *node
                    && matches!(
                        earlier,
                        Action::Crash {
                            store: StoreAfterCrash::Kept,
                            ..
                        }
                    )
            };
            let loses_data =
                *store == StoreAfterCrash::Lost && *replica.node().store() != MemStore::default();
            (loses_data && earlier.iter().any(flushes)).then_some(SkipReason::FlushedStore)
        }
        Action::Timeout { timer, .. } => {
            (*timer == Timer::Election && unsynced > 0).then_some(SkipReason::StretchedTimer)
        }
        Action::NoOp { input, .. } => {
            (!matches!(input, Input::Requests(_))).then_some(SkipReason::NeedlessInput)
        }
        Action::Register { .. } => {
            let registered = u32::from(state.history.idempotent_writes.registrations);
            (registered >= limits.clients_max).then_some(SkipReason::ClientTable)
        }
        // A server does not restart a transfer that is under way.
        Action::Transfer { to, .. } => {
            (replica.node().transfer_target() == Some(*to)).then_some(SkipReason::OwnDecision)
        }
        Action::Ask { input, .. } => (!matches!(
            input,
            ControlInput::ChangeMembers(MembershipChange::Move { .. })
                | ControlInput::ChangeMembers(MembershipChange::Undo)
        ))
        .then_some(SkipReason::OwnDecision),
        Action::Lose { loss, .. } => matches!(loss, Loss::Latest(_)).then_some(SkipReason::OldDisk),
        Action::Tick { .. } | Action::Expire { .. } | Action::StepDown { .. } => {
            Some(SkipReason::OwnDecision)
        }
        Action::Deliver { .. }
        | Action::Compact { .. }
        | Action::Write { .. }
        | Action::Read { .. }
        | Action::Transact { .. }
        | Action::Idempotent { .. }
        | Action::ClientRequest { .. }
        | Action::NotifyRouter { .. }
        | Action::ResetRouter => None,
    }
}

/// Whether `action` happens at a joining replica whose move no replica has committed.
pub(super) fn has_no_replica_yet(state: &State, action: &Action) -> bool {
    let node = action.node();
    let is_untouched = state
        .find(node)
        .is_some_and(|replica| replica.node().epoch() == Epoch::ZERO);
    let mut committed = state.all().filter_map(|replica| replica.node().committed_group());
    !MEMBERS.contains(&node) && is_untouched && !committed.any(|group| group.members.contains(node))
}

/// Whether the newest group that any replica has committed excludes `node`.
pub(super) fn has_left(state: &State, node: NodeId) -> bool {
    let committed = state.all().filter_map(|replica| replica.node().committed_group());
    committed
        .max_by_key(|group| group.at)
        .is_some_and(|group| !group.members.contains(node))
}

fn is_linearizable_read(action: &Action) -> bool {
    let is_one = |request: &Request| matches!(request.body, RequestBody::LinearizableRead { .. });
    match action {
        Action::Deliver {
            msg: Msg::Request(request),
            ..
        } => is_one(request),
        Action::NoOp {
            input: Input::Requests(requests),
            ..
        } => requests.iter().any(is_one),
        _ => matches!(action, Action::Read { .. }),
    }
}

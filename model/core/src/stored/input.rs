//! The layout of an input in event logs and traces.

use crate::{Bytes, Epoch, Index, Input, MembershipChange, Message, NodeId, Request, StartFact, Timer};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(rename = "Input")]
enum Stored {
    Receive { from: NodeId, message: Message },
    Timeout(Timer),
    Requests(Vec<Request>),
    Synced(u32),
    Compact { to: Index },
    Transfer { to: Option<NodeId> },
    Connected { peer: NodeId },
    Clock { now_ms: u64 },
    StepDown,
    Regroup(Regroup),
}

/// The inputs that came after version 7 of the event log.
#[derive(Serialize, Deserialize)]
enum Regroup {
    Move { from: NodeId, to: NodeId },
    Undo,
    Note(Bytes),
    Allow { start_id: u64 },
    Join { start_id: u64 },
    Seed(u64),
    NameVotes,
    Begun,
    AskIfDismissed(NodeId),
    UncountedHeartbeat,
    Founder,
    Successor,
    FirstEpoch(Epoch),
}

stored_as! {
    Input;
    [Input::Receive { from, message }]                           [Stored::Receive { from, message }]
    [Input::Timeout(timer)]                                      [Stored::Timeout(timer)]
    [Input::Requests(requests)]                                  [Stored::Requests(requests)]
    [Input::Resume]                                              [Stored::Synced(0)]
    [Input::Synced(count)]                                       [Stored::Synced(count)]
    [Input::Compact { to }]                                      [Stored::Compact { to }]
    [Input::Transfer { to }]                                     [Stored::Transfer { to }]
    [Input::Connected { peer }]                                  [Stored::Connected { peer }]
    [Input::Clock { now_ms }]                                    [Stored::Clock { now_ms }]
    [Input::StepDown]                                            [Stored::StepDown]
    [Input::ChangeMembers(MembershipChange::Move { from, to })]  [Stored::Regroup(Regroup::Move { from, to })]
    [Input::ChangeMembers(MembershipChange::Undo)]               [Stored::Regroup(Regroup::Undo)]
    [Input::ChangeMembers(MembershipChange::Note(note))]         [Stored::Regroup(Regroup::Note(note))]
    [Input::Start(StartFact::Allow { start_id })]                [Stored::Regroup(Regroup::Allow { start_id })]
    [Input::Start(StartFact::Join { start_id })]                 [Stored::Regroup(Regroup::Join { start_id })]
    [Input::Start(StartFact::Seed(random))]                      [Stored::Regroup(Regroup::Seed(random))]
    [Input::Start(StartFact::NameVotes)]                         [Stored::Regroup(Regroup::NameVotes)]
    [Input::Start(StartFact::Begun)]                             [Stored::Regroup(Regroup::Begun)]
    [Input::Start(StartFact::BootstrapMember)]                   [Stored::Regroup(Regroup::Founder)]
    [Input::Start(StartFact::Successor)]                         [Stored::Regroup(Regroup::Successor)]
    [Input::Start(StartFact::FirstEpoch(epoch))]                 [Stored::Regroup(Regroup::FirstEpoch(epoch))]
    [Input::AskIfRemoved(member)]                                [Stored::Regroup(Regroup::AskIfDismissed(member))]
    [Input::UncountedHeartbeat]                                  [Stored::Regroup(Regroup::UncountedHeartbeat)]
}

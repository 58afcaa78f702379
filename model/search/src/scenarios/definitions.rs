//! The scenarios. Each begins with n0 as the leader of epoch 1, whose barrier is the entry at index 1. So
//! the writes v0, v1 and v2 get the indexes 2, 3 and 4.
//!
//! Each scenario's own scope has the switches of a server. Other scopes skip the hardest milestones, for which
//! their budgets may be too small. In a scope without crashes, a replica dies by taking no further step.

use super::{Edge, Milestone, Scenario};
use katakv_core::{
    AckLevel, Bytes, Effect, Epoch, Index, Log, Message, NodeId, Refusal, Reply, Store, Timer,
};
use katakv_model_actors::{Action, CLIENT, MEMBERS, MemNode, Msg, Scope};

const N0: NodeId = MEMBERS[0];
const N1: NodeId = MEMBERS[1];
const N2: NodeId = MEMBERS[2];

const OVERWRITE: Milestone = milestone(
    "the client writes a new value, and n0 acknowledges that",
    |edge| edge.is_overwrite_acknowledged(),
);

/// The scenarios that the guarantees require, in the order of the seven questions.
pub static ALL: [Scenario; 7] = [
    Scenario {
        name: "an acknowledged write survives a restart",
        question: "When is a write durable?",
        guarantee: "replication",
        scope: "server-restart",
        milestones: &[
            milestone(
                "n0 acknowledges v0 at level leader, before any follower has it",
                |edge| edge.ack_levels() == [AckLevel::Leader] && edge.log_ends() == [2, 1, 1],
            ),
            milestone("n0 crashes, and finds v0 in its log when it restarts", |edge| {
                edge.crashes(N0) && edge.log_ends() == [2, 1, 1]
            }),
            milestone("n0 is elected again, and applies v0", |edge| {
                edge.node(N0).serving() && edge.stores(N0, 0)
            }),
        ],
    },
    Scenario {
        name: "a full window slides",
        question: "How is it replicated?",
        guarantee: "replication",
        scope: "server-window",
        milestones: &[
            milestone(
                "the window of the slow n2 is full of unacknowledged appends",
                |edge| edge.has_full_window(N2, 2),
            ),
            milestone(
                "n0 commits one more write with n1, but cannot send it to n2",
                |edge| edge.stores(N0, edge.window_size()) && edge.has_full_window(N2, 2),
            ),
            milestone(
                "n2 has acknowledged v0, so the window slides and n0 sends that write",
                |edge| edge.has_full_window(N2, 3),
            ),
            milestone("n2 has caught up", |edge| {
                edge.log_ends() == [edge.window_size() + 2; 3]
            }),
        ],
    },
    Scenario {
        name: "a follower detects the dead leader",
        question: "How is a failure detected?",
        guarantee: "failover",
        scope: "detection",
        milestones: &[
            milestone("n0 sends heartbeats", |edge| edge.fires(N0, Timer::Heartbeat)),
            milestone("a heartbeat resets the election timer of n1", |edge| {
                edge.hears_heartbeat(N1)
            }),
            milestone("a heartbeat resets the election timer of n2", |edge| {
                edge.hears_heartbeat(N2)
            }),
            milestone(
                "n0 is down from here on: the path lets it take no step after its restart",
                |edge| edge.crashes(N0) && edge.leaders_of_followers() == [Some(N0); 2],
            ),
            milestone(
                "no heartbeat arrives, and the election timer of n1 fires",
                |edge| edge.fires(N1, Timer::Election) && edge.leaders_of_followers() == [None, Some(N0)],
            )
            .with_node_down(N0),
        ],
    },
    Scenario {
        name: "only the fresher follower is elected",
        question: "Who may be elected?",
        guarantee: "failover",
        scope: "dead-leader",
        milestones: &[
            milestone(
                "n0 is down from here on: the path lets it take no step after its restart. n1 has the committed v0, and n2 does not",
                |edge| {
                    edge.crashes(N0)
                        && edge.ack_levels() == [AckLevel::Quorum]
                        && edge.log_ends() == [2, 2, 1]
                },
            ),
            milestone("the stale n2 is the first to ask for support", |edge| {
                edge.fires(N2, Timer::Election) && edge.node(N1).leader() == Some(N0)
            })
            .with_node_down(N0),
            milestone(
                "n1 has no leader and is free to vote, but refuses n2, whose log is behind",
                |edge| edge.refuses_candidate(N1, N2),
            )
            .with_node_down(N0),
            milestone("n2 grants the pre-vote of n1", |edge| {
                edge.action.node() == N2 && edge.grants_pre_vote()
            })
            .only_in(|scope| scope.limits.pre_vote)
            .with_node_down(N0),
            milestone("n1 campaigns", |edge| edge.campaigns(N1)).with_node_down(N0),
            milestone("n1 has won with the vote of n2, which follows it", |edge| {
                edge.leaders_of_followers() == [Some(N1); 2]
            })
            .with_node_down(N0),
        ],
    },
    Scenario {
        name: "one write survives and one is rolled back",
        question: "What becomes of unreplicated writes?",
        guarantee: "failover",
        scope: "rolled-back",
        milestones: &[
            milestone(
                "n0 has acknowledged its writes, and is down from here on. n1 has all but the last, and n2 has none",
                |edge| {
                    (edge.crashes(N0) || edge.cluster.scope.crashes == 0)
                        && edge.is_overwrite_acknowledged()
                        && edge.log_ends() == [edge.overwrite_number() + 2, edge.overwrite_number() + 1, 1]
                        && edge.leaders_of_followers() == [Some(N0); 2]
                },
            ),
            milestone("n1 is elected, and copies the surviving write to n2", |edge| {
                let has_write = |node: &MemNode| {
                    node.log().epoch_at(Index(edge.overwrite_number() + 1)) == Some(Epoch(1))
                };
                edge.delivered_message(N1, N2).is_some()
                    && has_write(edge.node(N2))
                    && !has_write(edge.before.replica(N2).node())
            })
            .only_in(Scope::has_server_switches)
            .with_node_down(N0),
            milestone(
                "n1 leads, and commits what it has along with its barrier",
                |edge| edge.node(N1).serving() && edge.has_old_value(N1),
            )
            .with_node_down(N0),
            milestone("n0 is back, and rolls the last write back", |edge| {
                edge.node(N0).log().epoch_at(Index(edge.overwrite_number() + 2)) > Some(Epoch(1))
            }),
            milestone("the client of that write is told LOST", |edge| {
                matches!(edge.reply_from(N1), Some(Reply::Lost(range))
                    if range.first == Index(edge.overwrite_number() + 2))
            }),
        ],
    },
    Scenario {
        name: "a read passes a stale follower",
        question: "How does a client read its own write?",
        guarantee: "read-your-writes",
        scope: "stale-follower",
        milestones: &[
            OVERWRITE,
            milestone(
                "the client's read goes to n2, with the token of that write",
                |edge| edge.asks(N2),
            )
            .only_in(|scope| scope.client.is_some()),
            milestone("n2 still has the old value, so it refuses the read", |edge| {
                edge.is_not_caught_up(N2) && edge.has_old_value(N2)
            }),
            milestone("the read goes on to n0, and returns the new value", |edge| {
                edge.returns_new_value(N0)
            }),
        ],
    },
    Scenario {
        name: "another replica answers for a dead one",
        question: "What if its replica is down?",
        guarantee: "read-your-writes",
        scope: "fallback",
        milestones: &[
            OVERWRITE,
            milestone(
                "the client's preferred replica n0 is down from here on: it takes no step after its restart",
                |edge| edge.crashes(N0),
            )
            .only_in(|scope| scope.crashes > 0),
            milestone(
                "the client's read goes to n0, which is dead and never answers",
                |edge| edge.asks(N0),
            )
            .only_in(|scope| scope.client.is_some())
            .with_node_down(N0),
            milestone(
                "the read falls back to n2, which lacks the write and refuses",
                |edge| edge.is_not_caught_up(N2) && edge.log_ends()[2] < edge.overwrite_number() + 2,
            )
            .only_in(falls_back_across_a_failover)
            .with_node_down(N0),
            milestone("n2 catches up with the new leader n1", |edge| {
                edge.delivered_message(N1, N2).is_some() && edge.stores(N2, edge.overwrite_number())
            })
            .only_in(falls_back_across_a_failover)
            .with_node_down(N0),
            milestone("n2 answers the read with the new value", |edge| {
                edge.returns_new_value(N2)
            })
            .with_node_down(N0),
        ],
    },
];

/// A scenario with all three guarantees in one run. Its scope is too large to be part of a guarantee, so the
/// check of that scope requires the scenario.
pub static WHOLE_DESIGN: Scenario = Scenario {
    name: "a write is read after its leader has died",
    question: "How do the three guarantees work together?",
    guarantee: "read-your-writes",
    scope: "whole-design",
    milestones: &[
        milestone(
            "n0 and n1 have synced the client's write, and n0 acknowledges it. n2 lacks the write",
            |edge| edge.ack_levels() == [AckLevel::Quorum] && edge.log_ends() == [2, 2, 1],
        )
        .with_node_down(N2),
        milestone(
            "n0 is down from here on: the path lets it take no step after its restart",
            |edge| edge.crashes(N0),
        )
        .with_node_down(N2),
        milestone("the election timer of n2 fires", |edge| {
            edge.fires(N2, Timer::Election) && edge.log_ends()[2] == 1
        })
        .with_node_down(N0),
        milestone("n1 is elected, and commits the write with n2", |edge| {
            edge.node(N1).serving()
        })
        .with_node_down(N0),
        milestone("the client's read goes to the follower n2", |edge| edge.asks(N2)).with_node_down(N0),
        milestone("n2 answers with the value of the write", |edge| {
            edge.returns_new_value(N2)
        })
        .with_node_down(N0),
    ],
};

const fn milestone(says: &'static str, is_passed_by: fn(&Edge<'_>) -> bool) -> Milestone {
    Milestone {
        says,
        is_passed_by,
        down: None,
        applies_to: |_| true,
    }
}

/// Whether n2 must first refuse the read, and then catch up with a new leader. That takes three reads and a second
/// epoch. A server's switches alone do not promise those budgets.
fn falls_back_across_a_failover(scope: &Scope) -> bool {
    scope.has_server_switches() && (scope.root_name() == "fallback" || scope.sandbox)
}

fn value_of(write: u64) -> Bytes {
    format!("v{write}").into()
}

impl Milestone {
    const fn with_node_down(mut self, down: NodeId) -> Milestone {
        self.down = Some(down);
        self
    }

    const fn only_in(mut self, scopes: fn(&Scope) -> bool) -> Milestone {
        self.applies_to = scopes;
        self
    }
}

/// The predicates that milestones use. Those about a state read the state after the step.
impl Edge<'_> {
    fn node(&self, id: NodeId) -> &MemNode {
        self.after.replica(id).node()
    }

    /// The last index in each log.
    fn log_ends(&self) -> [u64; 3] {
        MEMBERS.map(|id| self.node(id).log().last().index.0)
    }

    /// The levels of the acknowledged writes.
    fn ack_levels(&self) -> Vec<AckLevel> {
        self.after.history.acks.iter().map(|ack| ack.level).collect()
    }

    fn stores(&self, id: NodeId, write: u64) -> bool {
        let found = self.node(id).store().get(self.cluster.key());
        found.is_some_and(|found| found.value == value_of(write))
    }

    /// The number of the write that overwrites the key: the client actor's first, or else v1.
    fn overwrite_number(&self) -> u64 {
        let scope = &self.cluster.scope;
        if scope.has_writing_client() {
            scope.first_client_write().into()
        } else {
            1
        }
    }

    fn is_overwrite_acknowledged(&self) -> bool {
        self.ack_levels().len() as u64 > self.overwrite_number()
    }

    fn has_old_value(&self, id: NodeId) -> bool {
        self.overwrite_number()
            .checked_sub(1)
            .is_some_and(|old| self.stores(id, old))
    }

    /// How many appends fill a window. At least two, because a single append would show no pipelining.
    fn window_size(&self) -> u64 {
        self.cluster.scope.limits.window.max(2).into()
    }

    /// Whether n0 has a full window of appends in flight to `follower`, with one entry each, starting at the
    /// index `first`.
    fn has_full_window(&self, follower: NodeId, first: u64) -> bool {
        let in_flight = self
            .node(N0)
            .progress_of(follower)
            .into_iter()
            .flat_map(|it| &it.in_flight);
        in_flight
            .map(|index| index.0)
            .eq(first..first + self.window_size())
    }

    /// The leader that n1 knows, and the leader that n2 knows.
    fn leaders_of_followers(&self) -> [Option<NodeId>; 2] {
        [N1, N2].map(|id| self.node(id).leader())
    }

    fn crashes(&self, id: NodeId) -> bool {
        matches!(self.action, Action::Crash { node, .. } if *node == id)
    }

    fn fires(&self, node: NodeId, timer: Timer) -> bool {
        *self.action == Action::Timeout { node, timer }
    }

    fn campaigns(&self, id: NodeId) -> bool {
        self.node(id).hard().vote == Some(id)
            && self.node(id).epoch() > self.before.replica(id).node().epoch()
    }

    fn delivered_message(&self, sender: NodeId, receiver: NodeId) -> Option<&Message> {
        match self.action {
            Action::Deliver {
                from,
                to,
                msg: Msg::Peer(message),
            } if [*from, *to] == [sender, receiver] => Some(message),
            _ => None,
        }
    }

    fn grants_pre_vote(&self) -> bool {
        let grants = |effect: &Effect| {
            matches!(
                effect,
                Effect::Send {
                    message: Message::PreVoted { .. },
                    ..
                }
            )
        };
        self.effects().iter().any(grants)
    }

    /// Whether `voter` denies a vote or a pre-vote, and only the candidate's log can be the reason.
    fn refuses_candidate(&self, voter: NodeId, candidate: NodeId) -> bool {
        let node = self.node(voter);
        match self.delivered_message(candidate, voter) {
            Some(Message::RequestVote { .. }) => node.hard().vote.is_none(),
            Some(Message::PreVote { epoch, .. }) => {
                *epoch == node.epoch() && node.leader().is_none() && !self.grants_pre_vote()
            }
            _ => false,
        }
    }

    fn is_not_caught_up(&self, id: NodeId) -> bool {
        matches!(
            self.reply_from(id),
            Some(Reply::Refused(Refusal::NotCaughtUp { .. }))
        )
    }

    fn hears_heartbeat(&self, id: NodeId) -> bool {
        matches!(self.delivered_message(N0, id), Some(Message::Append { entries, .. }) if entries.is_empty())
            && self.effects().contains(&Effect::Arm(Timer::Election))
    }

    fn asks(&self, node: NodeId) -> bool {
        *self.action == Action::ClientRequest { node }
    }

    /// The reply of replica `id` that reaches the client in this step. The sandbox's client gets its reply in
    /// the same step in which it asks.
    fn reply_from(&self, id: NodeId) -> Option<Reply> {
        match self.action {
            Action::Deliver {
                from,
                to: CLIENT,
                msg: Msg::Reply(_, reply),
            } if *from == id => Some(reply.clone()),
            Action::NoOp { node, .. } if *node == id => match self.effects().pop()? {
                Effect::Reply { reply, .. } => Some(reply),
                _ => None,
            },
            _ => None,
        }
    }

    fn returns_new_value(&self, id: NodeId) -> bool {
        matches!(self.reply_from(id), Some(Reply::Value { value, .. })
            if value == Some(value_of(self.overwrite_number())))
    }

    fn effects(&self) -> Vec<Effect> {
        let transition = self.cluster.perform(self.before, self.action);
        transition.map_or(Vec::new(), |it| it.effects.to_vec())
    }
}

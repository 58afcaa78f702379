//! Keeps a failover within one election timeout, however long that is.
//!
//! The election timeout is how long followers tolerate a silent leader. It must not run twice in a row, nor
//! at all if the leader is known to leave. Safety depends on none of this, because the protocol assumes
//! nothing about timers or delivery.
//!
//! | case | without this module | so |
//! |---|---|---|
//! | The leader sends, but hears nothing | It steps down after one timeout, and only then do the followers' timeouts begin | It stops sending |
//! | The leader falls silent or steps down because its log hangs | Its followers wait a whole timeout | They [hurry](super::timers::Timers::hurry) while it is sick |
//! | A replica denies a pre-vote, because it is sick and waits longer, or has the better log | The election waits for its next timeout | It hurries |

use super::Worker;
use crate::driver::Output;
use katakv_core::{Message, NodeId, Partition, Role};
use katakv_policy::takeover::MISSED_HEARTBEATS_MAX;
use std::time::Duration;

/// For how long a leader's heartbeats may be unanswered before it stops sending. With the default timeouts, it has
/// stepped down by then.
const HEARTBEATS_UNANSWERED_FOR: Duration = Duration::from_millis(500);

impl Worker {
    /// Whether the replica leads, although no quorum answers its heartbeats.
    pub(super) fn is_unanswered_leader(&self, partition: Partition) -> bool {
        let node = self.driver.node(partition);
        let heartbeat = self.timers.timing().heartbeat;
        let answers = |member: NodeId| {
            let missed = node
                .progress_of(member)
                .map_or(0, |progress| progress.missed_heartbeats);
            missed <= MISSED_HEARTBEATS_MAX || heartbeat.saturating_mul(missed) <= HEARTBEATS_UNANSWERED_FOR
        };
        !node.members().quorum(answers)
    }

    /// Shortens the election timeout unless the outputs from `first` on grant a pre-vote. The asking peer has
    /// waited a whole timeout, so a replica that denies must soon hear a leader, or ask for pre-votes itself.
    pub(super) fn hurry_unless_granted(&mut self, partition: Partition, first: usize) {
        let grants = |output: &Output| matches!(output, Output::Send { frame, .. } if matches!(frame.message, Message::PreVoted { .. }));
        let node = self.driver.node(partition);
        // In a rollback check or a campaign, the timeout bounds another wait: for answers, or for votes.
        let is_busy = node.checks_rollback() || matches!(node.role(), Role::Candidate { .. });
        if !is_busy && !self.outputs[first..].iter().any(grants) {
            self.timers.hurry(partition, node);
        }
    }
}

//! Checks the replies to clients.

use super::{MAJORITY, PropertyChecks, StepTaken};
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use crate::replica::ReplayedReplica;
use crate::replicas::Replicas;
use katakv_core::{AckLevel, Effect, EntryId, Fate, Index, Log, REPLICAS, Reply, RequestBody};

/// The parts of a client's request that are needed to check the reply.
#[derive(Clone, Copy, Debug)]
pub enum RequestSummary {
    Write {
        level: AckLevel,
        /// Client and sequence number of an idempotent write.
        write_id: Option<(EntryId, u64)>,
        /// The log index that the write must come after.
        after: Option<Index>,
    },
    AwaitLevel(AckLevel),
    /// A session read. The session has seen this entry.
    Session(EntryId),
    Linearizable {
        after: Option<Index>,
    },
    Other,
}

impl RequestSummary {
    /// Classifies a request. `begins` returns the log index that an operation must come after if it begins
    /// now.
    pub fn of(body: &RequestBody, begins: impl FnOnce() -> Option<Index>) -> RequestSummary {
        match body {
            // An idempotent write may have been executed before this attempt began.
            RequestBody::Idempotent { level, write } => RequestSummary::Write {
                level: *level,
                write_id: Some((write.write_id.client, write.write_id.seq)),
                after: None,
            },
            RequestBody::AwaitLevel { level, .. } => RequestSummary::AwaitLevel(*level),
            RequestBody::LinearizableRead { .. } => RequestSummary::Linearizable { after: begins() },
            body => match (body.write_level(), body.seen()) {
                (Some(level), _) => RequestSummary::Write {
                    level,
                    write_id: None,
                    after: begins(),
                },
                (_, Some(seen)) => RequestSummary::Session(seen),
                _ => RequestSummary::Other,
            },
        }
    }
}

impl PropertyChecks {
    /// Checks a reply that `replica` has sent to a client.
    pub fn check_reply(
        &mut self,
        replica: &ReplayedReplica,
        replicas: &Replicas,
        asked: RequestSummary,
        reply: &Reply,
    ) -> Result<(), BrokenProperty> {
        let history = &self.history;
        let checks = &mut self.checks;
        match (asked, reply) {
            (
                RequestSummary::Write {
                    level,
                    write_id,
                    after,
                },
                Reply::Written { at, outcome, copies },
            ) => {
                match level {
                    // The write changed nothing, so the reply promises no copy.
                    _ if !outcome.is_done() => {}
                    AckLevel::Leader => self.check_leader_ack(replica, replicas, *at)?,
                    AckLevel::Quorum | AckLevel::All => {
                        self.check_copies(
                            Property::QuorumAcksDurable,
                            (replica, replicas),
                            (level, *copies),
                            *at,
                        )?;
                        self.check_successors(replicas, *at)?;
                        self.order.check_write(after, at.index, &mut self.checks)?;
                    }
                }
                self.history
                    .check_write_outcome(&replica.node, write_id, *at, *outcome, &mut self.checks)
            }
            (RequestSummary::AwaitLevel(AckLevel::Leader), Reply::Written { at, .. }) => {
                checks.require(Property::LevelStatusCorrect, replica.has_durably(*at), || {
                    format!("{at} is reported as synced by {}, and is not", replica.node.id())
                })
            }
            (RequestSummary::AwaitLevel(level), Reply::Written { at, copies, .. }) => {
                self.check_copies(
                    Property::LevelStatusCorrect,
                    (replica, replicas),
                    (level, *copies),
                    *at,
                )?;
                self.order.check_write(None, at.index, &mut self.checks)
            }
            (RequestSummary::AwaitLevel(_) | RequestSummary::Session(_), Reply::Lost(range)) => {
                let property = match asked {
                    RequestSummary::Session(_) => Property::NoSilentLoss,
                    _ => Property::LevelStatusCorrect,
                };
                // If the first entry of the range is not committed, the later ones are not either.
                let is_committed = history.has(EntryId::new(range.epoch, range.first));
                checks.require(property, !is_committed, || {
                    format!("{range} is reported as lost, and is committed")
                })
            }
            (
                RequestSummary::Session(seen),
                Reply::Value { at, .. } | Reply::Values { at, .. } | Reply::Page { at, .. },
            ) => {
                let has_seen = history.has(seen) && at.index >= seen.index;
                checks.require(Property::ReadYourWrites, has_seen, || {
                    format!("a session that has seen {seen} reads as of {at}")
                })
            }
            (RequestSummary::Linearizable { after }, Reply::Value { at, .. }) => {
                self.order.check_read(after, at.index, checks)
            }
            (_, Reply::Fate { at, fate, .. }) => {
                let is_true = match fate {
                    Fate::Committed => history.has(*at),
                    Fate::Truncated => !history.has(*at),
                    Fate::Unknown => true,
                };
                checks.require(Property::ReportedFatesCorrect, is_true, || {
                    format!("{at} is reported as {fate:?}")
                })
            }
            _ => Ok(()),
        }
    }

    /// Checks the acknowledgement of a write at level `leader`.
    fn check_leader_ack(
        &mut self,
        leader: &ReplayedReplica,
        replicas: &Replicas,
        at: EntryId,
    ) -> Result<(), BrokenProperty> {
        // If the leader's own disk is behind, a majority of other disks also makes the write safe.
        let is_durable = leader.has_durably(at) || replicas.copies(at) >= MAJORITY;
        self.checks.require(Property::LeaderAcksDurable, is_durable, || {
            format!(
                "{at} is acknowledged, and not on the disk of {}",
                leader.node.id()
            )
        })?;
        self.leader_acks
            .check_acknowledged(&leader.node, at, replicas, &mut self.checks)
    }

    /// Checks that the entry is committed, and on as many disks as the level and the reply say. A replica
    /// that has lost its disk counts as a copy until it is a voter again.
    fn check_copies(
        &mut self,
        property: Property,
        (leader, replicas): (&ReplayedReplica, &Replicas),
        (level, reported): (AckLevel, u8),
        at: EntryId,
    ) -> Result<(), BrokenProperty> {
        let promised = match level {
            AckLevel::All => REPLICAS,
            AckLevel::Quorum | AckLevel::Leader => MAJORITY,
        };
        let promised = promised.max(reported.into());
        let copies = replicas.copies(at);
        let members = leader.node.members();
        let lost = members
            .all()
            .filter(|member| members.counts(*member) && self.rebuilding.has(*member));
        let is_enough = copies + lost.count() >= promised && self.history.has(at);
        self.checks.require(property, is_enough, || {
            format!("{at} is acknowledged at level {level} and on {reported} disks, and is on {copies}")
        })
    }

    /// No replica of a later epoch may have committed, or serve, without an entry that is acknowledged now.
    fn check_successors(&mut self, replicas: &Replicas, at: EntryId) -> Result<(), BrokenProperty> {
        for node in replicas.nodes().filter(|node| node.epoch() > at.epoch) {
            if node.commit() >= at.index || node.serving() {
                let has_it = node.log().epoch_at(at.index) == Some(at.epoch);
                self.checks
                    .require(Property::DeposedNeverAcknowledges, has_it, || {
                        format!(
                            "{at} is acknowledged, and {} lacks it in {}",
                            node.id(),
                            node.epoch()
                        )
                    })?;
            }
        }
        Ok(())
    }
}

/// Checks that a stale read is answered by a voter, as of the entry that it has applied, and that the reply
/// reports at least the lag that the voter knows of.
pub fn check_stale_reads(step: &StepTaken<'_>, checks: &mut CheckCounts) -> Result<(), BrokenProperty> {
    for effect in step.effects {
        let Effect::Reply {
            reply: Reply::StaleValue { at, lag, .. },
            ..
        } = effect
        else {
            continue;
        };
        let node = step.node;
        let last = step.before.last.index;
        let id = node.id();
        let applied = node.applied();
        let is_true =
            node.membership().is_voter() && *at == applied && *lag >= last.0.saturating_sub(at.index.0);
        checks.require(Property::StaleReadsReportLag, is_true, || {
            format!(
                "{id} has applied {applied} of {last}, and answers as of {at} with a lag of {lag} entries"
            )
        })?;
    }
    Ok(())
}

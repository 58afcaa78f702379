//! Maps the replies to clients to facts and actions of the protocol.

use super::actions::{CheckResult, Step, ensure};
use super::evaluate::Value;
use super::view::log_contains;
use katakv_core::{
    AckLevel, Effect, EntryId, Fate, Index, Input, LostRange, Reply, Request, RequestBody, RequestId,
};

impl<'a> Step<'a> {
    fn requests(&self) -> &'a [Request] {
        match self.cause.input {
            Some(Input::Requests(requests)) => requests,
            _ => &[],
        }
    }

    fn replies(&self) -> impl Iterator<Item = (RequestId, &'a Reply)> + use<'a> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Reply { request, reply } => Some((*request, reply)),
            _ => None,
        })
    }

    /// Takes the action `begin` if the step starts a round. Each linearizable read that the leader accepts
    /// needs a round that begins now.
    pub(super) fn begin_round(&mut self) -> CheckResult {
        let Some(kept) = &self.after.leadership else {
            return Ok(());
        };
        let before = self.before.leadership.as_ref();
        let (round, waited) = before.map_or((0, &[][..]), |before| (before.round, &before.reads));
        let unanswered = waited.iter().skip_while(|read| Some(*read) != kept.reads.first());
        let arrived = &kept.reads[unanswered
            .zip(&kept.reads)
            .take_while(|(old, new)| old == new)
            .count()..];
        match arrived.iter().map(|(_, round, _)| *round).min() {
            Some(first) => self.node.take("begin", &[self.after.round(first)]),
            None if kept.round != round => self.node.take("begin", &[self.after.round(kept.round)]),
            None => Ok(()),
        }
    }

    pub(super) fn check_replies(&mut self) -> CheckResult {
        for (request, reply) in self.replies() {
            let body = self
                .requests()
                .iter()
                .find(|each| each.id == request)
                .map(|each| &each.body);
            let does = format_args!("answers “{reply}”");
            let commit = Value::from(self.after.entry(self.after.commit));
            match (reply, body) {
                (Reply::Written { at, .. }, _) if self.is_at_level_leader(request, body) => {
                    ensure(
                        log_contains(&self.after.log, *at),
                        "acknowledges a write that is not in its log",
                    )?;
                }
                (
                    Reply::Value { at, .. } | Reply::Values { at, .. } | Reply::Page { at, .. },
                    Some(
                        RequestBody::Read { seen, .. }
                        | RequestBody::ReadKeys { seen, .. }
                        | RequestBody::Scan { seen, .. },
                    ),
                ) => {
                    self.node.take("read", &[(*seen).into(), (*at).into()])?;
                }
                (Reply::Value { at, .. }, _) => self.answer(request, *at)?,
                (Reply::Lost(range), _) => self.check_lost_range(*range)?,
                (
                    Reply::Fate {
                        at,
                        fate: Fate::Truncated,
                        ..
                    },
                    _,
                ) => self.node.take("lose", &[(*at).into(), commit])?,
                (
                    Reply::Written { at, .. }
                    | Reply::StaleValue { at, .. }
                    | Reply::Fate {
                        at,
                        fate: Fate::Committed,
                        ..
                    },
                    _,
                ) => {
                    self.require_fact(does, "committed", &[(*at).into()])?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that each entry of the range is lost. A client chooses the range's length, so this checks only
    /// three entries, which stand for all. The committed entries of an epoch are contiguous: if the range
    /// overlaps them, it does so at its entry nearest to their end. And if any entry of the range may follow
    /// the commit, the last one may.
    fn check_lost_range(&mut self, LostRange { epoch, first, last }: LostRange) -> CheckResult {
        let commit = self.after.entry(self.after.commit);
        let end = self.after.log.last_of_epoch(epoch).unwrap_or(first);
        let nearest = end.min(commit.index).max(first).min(last);
        let lose = |index| {
            self.node
                .take("lose", &[EntryId::new(epoch, index).into(), commit.into()])
        };
        [first, nearest, last].into_iter().try_for_each(lose)
    }

    /// Whether the request is at level `leader`, and so may be acknowledged before it is committed.
    fn is_at_level_leader(&self, request: RequestId, body: Option<&RequestBody>) -> bool {
        match body {
            Some(
                RequestBody::Write { level, .. }
                | RequestBody::Transact { level, .. }
                | RequestBody::Idempotent { level, .. }
                | RequestBody::AwaitLevel { level, .. },
            ) if *level == AckLevel::Leader => true,
            _ => self
                .before
                .leadership
                .as_ref()
                .is_some_and(|kept| kept.at_level_leader.contains(&request)),
        }
    }

    /// Takes the action `answer` for a linearizable read that is answered from the state at `at`.
    fn answer(&mut self, request: RequestId, at: EntryId) -> CheckResult {
        let mut reads = self.before.leadership.iter().flat_map(|kept| &kept.reads);
        let waited: Option<&(RequestId, u64, Index)> = reads.find(|(each, ..)| *each == request);
        let (_, round, index) = waited.ok_or("answers a linearizable read that has waited for no round")?;
        let round = self.before.round(*round);
        let group = self.after.group;
        let quorum = self.quorum(group, "confirmed", &[round], |step| {
            step.node.take("confirm", &[round])
        })?;
        self.node.take(
            "answer",
            &[
                round,
                self.before.entry(*index).into(),
                at.into(),
                quorum,
                group.entry.into(),
            ],
        )
    }
}

//! Maps a step of the code to actions of the abstract protocol. This file only proposes the actions, and the
//! protocol's conditions decide whether they are allowed.

use super::claims::{Claims, offered_log};
use super::evaluate::{Evaluator, Value};
use super::groups::Group;
use super::view::{Cause, View, vote};
use super::words;
use katakv_core::{Effect, EntryId, Index, Input, Message, NodeId};

pub(super) type CheckResult = Result<(), String>;

pub(super) struct Step<'a> {
    pub before: &'a View,
    pub(super) cause: Cause<'a>,
    pub(super) after: &'a View,
    pub(super) effects: &'a [Effect],
    pub(super) node: Evaluator<'a>,
}

pub(super) fn ensure(is_true: bool, otherwise: &str) -> CheckResult {
    is_true.then_some(()).ok_or_else(|| otherwise.to_owned())
}

impl<'a> Step<'a> {
    pub(super) fn new(
        before: &'a View,
        cause: Cause<'a>,
        after: &'a View,
        effects: &'a [Effect],
    ) -> Step<'a> {
        let message = match cause.input {
            Some(Input::Receive { from, message }) => Some((*from, message)),
            _ => None,
        };
        let logs = vec![&after.log, &before.log, &after.disk_log, &before.disk_log];
        let tails = effects.iter().filter_map(|effect| match effect {
            Effect::Persist(record) => record.tail.as_ref(),
            _ => None,
        });
        let appended = tails.flat_map(|tail| tail.entries.iter().filter_map(Group::of));
        let groups = [before.group].into_iter().chain(appended).collect();
        let node = Evaluator::new(Claims::new(before, message), logs, groups);
        Step {
            before,
            cause,
            after,
            effects,
            node,
        }
    }

    /// Takes the actions of the step, and returns their names.
    pub(super) fn take_actions(mut self) -> Result<Vec<&'static str>, String> {
        self.sync()?;
        match self.cause.input {
            None => self.restart()?,
            Some(_) => {
                self.check_records()?;
                self.change_epoch()?;
                self.campaign()?;
                self.commit()?;
                self.change_log()?;
                self.change_membership()?;
                self.begin_round()?;
            }
        }
        self.finish()
    }

    pub(super) fn finish(mut self) -> Result<Vec<&'static str>, String> {
        self.check_sent_messages()?;
        self.check_replies()?;
        self.check_final_state()?;
        Ok(self.node.taken_actions())
    }

    pub(super) fn own(&self, name: &str) -> Value {
        let own = self.node.own().find(|(each, _)| *each == name);
        own.expect("a node has it").1
    }

    /// Fails unless the node knows the fact. `does` describes, for the error, what the replica does that
    /// claims the fact.
    pub(super) fn require_fact(
        &self,
        does: impl std::fmt::Display,
        fact: &str,
        arguments: &[Value],
    ) -> CheckResult {
        match self.node.knows(fact, arguments) {
            true => Ok(()),
            false => Err(format!(
                "{does}, and does not know that {}",
                words::describe_fact(fact, arguments)
            )),
        }
    }

    /// Finds a quorum of `group` for whose members the fact is known. If there is none, calls `own`, in which
    /// the node makes the fact true of itself. If that is not enough, returns all members, so that the
    /// caller's action reports what is missing.
    pub(super) fn quorum(
        &mut self,
        group: Group,
        fact: &str,
        rest: &[Value],
        own: impl Fn(&mut Self) -> CheckResult,
    ) -> Result<Value, String> {
        let known =
            |step: &Self| group.quorum(|node| step.node.knows(fact, &[&[node.into()], rest].concat()));
        let nodes = match known(self) {
            None => own(self).map(|()| known(self))?,
            nodes => nodes,
        };
        let nodes = nodes.or_else(|| group.quorum(|_| true));
        Ok(Value::Quorum(
            group.entry,
            nodes.expect("all members are a quorum"),
        ))
    }

    /// Makes the node give up its role, and the vote that it holds back until a sync.
    pub(super) fn give_up_role(&mut self) -> CheckResult {
        self.node.take("retire", &[])?;
        self.node.take("release", &[])
    }

    fn sent_messages(&self) -> impl Iterator<Item = (NodeId, &'a Message)> + use<'a> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } => Some((*to, message)),
            _ => None,
        })
    }

    fn change_epoch(&mut self) -> CheckResult {
        let before = self.before;
        let after = self.after;
        let is_elected = before.votes.is_some() && after.leadership.is_some();
        let gives_up = before.leadership.is_some() && after.leadership.is_none()
            || before.votes.is_some() && after.votes.is_none() && !is_elected;
        if before.epoch != after.epoch {
            self.give_up_role()?;
        } else if gives_up {
            self.node.take("retire", &[])?;
        }
        match (before.epoch != after.epoch, &after.votes) {
            (true, Some(_)) => self
                .node
                .take("campaign", &[after.epoch.into(), after.own("known")]),
            (true, None) => self.node.take("enter", &[after.epoch.into()]),
            (false, _) => Ok(()),
        }
    }

    fn campaign(&mut self) -> CheckResult {
        let id = Value::from(self.after.id);
        let epoch = Value::from(self.after.epoch);
        if self
            .sent_messages()
            .any(|(_, message)| matches!(message, Message::RequestVote { .. }))
        {
            self.node.take("request", &[])?;
        }
        let is_elected = self.after.leadership.is_some() && self.before.leadership.is_none();
        let counts_itself = self
            .after
            .votes
            .iter()
            .flatten()
            .any(|voter| *voter == self.after.id);
        let log = self.before.log.last().into();
        let group = self.before.group;
        if (is_elected || counts_itself) && !self.node.knows("voted", &[id, epoch, id, log]) {
            self.node.take("request", &[])?;
            self.node.take("favour", &[id, log])?;
            self.node.take("vote", &[id])?;
            self.node.take("release", &[])?;
        }
        if is_elected {
            let quorum = self.quorum(group, "voted", &[epoch, id, log], |_| Ok(()))?;
            self.node.take("elect", &[quorum, group.entry.into(), log])?;
        }
        Ok(())
    }

    fn change_log(&mut self) -> CheckResult {
        let old = &self.before.log;
        let new = &self.after.log;
        if old == new || self.is_removed() {
            return Ok(());
        }
        if self.after.leadership.is_some() {
            let indexes = old.last().index.next().0..=new.last().index.0;
            for entry in indexes.map(|index| self.after.entry(Index(index))) {
                let is_group = self
                    .node
                    .in_force(entry)
                    .is_some_and(|group| group.entry == entry);
                self.node
                    .take(if is_group { "regroup" } else { "propose" }, &[entry.into()])?;
            }
            return ensure(
                new.up_to(old.last().index) == *old,
                "leads, and changes what it had in its log",
            );
        }
        self.node.take("append", &[new.last().into()])?;
        let offered = self.node.claims.offered.as_ref();
        ensure(
            offered.is_some_and(|log| log.up_to(new.last().index) == *new),
            "has other entries than its leader before the last one",
        )
    }

    /// Takes the action `commit` if a leader has committed more. It comes before the log changes, because a
    /// leader counts copies before it appends anything.
    fn commit(&mut self) -> CheckResult {
        let after = self.after;
        let group = self.before.group;
        let commit = after.entry(after.commit).into();
        let is_new = self.own("commit") != after.own("commit") || !self.node.knows("committed", &[commit]);
        if after.leadership.is_some() && is_new {
            let own_copy = |step: &mut Self| step.node.take("acknowledge", &[commit]);
            let quorum = self.quorum(group, "acknowledged", &[after.epoch.into(), commit], own_copy)?;
            self.node.take("commit", &[commit, quorum, group.entry.into()])?;
        }
        Ok(())
    }

    /// Checks that the node knows every fact that its sent messages claim. `claims.rs` assumes those facts at
    /// the receiver.
    fn check_sent_messages(&mut self) -> CheckResult {
        let after = self.after;
        let id = Value::from(self.after.id);
        for (to, message) in self.sent_messages() {
            let (does, epoch) = (format_args!("sends “{message}”"), Value::from(message.epoch()));
            match message {
                Message::RequestVote { last, .. } => {
                    self.require_fact(does, "requested", &[id, epoch, (*last).into()])?
                }
                Message::Vote { .. } | Message::VoteFor { .. } => {
                    let named = vote((to, message)).and_then(|(_, named)| named);
                    self.favour(to, named)?;
                    self.node.take("vote", &[to.into()])?;
                    match named {
                        Some(log) => self.require_fact(does, "voted", &[id, epoch, to.into(), log.into()])?,
                        None => ensure(epoch == self.own("epoch"), "votes in another epoch than it is in")?,
                    }
                }
                Message::Append { .. } | Message::Snapshot { .. } => {
                    let offered = offered_log(message, &after.log)
                        .filter(|log| after.log.up_to(log.last().index) == *log);
                    let last = offered
                        .ok_or_else(|| format!("{does}, which is no part of its log"))?
                        .last();
                    self.require_fact(does, "offered", &[epoch, after.log.last().into()])?;
                    let commit = match message {
                        Message::Append { commit, .. } => self.entry(does, *commit)?,
                        _ => last.into(),
                    };
                    self.require_fact(does, "committed", &[commit])?;
                    self.require_fact(does, "settled", &[epoch, commit])?;
                    self.require_fact(does, "led", &[epoch, id])?;
                    if let Message::Snapshot { snapshot, .. } = message {
                        self.check_group_kept(&snapshot.epoch_history)?;
                    }
                }
                Message::Appended { matched, .. } => {
                    let entry = self.entry(does, *matched)?;
                    self.node.take("acknowledge", &[entry])?;
                    self.require_fact(does, "acknowledged", &[id, epoch, entry])?;
                }
                // Round 0 is only a ping, so it claims nothing.
                Message::Confirm {
                    epoch,
                    round: round @ 1..,
                } => self.require_fact(does, "begun", &[Value::Round(*epoch, *round)])?,
                Message::Confirmed {
                    epoch,
                    round: round @ 1..,
                } => self.node.take("confirm", &[Value::Round(*epoch, *round)])?,
                // These claim nothing.
                Message::Confirm { round: 0, .. }
                | Message::Confirmed { round: 0, .. }
                | Message::PreVote { .. }
                | Message::PreVoted { .. }
                | Message::Rejected { .. }
                | Message::LearnerAppended { .. }
                | Message::LearnerRejected { .. }
                | Message::TimeoutNow { .. }
                | Message::Restarted { .. }
                | Message::Promised { .. }
                | Message::PromisedAmong { .. }
                | Message::Dismissed { .. } => {}
            }
        }
        Ok(())
    }

    fn entry(&self, does: impl std::fmt::Display, index: Index) -> Result<Value, String> {
        let entry = Some(self.after.entry(index)).filter(|entry| entry.index == index);
        entry
            .map(Value::from)
            .ok_or_else(|| format!("{does}, and has no entry at {index}"))
    }

    /// Takes the action `favour`, if needed, for a vote that the replica holds back or sends. `named` is the
    /// end of the log that the vote names, if any.
    fn favour(&mut self, candidate: NodeId, named: Option<EntryId>) -> CheckResult {
        let favoured = named.map(|log| [self.after.id.into(), log.into()]);
        let is_old = self.own("favours") == candidate.into()
            && favoured.is_none_or(|it| self.node.knows("favoured", &it));
        if let Some(Input::Receive {
            message: Message::RequestVote { last, .. },
            ..
        }) = self.cause.input
            && !is_old
        {
            self.node.take("favour", &[candidate.into(), (*last).into()])?;
        }
        favoured.map_or(Ok(()), |it| self.require_fact("votes", "favoured", &it))
    }

    /// Checks the replica after the step. The node must know every fact that `claims.rs` will assume of this
    /// state, and the state must equal the result of the actions.
    fn check_final_state(&mut self) -> CheckResult {
        let after = self.after;
        let does = "goes on";
        let id = Value::from(after.id);
        let epoch = Value::from(after.epoch);
        for (candidate, named) in &after.favours {
            self.favour(*candidate, *named)?;
        }
        if after.favours.is_empty() && self.own("favours") != Value::Node(None) {
            self.node.take("release", &[])?;
        }
        self.require_fact("commits", "committed", &[self.entry(does, after.commit)?])?;
        self.require_fact("applies", "committed", &[after.applied.into()])?;
        for voter in after.votes.iter().flatten() {
            self.require_fact(
                "counts a vote",
                "voted",
                &[(*voter).into(), epoch, id, after.log.last().into()],
            )?;
        }
        if let Some(held) = after.held {
            self.require_fact(
                "holds an acknowledgement",
                "offered",
                &[epoch, self.entry(does, held)?],
            )?;
        }
        if let Some(kept) = &after.leadership {
            self.require_fact("leads", "settled", &[epoch, after.entry(after.commit).into()])?;
            let in_force = self.node.in_force(after.log.last());
            ensure(
                in_force == Some(after.group),
                "leads another group than its log has",
            )?;
            for &(peer, matched, confirmed) in &kept.followers {
                if matched > Index::ZERO {
                    let entry = self.entry(does, matched)?;
                    self.require_fact("counts a copy", "acknowledged", &[peer.into(), epoch, entry])?;
                }
                if confirmed > 0 {
                    self.require_fact(
                        "counts a confirmation",
                        "confirmed",
                        &[peer.into(), after.round(confirmed)],
                    )?;
                }
            }
            for (_, round, index) in kept
                .reads
                .chunk_by(|one, next| (one.1, one.2) == (next.1, next.2))
                .map(|same| same[0])
            {
                self.require_fact(
                    "lets a read wait",
                    "asked",
                    &[after.round(round), self.entry(does, index)?],
                )?;
            }
        }
        match self.node.own().find(|(name, value)| after.own(name) != *value) {
            Some((name, value)) => Err(format!(
                "ends in a state in which {}. After the same actions of the proved protocol, {}",
                words::describe_own_field(name, after.own(name)),
                words::describe_own_field(name, value)
            )),
            None => Ok(()),
        }
    }
}

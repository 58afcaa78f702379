//! Which actions a step is. This file only proposes them: the protocol says whether they are allowed.

use super::claims::{Claims, continued, offered_by};
use super::evaluate::{Evaluator, MAJORITY, Value, call_text};
use super::view::{Cause, View};
use katakv_core::{Base, Effect, EpochHistory, Index, Input, Message, NodeId, Record};

pub(super) type Followed = Result<(), String>;

pub(super) struct Step<'a> {
    pub before: &'a View,
    pub(super) cause: Cause<'a>,
    pub(super) after: &'a View,
    pub(super) effects: &'a [Effect],
    pub(super) node: Evaluator<'a>,
}

/// The log after a record. `None` if the record does not fit.
fn log_after(log: &EpochHistory, record: &Record) -> Option<EpochHistory> {
    match (&record.tail, &record.base) {
        (Some(tail), _) => continued(log, tail.after, tail.entries.iter().map(|entry| entry.id)),
        (None, Some(Base::Installed(snapshot))) => Some(snapshot.epoch_history.clone()),
        (None, Some(Base::Compacted(_)) | None) => Some(log.clone()),
    }
}

fn ensure(is_true: bool, otherwise: &str) -> Followed {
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
        let node = Evaluator::new(Claims::new(before, message), logs);
        Step {
            before,
            cause,
            after,
            effects,
            node,
        }
    }

    /// Takes the actions of the step, and returns their names.
    pub(super) fn follow(mut self) -> Result<Vec<&'static str>, String> {
        self.sync()?;
        match self.cause.input {
            None => self.restart()?,
            Some(_) => {
                self.persist()?;
                self.change_epoch()?;
                self.campaign()?;
                self.change_log()?;
                self.lead()?;
            }
        }
        self.send()?;
        self.reply()?;
        self.keep()?;
        Ok(self.node.taken())
    }

    fn own(&self, name: &str) -> Value {
        let own = self.node.own().find(|(each, _)| *each == name);
        own.expect("a node has it").1
    }

    /// Fails unless the fact is known. `does` is what claims it.
    pub(super) fn claim(&self, does: impl std::fmt::Display, fact: &str, arguments: &[Value]) -> Followed {
        match self.node.knows(fact, arguments) {
            true => Ok(()),
            false => Err(format!(
                "{does}, and does not know `{}`",
                call_text(fact, arguments.iter().copied())
            )),
        }
    }

    /// A majority, with as many nodes as possible of which the fact is known. If too few are, the node itself first does
    /// what makes it true.
    pub(super) fn quorum(
        &mut self,
        fact: &str,
        rest: &[Value],
        own: impl Fn(&mut Self) -> Followed,
    ) -> Result<Value, String> {
        let is_missing =
            |step: &Self, node: &NodeId| !step.node.knows(fact, &[&[(*node).into()], rest].concat());
        let mut members = self.before.members();
        if members.iter().filter(|node| !is_missing(self, node)).count() < MAJORITY {
            own(self)?;
        }
        members.sort_by_key(|node| is_missing(self, node));
        Ok(Value::Quorum(std::array::from_fn(|place| members[place])))
    }

    fn sync(&mut self) -> Followed {
        let mut log = self.before.disk_log.clone();
        let mut epoch = self.before.disk_epoch;
        for record in self.cause.synced {
            if let Some(hard) = record.hard {
                if std::mem::replace(&mut epoch, hard.epoch) != epoch {
                    self.node.take("sync_epoch", &[epoch.into()])?;
                }
                if self.own("disk_vote") != Value::Node(hard.vote) {
                    self.node.take("sync_vote", &[Value::Node(hard.vote)])?;
                }
            }
            let longer = log_after(&log, record).ok_or("syncs a record that does not fit its disk")?;
            if longer != log {
                self.node.claims.record = Some((epoch, longer.last()));
                // A later record of this step may take the old end away again.
                self.node.passing = Some(std::mem::replace(&mut log, longer));
                self.node.take("sync_log", &[log.last().into()])?;
            }
        }
        ensure(
            log == self.after.disk_log,
            "has another log on its disk than its records say",
        )
    }

    fn restart(&mut self) -> Followed {
        self.node.take("retire", &[])?;
        self.node.take("restart", &[])?;
        ensure(
            self.after.log == self.after.disk_log,
            "restarts with another log than its disk has",
        )
    }

    /// The records in flight lead from the disk to the memory. So a record claims `offered`, as the memory did.
    fn persist(&self) -> Followed {
        let (mut epoch, mut log) = (self.before.epoch, Some(self.before.log.clone()));
        for effect in self.effects {
            if let Effect::Persist(record) = effect {
                epoch = record.hard.map_or(epoch, |hard| hard.epoch);
                log = log.and_then(|log| log_after(&log, record));
            }
        }
        ensure(epoch == self.after.epoch, "persists another epoch than it is in")?;
        ensure(
            log.as_ref() == Some(&self.after.log),
            "persists another log than it has",
        )
    }

    fn sent(&self) -> impl Iterator<Item = (NodeId, &'a Message)> + use<'a> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } => Some((*to, message)),
            _ => None,
        })
    }

    fn change_epoch(&mut self) -> Followed {
        let (before, after) = (self.before, self.after);
        let is_elected = before.votes.is_some() && after.leadership.is_some();
        let votes = self
            .sent()
            .any(|(_, message)| matches!(message, Message::Vote { .. } | Message::VoteFor { .. }));
        let gives_up = before.leadership.is_some() && after.leadership.is_none()
            || before.votes.is_some() && after.votes.is_none() && !is_elected
            || before.favours.is_some() && after.favours.is_none() && !votes;
        if gives_up || before.epoch != after.epoch {
            self.node.take("retire", &[])?;
        }
        match (before.epoch != after.epoch, &after.votes) {
            (true, Some(_)) => self.node.take("campaign", &[after.epoch.into()]),
            (true, None) => self.node.take("enter", &[after.epoch.into()]),
            (false, _) => Ok(()),
        }
    }

    fn campaign(&mut self) -> Followed {
        let (id, epoch) = (Value::from(self.after.id), Value::from(self.after.epoch));
        if self
            .sent()
            .any(|(_, message)| matches!(message, Message::RequestVote { .. }))
        {
            self.node.take("request", &[])?;
        }
        let own_vote = |step: &mut Self| {
            step.node.take("request", &[])?;
            step.node.take("favour", &[id, step.own("log")])?;
            step.node.take("vote", &[id])
        };
        let counts_itself = self
            .after
            .votes
            .iter()
            .flatten()
            .any(|voter| *voter == self.after.id);
        if counts_itself && !self.node.knows("voted", &[id, epoch, id]) {
            own_vote(self)?;
        }
        if self.after.leadership.is_some() && self.own("leads") == Value::Bool(false) {
            let quorum = self.quorum("voted", &[epoch, id], own_vote)?;
            self.node.take("elect", &[quorum])?;
        }
        Ok(())
    }

    fn change_log(&mut self) -> Followed {
        let (old, new) = (&self.before.log, &self.after.log);
        if old == new {
            return Ok(());
        }
        if self.after.leadership.is_some() {
            let indexes = old.last().index.next().0..=new.last().index.0;
            let mut proposed = indexes.map(|index| self.after.entry(Index(index)));
            proposed.try_for_each(|entry| self.node.take("propose", &[entry.into()]))?;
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

    fn lead(&mut self) -> Followed {
        let after = self.after;
        let commit = after.entry(after.commit).into();
        let is_new = self.own("commit") != after.own("commit") || !self.node.knows("committed", &[commit]);
        if after.leadership.is_some() && is_new {
            let own_copy = |step: &mut Self| step.node.take("acknowledge", &[commit]);
            let quorum = self.quorum("acknowledged", &[after.epoch.into(), commit], own_copy)?;
            self.node.take("commit", &[commit, quorum])?;
        }
        self.begin_round()
    }

    /// Each message claims what `claims.rs` takes from it.
    fn send(&mut self) -> Followed {
        let (after, id) = (self.after, Value::from(self.after.id));
        for (to, message) in self.sent() {
            let (does, epoch) = (format_args!("sends “{message}”"), Value::from(message.epoch()));
            match message {
                Message::RequestVote { last, .. } => {
                    self.claim(does, "requested", &[id, epoch, (*last).into()])?
                }
                Message::Vote { .. } | Message::VoteFor { .. } => {
                    self.favour(to)?;
                    self.node.take("vote", &[to.into()])?;
                    self.claim(does, "voted", &[id, epoch, to.into()])?;
                }
                Message::Append { .. } | Message::Snapshot { .. } => {
                    let offered = offered_by(message, &after.log)
                        .filter(|log| after.log.up_to(log.last().index) == *log);
                    let last = offered
                        .ok_or_else(|| format!("{does}, which is no part of its log"))?
                        .last();
                    self.claim(does, "offered", &[epoch, after.log.last().into()])?;
                    let commit = match message {
                        Message::Append { commit, .. } => self.entry(does, *commit)?,
                        _ => last.into(),
                    };
                    self.claim(does, "committed", &[commit])?;
                }
                Message::Appended { matched, .. } => {
                    let entry = self.entry(does, *matched)?;
                    self.node.take("acknowledge", &[entry])?;
                    self.claim(does, "acknowledged", &[id, epoch, entry])?;
                }
                // Round 0 only shows that a follower is there.
                Message::Confirm {
                    epoch,
                    round: round @ 1..,
                } => self.claim(does, "begun", &[Value::Round(*epoch, *round)])?,
                Message::Confirmed {
                    epoch,
                    round: round @ 1..,
                } => self.node.take("confirm", &[Value::Round(*epoch, *round)])?,
                _ => {}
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

    fn favour(&mut self, candidate: NodeId) -> Followed {
        match self.cause.input {
            Some(Input::Receive {
                message: Message::RequestVote { last, .. },
                ..
            }) if self.own("favours") != candidate.into() => {
                self.node.take("favour", &[candidate.into(), (*last).into()])
            }
            _ => Ok(()),
        }
    }

    /// The replica claims what `claims.rs` takes from it, and has what the actions have led to.
    fn keep(&mut self) -> Followed {
        let (after, does) = (self.after, "goes on");
        let (id, epoch) = (Value::from(after.id), Value::from(after.epoch));
        after.favours.map_or(Ok(()), |candidate| self.favour(candidate))?;
        self.claim("commits", "committed", &[self.entry(does, after.commit)?])?;
        self.claim("applies", "committed", &[after.applied.into()])?;
        for voter in after.votes.iter().flatten() {
            self.claim("counts a vote", "voted", &[(*voter).into(), epoch, id])?;
        }
        if let Some(held) = after.held {
            self.claim(
                "holds an acknowledgement",
                "offered",
                &[epoch, self.entry(does, held)?],
            )?;
        }
        if let Some(kept) = &after.leadership {
            for (place, peer) in after.peers.into_iter().enumerate() {
                if kept.matched[place] > Index::ZERO {
                    let entry = self.entry(does, kept.matched[place])?;
                    self.claim("counts a copy", "acknowledged", &[peer.into(), epoch, entry])?;
                }
                if kept.confirmed[place] > 0 {
                    self.claim(
                        "counts a confirmation",
                        "confirmed",
                        &[peer.into(), after.round(kept.confirmed[place])],
                    )?;
                }
            }
            for (_, round, index) in kept
                .reads
                .chunk_by(|one, next| (one.1, one.2) == (next.1, next.2))
                .map(|same| same[0])
            {
                self.claim(
                    "lets a read wait",
                    "asked",
                    &[after.round(round), self.entry(does, index)?],
                )?;
            }
        }
        match self.node.own().find(|(name, value)| after.own(name) != *value) {
            Some((name, value)) => Err(format!(
                "has {name} = {}, and its actions lead to {value}",
                after.own(name)
            )),
            None => Ok(()),
        }
    }
}

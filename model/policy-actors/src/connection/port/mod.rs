//! The Redis port actor. It takes the same steps as `impl/redis` in the same order, and uses the same
//! [`ConnectionRules`].
//!
//! The server's code is sequential, and waits for replies. To stay sequential too, [`Run`] executes a
//! pipeline from its beginning with the replies so far, and stops at the first request that has no reply.
//! After the next reply, the port runs the pipeline again.

mod reads;

use crate::connection::vocabulary::{Answer, Call, Command, KEY_A, KEY_B, Msg, Pipeline, Seen, Who, list};
use katakv_core::session::{Next, Read, Token};
use katakv_core::{
    AckLevel, Bytes, Condition, EntryId, LostRange, Op, Outcome, Reply, RequestBody, Transaction,
};
use katakv_policy::connection::{ConnectionRules, FOLLOWERS, Identity, Name, Observation, Positions, User};
use std::slice;

/// The port's state.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct Port {
    /// The connection's state from before the current pipeline.
    connection: Connection,
    /// The present pipeline, Ann's token in it, and the partition's replies so far.
    running: Option<(Pipeline, Seen, Vec<Reply>)>,
}

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct Connection {
    positions: Positions,
    /// The user of the requests without a token.
    own: User,
    watched: Option<Condition>,
    has_written_elsewhere: bool,
}

impl Port {
    /// Takes a pipeline or a reply. Returns the next request, or the answers.
    pub(super) fn receive(&mut self, rules: &dyn ConnectionRules, msg: Msg) -> Msg {
        let (pipeline, token, replies) = match (msg, self.running.take()) {
            (Msg::Pipeline(pipeline, token), None) => (pipeline, token, Vec::new()),
            (Msg::Reply(reply), Some((pipeline, token, replies))) => {
                (pipeline, token, [replies, vec![reply]].concat())
            }
            _ => unreachable!("one message is in flight"),
        };
        let identity = Identity::Token(Name::of(format!("{token:?}").as_bytes()));
        let mut run = Run {
            rules,
            pipeline: &pipeline,
            connection: self.connection.clone(),
            anns: vec![
                User {
                    identity,
                    seen: token.token()
                };
                pipeline.calls.len()
            ],
            replies: replies.iter(),
        };
        match run.execute_pipeline() {
            Ok(answers) => {
                self.connection = run.connection;
                Msg::Answers(answers, Seen::of(self.connection.own.seen))
            }
            Err(request) => {
                self.running = Some((pipeline, token, replies));
                Msg::Request(request)
            }
        }
    }
}

/// One execution of a pipeline.
struct Run<'a> {
    rules: &'a dyn ConnectionRules,
    pipeline: &'a Pipeline,
    connection: Connection,
    /// Ann's session for each call of the pipeline. Each call with a token has a session of its own.
    anns: Vec<User>,
    replies: slice::Iter<'a, Reply>,
}

/// The result of a step that may have to wait. The error is the request whose reply has not arrived yet.
type StepResult<T> = Result<T, RequestBody>;

/// The result of reading one key.
#[derive(Clone)]
struct KeyRead {
    at: EntryId,
    version: Option<EntryId>,
    value: Option<Bytes>,
}

impl Run<'_> {
    fn execute_pipeline(&mut self) -> StepResult<Vec<(Answer, Option<Seen>)>> {
        let calls = &self.pipeline.calls;
        let mut answers = Vec::new();
        while let rest @ [first, ..] = &calls[answers.len()..] {
            let gets = rest
                .iter()
                .take_while(|call| matches!(call.command, Command::Get(_)))
                .count();
            match first.command {
                Command::Get(_) if gets > 1 => answers.extend(self.read_together(&rest[..gets])?),
                Command::Get(_) => answers.push(value_of(self.read(first, self.pipeline.reads_at_leader)?)),
                Command::Set(_) | Command::GetSet => answers.extend(self.write(rest)?),
                Command::SetElsewhere => {
                    self.connection.has_written_elsewhere = true;
                    answers.push(Answer::Ok);
                }
                Command::Watch => answers.push(self.watch(first)?),
                Command::Exec => answers.push(self.exec(first)?),
                Command::Wait => answers.push(self.wait(first)?),
                Command::Reset => answers.push(self.reset(first)),
            }
        }
        let tokens = calls
            .iter()
            .map(|call| (call.who == Who::Ann).then(|| Seen::of(self.user(call).seen)));
        Ok(answers.into_iter().zip(tokens).collect())
    }

    /// Answers the first call, which writes, and those after it that share its entry.
    fn write(&mut self, calls: &[Call]) -> StepResult<Vec<Answer>> {
        let rules = self.rules;
        let level = self.pipeline.level;
        let first = &calls[0];
        if !rules.may_share_entry(self.user(first)) {
            return Ok(vec![self.write_alone(first, None)?]);
        }
        // At level `leader` a `SET` needs no majority, and a command that returns a value does.
        let fits = |call: &Call| match call.command {
            Command::Set(_) => true,
            command => level != AckLevel::Leader && [Command::Get(KEY_A), Command::GetSet].contains(&command),
        };
        let others = calls[1..]
            .iter()
            .take_while(|call| fits(call) && rules.may_share_entry(self.user(call)));
        let calls = &calls[..=others.count()];

        // The port uses no session to write a shared entry, or for the read before that write.
        let mut read = None;
        if first.command == Command::GetSet {
            let user = *self.user(first);
            read = self
                .session_read(&mut Token::default(), KEY_A, Read::leader_first())?
                .ok();
            if !read
                .as_ref()
                .is_some_and(|it| rules.may_share_read(&self.connection.positions, &user, it.at))
            {
                return Ok(vec![self.write_alone(first, None)?]);
            }
        }
        let last_value = calls.iter().rev().find_map(Call::value);
        let Ok((at, copies)) = self.transact(read.as_ref().map(unchanged_condition), last_value)? else {
            return Ok(vec![Answer::Aborted]);
        };
        let mut value = read.clone().and_then(|read| read.value);
        let mut answers = Vec::new();
        for call in calls {
            if let Some(read) = &read {
                self.observe(call, Observation::Read(read.at));
            }
            self.observe_write(call, at, copies);
            let returns_value = matches!(call.command, Command::Get(_) | Command::GetSet);
            answers.push(Answer::Done(at, value.clone().filter(|_| returns_value)));
            value = call.value().or(value);
        }
        for (call, answer) in calls.iter().zip(&mut answers) {
            if call.command == Command::Get(KEY_A)
                && rules.must_check_shared_read(self.user(call))
                && let Err(range) = self.read(call, self.pipeline.reads_at_leader)?
            {
                *answer = Answer::Lost(range);
            }
        }
        Ok(answers)
    }

    /// Writes `call` in an entry of its own, under the user's session. If the session has a position in
    /// doubt, a read first checks that the position is not lost.
    fn write_alone(&mut self, call: &Call, mut unchanged: Option<Condition>) -> StepResult<Answer> {
        let mut value = None;
        if call.command == Command::GetSet {
            match self.read(call, true)? {
                Ok(found) => (unchanged, value) = (Some(unchanged_condition(&found)), found.value),
                Err(range) => return Ok(Answer::Lost(range)),
            }
        }
        let seen = self.user(call).seen;
        let mut read = Read::session();
        if seen.in_doubt.is_some() {
            let reply = self.ask(read.request(&seen, KEY_A.into()))?;
            if let Next::Lost(range) = read.receive(&mut self.user(call).seen, &reply) {
                self.observe(call, Observation::Lost(range));
                return Ok(Answer::Lost(range));
            }
        }
        Ok(match self.transact(unchanged, call.value())? {
            Ok((at, copies)) => {
                self.observe_write(call, at, copies);
                Answer::Done(at, value)
            }
            Err(conflict_at) => {
                self.user(call).seen.record_write(conflict_at);
                self.observe(call, Observation::Read(conflict_at));
                Answer::Aborted
            }
        })
    }

    fn watch(&mut self, call: &Call) -> StepResult<Answer> {
        let found = self.read(call, true)?;
        self.connection.watched = found.as_ref().ok().map(unchanged_condition);
        Ok(found.map_or_else(Answer::Lost, |found| Answer::Done(found.at, None)))
    }

    fn exec(&mut self, call: &Call) -> StepResult<Answer> {
        match self.connection.watched.take() {
            None => Ok(self.write(slice::from_ref(call))?.remove(0)),
            watched => self.write_alone(call, watched),
        }
    }

    /// Executes `WAIT`, which has no timeout in the model. Waits until each entry is committed, and then
    /// counts the copies.
    fn wait(&mut self, call: &Call) -> StepResult<Answer> {
        let writes = self
            .rules
            .awaited(&self.connection.positions, &self.connection.own);
        let awaited = if writes.is_empty() && !self.connection.has_written_elsewhere {
            vec![self.log_end()?]
        } else {
            writes.clone()
        };
        let mut followers = FOLLOWERS;
        for level in [AckLevel::Quorum, AckLevel::Leader] {
            for &at in &awaited {
                let copies = match self.ask(RequestBody::AwaitLevel { at, level })? {
                    Reply::Written { copies, .. } => Ok(copies),
                    // The lost entry was not a write of this connection, so start again.
                    Reply::Lost(_) if writes.is_empty() => return self.wait(call),
                    Reply::Lost(range) => {
                        self.observe(call, Observation::AwaitedLost(range));
                        Err(range)
                    }
                    _ => unreachable!("the partition answers once the write is decided"),
                };
                match self.rules.followers(copies) {
                    Ok(count) => followers = followers.min(count),
                    Err(range) => return Ok(Answer::Lost(range)),
                }
            }
        }
        if followers > 0 {
            self.observe(call, Observation::AwaitedCommitted);
        }
        Ok(Answer::Followers(followers))
    }

    fn log_end(&mut self) -> StepResult<EntryId> {
        let Reply::Value { at, .. } = self.ask(RequestBody::LinearizableRead { key: KEY_A.into() })? else {
            unreachable!("the partition refuses nothing")
        };
        let mut search = self.rules.log_end(at);
        let level = AckLevel::Leader;
        while let Some(at) = search.question() {
            match self.ask(RequestBody::AwaitLevel { at, level })? {
                Reply::Lost(_) => return self.log_end(),
                reply => search.answer(at, !matches!(reply, Reply::NotYet { copies: 0, .. })),
            }
        }
        Ok(search.held)
    }

    fn reset(&mut self, call: &Call) -> Answer {
        self.observe(call, Observation::Reset);
        self.connection.watched = None;
        self.connection.has_written_elsewhere = false;
        Answer::Ok
    }

    /// Sends a transaction. Returns its entry and the number of copies, or as an error the entry at which its
    /// condition has failed.
    fn transact(
        &mut self,
        unchanged: Option<Condition>,
        value: Option<Bytes>,
    ) -> StepResult<Result<(EntryId, u8), EntryId>> {
        let transaction = Transaction {
            conditions: Vec::from_iter(unchanged),
            ops: Vec::from_iter(value.map(|value| Op::Put {
                key: KEY_A.into(),
                value,
            })),
        };
        let level = self.pipeline.level;
        Ok(match self.ask(RequestBody::Transact { transaction, level })? {
            Reply::Written {
                at,
                copies,
                outcome: Outcome::Done,
            } => Ok((at, copies)),
            Reply::Written { at, .. } => Err(at),
            _ => unreachable!("the partition refuses nothing"),
        })
    }

    fn ask(&mut self, request: RequestBody) -> StepResult<Reply> {
        self.replies.next().cloned().ok_or(request)
    }

    fn user(&mut self, call: &Call) -> &mut User {
        match call.who {
            Who::Ann => &mut self.anns[call.number - self.pipeline.calls[0].number],
            Who::Bob => &mut self.connection.own,
        }
    }

    fn min_read_position(&mut self, call: &Call) -> EntryId {
        let user = *self.user(call);
        self.rules
            .min_read_position(&self.connection.positions, &user, Some(&call.key().into()))
    }

    fn observe(&mut self, call: &Call, observation: Observation<'_>) {
        let mut user = *self.user(call);
        self.rules
            .observe(&mut self.connection.positions, &mut user, observation);
        *self.user(call) = user;
    }

    fn observe_write(&mut self, call: &Call, at: EntryId, copies: u8) {
        match copies {
            1 => self.observe(call, Observation::Uncommitted(at, &[Name::of(KEY_A.as_bytes())])),
            _ => self.observe(call, Observation::Committed(at)),
        }
    }
}

fn value_of(found: Result<KeyRead, LostRange>) -> Answer {
    found.map_or_else(Answer::Lost, |found| Answer::Done(found.at, found.value))
}

fn unchanged_condition(found: &KeyRead) -> Condition {
    Condition {
        key: KEY_A.into(),
        version: found.version,
    }
}

impl Port {
    /// Describes what the port remembers from earlier pipelines, in three clauses: the minimum read position,
    /// Bob's session, and the writes that `WAIT` covers.
    pub(super) fn describe_memory(&self) -> [String; 3] {
        let Connection { positions, own, .. } = &self.connection;
        let min_read = match [KEY_A, KEY_B].map(|key| positions.min_read.of(None, &key.into())) {
            [of_a, EntryId::ZERO] if of_a != EntryId::ZERO => {
                format!("has the minimum read position {of_a} for a")
            }
            [of_a, of_b] if of_a != of_b => {
                format!("has the minimum read position {of_a} for a, and {of_b} for b")
            }
            [EntryId::ZERO, _] => "has no minimum read position".to_owned(),
            [of_both, _] => format!("has the minimum read position {of_both}"),
        };
        let writes = list(positions.written.iter().chain(&positions.written_by_others));
        [
            min_read,
            format!("has {:?} in Bob's session", Seen::of(own.seen)),
            format!("keeps {writes} for WAIT"),
        ]
    }
}

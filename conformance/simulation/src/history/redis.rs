//! What clients of Redis asked and were answered.

use super::{History, Moment};
use katakv_core::Refusal;
use std::fmt;
use std::time::Duration;

/// What a command does with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAccess {
    Reads,
    /// Adds one, and returns the sum.
    Adds,
    Sets(i64),
}

/// A command, or a whole transaction.
#[derive(Clone, Debug)]
pub struct RedisCommand {
    pub requests: Vec<Vec<String>>,
    /// What the command does with each key, in the order of the numbers in its answer.
    pub touches: Vec<(String, KeyAccess)>,
}

#[derive(Clone, Debug)]
pub struct RedisOperation {
    pub client: u32,
    /// Identifies the command's pipeline, by the index of its first command in the history.
    pub pipeline: usize,
    pub began: Moment,
    pub command: RedisCommand,
    /// When the answer came, and its numbers or its error.
    pub answer: Option<(Moment, Result<Vec<i64>, String>)>,
    /// When the client gave up and closed the connection, if it did.
    pub abandoned: Option<Moment>,
    /// Whether a full disk has refused the command. The client may have left before that answer came.
    pub lacks_space: bool,
}

impl RedisOperation {
    /// Within this time after a client has left, the server notices that, and begins no further command of
    /// the client's pipeline.
    pub const NOTICED_WITHIN: Duration = Duration::from_millis(700);
}

impl History {
    pub fn redis_operations(&self) -> Vec<RedisOperation> {
        self.state().redis.clone()
    }

    /// Records the commands of a pipeline, and returns the index of the first one.
    pub(crate) fn begin_pipeline(&self, client: u32, commands: Vec<RedisCommand>) -> usize {
        let mut state = self.state();
        let pipeline = state.redis.len();
        let began = state.next_moment();
        let operation = |command| RedisOperation {
            client,
            pipeline,
            began,
            command,
            answer: None,
            abandoned: None,
            lacks_space: false,
        };
        state.redis.extend(commands.into_iter().map(operation));
        pipeline
    }

    pub(crate) fn abandon_pipeline(&self, pipeline: usize) {
        let mut state = self.state();
        let now = state.next_moment();
        let own = state.redis[pipeline..]
            .iter_mut()
            .take_while(|operation| operation.pipeline == pipeline);
        own.for_each(|operation| operation.abandoned = Some(now));
    }

    pub(crate) fn end_command(&self, place: usize, answer: Result<Vec<i64>, String>) {
        self.note_answer(place, &answer);
        let mut state = self.state();
        let ended = state.next_moment();
        state.redis[place].answer = Some((ended, answer));
    }

    /// Notes whether `answer` reports a full disk. The server has sent it, but its client need not have read
    /// it.
    pub(crate) fn note_answer(&self, place: usize, answer: &Result<Vec<i64>, String>) {
        self.state().redis[place].lacks_space = answer
            .as_ref()
            .is_err_and(|why| why.contains(&Refusal::DiskFull.to_string()));
    }

    /// The unanswered commands of a pipeline: the index of each, and how many replies it gets.
    pub(crate) fn unanswered_commands(&self, pipeline: usize) -> Vec<(usize, usize)> {
        let state = self.state();
        let own = (pipeline..).zip(&state.redis[pipeline..]);
        let own = own.take_while(|(_, operation)| operation.pipeline == pipeline);
        let unanswered = own.filter(|(_, operation)| operation.answer.is_none());
        unanswered
            .map(|(place, operation)| (place, operation.command.requests.len()))
            .collect()
    }
}

impl fmt::Display for RedisOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RedisOperation {
            client,
            pipeline,
            began,
            ..
        } = self;
        let shown = |words: &Vec<String>| {
            let words = words
                .iter()
                .map(|word| if word.contains(' ') { "SCRIPT" } else { word });
            words.collect::<Vec<_>>().join(" ")
        };
        let command = self
            .command
            .requests
            .iter()
            .map(shown)
            .collect::<Vec<_>>()
            .join(", ");
        write!(f, "c{client} pipeline {pipeline} {began}-")?;
        match &self.answer {
            Some((ended, Ok(numbers))) => write!(f, "{ended}: {command} -> {numbers:?}"),
            Some((ended, Err(why))) => write!(f, "{ended}: {command} -> {why}"),
            None if let Some(left) = self.abandoned => write!(f, "{left}: {command} -> given up"),
            None => write!(f, ": {command} -> no answer"),
        }
    }
}

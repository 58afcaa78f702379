//! The commands between MULTI and EXEC.

use crate::answer::Answer;
use crate::commands::keyspace::Call;
use crate::failure::Failure;
use crate::request::bytes_of;
use katakv_net::capacity::budget::Share;

/// How many commands a transaction may have, and how many bytes they may have together. They fit into a
/// transaction of the store if each changes one key.
const CALLS_MAX: usize = katakv_core::limits::TRANSACTION_PARTS_MAX;
const CALLS_BYTES_MAX: usize = katakv_core::limits::TRANSACTION_BYTES_MAX;

/// The commands of a transaction.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(crate) calls: Vec<Call>,
    /// One of them was wrong, so none will be executed.
    pub(crate) is_invalid: bool,
    /// What they take.
    memory: Vec<Share>,
    bytes: usize,
}

impl Queue {
    /// Adds a command, and the memory that it takes until the transaction ends. The commands may be for so many
    /// `partitions`.
    pub(crate) fn push(
        &mut self,
        call: Call,
        memory: Option<Share>,
        partitions: usize,
    ) -> Result<Answer, Failure> {
        let bytes = self.bytes + bytes_of(&call.words);
        let is_too_large = self.calls.len() >= partitions * CALLS_MAX || bytes > partitions * CALLS_BYTES_MAX;
        let why = match memory {
            _ if is_too_large => "the transaction is too large. Split it",
            None => "no memory for the transaction: too many are open. Try again",
            Some(memory) => {
                self.bytes = bytes;
                self.calls.push(call);
                self.memory.push(memory);
                return Ok(Answer::Status("QUEUED"));
            }
        };
        self.is_invalid = true;
        Err(Failure::error(why))
    }
}

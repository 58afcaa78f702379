//! The commands between MULTI and EXEC.

use crate::answer::Answer;
use crate::commands::keyspace::Call;
use crate::failure::Failure;
use crate::request::words_memory_bytes;
use katakv_core::Bytes;
use katakv_listener::capacity::budget::Share;
use std::collections::BTreeSet;

/// The most commands that a transaction may have, and the most bytes of their arguments, not counting the
/// sources of scripts. `EXEC` finds out whether their changes fit into a transaction of the store.
const CALLS_MAX: usize = katakv_core::limits::TRANSACTION_PARTS_MAX;
const ARGUMENT_BYTES_MAX: usize = katakv_core::limits::TRANSACTION_BYTES_MAX;
/// How much memory the queued commands may take, including the sources of scripts.
const MEMORY_BYTES_MAX: usize = 4 << 20;

/// The commands of a transaction.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(crate) calls: Vec<Call>,
    /// Whether a command was refused, so that none will be executed.
    pub(crate) is_invalid: bool,
    /// The memory that the queued commands take.
    memory: Vec<Share>,
    memory_bytes: usize,
    argument_bytes: usize,
    /// The sources of the queued scripts. Calls of the same script share its source.
    sources: BTreeSet<Bytes>,
}

impl Queue {
    /// Queues a command. `takes` reserves its memory until the transaction ends. The limits are multiplied by
    /// `partitions`, the number of partitions that the transaction may span.
    pub(crate) fn push(
        &mut self,
        mut call: Call,
        takes: impl FnOnce(usize) -> Option<Share>,
        partitions: usize,
    ) -> Result<Answer, Failure> {
        let is_script = call.command.is_script();
        let mut own = words_memory_bytes(&call.words);
        if is_script && let Some(source) = self.sources.get(&call.words[1]) {
            own -= source.len();
            call.words[1] = source.clone();
        }
        let arguments = &call.words[if is_script { 2 } else { 1 }..];
        self.argument_bytes += arguments.iter().map(|word| word.len()).sum::<usize>();
        self.memory_bytes += own;
        let is_too_large = self.calls.len() >= partitions * CALLS_MAX
            || self.argument_bytes > partitions * ARGUMENT_BYTES_MAX
            || self.memory_bytes > partitions * MEMORY_BYTES_MAX;
        let why = if is_too_large {
            "the transaction is too large. Split it"
        } else if let Some(memory) = takes(own) {
            if is_script {
                self.sources.insert(call.words[1].clone());
            }
            self.calls.push(call);
            self.memory.push(memory);
            return Ok(Answer::Status("QUEUED"));
        } else {
            "no memory for the transaction: too many are open. Try again"
        };
        self.is_invalid = true;
        Err(Failure::error(why))
    }
}

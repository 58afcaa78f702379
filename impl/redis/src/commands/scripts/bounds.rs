//! Limits on the resources that the scripts of one request may use.

use crate::failure::Failure;
use std::time::Duration;

/// Why a script was ended. It has changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AbortReason(pub(super) &'static str);

pub(super) const TOO_LONG: AbortReason = AbortReason("it has run for too long");
/// `main.c` enforces this limit.
pub(super) const TOO_MUCH_MEMORY: AbortReason = AbortReason("it takes more than 32 MiB");
pub(super) const TOO_LARGE_ANSWER: AbortReason = AbortReason("its answer has more than 4 MiB, or 32 levels");
pub(super) const TOO_LARGE_COMMAND: AbortReason = AbortReason("a command is too large");
pub(super) const TOO_LARGE_TRANSACTION: AbortReason =
    AbortReason("it changes or reads more than a transaction can");
pub(super) const INTERPRETER_CRASHED: AbortReason = AbortReason("its interpreter has crashed");
pub(super) const NO_INTERPRETER: AbortReason =
    AbortReason("its interpreter cannot be started. The server's log says why");

/// The resources that the scripts of a request may use together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Allowance {
    pub(crate) time: Duration,
    pub(super) instructions: u64,
    pub(super) answer_bytes: usize,
}

impl Allowance {
    pub(crate) const FULL: Allowance = Allowance {
        time: Duration::from_secs(1),
        instructions: 20_000_000,
        answer_bytes: 4 << 20,
    };

    /// The allowance for each of the `parts` of a request, which run concurrently.
    pub(crate) fn per_part(parts: usize) -> Allowance {
        let full = Allowance::FULL;
        let parts = parts.max(1);
        Allowance {
            time: full.time / parts as u32,
            instructions: full.instructions / parts as u64,
            answer_bytes: full.answer_bytes / parts,
        }
    }
}

impl From<AbortReason> for Failure {
    fn from(AbortReason(why): AbortReason) -> Failure {
        Failure::error(format_args!(
            "the script was ended, and has changed nothing: {why}"
        ))
    }
}

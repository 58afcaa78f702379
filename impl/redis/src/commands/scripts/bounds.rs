//! How much the scripts of one request may take.

use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// For the script that runs. Only its answer and its changes outlive it.
pub(super) const MEMORY_BYTES_MAX: usize = 32 << 20;
/// After how many instructions the time is checked. One of them can copy all of the memory.
pub(super) const CHECKED_AFTER: u32 = 100;

pub(super) const TOO_LONG: &str = "it has run for too long";
pub(super) const TOO_MUCH_MEMORY: &str = "it takes more than 32 MiB";
pub(super) const TOO_LARGE_ANSWER: &str = "its answer has more than 4 MiB, or 32 levels";

/// What the scripts of a request may take together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Allowance {
    pub(crate) time: Duration,
    pub(super) instructions: u64,
    pub(super) answer_bytes: usize,
}

impl Allowance {
    pub(crate) const WHOLE: Allowance = Allowance {
        time: Duration::from_secs(1),
        instructions: 20_000_000,
        answer_bytes: 4 << 20,
    };

    /// For one of so many parts of a request, which run at the same time.
    pub(crate) fn one_of(parts: usize) -> Allowance {
        let (whole, parts) = (Allowance::WHOLE, parts.max(1));
        Allowance {
            time: whole.time / parts as u32,
            instructions: whole.instructions / parts as u64,
            answer_bytes: whole.answer_bytes / parts,
        }
    }
}

/// What the present run may still take.
pub(super) struct Bounds {
    /// By the clock of the runtime, which in a simulation stands still meanwhile.
    deadline: Cell<Instant>,
    instructions: Cell<u64>,
    answer_bytes: Cell<usize>,
    /// Why it has to end. From then on it cannot catch errors.
    pub(super) ended: Cell<Option<&'static str>>,
}

impl Bounds {
    /// They allow nothing before [`Bounds::begin`].
    pub(super) fn new() -> Bounds {
        Bounds {
            deadline: Cell::new(Instant::now()),
            instructions: Cell::default(),
            answer_bytes: Cell::default(),
            ended: Cell::default(),
        }
    }

    pub(super) fn begin(&self, allowance: Allowance) {
        self.deadline.set(Instant::now() + allowance.time);
        self.instructions.set(allowance.instructions);
        self.answer_bytes.set(allowance.answer_bytes);
        self.ended.set(None);
    }

    pub(super) fn left(&self) -> Allowance {
        Allowance {
            time: self.deadline.get() - Instant::now(),
            instructions: self.instructions.get(),
            answer_bytes: self.answer_bytes.get(),
        }
    }

    /// The error that ends the script.
    pub(super) fn end(&self, why: &'static str) -> mlua::Error {
        self.ended.set(self.ended.get().or(Some(why)));
        mlua::Error::runtime(why)
    }

    /// Fails if the script has to end, after so many more instructions.
    pub(super) fn check(&self, instructions: u64) -> mlua::Result<()> {
        self.instructions.update(|left| left.saturating_sub(instructions));
        let is_over = self.instructions.get() == 0 || Instant::now() >= self.deadline.get();
        match self.ended.get().or(is_over.then_some(TOO_LONG)) {
            Some(why) => Err(self.end(why)),
            None => Ok(()),
        }
    }

    /// Fails unless the answer may have so many more bytes.
    pub(super) fn answer_with(&self, bytes: usize) -> mlua::Result<()> {
        let left = self.answer_bytes.get().checked_sub(bytes);
        self.answer_bytes
            .set(left.ok_or_else(|| self.end(TOO_LARGE_ANSWER))?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_gets_twenty_million_instructions_and_one_second() {
        let bounds = Bounds::new();
        bounds.begin(Allowance::one_of(0));
        assert!(bounds.check(19_999_999).is_ok() && bounds.check(1).is_err());
        bounds.begin(Allowance::WHOLE);
        tokio::time::advance(Duration::from_millis(750)).await;
        assert!(bounds.check(15_000_000).is_ok() && bounds.answer_with(3 << 20).is_ok());
        assert_eq!(bounds.left(), Allowance::one_of(4));
        tokio::time::advance(Duration::from_millis(250)).await;
        assert!(bounds.check(0).is_err());
    }
}

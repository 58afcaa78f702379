//! How much a script may take.

use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

pub(super) const MEMORY_BYTES_MAX: usize = 32 << 20;
/// After how many instructions the time is checked. One of them can copy all of the memory.
pub(super) const CHECKED_AFTER: u32 = 100;
const INSTRUCTIONS_MAX: u32 = 20_000_000;
const TIME_MAX: Duration = Duration::from_secs(1);
/// Nothing interrupts the search for a pattern, and it nests as deep as the pattern is long. So these are checked before.
const PATTERN_BYTES_MAX: usize = 512;
const PATTERN_STEPS_MAX: f64 = 2e8;

pub(super) const TOO_LONG: &str = "it has run for too long";
pub(super) const TOO_MUCH_MEMORY: &str = "it takes more than 32 MiB";

/// What one run has taken.
pub(super) struct Bounds {
    /// By the clock of the runtime, which in a simulation stands still meanwhile.
    started: Instant,
    instructions: Cell<u32>,
    /// Why it has to end. From then on it cannot catch errors.
    pub(super) ended: Cell<Option<&'static str>>,
}

impl Bounds {
    pub(super) fn new() -> Bounds {
        Bounds {
            started: Instant::now(),
            instructions: Cell::new(0),
            ended: Cell::new(None),
        }
    }

    /// The error that ends the script.
    pub(super) fn end(&self, why: &'static str) -> mlua::Error {
        self.ended.set(self.ended.get().or(Some(why)));
        mlua::Error::runtime(why)
    }

    /// Fails if the script has to end, after so many more instructions.
    pub(super) fn check(&self, instructions: u32) -> mlua::Result<()> {
        self.instructions
            .set(self.instructions.get().saturating_add(instructions));
        let is_over = self.instructions.get() > INSTRUCTIONS_MAX || self.started.elapsed() > TIME_MAX;
        match self.ended.get().or(is_over.then_some(TOO_LONG)) {
            Some(why) => Err(self.end(why)),
            None => Ok(()),
        }
    }

    /// Fails if the search for `pattern` in so many bytes may take too long. `None` searches for bytes as they are;
    /// otherwise it says whether `^` is an anchor.
    pub(super) fn check_search(
        &self,
        bytes: f64,
        pattern: &[u8],
        has_anchors: Option<bool>,
    ) -> mlua::Result<()> {
        let choices = match has_anchors {
            None => 1,
            Some(_) if pattern.len() > PATTERN_BYTES_MAX => {
                return Err(self.end("a pattern has more than 512 bytes"));
            }
            Some(has_anchors) => choices(pattern) + u32::from(!(has_anchors && pattern.starts_with(b"^"))),
        };
        // So many ways are there to divide the text among them.
        let ways: f64 = (1..=choices)
            .map(|choice| bytes / f64::from(choice) + 1.0)
            .product();
        match ways * (1.0 + pattern.len() as f64 / 8.0) > PATTERN_STEPS_MAX {
            true => Err(self.end("a pattern may take too long on a text of this length")),
            false => self.check(0),
        }
    }
}

/// How many parts of a pattern can match in several lengths, or look at much of the text.
fn choices(mut pattern: &[u8]) -> u32 {
    let mut count = 0;
    loop {
        let rest = match pattern {
            [] => return count,
            [b'%', b'b', _, _, rest @ ..] | [b'%', b'1'..=b'9', rest @ ..] => {
                count += 1;
                rest
            }
            [b'%', _, rest @ ..] => rest,
            [b'[', b'^', set @ ..] | [b'[', set @ ..] => after_set(set),
            // The longest match of the last part is final.
            [b'*' | b'+' | b'?', rest @ ..] if rest.iter().all(|byte| *byte == b')') => rest,
            [byte, rest @ ..] => {
                count += u32::from(b"*+?-".contains(byte));
                rest
            }
        };
        pattern = rest;
    }
}

/// What follows a set. Its first byte never ends it.
fn after_set(mut set: &[u8]) -> &[u8] {
    while let [b'%', _, rest @ ..] | [_, rest @ ..] = set {
        match rest {
            [b']', after @ ..] => return after,
            _ => set = rest,
        }
    }
    set
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_script_gets_twenty_million_instructions_and_one_second() {
        let (counted, timed) = (Bounds::new(), Bounds::new());
        assert!(counted.check(20_000_000).is_ok() && counted.check(1).is_err());
        for is_in_time in [true, false] {
            tokio::time::advance(Duration::from_secs(1)).await;
            assert_eq!(timed.check(0).is_ok(), is_in_time);
        }
    }

    #[test]
    fn the_parts_of_a_pattern_that_have_a_choice_are_counted() {
        for (pattern, count) in [
            ("abc", 0),
            ("a*b+c?d-e", 4),
            ("(a*)", 0),
            ("a-", 1),
            ("%*a", 0),
            ("%b**(a)%1", 2),
            ("[]*%]+]-a", 1),
            ("[^]*]a", 0),
            ("[a*b", 0),
        ] {
            assert_eq!(choices(pattern.as_bytes()), count, "{pattern}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_search_is_refused_by_its_steps_and_by_the_length_of_its_pattern() {
        let long = "a".repeat(513);
        for (bytes, pattern, has_anchors, is_allowed) in [
            (1e8 - 1.0, "a*a*a*bc", None, true),
            (1e8, "a*a*a*bc", None, false),
            (14_000.0, "a*bcdefg", Some(true), true),
            (14_200.0, "a*bcdefg", Some(true), false),
            (14_200.0, "^a*bcdef", Some(true), true),
            (14_200.0, "^a*bcdef", Some(false), false),
            (1.0, &long[1..], Some(true), true),
            (1.0, &long, Some(true), false),
        ] {
            let checked = Bounds::new().check_search(bytes, pattern.as_bytes(), has_anchors);
            assert_eq!(checked.is_ok(), is_allowed, "{pattern} in {bytes}");
        }
    }
}

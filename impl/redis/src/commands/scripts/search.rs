//! Counts the steps of a search for a Lua pattern.
//!
//! Nothing can interrupt Lua's own search, and a short pattern can make it backtrack for years. So each search is made here
//! first, in the same order and within the bounds of the script. Lua then repeats it, and gives the results and the errors.

use super::bounds::Bounds;
use std::ops::Range;

/// So many steps count as one instruction, and the bounds are checked after so many instructions.
const STEPS_PER_INSTRUCTION: usize = 8;
const CHECKED_AFTER: usize = 1000;
/// Each repetition and each parenthesis is a nested call, here and in Lua.
const DEPTH_MAX: usize = 512;
const CAPTURES_MAX: usize = 32;

/// Why a search ends early.
enum End {
    /// Lua fails at the same point.
    Malformed,
    Bound(mlua::Error),
}

#[derive(Clone)]
enum Capture {
    Open(usize),
    Closed(Range<usize>),
    Position,
}

struct Search<'a> {
    text: &'a [u8],
    captures: Vec<Capture>,
    /// Those that are not counted in the bounds yet.
    steps: usize,
    bounds: &'a Bounds,
}

/// For `string.find`, whose caller says whether the pattern `is_plain`, and for `string.match`. Returns where the
/// next search would begin: after the match, or one further if that is empty.
pub(super) fn find(
    text: &[u8],
    pattern: &[u8],
    from: usize,
    is_plain: Option<bool>,
    bounds: &Bounds,
) -> mlua::Result<Option<usize>> {
    let has_specials = || {
        until_zero(pattern)
            .iter()
            .any(|byte| b"^$*+?.([%-".contains(byte))
    };
    Search::run(text, bounds, |search| {
        match is_plain.is_some_and(|is_plain| is_plain || !has_specials()) {
            true => search.plain(pattern, from),
            false => search.first(until_zero(pattern), from),
        }
    })
}

/// For `string.gsub`, with a replacement of so many `bytes`. Returns how many matches there are, up to `most`.
pub(super) fn replace(
    text: &[u8],
    pattern: &[u8],
    bytes: usize,
    most: usize,
    bounds: &Bounds,
) -> mlua::Result<usize> {
    let pattern = until_zero(pattern);
    let most = if pattern.starts_with(b"^") {
        most.min(1)
    } else {
        most
    };
    Search::run(text, bounds, |search| {
        let (mut from, mut count) = (0, 0);
        while count < most
            && let Some(next) = search.first(pattern, from)?
        {
            search.count(bytes)?;
            (from, count) = (next, count + 1);
        }
        Ok(count)
    })
}

/// In Lua 5.1 a pattern ends at a zero.
fn until_zero(pattern: &[u8]) -> &[u8] {
    pattern.split(|byte| *byte == 0).next().unwrap_or_default()
}

impl<'a> Search<'a> {
    fn run<T: Default>(
        text: &'a [u8],
        bounds: &'a Bounds,
        work: impl FnOnce(&mut Self) -> Result<T, End>,
    ) -> mlua::Result<T> {
        let (captures, steps) = (Vec::new(), 0);
        let mut search = Search {
            text,
            captures,
            steps,
            bounds,
        };
        match work(&mut search) {
            Err(End::Bound(error)) => Err(error),
            result => search.check().map(|()| result.unwrap_or_default()),
        }
    }

    fn check(&mut self) -> mlua::Result<()> {
        self.bounds
            .check((std::mem::take(&mut self.steps) / STEPS_PER_INSTRUCTION) as u64)
    }

    fn count(&mut self, steps: usize) -> Result<(), End> {
        self.steps += steps;
        match self.steps / STEPS_PER_INSTRUCTION {
            ..CHECKED_AFTER => Ok(()),
            _ => self.check().map_err(End::Bound),
        }
    }

    /// Whether the text goes on with these bytes.
    fn has(&mut self, at: usize, wanted: &[u8]) -> Result<bool, End> {
        let same = self.text[at..]
            .iter()
            .zip(wanted)
            .take_while(|(one, other)| one == other)
            .count();
        self.count(1 + same).map(|()| same == wanted.len())
    }

    fn plain(&mut self, wanted: &[u8], from: usize) -> Result<Option<usize>, End> {
        for at in from..=self.text.len().saturating_sub(wanted.len()) {
            if self.has(at, wanted)? {
                return Ok(Some(at + wanted.len().max(1)));
            }
        }
        Ok(None)
    }

    fn first(&mut self, pattern: &[u8], from: usize) -> Result<Option<usize>, End> {
        let (pattern, tries) = pattern
            .strip_prefix(b"^")
            .map_or((pattern, usize::MAX), |rest| (rest, 1));
        for at in (from..=self.text.len()).take(tries) {
            if let Some(end) = self.rest(at, pattern, 0)? {
                return Ok(Some(end.max(at + 1)));
            }
        }
        Ok(None)
    }

    /// Whether the byte `at` is of a class, which is one byte, an escape or a set.
    fn is_of(&mut self, at: usize, class: &[u8]) -> Result<bool, End> {
        self.count(class.len())?;
        Ok(self.text.get(at).is_some_and(|byte| is_in(*byte, class)))
    }

    /// Where a match of `pattern` ends that begins `at`. It leaves the captures as they were.
    fn rest(&mut self, mut at: usize, mut pattern: &[u8], depth: usize) -> Result<Option<usize>, End> {
        if depth > DEPTH_MAX {
            return Err(End::Bound(
                self.bounds.end("a pattern has more than 512 repetitions"),
            ));
        }
        let (text, depth) = (self.text, depth + 1);
        loop {
            self.count(1)?;
            let (length, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position, at, rest, depth),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), at, rest, depth),
                [b')', rest @ ..] => return self.close(at, rest, depth),
                [b'%', b'b', open, close, rest @ ..] => (self.balanced(at, *open, *close)?, rest),
                [b'%', b'f', b'[', ..] => {
                    let (set, rest) = split_class(&pattern[2..])?;
                    self.count(set.len())?;
                    let [before, next] =
                        [text[..at].last(), text.get(at)].map(|byte| is_in(*byte.unwrap_or(&0), set));
                    ((!before && next).then_some(0), rest)
                }
                [b'%', b'b' | b'f' | b'0', ..] => return Err(End::Malformed),
                [b'%', digit @ b'1'..=b'9', rest @ ..] => {
                    match self.captures.get(usize::from(digit - b'1')).cloned() {
                        Some(Capture::Closed(part)) => {
                            (self.has(at, &text[part.clone()])?.then_some(part.len()), rest)
                        }
                        Some(Capture::Position) => return Ok(None),
                        _ => return Err(End::Malformed),
                    }
                }
                _ => match split_class(pattern)? {
                    (class, [how @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.repeat(class, *how, at, rest, depth);
                    }
                    (class, rest) => (self.is_of(at, class)?.then_some(1), rest),
                },
            };
            let Some(length) = length else { return Ok(None) };
            (at, pattern) = (at + length, rest);
        }
    }

    fn repeat(
        &mut self,
        class: &[u8],
        how: u8,
        at: usize,
        rest: &[u8],
        depth: usize,
    ) -> Result<Option<usize>, End> {
        let mut end = at;
        if how == b'-' {
            loop {
                let goes_on = self.is_of(end, class)?;
                match self.rest(end, rest, depth)? {
                    None if goes_on => end += 1,
                    found => return Ok(found),
                }
            }
        }
        while (how != b'?' || end == at) && self.is_of(end, class)? {
            end += 1;
        }
        for end in (at + usize::from(how == b'+')..=end).rev() {
            if let found @ Some(_) = self.rest(end, rest, depth)? {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn open(&mut self, capture: Capture, at: usize, rest: &[u8], depth: usize) -> Result<Option<usize>, End> {
        if self.captures.len() == CAPTURES_MAX {
            return Err(End::Malformed);
        }
        self.captures.push(capture);
        let found = self.rest(at, rest, depth);
        self.captures.pop();
        found
    }

    fn close(&mut self, at: usize, rest: &[u8], depth: usize) -> Result<Option<usize>, End> {
        for place in (0..self.captures.len()).rev() {
            if let Capture::Open(start) = self.captures[place] {
                self.captures[place] = Capture::Closed(start..at);
                let found = self.rest(at, rest, depth);
                self.captures[place] = Capture::Open(start);
                return found;
            }
        }
        Err(End::Malformed)
    }

    /// The length of what `%b` matches.
    fn balanced(&mut self, at: usize, open: u8, close: u8) -> Result<Option<usize>, End> {
        let Some(inner) = self.text[at..].strip_prefix(&[open]) else {
            return Ok(None);
        };
        let mut level = 1;
        let end = inner.iter().position(|byte| {
            level += if *byte == close {
                -1
            } else {
                i32::from(*byte == open)
            };
            level == 0
        });
        self.count(end.unwrap_or(inner.len()))
            .map(|()| end.map(|end| end + 2))
    }
}

/// The class with which a pattern begins, and the rest. The first byte of a set never ends it.
fn split_class(pattern: &[u8]) -> Result<(&[u8], &[u8]), End> {
    let mut set = match pattern {
        [b'[', b'^', set @ ..] | [b'[', set @ ..] => set,
        _ => {
            return pattern
                .split_at_checked(1 + usize::from(pattern.starts_with(b"%")))
                .ok_or(End::Malformed);
        }
    };
    while let [b'%', _, rest @ ..] | [_, rest @ ..] = set {
        match rest {
            [b']', after @ ..] => return Ok(pattern.split_at(pattern.len() - after.len())),
            _ => set = rest,
        }
    }
    Err(End::Malformed)
}

fn is_in(byte: u8, class: &[u8]) -> bool {
    match class {
        [b'.'] => true,
        [b'%', letter] => is_named(byte, *letter),
        [b'[', b'^', set @ ..] => !is_in_set(byte, set),
        [b'[', set @ ..] => is_in_set(byte, set),
        _ => class == [byte],
    }
}

/// The set still has its closing bracket.
fn is_in_set(byte: u8, mut set: &[u8]) -> bool {
    loop {
        let (is_member, length) = match *set {
            [] | [_] => return false,
            [b'%', letter, ..] => (is_named(byte, letter), 2),
            [first, b'-', last, _, ..] => ((first..=last).contains(&byte), 3),
            [member, ..] => (member == byte, 1),
        };
        if is_member {
            return true;
        }
        set = &set[length..];
    }
}

fn is_named(byte: u8, letter: u8) -> bool {
    let is_member = match letter.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b'\t'..=b'\r' | b' '),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return byte == letter,
    };
    is_member == letter.is_ascii_lowercase()
}

#[cfg(test)]
mod tests;

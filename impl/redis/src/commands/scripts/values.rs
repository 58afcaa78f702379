//! Commands and answers as items of the channel. `values.lua` is the other end.
//!
//! | tag | value |
//! |---|---|
//! | `S`, `n`, `b`, `z` | a string, a number, a boolean, nothing |
//! | `O`, `E` | a status, an error |
//! | `d`, `B`, `V` | a double, a big number, a verbatim string after the three letters of its format |
//! | `l`, `s`, `m` | a list, a set or a map, with the number of items or pairs that follow |

use super::bounds::{AbortReason, INTERPRETER_CRASHED, TOO_LARGE_ANSWER, TOO_LARGE_COMMAND};
use super::channel::Channel;
use super::numbers;
use crate::answer::Answer;
use crate::failure::Failure;
use katakv_core::Bytes;
use katakv_listener::bounds::CLIENT_FRAME_BYTES_MAX;

/// How deeply an answer may be nested. A Lua table may contain itself.
const DEPTH_MAX: usize = 32;
/// The most arguments that Lua passes to a function.
const WORDS_MAX: usize = 1 << 16;

impl Channel {
    pub(super) fn put_words(&mut self, words: &[Bytes]) {
        self.put(b'l', words.len() as f64);
        words.iter().for_each(|word| self.put_text(b'S', word));
    }

    pub(super) fn put_answer(&mut self, answer: &Answer) {
        match answer {
            Answer::Status(word) => self.put_text(b'O', word.as_bytes()),
            Answer::Failed(failure) => self.put_text(b'E', failure.text.as_bytes()),
            Answer::Bytes(bytes) => self.put_text(b'S', bytes),
            Answer::Part(bytes, part) => self.put_text(b'S', &bytes[part.clone()]),
            Answer::Integer(number) => self.put(b'n', *number as f64),
            Answer::List(items) => {
                self.put(b'l', items.len() as f64);
                items.iter().for_each(|item| self.put_answer(item));
            }
            // The only other answer of a command on keys is the null.
            _ => self.put(b'z', 0.0),
        }
    }

    /// Reads the `count` words of a script's command, which may be no larger than a client's command.
    pub(super) fn take_words(&mut self, count: usize) -> Result<Vec<Bytes>, AbortReason> {
        if count > WORDS_MAX {
            return Err(TOO_LARGE_COMMAND);
        }
        let mut room = CLIENT_FRAME_BYTES_MAX;
        let word = |_| match self.take()? {
            (b'n', number) => Ok(numbers::as_word(number).into()),
            (b'S', length) => {
                room = room.checked_sub(length as usize).ok_or(TOO_LARGE_COMMAND)?;
                self.take_text(length as usize)
            }
            _ => Err(INTERPRETER_CRASHED),
        };
        (0..count).map(word).collect()
    }

    /// Reads the value that a script has returned. Its memory is subtracted from `room`.
    pub(super) fn take_answer(&mut self, depth: usize, room: &mut usize) -> Result<Answer, AbortReason> {
        let (tag, number) = self.take()?;
        let size = number as usize;
        let length = if tag.is_ascii_uppercase() { size } else { 0 };
        let left = room.checked_sub(length.saturating_add(size_of::<Answer>()));
        *room = left.filter(|_| depth <= DEPTH_MAX).ok_or(TOO_LARGE_ANSWER)?;
        let bytes = self.take_text(length)?;
        let text = || String::from_utf8_lossy(&bytes).into_owned();
        let mut inner = || self.take_answer(depth + 1, room);
        Ok(match tag {
            b'S' => Answer::Bytes(bytes),
            b'n' => Answer::Integer(number as i64),
            b'b' => Answer::Boolean(number != 0.0),
            b'z' => Answer::Null,
            b'O' => Answer::Line(text()),
            b'E' => Answer::Failed(Failure::from_script_error(text())),
            b'd' => Answer::Double(numbers::as_double(number)),
            b'B' => Answer::BigNumber(text().replace(['\r', '\n'], " ")),
            b'V' => {
                let (format, content) = bytes.split_first_chunk().ok_or(INTERPRETER_CRASHED)?;
                Answer::Verbatim(*format, content.into())
            }
            b'l' => Answer::List((0..size).map(|_| inner()).collect::<Result<_, _>>()?),
            b's' => Answer::Set((0..size).map(|_| inner()).collect::<Result<_, _>>()?),
            b'm' => {
                let pairs = (0..size).map(|_| Ok((inner()?, inner()?)));
                Answer::Map(pairs.collect::<Result<_, AbortReason>>()?)
            }
            _ => return Err(INTERPRETER_CRASHED),
        })
    }
}

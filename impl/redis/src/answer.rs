//! Answers to commands, and their encoding in RESP2 and RESP3.

use super::failure::Failure;
use katakv_core::Bytes;
use std::io::Write;
use std::ops::Range;

/// The version of the protocol, which a client chooses with HELLO.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Protocol {
    #[default]
    Resp2,
    Resp3,
}

impl Protocol {
    pub(crate) fn version(self) -> i64 {
        match self {
            Protocol::Resp2 => 2,
            Protocol::Resp3 => 3,
        }
    }
}

/// The answer to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// A status reply, such as `OK`.
    Status(&'static str),
    /// A status reply that a script has returned.
    Line(String),
    Bytes(Bytes),
    /// A byte range of a value. The value is in memory only once, however many answers refer to parts of it.
    Part(Bytes, Range<usize>),
    Integer(i64),
    /// There is no such value.
    Null,
    /// The null array, which says that a transaction was not executed.
    NullList,
    List(Vec<Answer>),
    Map(Vec<(Answer, Answer)>),
    Failed(Failure),
    // Only scripts produce the remaining variants.
    Set(Vec<Answer>),
    Boolean(bool),
    Double(String),
    BigNumber(String),
    /// A text with the name of its format.
    Verbatim([u8; 3], Bytes),
}

impl Answer {
    pub(super) const OK: Answer = Answer::Status("OK");

    pub(super) fn text(text: impl Into<Bytes>) -> Answer {
        Answer::Bytes(text.into())
    }

    pub(super) fn map<'a>(pairs: impl IntoIterator<Item = (&'a str, Answer)>) -> Answer {
        let pairs = pairs.into_iter();
        Answer::Map(pairs.map(|(name, value)| (Answer::text(name), value)).collect())
    }

    pub(super) fn flag(flag: bool) -> Answer {
        Answer::Integer(flag.into())
    }

    /// The memory that this answer takes, if it shares none with others.
    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Answer>()
            + match self {
                Answer::Bytes(bytes) | Answer::Part(bytes, _) | Answer::Verbatim(_, bytes) => bytes.len(),
                Answer::Line(text) | Answer::BigNumber(text) | Answer::Failed(Failure { text, .. }) => {
                    text.len()
                }
                Answer::List(items) | Answer::Set(items) => items.iter().map(Answer::memory_bytes).sum(),
                Answer::Map(pairs) => pairs
                    .iter()
                    .map(|(key, value)| key.memory_bytes() + value.memory_bytes())
                    .sum(),
                _ => 0,
            }
    }

    /// Whether this answer is or contains an error that a timeout can cause.
    pub(super) fn may_be_timeout(&self) -> bool {
        self.has_failure(Failure::may_be_timeout)
    }

    /// Whether this answer is an error that satisfies `is_such`, or a list that contains one. The answers of
    /// `EXEC` and `KATAKV WITH` are such lists.
    pub(super) fn has_failure(&self, is_such: fn(&Failure) -> bool) -> bool {
        match self {
            Answer::Failed(failure) => is_such(failure),
            Answer::List(items) => items.iter().any(|item| item.has_failure(is_such)),
            _ => false,
        }
    }

    /// Returns the answer's parts, to be encoded one after the other. A large answer is never encoded in
    /// memory as a whole, because a client may ask for the same value thousands of times.
    pub(super) fn parts(&self) -> Parts<'_> {
        Parts(vec![self])
    }

    /// Appends the encoding of this answer to `to`. For a list, set or map, that is only the header.
    fn encode(&self, protocol: Protocol, to: &mut Vec<u8>) {
        let line = |to: &mut Vec<u8>, kind: char, value: &dyn std::fmt::Display| {
            write!(to, "{kind}{value}\r\n").expect("a Vec takes everything");
        };
        let text = |to: &mut Vec<u8>, bytes: &[u8]| {
            line(to, '$', &bytes.len());
            to.extend_from_slice(bytes);
            to.extend_from_slice(b"\r\n");
        };
        let is_new = protocol == Protocol::Resp3;
        match self {
            Answer::Status(word) => line(to, '+', word),
            Answer::Integer(number) => line(to, ':', number),
            // Replace line breaks, which would end the reply too early.
            Answer::Line(text) => line(to, '+', &text.replace(['\r', '\n'], " ")),
            Answer::Failed(failure) => line(to, '-', &failure.text.replace(['\r', '\n'], " ")),
            Answer::Null | Answer::NullList if is_new => line(to, '_', &""),
            Answer::Null => line(to, '$', &-1),
            Answer::NullList => line(to, '*', &-1),
            Answer::Bytes(bytes) => text(to, bytes),
            Answer::Part(bytes, part) => text(to, &bytes[part.clone()]),
            Answer::Boolean(flag) if is_new => line(to, '#', &if *flag { 't' } else { 'f' }),
            Answer::Boolean(flag) => line(to, ':', &u8::from(*flag)),
            Answer::Double(number) if is_new => line(to, ',', number),
            Answer::BigNumber(number) if is_new => line(to, '(', number),
            Answer::Double(number) | Answer::BigNumber(number) => text(to, number.as_bytes()),
            Answer::Verbatim(format, bytes) if is_new => {
                line(to, '=', &(bytes.len() + 4));
                to.extend([&format[..], b":", bytes, b"\r\n"].concat());
            }
            Answer::Verbatim(_, bytes) => text(to, bytes),
            Answer::Set(items) if is_new => line(to, '~', &items.len()),
            Answer::List(items) | Answer::Set(items) => line(to, '*', &items.len()),
            Answer::Map(pairs) if is_new => line(to, '%', &pairs.len()),
            Answer::Map(pairs) => line(to, '*', &(2 * pairs.len())),
        }
    }
}

/// The parts of an answer that remain to be encoded, as a stack with the next part on top.
pub(super) struct Parts<'a>(Vec<&'a Answer>);

impl Parts<'_> {
    /// Writes the next part at the end of `to`. Returns whether there was one.
    pub(super) fn encode_next(&mut self, protocol: Protocol, to: &mut Vec<u8>) -> bool {
        let Some(next) = self.0.pop() else { return false };
        next.encode(protocol, to);
        match next {
            Answer::List(items) | Answer::Set(items) => self.0.extend(items.iter().rev()),
            Answer::Map(pairs) => {
                let pairs = pairs.iter().rev();
                self.0.extend(pairs.flat_map(|(key, value)| [value, key]));
            }
            _ => {}
        }
        true
    }
}

impl From<Option<Bytes>> for Answer {
    fn from(value: Option<Bytes>) -> Answer {
        value.map_or(Answer::Null, Answer::Bytes)
    }
}

impl From<Result<Answer, Failure>> for Answer {
    fn from(result: Result<Answer, Failure>) -> Answer {
        result.unwrap_or_else(Answer::Failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_of_the_protocol() {
        let answer = Answer::List(vec![
            Answer::OK,
            Answer::text("a\r\nb"),
            Answer::Integer(-7),
            Answer::Null,
            Answer::NullList,
            Answer::Map(vec![(Answer::text("k"), Answer::Integer(1))]),
            Answer::Failed(Failure::error("two\r\nlines")),
        ]);
        for (protocol, expected) in [
            (
                Protocol::Resp2,
                "*7\r\n+OK\r\n$4\r\na\r\nb\r\n:-7\r\n$-1\r\n*-1\r\n*2\r\n$1\r\nk\r\n:1\r\n-ERR two  lines\r\n",
            ),
            (
                Protocol::Resp3,
                "*7\r\n+OK\r\n$4\r\na\r\nb\r\n:-7\r\n_\r\n_\r\n%1\r\n$1\r\nk\r\n:1\r\n-ERR two  lines\r\n",
            ),
        ] {
            let mut bytes = Vec::new();
            let mut parts = answer.parts();
            while parts.encode_next(protocol, &mut bytes) {}
            assert_eq!(String::from_utf8(bytes).unwrap(), expected);
        }
    }

    impl Answer {
        /// In the first version of the protocol, with spaces in place of its line ends.
        pub(crate) fn as_sent(&self) -> String {
            self.as_sent_in(Protocol::Resp2)
        }

        pub(crate) fn as_sent_in(&self, protocol: Protocol) -> String {
            let (mut parts, mut sent) = (self.parts(), Vec::new());
            while parts.encode_next(protocol, &mut sent) {}
            String::from_utf8_lossy(&sent).trim_end().replace("\r\n", " ")
        }
    }

    #[test]
    fn an_answer_takes_the_memory_of_all_its_parts() {
        let list = Answer::List(vec![Answer::text("abc"), Answer::Line("de".into()), Answer::Null]);
        assert_eq!(list.memory_bytes(), 4 * size_of::<Answer>() + 5);
    }
}

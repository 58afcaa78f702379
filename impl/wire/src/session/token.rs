//! The token as text, such as `kv1:00000000000000a7.9b1e44c0:p3=e2.17,p7=e2.9~e1.4:5d0c31aa`.
//!
//! It has four fields: the version; the cluster and perhaps its bootstrap in hexadecimal, or `-`; the positions in order of their
//! partitions, each with its position in doubt after `~`; and the CRC-32C of everything before the last
//! colon. The checksum is for people who copy tokens: without its end, a token would often be a valid one
//! that has seen less.
//!
//! Each session has exactly one text, and only that text is accepted. The Redis port parses and prints a token
//! for each request that has one, so both take a single pass.

use super::Session;
use crate::wire::{BootstrapId, ClusterId, HistoryId};
use katakv_core::session::Token;
use katakv_core::{EntryId, Epoch, Index};
use std::fmt::{self, Write};
use std::str::FromStr;

/// The longest text of a token.
pub const TOKEN_BYTES_MAX: usize = 1024;

pub(super) const VERSION: &str = "kv1";

/// Returns the version prefix of `text`, such as `kv2`, if a later release has written the token.
pub(super) fn later_version(text: &str) -> Option<&str> {
    let (version, _) = text.split_once(':')?;
    let number: u8 = version.strip_prefix("kv")?.parse().ok()?;
    (number > 1).then_some(version)
}

/// Why a text is not a token. Use the token as it was printed, or start a new session without one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The text is longer than any token.
    #[error("it has {bytes} bytes, and a token has at most {TOKEN_BYTES_MAX}")]
    TooLong {
        /// The length of the text.
        bytes: usize,
    },
    /// The text has another version: perhaps a newer build printed it.
    #[error("it does not begin with `{VERSION}:`, the only version of tokens that this build knows")]
    UnknownVersion,
    /// Characters are missing or changed.
    #[error("its checksum is wrong: part of it is missing or changed")]
    Checksum,
    /// The checksum is right, but this build would print the session in another way.
    #[error("it is not of the form `{VERSION}:CLUSTER:pN=eE.I,...:CHECKSUM`")]
    Malformed,
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::with_capacity(TOKEN_BYTES_MAX / 4);
        match self.history {
            Some(history) => write!(text, "{VERSION}:{history}:")?,
            None => write!(text, "{VERSION}:-:")?,
        }
        let mut push = |prefix: &str, number: u64| {
            text.push_str(prefix);
            push_decimal(&mut text, number);
        };
        let mut prefix = "p";
        for (partition, seen) in (0..).zip(&self.seen) {
            if seen.newest == EntryId::ZERO {
                continue;
            }
            push(prefix, partition);
            push("=e", seen.newest.epoch.0);
            push(".", seen.newest.index.0);
            if let Some(in_doubt) = seen.in_doubt {
                push("~e", in_doubt.epoch.0);
                push(".", in_doubt.index.0);
            }
            prefix = ",p";
        }
        write!(f, "{text}:{:08x}", crc32c::crc32c(text.as_bytes()))
    }
}

fn push_decimal(text: &mut String, number: u64) {
    if number >= 10 {
        push_decimal(text, number / 10);
    }
    text.push(char::from(b'0' + (number % 10) as u8));
}

impl FromStr for Session {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Session, TokenError> {
        if text.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::TooLong { bytes: text.len() });
        }
        let Some([b':', ..]) = text.as_bytes().strip_prefix(VERSION.as_bytes()) else {
            return Err(TokenError::UnknownVersion);
        };
        match text.as_bytes().split_last_chunk::<9>() {
            Some((covered, [b':', sum @ ..])) if parse_hex(sum) == Some(crc32c::crc32c(covered).into()) => {
                let fields = covered.get(VERSION.len() + 1..);
                fields.and_then(parse).ok_or(TokenError::Malformed)
            }
            _ => Err(TokenError::Checksum),
        }
    }
}

/// Parses the cluster and the positions.
fn parse(mut text: &[u8]) -> Option<Session> {
    let text = &mut text;
    let mut session = Session::default();
    if skip_byte(text, b'-').is_none() {
        let cluster = ClusterId(parse_hex(text.split_off(..16)?)?);
        let bootstrap = match skip_byte(text, b'.') {
            Some(()) => Some(BootstrapId(parse_hex(text.split_off(..8)?)?.try_into().ok()?)),
            None => None,
        };
        session.history = Some(HistoryId { cluster, bootstrap });
    }
    skip_byte(text, b':')?;
    let mut previous = None;
    while !text.is_empty() {
        if previous.is_some() {
            skip_byte(text, b',')?;
        }
        let partition = usize::try_from(take_prefixed_number(text, b'p')?).ok()?;
        skip_byte(text, b'=')?;
        let newest = take_position(text)?;
        let in_doubt = match skip_byte(text, b'~') {
            Some(()) => Some(take_position(text).filter(|at| at.epoch < newest.epoch)?),
            None => None,
        };
        if previous.replace(partition) >= Some(partition) {
            return None;
        }
        *session.seen.get_mut(partition)? = Token::new(newest, in_doubt);
    }
    Some(session)
}

/// Takes `e2.17` from the start of `text`, if a cluster can reach that position.
fn take_position(text: &mut &[u8]) -> Option<EntryId> {
    let epoch = take_prefixed_number(text, b'e').filter(|epoch| (1..=Epoch::LIMIT.0).contains(epoch))?;
    let index = take_prefixed_number(text, b'.').filter(|index| (1..=Index::LIMIT.0).contains(index))?;
    Some(EntryId::new(Epoch(epoch), Index(index)))
}

/// Takes `sign` and a decimal number without leading zeros from the start of `text`.
fn take_prefixed_number(text: &mut &[u8], sign: u8) -> Option<u64> {
    skip_byte(text, sign)?;
    if skip_byte(text, b'0').is_some() {
        return Some(0);
    }
    let mut number = 0_u64;
    while let [digit @ b'0'..=b'9', rest @ ..] = text {
        number = number.checked_mul(10)?.checked_add((digit - b'0').into())?;
        *text = rest;
    }
    (number > 0).then_some(number)
}

fn skip_byte(text: &mut &[u8], sign: u8) -> Option<()> {
    let [first, rest @ ..] = *text else { return None };
    (*first == sign).then(|| *text = rest)
}

/// Parses up to 16 hexadecimal digits in lower case.
fn parse_hex(digits: &[u8]) -> Option<u64> {
    digits.iter().try_fold(0, |number, digit| match digit {
        b'0'..=b'9' => Some(number << 4 | u64::from(digit - b'0')),
        b'a'..=b'f' => Some(number << 4 | u64::from(digit - b'a' + 10)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Partition;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    fn with_checksum(text: &str) -> String {
        format!("{text}:{:08x}", crc32c::crc32c(text.as_bytes()))
    }

    fn random_session(rng: &mut StdRng) -> Session {
        let mut session = Session::default();
        if rng.random() {
            let (cluster, bootstrap) = (
                ClusterId(rng.random()),
                rng.random::<bool>().then(|| BootstrapId(rng.random())),
            );
            session.bind_cluster(HistoryId { cluster, bootstrap }).unwrap();
        }
        for partition in Partition::all() {
            for _ in 0..rng.random_range(0..3) {
                let epoch = Epoch(rng.random_range(1..=Epoch::LIMIT.0));
                let index = Index(rng.random_range(1..=Index::LIMIT.0));
                session.record_write(partition, EntryId::new(epoch, index));
            }
        }
        session
    }

    #[test]
    fn a_text_that_may_be_a_token_is_not_too_long() {
        let parse = |bytes| "x".repeat(bytes).parse::<Session>().unwrap_err();
        assert_eq!(parse(TOKEN_BYTES_MAX), TokenError::UnknownVersion);
        let bytes = TOKEN_BYTES_MAX + 1;
        assert_eq!(parse(bytes), TokenError::TooLong { bytes });
    }

    #[test]
    fn every_session_parses_back_from_its_text() {
        let mut rng = StdRng::seed_from_u64(1);
        let mut largest = Session::default();
        largest.bind_cluster("f.f".parse::<HistoryId>().unwrap()).unwrap();
        for partition in Partition::all() {
            for epoch in [Epoch(Epoch::LIMIT.0 - 1), Epoch::LIMIT] {
                largest.record_write(partition, EntryId::new(epoch, Index::LIMIT));
            }
        }
        let sessions = (0..2_000).map(|_| random_session(&mut rng));
        for session in sessions.chain([largest]) {
            let text = session.to_string();
            assert!(text.len() <= TOKEN_BYTES_MAX, "{text}");
            assert_eq!(text.parse(), Ok(session));
        }
    }

    #[test]
    fn any_missing_or_changed_character_is_detected() {
        let text = random_session(&mut StdRng::seed_from_u64(2)).to_string();
        for at in 0..text.len() {
            let other = if &text[at..=at] == "1" { "2" } else { "1" };
            let changed = format!("{}{other}{}", &text[..at], &text[at + 1..]);
            assert!(text[..at].parse::<Session>().is_err(), "cut at {at}");
            assert!(changed.parse::<Session>().is_err(), "changed at {at}");
        }
    }

    #[test]
    fn random_text_with_a_checksum_is_rejected_or_a_session() {
        const ALPHABET: &[u8] = b"kv1:-p=e.,~0123456789abcdef\xff\n";
        let mut rng = StdRng::seed_from_u64(3);
        for _ in 0..10_000 {
            let length = rng.random_range(0..60);
            let noise = (0..length).map(|_| ALPHABET[rng.random_range(0..ALPHABET.len())]);
            let noise = String::from_utf8_lossy(&noise.collect::<Vec<_>>()).into_owned();
            let text = with_checksum(&format!("kv1:{noise}"));
            if let Ok(session) = text.parse::<Session>() {
                assert_eq!(session.to_string(), text);
            }
        }
    }

    #[test]
    fn each_kind_of_damage_has_its_error() {
        let parse = |text: &str| text.parse::<Session>().unwrap_err();
        assert_eq!(parse(&"k".repeat(2_000)), TokenError::TooLong { bytes: 2_000 });
        assert_eq!(parse(""), TokenError::UnknownVersion);
        assert_eq!(parse("kv2:-::00000000"), TokenError::UnknownVersion);
        assert_eq!(parse("kv1:-::00000000"), TokenError::Checksum);
        for positions in [
            "p10=e1.1",
            "p1=e1.1,p1=e1.2",
            "p2=e1.1,p1=e1.2",
            "p1=e1.01",
            "p01=e1.1",
            "p=e1.1",
            "p1=e1.1,",
            "p1=e1.1p2=e1.1",
            "p1=e+1.1",
            "p1=e0.1",
            "p1=e1.2~e1.1",
            "p1=e18446744073709551615.1",
        ] {
            let text = with_checksum(&format!("kv1:-:{positions}"));
            assert_eq!(parse(&text), TokenError::Malformed, "{positions}");
        }
    }
}

//! The token as text, such as `kv1:00000000000000a7:p3=e2.17,p7=e2.9~e1.4:5d0c31aa`.
//!
//! It has four fields: the version; the cluster in hexadecimal, or `-`; the positions in order of their
//! partitions, each with its position in doubt after `~`; and the CRC-32C of everything before the last
//! colon. The checksum is for people who copy tokens: without its end, a token would often be a valid one
//! that has seen less.
//!
//! Each session has exactly one text, and only that text is accepted.

use super::Session;
use katakv_core::session::Token;
use katakv_core::{EntryId, Epoch, Index, Partition};
use std::fmt;
use std::str::FromStr;

/// The longest text of a token.
pub const TOKEN_BYTES_MAX: usize = 1024;

pub(super) const VERSION: &str = "kv1";

/// The version of a token that a later program has written, such as `kv2`.
pub(super) fn later_version(text: &str) -> Option<&str> {
    let (version, _) = text.split_once(':')?;
    let number: u8 = version.strip_prefix("kv")?.parse().ok()?;
    (number > 1).then_some(version)
}

/// Why a text is not a token. Use the token as it was printed, or start a new session without one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// It is longer than any token.
    #[error("it has {bytes} bytes, and a token has at most {TOKEN_BYTES_MAX}")]
    TooLong {
        /// Its length.
        bytes: usize,
    },
    /// It has another version: perhaps a newer build printed it.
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
        let cluster = self.cluster.map_or("-".to_owned(), |cluster| cluster.to_string());
        let mut text = format!("{VERSION}:{cluster}:");
        let mut separator = "";
        for (partition, seen) in Partition::all().zip(&self.seen) {
            if seen.newest == EntryId::ZERO {
                continue;
            }
            let EntryId { epoch, index } = seen.newest;
            text.push_str(&format!("{separator}{partition}={epoch}.{index}"));
            if let Some(EntryId { epoch, index }) = seen.in_doubt {
                text.push_str(&format!("~{epoch}.{index}"));
            }
            separator = ",";
        }
        f.write_str(&with_checksum(&text))
    }
}

fn with_checksum(text: &str) -> String {
    format!("{text}:{:08x}", crc32c::crc32c(text.as_bytes()))
}

impl FromStr for Session {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Session, TokenError> {
        if text.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::TooLong { bytes: text.len() });
        }
        let (covered, _) = text.rsplit_once(':').ok_or(TokenError::UnknownVersion)?;
        if text.split(':').next() != Some(VERSION) {
            return Err(TokenError::UnknownVersion);
        }
        if text != with_checksum(covered) {
            return Err(TokenError::Checksum);
        }
        // The comparison rejects signs, leading zeros, and partitions that are repeated or out of order.
        let session = parse(covered).filter(|session| session.to_string() == text);
        session.ok_or(TokenError::Malformed)
    }
}

fn parse(text: &str) -> Option<Session> {
    let [_, cluster, positions] = text.split(':').collect::<Vec<_>>()[..] else {
        return None;
    };
    let mut session = Session::default();
    if cluster != "-" {
        session.cluster = Some(cluster.parse().ok()?);
    }
    for item in positions.split(',').filter(|item| !item.is_empty()) {
        let (partition, seen) = item.strip_prefix('p')?.split_once('=')?;
        let (newest, in_doubt) = match seen.split_once('~') {
            Some((newest, in_doubt)) => (position(newest)?, Some(position(in_doubt)?)),
            None => (position(seen)?, None),
        };
        if in_doubt.is_some_and(|in_doubt| in_doubt.epoch >= newest.epoch) {
            return None;
        }
        *session.seen.get_mut(partition.parse::<usize>().ok()?)? = Token::new(newest, in_doubt);
    }
    Some(session)
}

/// Parses `e2.17`, if a cluster can reach that position.
fn position(text: &str) -> Option<EntryId> {
    let (epoch, index) = text.strip_prefix('e')?.split_once('.')?;
    let (epoch, index) = (Epoch(epoch.parse().ok()?), Index(index.parse().ok()?));
    let epochs = Epoch(1)..=Epoch::LIMIT;
    let indexes = Index(1)..=Index::LIMIT;
    (epochs.contains(&epoch) && indexes.contains(&index)).then(|| EntryId::new(epoch, index))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::ClusterId;
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};

    fn random_session(rng: &mut StdRng) -> Session {
        let mut session = Session::default();
        if rng.random() {
            session.bind_cluster(ClusterId(rng.random())).unwrap();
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
        largest.bind_cluster(ClusterId(u64::MAX)).unwrap();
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

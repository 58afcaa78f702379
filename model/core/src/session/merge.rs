//! Merges two tokens of any epochs, with the help of a replica.

use super::token::Token;
use crate::{Bytes, EntryId, LostRange, Reply, RequestBody};

/// A merge in progress.
///
/// Two tokens can name four epochs, and the merged token has room for two. So the merge checks the older
/// positions with session reads, oldest first, until the rest fit:
///
/// - A committed position is dropped, because every position of a later epoch includes it.
/// - A lost position stays in the token, so that the session's next read reports LOST. If several are lost,
///   the oldest one stays, and [`Merge::result`] returns the others for the caller to report.
///
/// The caller sends [`Merge::request`] to one replica after another until a reply is
/// [final](super::is_final), and passes that reply to [`Merge::receive`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Merge {
    newest: EntryId,
    /// The older positions that no replica was asked about, newest first.
    unchecked: Vec<EntryId>,
    /// The older positions that are lost, oldest first.
    lost: Vec<(EntryId, LostRange)>,
}

impl Merge {
    /// Begins to merge two tokens of one partition.
    pub fn new(one: &Token, other: &Token) -> Merge {
        // An epoch has one log, so its highest position includes the others.
        let mut positions: Vec<EntryId> = one.positions().chain(other.positions()).collect();
        positions.sort_by(|a, b| b.cmp(a));
        positions.dedup_by_key(|at| at.epoch);
        let mut positions = positions.into_iter();
        Merge {
            newest: positions.next().unwrap_or_default(),
            unchecked: positions.collect(),
            lost: Vec::new(),
        }
    }

    /// The merged token, and the losses for which it has no room. `None` while a replica has to be asked.
    pub fn result(&self) -> Option<(Token, Vec<LostRange>)> {
        let in_doubt = match (&self.unchecked[..], &self.lost[..]) {
            ([], []) => None,
            ([at], []) | ([], [(at, _), ..]) => Some(*at),
            _ => return None,
        };
        let left_out = self.lost.iter().skip(1).map(|(_, range)| *range);
        Some((Token::new(self.newest, in_doubt), left_out.collect()))
    }

    /// The request to send while there is no result. Any `key` of the partition will do.
    pub fn request(&self, key: Bytes) -> RequestBody {
        let seen = self.unchecked.last().copied().unwrap_or_default();
        RequestBody::Read { key, seen }
    }

    /// Handles the reply to [`Merge::request`]. A reply that is not final changes nothing.
    pub fn receive(&mut self, reply: &Reply) {
        if super::is_final(&self.request(Bytes::default()), reply)
            && let Some(checked) = self.unchecked.pop()
            && let Reply::Lost(range) = reply
        {
            self.lost.push((checked, *range));
        }
    }
}

impl Token {
    /// The token of a session that has seen what both tokens have: the highest position of each epoch.
    ///
    /// Returns `None` if there are more than two epochs, because dropping one could hide a lost write.
    /// [`Merge`] then asks a replica.
    #[must_use]
    pub fn merge(&self, other: &Token) -> Option<Token> {
        Merge::new(self, other).result().map(|(token, _)| token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Epoch, Index, MemStore, Refusal};

    #[test]
    fn of_four_epochs_every_lost_position_is_kept_or_reported() {
        let at = |epoch| EntryId::new(Epoch(epoch), Index(epoch));
        for lost_epochs in 0..8 {
            let is_lost = |epoch: &Epoch| lost_epochs >> (epoch.0 - 1) & 1 == 1;
            let mut merge = Merge::new(&Token::new(at(3), Some(at(1))), &Token::new(at(4), Some(at(2))));
            while merge.result().is_none() {
                let EntryId { epoch, index } = merge.request("k".into()).seen().unwrap();
                merge.receive(&Refusal::Busy.into());
                merge.receive(&if is_lost(&epoch) {
                    Reply::Lost(LostRange {
                        epoch,
                        first: index,
                        last: index,
                    })
                } else {
                    Reply::value(&MemStore::default(), &"k".into(), at(4))
                });
            }
            let (token, reported) = merge.result().unwrap();
            let mut lost = (1..4).map(Epoch).filter(is_lost);
            assert_eq!(token.newest, at(4));
            assert_eq!(token.in_doubt.map(|at| at.epoch).filter(is_lost), lost.next());
            assert!(reported.iter().map(|range| range.epoch).eq(lost));
        }
    }
}

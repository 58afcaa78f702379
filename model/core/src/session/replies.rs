//! Decides whether a reply ends a request, or the client must send the request to the next replica.

use crate::{Absence, EntryId, Fate, Reply, RequestBody};

/// Whether `reply` is the final answer to `body`. If not, the caller falls back: it sends the same request to
/// the next replica. The caller does the same if a replica stays silent.
pub fn is_final(body: &RequestBody, reply: &Reply) -> bool {
    let another_may_know_more = match reply {
        // This replica is behind or busy.
        Reply::Refused(_) => true,
        // The client has asked for a write's fate: committed or truncated. Ask another replica if this one
        // cannot tell, or cannot return the content of the truncated write (`lost`). Only replicas that had
        // the entry keep its content after truncation.
        Reply::Fate { fate, lost, .. } => {
            *fate == Fate::Unknown || (*fate == Fate::Truncated && lost.is_none())
        }
        _ => false,
    };
    answers(body, reply) && !another_may_know_more
}

/// Whether `reply` is a valid answer to the request `body`. Clients check, because a faulty node may send
/// anything.
pub fn answers(body: &RequestBody, reply: &Reply) -> bool {
    match (body, reply) {
        (_, Reply::Refused(_)) => true,
        (RequestBody::Read { seen, .. }, Reply::Value { at, .. }) => {
            may_include(*at, Absence::of(*seen).map_or(*seen, |absence| absence.since))
        }
        (RequestBody::Scan { scan, seen }, Reply::Page { page, at }) => {
            may_include(*at, *seen) && page.items.len() <= scan.keys_max as usize
        }
        (RequestBody::ReadKeys { keys, seen }, Reply::Values { found, at }) => {
            may_include(*at, *seen) && (found.len() == keys.len() || found.is_empty())
        }
        (
            RequestBody::Read { .. } | RequestBody::ReadKeys { .. } | RequestBody::Scan { .. },
            Reply::Lost(_),
        )
        | (RequestBody::LinearizableRead { .. }, Reply::Value { .. })
        | (RequestBody::StaleRead { .. }, Reply::StaleValue { .. }) => true,
        (RequestBody::Fate { at }, Reply::Fate { at: of, .. })
        | (
            RequestBody::AwaitLevel { at, .. },
            Reply::Written { at: of, .. } | Reply::NotYet { at: of, .. },
        ) => at == of,
        (RequestBody::AwaitLevel { at, .. }, Reply::Lost(range)) => {
            range.epoch == at.epoch && range.last == at.index
        }
        (_, Reply::Written { .. } | Reply::Unknown { .. } | Reply::ClientExpired) => {
            body.write_level().is_some()
        }
        _ => false,
    }
}

/// Whether a state at `at` can include the entry `seen`. Neither epochs nor indexes decrease along a log.
pub fn may_include(at: EntryId, seen: EntryId) -> bool {
    at.epoch >= seen.epoch && at.index >= seen.index
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AckLevel, Bytes, Epoch, Index, LostRange, Scan, ScanPage, Versioned};

    #[test]
    fn an_answer_is_about_the_entry_that_was_asked_about() {
        let id = |index| EntryId::new(Epoch(1), Index(index));
        let asked = RequestBody::Fate { at: id(5) };
        let fate = |index| Reply::Fate {
            at: id(index),
            fate: Fate::Unknown,
            lost: None,
        };
        assert!(answers(&asked, &fate(5)) && !answers(&asked, &fate(6)));
        let (at, level) = (id(5), AckLevel::Quorum);
        let asked = RequestBody::AwaitLevel { at, level };
        let not_yet = |index| Reply::NotYet {
            at: id(index),
            copies: 1,
        };
        assert!(answers(&asked, &not_yet(5)) && !answers(&asked, &not_yet(6)));
        let lost = |index| {
            let (first, last) = (Index(3), Index(index));
            Reply::Lost(LostRange {
                epoch: at.epoch,
                first,
                last,
            })
        };
        assert!(answers(&asked, &lost(5)) && !answers(&asked, &lost(6)));
    }

    /// A caller may subtract each page's length from the number of keys that it still wants, so an oversized
    /// page must be rejected.
    #[test]
    fn a_page_has_no_more_keys_than_were_asked_for() {
        let (prefix, at) = (Bytes::from("k"), EntryId::ZERO);
        let scan = Scan {
            prefix: prefix.clone(),
            after: None,
            keys_max: 2,
            bytes_max: 1000,
        };
        let asked = RequestBody::Scan { scan, seen: at };
        let page = |keys: usize| {
            let (value, version) = ("v".into(), at);
            let items = vec![(prefix.clone(), Versioned { value, version }); keys];
            let page = ScanPage { items, more: true };
            Reply::Page { page, at }
        };
        assert!(answers(&asked, &page(2)) && !answers(&asked, &page(3)));
    }

    #[test]
    fn a_later_epoch_at_an_earlier_index_does_not_include_what_was_seen() {
        let id = |epoch, index| EntryId::new(Epoch(epoch), Index(index));
        assert!(may_include(id(2, 6), id(1, 5)));
        assert!(may_include(id(1, 5), id(1, 5)));
        assert!(!may_include(id(2, 4), id(1, 5)));
        assert!(!may_include(id(1, 9), id(2, 5)));
    }
}

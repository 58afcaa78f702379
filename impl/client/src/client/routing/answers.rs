//! Whether a reply answers a request. A broken node may send anything: then the next one is asked.

use katakv_core::{EntryId, Reply, RequestBody};

/// Whether `reply` answers `body`. The answer to a session's read includes what the session has seen.
pub(crate) fn answers(body: &RequestBody, reply: &Reply) -> bool {
    match (body, reply) {
        (_, Reply::Refused(_)) => true,
        (RequestBody::Read { seen, .. }, Reply::Value { at, .. }) => includes(*at, *seen),
        (RequestBody::Scan { scan, seen }, Reply::Page { page, at }) => {
            includes(*at, *seen) && page.items.len() <= scan.keys_max as usize
        }
        (RequestBody::Read { .. } | RequestBody::Scan { .. }, Reply::Lost(_))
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
pub(crate) fn includes(at: EntryId, seen: EntryId) -> bool {
    at.epoch >= seen.epoch && at.index >= seen.index
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{AckLevel, Bytes, Epoch, Fate, Index, LostRange, Scan, ScanPage, Versioned};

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

    /// The caller counts how many keys are left to read.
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
        assert!(includes(id(2, 6), id(1, 5)));
        assert!(includes(id(1, 5), id(1, 5)));
        assert!(!includes(id(2, 4), id(1, 5)));
        assert!(!includes(id(1, 9), id(2, 5)));
    }
}

//! How a client asks a replica to pass a request on to a leader that the client cannot reach.
//!
//! The wish is in the request's `wait_ms`: a mark in the highest byte, then the leader, then the wait itself. An
//! older node takes that for a long wait, and answers for its own replica.

use super::ClientRequest;
use katakv_core::NodeId;

const MARK: u8 = 0x46;

/// The `wait_ms` of a request for a leader. No node waits for a minute, so a longer wait is cut to that, and can
/// never look like a mark.
pub fn wait_ms(wait_ms: u32, forward_to: Option<NodeId>) -> u32 {
    let [high, low] = u16::try_from(wait_ms).unwrap_or(u16::MAX).to_be_bytes();
    let [mark, leader] = forward_to.map_or([0, 0], |leader| [MARK, leader.0]);
    u32::from_be_bytes([mark, leader, high, low])
}

/// The leader to which `request` is to be forwarded, if any.
pub fn leader(request: &ClientRequest) -> Option<NodeId> {
    let ClientRequest::Partition { body, wait_ms, .. } = request else {
        return None;
    };
    let [mark, leader, ..] = wait_ms.to_be_bytes();
    (mark == MARK && body.needs_leader()).then_some(NodeId(leader))
}

/// As [`leader`], and removes the wish. So a request is forwarded only once.
pub fn take_leader(request: &mut ClientRequest) -> Option<NodeId> {
    let leader = leader(request)?;
    if let ClientRequest::Partition { wait_ms, .. } = request {
        *wait_ms &= u32::from(u16::MAX);
    }
    Some(leader)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Partition, RequestBody};

    #[test]
    fn only_a_marked_request_for_a_leader_is_forwarded_and_only_once() {
        let request = |body, wait_ms| ClientRequest::Partition {
            partition: Partition(0),
            body,
            wait_ms,
        };
        let marked = wait_ms(200, Some(NodeId(7)));
        assert_eq!(marked, 0x4607_00c8);
        let mut write = request(RequestBody::Register, marked);
        assert_eq!(take_leader(&mut write), Some(NodeId(7)));
        assert_eq!(write, request(RequestBody::Register, 200));
        assert_eq!(
            leader(&request(RequestBody::Register, wait_ms(marked, None))),
            None
        );
        assert_eq!(
            leader(&request(RequestBody::Fate { at: EntryId::ZERO }, marked)),
            None
        );
    }
}

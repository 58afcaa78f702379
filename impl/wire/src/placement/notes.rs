//! Encodes and decodes the note in a partition's group. The note of [`LISTING`] holds the list of nodes,
//! followed by the list's remarks if it has any. The note of every other partition holds a copy of the marks,
//! which name the nodes that are leaving.

use crate::Address;
use katakv_codec::{decode, decode_prefix, encode, encode_into};
use katakv_core::{Group, MembershipChange, Partition};
use katakv_policy::node_list::{Marks, NodeList, Remarks};

/// The partition that keeps the list of nodes.
pub const LISTING: Partition = Partition(0);

/// Decodes the list of nodes from a group of [`LISTING`]. Returns `None` if the list was never changed.
pub fn list_of(group: &Group) -> Option<NodeList<Address>> {
    let (list, bytes) = decode_prefix(&group.note).ok()?;
    let remarks = decode(&group.note[bytes..]).unwrap_or_default();
    Some(NodeList { remarks, ..list })
}

/// The marks that a group of `partition` has noted.
pub fn marks_of(partition: Partition, group: Option<&Group>) -> Marks {
    let marks = group.and_then(|group| match partition {
        LISTING => Some(list_of(group)?.remarks.marks),
        _ => decode(&group.note).ok(),
    });
    marks.unwrap_or_default()
}

/// Returns the membership change that makes the leader of [`LISTING`] store `list`. Fails if the list is too
/// long for a note.
pub fn keep_list(list: &NodeList<Address>) -> Result<MembershipChange, String> {
    let mut note = encode(list);
    if list.remarks != Remarks::default() {
        encode_into(&mut note, &list.remarks);
    }
    match note.len() {
        ..=Group::NOTE_BYTES_MAX => Ok(MembershipChange::Note(note.into())),
        _ => Err("the addresses of all nodes together are too long".to_owned()),
    }
}

/// Returns the membership change that makes the leader of any partition but [`LISTING`] store `marks`.
pub fn keep_marks(marks: &Marks) -> MembershipChange {
    MembershipChange::Note(encode(marks).into())
}

//! The coverage items that occur in no scope, with reasons. It is an error if a listed item does occur, or if
//! an item that never occurs is not listed.

use super::Section;

/// Each exception: its section, its name, and why it never occurs.
pub(crate) const ALL: &[(Section, &str, &str)] = &[
    (
        Section::Replies,
        "TooManyInFlight",
        "a client would need more than a hundred writes; the core's script `client_in_flight_limit` has them",
    ),
    (
        Section::Replies,
        "RefusedByNode",
        "only the node around a replica refuses for these reasons, and the model has no such node",
    ),
];

//! What occurs in no scope, and why. An exception that occurs after all is an error, like a missing one.

use super::Section;

/// What does not occur, and why.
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

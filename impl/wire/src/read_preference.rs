//! Which replica a read is sent to first.

use crate::placement::Placement;
use katakv_core::NodeId;
use std::fmt;
use std::str::FromStr;

/// Which replica a read is sent to first. If that replica does not answer, the others are tried, the leader
/// last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadPreference {
    /// Reads rotate among the followers that answer about equally fast, to take load off the leader. A
    /// follower that is much slower than another replica is tried only after the leader.
    #[default]
    Follower,
    /// Reads go to this node first, if it holds the partition.
    Node(NodeId),
    /// Reads go first to the replica that replies fastest, leader or not.
    Nearest,
}

/// The text is not a read preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a read preference: use `follower`, `nearest` or the number of a node")]
pub struct InvalidReadPreference;

/// Reads prefer a node that does not exist. Choose another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("reads prefer {0}, but there is no such node. Choose another one")]
pub struct NoSuchNode(pub NodeId);

impl ReadPreference {
    /// Checks that the preferred node exists.
    pub fn check(self, placement: &Placement) -> Result<(), NoSuchNode> {
        match self {
            ReadPreference::Node(node) if placement.nodes().all(|other| other != node) => {
                Err(NoSuchNode(node))
            }
            _ => Ok(()),
        }
    }
}

impl FromStr for ReadPreference {
    type Err = InvalidReadPreference;

    fn from_str(text: &str) -> Result<ReadPreference, InvalidReadPreference> {
        match text {
            "follower" => Ok(ReadPreference::Follower),
            "nearest" => Ok(ReadPreference::Nearest),
            number => number
                .parse()
                .map(NodeId)
                .map(ReadPreference::Node)
                .map_err(|_| InvalidReadPreference),
        }
    }
}

impl fmt::Display for ReadPreference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadPreference::Follower => f.write_str("follower"),
            ReadPreference::Node(NodeId(number)) => write!(f, "{number}"),
            ReadPreference::Nearest => f.write_str("nearest"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_preference_can_be_parsed() {
        for prefer in [
            ReadPreference::Follower,
            ReadPreference::Node(NodeId(2)),
            ReadPreference::Nearest,
        ] {
            assert_eq!(prefer.to_string().parse(), Ok(prefer));
        }
        for wrong in ["", "n", "leader", "-1", "256", "1 "] {
            assert_eq!(
                wrong.parse::<ReadPreference>(),
                Err(InvalidReadPreference),
                "{wrong}"
            );
        }
    }
}

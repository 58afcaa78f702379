//! The commands that change the layout, with their options and their errors.

use katakv_core::{NodeId, Partition};
use katakv_wire::Address;
use katakv_wire::placement::PlannedMove;
use katakv_wire::wire::Error;

/// `katakv node`, `katakv move` and `katakv balance`. Their help says what they do.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the help of each command describes it")]
pub enum Command {
    Add {
        address: Address,
        redis: Option<Address>,
        balance: bool,
    },
    Readdress {
        node: NodeId,
        address: Address,
        redis: Option<Address>,
    },
    Remove(NodeId),
    Replace {
        node: NodeId,
        by: Address,
        redis: Option<Address>,
    },
    Move(PlannedMove),
    Undo(Partition),
    Balance,
}

/// How a [`Command`] runs.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// Whether the command only prints its plan.
    pub dry_run: bool,
    /// The rate limit of a move, in MiB per second. 0 means no limit.
    pub rate_mib: u32,
    /// Called with each line of the result.
    pub result: &'a (dyn Fn(String) + Sync),
    /// Called with each line of progress or advice.
    pub note: &'a (dyn Fn(String) + Sync),
}

/// Why a command has not finished. The command may be run again.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant is an exit code of the commands")]
pub enum Failure {
    #[error("refused: {0}")]
    Refused(String),
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    OutcomeUnknown(String),
    #[error(transparent)]
    Client(#[from] Error),
}

//! The differences between model and real nodes that end a replay.

use super::node::NodeError;
use katakv_codec::DecodeError;
use katakv_core::NodeId;
use katakv_model_actors::{CLIENT, SECOND_CLIENT};
use katakv_wire::wire::frame::FrameError;

#[derive(Debug, thiserror::Error)]
pub enum Mismatch {
    /// A real node could not take the step at all.
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    UnknownTrace(#[from] katakv_model_trace::ReplayError),
    /// The trace has a step that the model does not allow.
    #[error(
        "this step is not possible in the model: generate the trace again, it may be from another version"
    )]
    NotEnabled,
    #[error("the model delivers `{message}` from {from} to {to}, but the real {from} has not sent it")]
    NeverSent {
        from: NodeId,
        to: NodeId,
        message: String,
    },
    #[error("a frame of a real node cannot be decoded: {0}")]
    Frame(#[from] FrameError),
    #[error("a record of a real node cannot be decoded: {0}")]
    Record(#[from] DecodeError),
    #[error("an assertion of a real node fails")]
    Assertion,
    #[error("{} has other effects\n  model: {model}\n  node:  {real}", name(*.node))]
    Effects {
        node: NodeId,
        model: String,
        real: String,
    },
    #[error("{} has another state\n  model: {model}\n  node:  {real}", name(*.node))]
    State {
        node: NodeId,
        model: String,
        real: String,
    },
    #[error("other steps are possible next\n  only in the model: {model}\n  only on the nodes: {real}")]
    Steps { model: String, real: String },
}

fn name(node: NodeId) -> String {
    match node {
        CLIENT => "the client".to_owned(),
        SECOND_CLIENT => "the second client".to_owned(),
        replica => replica.to_string(),
    }
}

impl Mismatch {
    /// Returns the model's value and the nodes' value, if this mismatch compares two values.
    pub fn sides(&self) -> Option<[&str; 2]> {
        match self {
            Mismatch::Effects { model, real, .. }
            | Mismatch::State { model, real, .. }
            | Mismatch::Steps { model, real } => Some([model, real]),
            _ => None,
        }
    }
}

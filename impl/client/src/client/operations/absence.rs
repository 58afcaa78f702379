//! Asks whether a key has stayed absent. [`Absence`] says how a replica decides that.

use super::Client;
use crate::client::routing::to_replicas::Pins;
use katakv_core::{Absence, Bytes, EntryId, NodeId, Partition, Reply, RequestBody};
use katakv_wire::wire::Error;
use std::sync::Arc;

/// The result of [`Client::check_absence`]: whether a key has stayed absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stayed {
    /// The key was absent in every state up to this one.
    AbsentUntil(EntryId),
    /// The key may have existed in between.
    MayHaveExisted,
    /// The node runs 0.9.0, which cannot check absences.
    CannotTell,
}

impl Client {
    /// Asks whether the `absence` of `key` has lasted. The replica at `node` is asked first.
    pub async fn check_absence(&self, key: Bytes, absence: Absence, node: NodeId) -> Result<Stayed, Error> {
        let partition = Partition::of_key(&key);
        let client = Client {
            pins: Some(Arc::new(Pins::at(partition, node))),
            checks_positions: false,
            ..self.clone()
        };
        let seen = absence.id();
        let response = client
            .request(None, partition, &RequestBody::Read { key, seen })
            .await?;
        match response.reply {
            Reply::Value {
                version: None, at, ..
            } => Ok(Stayed::AbsentUntil(at)),
            Reply::Value { .. } => Ok(Stayed::MayHaveExisted),
            Reply::Lost(_) => Ok(Stayed::CannotTell),
            _ => Err(Client::unexpected_reply()),
        }
    }
}

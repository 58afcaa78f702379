//! Single pages of a leader's snapshot. Each comes from a snapshot of its own, so a router can fetch one and keep no state.

use crate::client::operations::Client;
use crate::client::operations::keys::any_key_in;
use crate::client::routing::cluster::Cluster;
use katakv_core::{Bytes, EntryId, Partition, RequestBody};
use katakv_wire::wire::{ClientReply, ClientRequest, Error, Items};

impl Cluster {
    /// Has the leader open a snapshot, reads the page after the item `after`, and closes the snapshot.
    pub(crate) async fn snapshot_page(
        &self,
        partition: Partition,
        after: Bytes,
    ) -> Result<ClientReply, Error> {
        let key = any_key_in(partition);
        let confirmed = self
            .request(partition, &RequestBody::LinearizableRead { key }, 0)
            .await?;
        let leader = confirmed.node;
        let page = |snapshot, after| async move {
            let request = ClientRequest::SnapshotPage {
                partition,
                snapshot,
                after,
            };
            match self.call(leader, request).await {
                Ok(ClientReply::SnapshotPage {
                    snapshot,
                    epoch_history,
                    items,
                    is_last,
                }) => Ok((snapshot, epoch_history, items, is_last)),
                Ok(ClientReply::Failed(error)) => Err(error),
                Ok(_) => Err(Client::unexpected_reply()),
                Err(error) => Err(Error::unanswered(format!("{leader}: {error}"), false)),
            }
        };
        // A node begins a new snapshot at its first item, and closes it with its last page.
        let (snapshot, epoch_history, first, mut is_last) = page(None, None).await?;
        let mut items = Items::default();
        if is_last {
            let wanted = first.iter().filter(|(key, _)| **key > *after);
            wanted.for_each(|(key, row)| items.push(key, row));
        } else {
            (_, _, items, is_last) = page(Some(snapshot), Some(after)).await?;
        }
        if !is_last {
            // This is after every item. If it fails, the node's timeout closes the snapshot.
            let _ = page(Some(snapshot), Some(vec![u8::MAX].into())).await;
        }
        Ok(ClientReply::SnapshotPage {
            snapshot,
            epoch_history,
            items,
            is_last,
        })
    }
}

impl Client {
    /// Some items of the leader's store that follow the item `after`, and the last entry that the store had applied. There are
    /// no items only at the end. It needs the role `admin`.
    pub async fn snapshot_page(&self, partition: Partition, after: Bytes) -> Result<(Items, EntryId), Error> {
        let request = ClientRequest::SnapshotPage {
            partition,
            snapshot: None,
            after: Some(after.clone()),
        };
        // A node at the address of the router would ignore `after`.
        let follows = |items: &Items| items.iter().next().is_none_or(|(key, _)| *key > *after);
        match self.send(None, request).await? {
            ClientReply::SnapshotPage {
                epoch_history: Some(history),
                items,
                ..
            } if follows(&items) => Ok((items, history.last())),
            _ => Err(Client::unexpected_reply()),
        }
    }
}

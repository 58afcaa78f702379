//! Fetches single pages of a leader's snapshot. Each page comes from a new snapshot, so a router can fetch
//! one without keeping state.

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
            // Close the snapshot by asking for the page after all items. If that fails, the node's timeout
            // closes it.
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
    /// Returns a page of the leader's store, starting after the item `after`, and the last entry that the
    /// store had applied. A page is empty only at the end. The request needs the role `admin`.
    pub async fn snapshot_page(&self, partition: Partition, after: Bytes) -> Result<(Items, EntryId), Error> {
        let request = ClientRequest::SnapshotPage {
            partition,
            snapshot: None,
            after: Some(after.clone()),
        };
        // If the router's address belongs to a node, that node ignores `after`. Detect such a reply.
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

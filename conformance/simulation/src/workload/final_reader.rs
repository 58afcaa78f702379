//! The last reader: when no fault is left, it asks for everything that can be known.
//!
//! It confirms each session, asks for the fate of each write, and reads each key. Then it writes to each
//! partition: every replica must take writes again. It asks again until it gets an answer, for a limited
//! time.

use super::call::call;
use super::caller::NO_TIMEOUT;
use super::requests::{keys, partitions};
use crate::history::{Answer, History, Operation, Read, Request};
use katakv_client::client::{AckLevel, Client, EntryId, Error, Fate, Op, Partition, Session};
use katakv_wire::placement::Placement;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// The final reader's client number.
pub const FINAL_READER: u32 = 0;
/// How many times the final reader asks before it accepts an error or an unknown fate.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(500);

/// Asks what became of everything. Call it when all clients have ended, and all nodes have run for a while.
pub async fn read_final_state(client: &Client, placement: &Placement, history: &History) {
    while let Some((number, mut session)) = history.take_session(|_| 0) {
        ask(client, history, (number, &mut session), Request::Confirm).await;
    }
    let session = &mut (history.new_session(), Session::default());
    for (partition, at) in written_entries(history) {
        ask(
            client,
            history,
            (session.0, &mut session.1),
            Request::Fate { partition, at },
        )
        .await;
    }
    let placement = client
        .layout()
        .await
        .map_or(*placement, |layout| layout.placement());
    for partition in partitions() {
        for node in placement.replicas(partition) {
            let request = Request::Quarantine { node, partition };
            ask(client, history, (session.0, &mut session.1), request).await;
        }
    }
    for key in partitions().flat_map(keys) {
        let get = Request::Get {
            key: key.clone(),
            read: Read::Linearizable,
        };
        ask(client, history, (session.0, &mut session.1), get).await;
    }
    for partition in partitions() {
        let key = keys(partition)[0].clone();
        let value = "the last value".into();
        let write = Request::Write {
            transaction: Op::Put { key, value }.into(),
            level: AckLevel::All,
        };
        ask(client, history, (session.0, &mut session.1), write).await;
    }
}

/// Every entry that a client knows as its write.
fn written_entries(history: &History) -> BTreeSet<(Partition, EntryId)> {
    let entry = |operation: Operation| {
        let Request::Write { transaction, .. } = operation.request else {
            return None;
        };
        let at = match operation.answer? {
            Ok(Answer::Written(written)) => written.at,
            Err(Error::OutcomeUnknown { at, .. }) => at?,
            _ => return None,
        };
        Some((Partition::of_key(transaction.ops.first()?.key()), at))
    };
    history.operations().into_iter().filter_map(entry).collect()
}

async fn ask(client: &Client, history: &History, (number, session): (u32, &mut Session), request: Request) {
    let answer = async {
        let mut answer = call(client, session, request.clone()).await;
        for _ in 1..ATTEMPTS {
            if !matches!(answer, Err(_) | Ok(Answer::Fate(Fate::Unknown))) {
                break;
            }
            sleep(PAUSE).await;
            answer = call(client, session, request.clone()).await;
        }
        answer
    };
    history
        .record((FINAL_READER, number), request.clone(), NO_TIMEOUT, answer)
        .await;
}

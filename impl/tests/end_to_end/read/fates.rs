//! The fate of a write: any replica that knows it can answer, and each fate has its exit code.

use crate::{client, id, long_timeout, short_timeout, unused_address};
use katakv::client::{Client, Error, FateReport};
use katakv_core::{EntryId, Fate, NodeId, Partition, Reply};
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::FakeNode;
use std::assert_matches;

async fn node(id: u8, at: EntryId, fate: Fate) -> FakeNode {
    let lost = None;
    FakeNode::replying(id, [Reply::Fate { at, fate, lost }]).await
}

#[tokio::test]
async fn the_first_replica_that_knows_answers() {
    let at = id(2, 7);
    let n0 = node(0, at, Fate::Unknown).await;
    let n1 = node(1, at, Fate::Truncated).await;
    let client = client([&n0, &n1, &n0], long_timeout());
    let (fate, node, lost) = (Fate::Truncated, NodeId(1), None);
    let report = client.fate(Partition(3), at).await;
    assert_eq!(report, Ok(FateReport { fate, node, lost }));
}

#[tokio::test]
async fn a_fate_is_unknown_only_if_no_replica_that_answers_knows_it() {
    let n1 = node(1, id(2, 7), Fate::Unknown).await;
    let client = Client::with_nodes([unused_address(), n1.address, unused_address()], long_timeout());
    let report = client.fate(Partition(3), id(2, 7)).await.unwrap();
    assert_eq!((report.fate, report.node), (Fate::Unknown, NodeId(1)));
}

#[tokio::test]
async fn the_fate_of_another_entry_is_ignored() {
    let node = node(0, id(2, 8), Fate::Committed).await;
    let report = node.client(short_timeout()).fate(Partition(3), id(2, 7)).await;
    assert_matches!(report, Err(Error::Unavailable { .. }));
}

#[tokio::test]
async fn each_fate_has_its_exit_code() {
    for (fate, code) in [(Fate::Committed, 0), (Fate::Truncated, 4), (Fate::Unknown, 6)] {
        let node = node(0, id(2, 7), fate).await;
        let output = Cli::with_nodes(node.as_all_nodes())
            .run("fate e2:7 --key k", code)
            .await;
        assert_eq!(output.stdout, format!("{fate}\n"));
    }
}

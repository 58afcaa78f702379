//! A failover truncates writes that only the old leader had. It comes back and keeps them in quarantine.

use super::histories::start_anew;
use crate::support::cluster::{BOOTSTRAP_MEMBERS, settled};
use crate::{id, k, key_elsewhere, long_timeout, short_timeout};
use katakv::client::{Client, Reapplied, Reapply};
use katakv::session::Session;
use katakv_core::{
    AckLevel, Bytes, Condition, Entry, EntryId, Epoch, Fate, Index, NodeId, Op, Outcome, Partition, Payload,
    Refusal, Reply, RequestBody, Transaction,
};
use katakv_testkit::cli::{Cli, full_file};
use katakv_testkit::fake_node::{FakeNode, Reaction, value, written};
use katakv_testkit::nodes::{Nodes, put, read};
use katakv_testkit::samples;
use katakv_wire::wire::ClusterId;
use std::assert_matches;
use std::time::Duration;

/// Other keys in the partition of `k`.
pub fn keys_beside_k() -> impl Iterator<Item = String> {
    let keys = (0..).map(|number| format!("j{number}"));
    keys.filter(|key| Partition::of_key(key.as_bytes()) == k())
}

/// Makes a leader acknowledge a put of `k` and a delete of `other` alone, kills it, and starts the other
/// nodes. Returns the old leader and both entries.
///
/// A leader that hears nobody steps down after a while. If it does so too early, everything starts again.
pub async fn lose_writes(nodes: &mut Nodes, other: &str) -> (NodeId, [EntryId; 2]) {
    loop {
        // Only one client: to register a new one takes a majority.
        let alone = nodes.client(short_timeout());
        put(&alone, other, "kept").await;
        let leader = put(&alone, "k", "kept").await.node;
        let others = Nodes::others(leader);
        others.into_iter().for_each(|node| nodes.kill(node));
        let mut session = Session::default();
        let put = alone.put(&mut session, "k", "lost", AckLevel::Leader).await;
        let delete = alone.delete(&mut session, other, AckLevel::Leader).await;
        if let (Ok(put), Ok(delete)) = (put, delete)
            && (put.node, delete.node) == (leader, leader)
        {
            nodes.kill(leader);
            others.into_iter().for_each(|node| nodes.restart(node));
            return (leader, [put.at, delete.at]);
        }
        others.into_iter().for_each(|node| nodes.restart(node));
    }
}

/// Waits until a node has the entry in quarantine.
async fn quarantined_at(client: &Client, at: EntryId) -> NodeId {
    loop {
        if let Ok(report) = client.fate(k(), at).await
            && report.lost.is_some()
        {
            return report.node;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn truncated_writes_can_be_listed_exported_and_applied_again() {
    let mut nodes = Nodes::start().await;
    let [other, third] = keys_beside_k().take(2).collect::<Vec<_>>().try_into().unwrap();
    let (old_leader, [put_at, delete_at]) = lose_writes(&mut nodes, &other).await;

    // The other two go on. The old leader follows, and is killed again: the quarantine is on its disk.
    nodes.put(&third, "new").await;
    let client = nodes.client(long_timeout());
    nodes.restart(old_leader);
    assert_eq!(quarantined_at(&client, put_at).await, old_leader);
    nodes.kill(old_leader);
    nodes.restart(old_leader);
    assert_eq!(quarantined_at(&client, delete_at).await, old_leader);

    let cli = nodes.cli();
    let list = cli.ask_all("quarantine list").await;
    for (at, operation) in [
        (put_at, "put k=lost".to_owned()),
        (delete_at, format!("delete {other}")),
    ] {
        let fate = cli.run(&format!("fate {at} --partition {}", k()), 4).await;
        assert_eq!(fate.stdout, "truncated\n");
        fate.notes(&format!("in quarantine at {old_leader}: {operation}"));
        list.prints(&format!("{old_leader} {} {at} {operation}\n", k()));
    }

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("lost.jsonl");
    std::fs::write(&file, cli.ask_all("quarantine export").await.stdout).unwrap();
    let apply = format!("quarantine apply {}", file.display());
    cli.run(&apply, 0)
        .await
        .prints(&format!("{put_at} put k=lost: applied as e"));
    assert_eq!(read(&client, "k").await.0.as_deref(), Some("lost"));
    assert_eq!(read(&client, &other).await.0, None);
    assert_eq!(read(&client, &third).await.0.as_deref(), Some("new"));

    // Nothing is applied twice, and newer writes stay.
    nodes.put("k", "newer").await;
    cli.run(&apply, 0)
        .await
        .prints("put k=lost: applied before, as e");
    // Without the list of what was applied.
    let copy = directory.path().join("copy.jsonl");
    std::fs::copy(&file, &copy).unwrap();
    let apply = format!("quarantine apply {}", copy.display());
    cli.run(&apply, 1)
        .await
        .prints("put k=lost: skipped, since k has changed");
    assert_eq!(read(&client, "k").await.0.as_deref(), Some("newer"));
}

#[tokio::test]
async fn a_key_that_was_deleted_after_the_failover_is_brought_back_only_on_request() {
    let mut nodes = Nodes::start().await;
    let (old_leader, [put_at, _]) = lose_writes(&mut nodes, &keys_beside_k().next().unwrap()).await;
    nodes.cli().write("delete k").await;
    nodes.restart(old_leader);
    let (client, cli) = (nodes.client(long_timeout()), nodes.cli());
    quarantined_at(&client, put_at).await;
    let file = nodes.file().with_file_name("lost.jsonl");
    std::fs::write(&file, cli.ask_all("quarantine export").await.stdout).unwrap();

    let apply = format!("quarantine apply {}", file.display());
    cli.run(&apply, 1)
        .await
        .prints("put k=lost: skipped, since k may have been deleted");
    assert_eq!(read(&client, "k").await.0, None);
    cli.run(&format!("{apply} --recreate"), 0).await;
    assert_eq!(read(&client, "k").await.0.as_deref(), Some("lost"));
}

#[tokio::test]
async fn a_cluster_that_was_made_anew_refuses_the_operations_of_the_former_one() {
    let mut nodes = Nodes::start().await;
    let (old_leader, [put_at, _]) = lose_writes(&mut nodes, &keys_beside_k().next().unwrap()).await;
    nodes.put("k", "after the failover").await;
    nodes.restart(old_leader);
    quarantined_at(&nodes.client(long_timeout()), put_at).await;
    let file = nodes.file().with_file_name("lost.jsonl");
    std::fs::write(&file, nodes.cli().ask_all("quarantine export").await.stdout).unwrap();

    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    start_anew(&mut nodes, &BOOTSTRAP_MEMBERS).await;
    // Its version is below that of the lost write.
    nodes.put("k", "newer").await;
    let apply = format!("quarantine apply {}", file.display());
    for command in [format!("{apply} --restored"), apply] {
        nodes.cli().run(&command, 1).await.notes("Nothing was applied");
    }
    let client = nodes.client(long_timeout());
    assert_eq!(read(&client, "k").await.0.as_deref(), Some("newer"));
}

#[tokio::test]
async fn a_restored_cluster_takes_the_operations_of_the_saved_one_and_keeps_its_own_writes() {
    let (mut nodes, dir) = (Nodes::start().await, tempfile::tempdir().unwrap());
    let other = keys_beside_k().next().unwrap();
    let (old_leader, [_, delete_at]) = lose_writes(&mut nodes, &other).await;
    nodes.put(&key_elsewhere(), "after the failover").await;
    nodes.restart(old_leader);
    quarantined_at(&nodes.client(long_timeout()), delete_at).await;
    let (cli, to) = (nodes.cli(), dir.path().display());
    let export = cli.ask_all("quarantine export").await.stdout;
    std::fs::write(dir.path().join("lost.jsonl"), export).unwrap();
    cli.run(&format!("backup {to}/backup"), 0).await;

    // The second cluster has the id of the first one, and nothing of what was applied to it.
    for again in ["first", "second"].map(|name| dir.path().join(name)) {
        for id in 0..3 {
            let data = again.join(format!("node{id}"));
            let restore = format!(
                "restore {to}/backup --cluster 2 --id {id} --data {}",
                data.display()
            );
            Cli::new("").run(&restore, 0).await;
        }
        let restored = samples::Nodes::serve(&again, ClusterId(2), |_| {});
        let client = restored.client();
        put(&client, &other, "after the restore").await;
        let apply = format!("quarantine apply {to}/lost.jsonl --timeout-ms 60000");
        // The backup could as well have been of an unrelated cluster, whose values must stay.
        let cli = Cli::with_nodes(restored.addresses);
        cli.run(&apply, 1).await.notes("Nothing was applied");
        let applied = cli.run(&format!("{apply} --restored"), 1).await;
        applied.prints("put k=lost: applied as e");
        assert_eq!(read(&client, "k").await.0.as_deref(), Some("lost"));
        assert_eq!(
            read(&client, &other).await.0.as_deref(),
            Some("after the restore")
        );
    }
}

/// The export has a delete and then a put of `k`, or the other way round.
#[tokio::test]
async fn a_lost_delete_neither_hides_a_later_one_nor_overtakes_a_lost_put() {
    let mut nodes = settled().await;
    let first = nodes.put("k", "kept").await;
    nodes.kill(first.node);
    nodes.cli().write("delete k").await;
    let client = nodes.client(long_timeout());
    let entries = |is_delete_first: bool| {
        [true, false].map(|is_first| {
            let mut entry = lost("k", 1000 - u64::from(is_first));
            entry.id.epoch = first.at.epoch;
            if is_first == is_delete_first {
                entry.payload = Payload::Op(Op::Delete { key: "k".into() });
            }
            entry
        })
    };
    for is_delete_first in [true, false] {
        let mut reapply = Reapply::default();
        let [first, second] = entries(is_delete_first);
        let applied = reapply.apply(&client, &first).await;
        assert_matches!(applied, Ok(Reapplied::Changed { version: None, .. }), "{first}");
        assert_eq!(
            reapply.apply(&client, &second).await,
            Ok(Reapplied::WaitsFor(first.id))
        );
    }
}

/// A lost operation, as an export has it.
fn lost(key: &str, index: u64) -> Entry {
    let (key, value) = (key.into(), "lost".into());
    Entry {
        id: EntryId::new(Epoch(1), Index(index)),
        payload: Payload::Op(Op::Put { key, value }),
    }
}

/// Entries of different partitions may have the same id, so a version alone does not say whose write it is.
#[tokio::test]
async fn what_somebody_has_written_since_is_not_overwritten() {
    let (other, at) = (key_elsewhere(), id(2, 9));
    let read = |at, version: Option<EntryId>| Reply::Value {
        value: version.map(|_| "new".into()),
        version,
        expires_ms: None,
        at,
    };
    let written_by_others = Bytes::from(other.as_str());
    let node = FakeNode::start(0, move |request, _| {
        Reaction::Reply(match request {
            RequestBody::LinearizableRead { key } if *key == written_by_others => read(at, Some(at)),
            RequestBody::LinearizableRead { .. } | RequestBody::Read { .. } => read(id(2, 8), None),
            // Somebody writes `j` between the read and the write.
            _ if request.keys().any(|key| *key == "j".into()) => Reply::Written {
                at,
                copies: 2,
                outcome: Outcome::Conflict {
                    condition: 0,
                    version: Some(at),
                },
            },
            _ => written(2, 9),
        })
    })
    .await;
    let (client, mut reapply) = (node.client(long_timeout()), Reapply::default());
    let applied = reapply.apply(&client, &lost("k", 1)).await;
    assert_eq!(applied, Ok(Reapplied::Done(at)));
    let applied = reapply.apply(&client, &lost(&other, 2)).await;
    let (key, version) = (other.into(), Some(at));
    assert_eq!(applied, Ok(Reapplied::Changed { key, version }));
    let applied = reapply.apply(&client, &lost("j", 3)).await;
    let key = "j".into();
    assert_eq!(applied, Ok(Reapplied::Changed { key, version }));
}

/// The export may be of another cluster, or edited. An increment would count twice.
#[tokio::test]
async fn an_operation_that_the_key_already_has_is_not_applied_again() {
    let node = FakeNode::replying(0, [value(1, 5)]).await;
    let applied = Reapply::default()
        .apply(&node.client(short_timeout()), &lost("k", 5))
        .await;
    let (key, version) = ("k".into(), Some(id(1, 5)));
    assert_eq!(applied, Ok(Reapplied::Changed { key, version }));
}

#[tokio::test]
async fn a_key_that_was_lost_several_times_gets_each_of_its_writes_back() {
    let nodes = Nodes::start().await;
    let client = nodes.client(long_timeout());
    let (mut reapply, other) = (Reapply::default(), key_elsewhere());
    for lost in [
        lost("k", 1),
        lost(&other, 1),
        lost("k", 2),
        lost(&other, 2),
        lost("k", 3),
    ] {
        let applied = reapply.apply(&client, &lost).await.unwrap();
        assert_matches!(applied, Reapplied::Done(_), "{lost}: {applied:?}");
    }
    // In the wrong order, the newer one stays.
    let mut reapply = Reapply::default();
    for (lost, is_applied) in [(lost("j", 2), true), (lost("j", 1), false)] {
        let applied = reapply.apply(&client, &lost).await.unwrap();
        assert_eq!(matches!(applied, Reapplied::Done(_)), is_applied, "{lost}");
    }
}

/// Its client had made sure of something, which is no longer so.
#[tokio::test]
async fn a_lost_transaction_whose_conditions_do_not_hold_now_is_skipped() {
    let nodes = Nodes::start().await;
    let client = nodes.client(long_timeout());
    let Entry { id, payload } = lost("k", 2);
    let condition = Condition {
        key: "k".into(),
        version: Some(EntryId::new(Epoch(1), Index(1))),
    };
    let transaction = Transaction {
        conditions: vec![condition],
        ops: payload.ops().to_vec(),
    };
    let payload = Payload::Transaction(transaction.into());
    let applied = Reapply::default().apply(&client, &Entry { id, payload }).await;
    let (key, version) = ("k".into(), None);
    assert_eq!(applied, Ok(Reapplied::Changed { key, version }));
}

/// What a replica answers when it is asked for the history of its cluster.
const HISTORY_ANSWER: Reply = Reply::Fate {
    at: EntryId::ZERO,
    fate: Fate::Committed,
    lost: None,
};

#[tokio::test]
async fn an_export_that_cannot_name_its_bootstrap_saves_the_operations_and_fails() {
    let mut nodes = Vec::new();
    for number in 0..3 {
        let node = FakeNode::replying(number, [Reply::Refused(Refusal::NotServing)]).await;
        node.has_lost(k(), lost("k", 5));
        nodes.push(node);
    }
    let cli = Cli::with_nodes([0, 1, 2].map(|id: usize| nodes[id].address));
    let export = cli.run("quarantine export --timeout-ms 1000", 5).await;
    assert_eq!(export.stdout.lines().count(), 1, "{}", export.stdout);
    export.notes("Export again");
    cli.run("quarantine list", 0).await.prints("put k=");
}

#[tokio::test]
async fn an_export_has_each_operation_once_from_every_page_and_partition() {
    let mut nodes = Vec::new();
    for number in 0..3 {
        let node = FakeNode::replying(number, [HISTORY_ANSWER]).await;
        for (partition, index) in [(1, 5), (1, 6), (2, 5)] {
            node.has_lost(Partition(partition), lost("k", index));
        }
        // Who has lost a registration registers again.
        let registration = Entry {
            id: id(1, 6),
            payload: Payload::Register { forgets: None },
        };
        node.has_lost(Partition(2), registration);
        nodes.push(node);
    }
    let cli = Cli::with_nodes([0, 1, 2].map(|id: usize| nodes[id].address));
    let export = cli.run("quarantine export", 0).await;
    assert_eq!(export.stdout.lines().count(), 3, "{}", export.stdout);
}

/// An exported line: a lost put of `k`.
fn line(node: u8, index: u64) -> serde_json::Value {
    let (node, entry) = (NodeId(node), lost("k", index));
    serde_json::json!({ "node": node, "partition": k(), "entry": entry })
}

/// A node without keys, which takes every write.
async fn empty_node(cluster: ClusterId) -> FakeNode {
    FakeNode::start_as(0, cluster, true, |request, _| {
        Reaction::Reply(match request.write_level() {
            Some(_) => written(2, 9),
            None => Reply::Value {
                value: None,
                version: None,
                expires_ms: None,
                at: id(2, 8),
            },
        })
    })
    .await
}

/// A cluster that was restored from a backup has nothing of what was applied to the old one.
#[tokio::test]
async fn what_was_applied_to_one_cluster_is_applied_to_another_one_too() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("lost.jsonl");
    std::fs::write(&file, format!("{}\n", line(0, 1))).unwrap();
    let apply = format!("quarantine apply {}", file.display());
    for cluster in [1, 2].map(ClusterId) {
        let node = empty_node(cluster).await;
        let cli = Cli::with_nodes(node.as_all_nodes());
        cli.run(&apply, 0).await.prints("put k=lost: applied as e2:9");
        cli.run(&apply, 0).await.prints("put k=lost: applied before");
    }
}

#[tokio::test]
async fn every_operation_is_applied_although_its_result_cannot_be_printed() {
    let node = empty_node(ClusterId(1)).await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("lost.jsonl");
    std::fs::write(&file, format!("{}\n{}\n", line(0, 1), line(0, 2))).unwrap();
    let apply = format!("quarantine apply {}", file.display());
    let cli = Cli::with_nodes(node.as_all_nodes());
    let output = cli.output_to(full_file().into(), &apply).await;
    assert_eq!(output.code, Some(10), "{}", output.stderr);
    let requests = node.requests();
    let writes = requests.iter().filter(|request| request.write_level().is_some());
    assert_eq!(writes.count(), 2, "{requests:?}");
}

/// An export is ordered by node: what was written first may come last.
#[tokio::test]
async fn operations_are_applied_once_and_in_the_order_in_which_they_were_written() {
    let (nodes, dir) = (Nodes::start().await, tempfile::tempdir().unwrap());
    let file = dir.path().join("lost.jsonl");
    std::fs::write(&file, format!("{}\n{}\n", line(0, 2), line(2, 1))).unwrap();
    let apply = format!("quarantine apply {}", file.display());
    nodes.cli().run(&apply, 0).await;
    // A deleted key leaves nothing behind that says so.
    nodes.cli().run("delete k", 0).await;
    nodes.cli().run(&apply, 0).await.prints("applied before, as e");
    assert_eq!(read(&nodes.client(long_timeout()), "k").await.0, None);
}

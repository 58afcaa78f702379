//! Scans read partition by partition, page by page, and include everything that the session has seen.

use crate::{id, long_timeout, reading_from, short_timeout};
use katakv::client::{Cursor, Error};
use katakv::session::Session;
use katakv_core::{EntryId, Partition, Reply, ScanPage, Versioned};
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, lost};
use katakv_testkit::nodes::Nodes;
use katakv_wire::wire::ClusterId;
use std::assert_matches;
use std::collections::BTreeMap;

fn page(keys: &[&str], more: bool, at: EntryId) -> Reply {
    let items = keys.iter().map(|key| {
        let (value, version) = ("v".into(), at);
        ((*key).into(), Versioned { value, version })
    });
    let items = items.collect();
    let page = ScanPage { items, more };
    Reply::Page { page, at }
}

fn cursor(partition: u8, after: &str, at: EntryId) -> Cursor {
    Cursor {
        history: CLUSTER.into(),
        partition: Partition(partition),
        after: Some(after.into()),
        at,
    }
}

#[tokio::test]
async fn each_page_has_the_cursor_of_the_next_one() {
    let pages = [
        page(&["k1", "k2"], true, id(1, 5)),
        page(&["k3"], false, id(1, 6)),
    ];
    let node = FakeNode::replying(0, pages).await;
    let (client, mut session) = (node.client(long_timeout()), Session::default());
    let first = client.scan(&mut session, "k", None, 2).await.unwrap().next;
    assert_eq!(first, Some(cursor(0, "k2", id(1, 5))));
    let second = client.scan(&mut session, "k", first.as_ref(), 2).await.unwrap();
    // The next partition, from its beginning.
    let next = second.next.unwrap();
    assert_eq!(
        (next.partition, next.after, next.at),
        (Partition(1), None, EntryId::ZERO)
    );
    assert_eq!(session.seen(Partition(0)), id(1, 6));
    assert_eq!(node.seen(), [EntryId::ZERO, id(1, 5)]);
}

#[tokio::test]
async fn a_page_includes_what_the_cursor_and_the_session_have_seen() {
    let (p3, cursor) = (Partition(3), cursor(3, "k2", id(2, 7)));
    let node = FakeNode::replying(0, [page(&["k3"], false, id(2, 9))]).await;
    let client = node.client(long_timeout());
    let page = client.scan(&mut Session::default(), "k", Some(&cursor), 2).await;
    assert_eq!((page.unwrap().at, node.seen()), (id(2, 9), vec![id(2, 7)]));
    // The cursor's position is committed. The session's is of a lower epoch, so it may be lost all the same.
    let mut session = Session::default();
    session.record_read(p3, id(1, 8));
    client.scan(&mut session, "k", Some(&cursor), 2).await.unwrap();
    assert_eq!(node.seen()[1..], [id(1, 8), id(2, 7)]);
    assert_eq!((session.seen(p3), session.in_doubt(p3)), (id(2, 9), None));
}

#[tokio::test]
async fn lost_is_reported_and_changes_nothing() {
    let (partition, range) = (Partition(0), lost(1, 7, 8));
    let node = FakeNode::replying(0, [Reply::Lost(range)]).await;
    let mut session = Session::default();
    session.record_read(partition, id(1, 8));
    let before = session.clone();
    let lost = node.client(long_timeout()).scan(&mut session, "k", None, 2).await;
    assert_eq!(lost, Err(Error::Lost { partition, range }));
    assert_eq!(session, before);
}

#[tokio::test]
async fn stale_pages_foreign_cursors_and_invalid_limits_are_rejected() {
    let node = FakeNode::replying(0, [page(&["k"], false, id(1, 4))]).await;
    let client = node.client(short_timeout());
    let mut session = Session::default();
    session.record_read(Partition(0), id(1, 5));
    let stale = client.scan(&mut session, "k", None, 2).await;
    assert_matches!(stale, Err(Error::Unavailable { .. }));
    let mut foreign = cursor(0, "k", id(1, 1));
    foreign.history = ClusterId(1).into();
    let foreign = client.scan(&mut Session::default(), "k", Some(&foreign), 2).await;
    assert_matches!(foreign, Err(Error::WrongCluster(_)));
    for (after, keys_max) in [("k1", 0), ("k1", 1025), ("j", 2)] {
        let cursor = cursor(0, after, id(1, 1));
        let invalid = client
            .scan(&mut Session::default(), "k", Some(&cursor), keys_max)
            .await;
        assert_matches!(invalid, Err(Error::Invalid(_)));
    }
}

/// The keys and the cursor in the output of `scan --json`.
fn parse(output: &str) -> (BTreeMap<String, String>, Option<String>) {
    let (mut keys, mut cursor) = (BTreeMap::new(), None);
    for line in output.lines() {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        let text = |name: &str| line[name].as_str().map(str::to_owned);
        match text("key") {
            Some(key) => assert_eq!(keys.insert(key, text("value").unwrap()), None, "each key once"),
            None => cursor = text("cursor"),
        }
    }
    (keys, cursor)
}

#[tokio::test]
async fn real_nodes_return_every_key_with_the_prefix_once() {
    let nodes = Nodes::start().await;
    let [router] = unused_addresses().unwrap();
    let _router = nodes.start_router(router);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let session = format!("--timeout-ms 60000 --session {}", file.display());
    let cli = Cli::new(&format!("{session} --router {router}"));
    let mut written = BTreeMap::new();
    for number in 0..25 {
        let (key, value) = (format!("user.{number}"), format!("value{number}"));
        cli.write(&format!("put {key} {value}")).await;
        written.insert(key, value);
    }
    cli.write("put other value").await;
    cli.write("delete user.7").await;
    written.remove("user.7");

    // A follower includes the session's writes, too.
    for replica in 0..3 {
        let client = nodes.client(reading_from(replica));
        let mut session = katakv::session::load(&file).unwrap();
        let (mut found, mut next) = (BTreeMap::new(), None);
        loop {
            let page = client
                .scan(&mut session, "user.", next.as_ref(), 4)
                .await
                .unwrap();
            assert!(page.items.len() <= 4 && page.items.is_sorted_by_key(|(key, _)| key.clone()));
            let items = page.items.into_iter();
            found.extend(items.map(|(key, found)| (key.to_string(), found.value.to_string())));
            next = page.next;
            if next.is_none() {
                break;
            }
        }
        assert_eq!(found, written, "n{replica} first");
    }

    // Several commands continue one scan.
    let (mut found, mut scan) = (BTreeMap::new(), "scan user. --json --limit 10".to_owned());
    loop {
        let (keys, cursor) = parse(&cli.run(&scan, 0).await.stdout);
        assert!(keys.len() <= 10);
        found.extend(keys);
        let Some(cursor) = cursor else { break };
        scan = format!("scan user. --json --limit 10 --cursor {cursor}");
    }
    assert_eq!(found, written);

    let output = nodes.cli_with(&session).run("scan user.2", 0).await;
    assert_eq!(output.stdout.lines().count(), 6, "{}", output.stdout);
    output.prints("user.24\tvalue24\n");
    output.notes("token kv1:");
}

#[tokio::test]
async fn a_scan_goes_on_where_something_was_lost() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let mut session = Session::default();
    session.record_read(Partition(1), id(1, 7));
    katakv::session::store(&file, &session).unwrap();
    let node = FakeNode::start(0, |request, _| {
        Reaction::Reply(match request.seen() {
            Some(seen) if seen == id(1, 7) => Reply::Lost(lost(1, 6, 7)),
            _ => page(&["k1"], false, id(1, 5)),
        })
    })
    .await;
    let cli = Cli::with_nodes(node.as_all_nodes()).with(&format!("--session {}", file.display()));
    let stopped = cli.run("scan k", 4).await;
    assert_eq!(stopped.stdout.lines().count(), 1);
    let output = cli.run("scan k --forget-lost", 0).await;
    assert_eq!(output.stdout.lines().count(), 10, "each partition once");
    // The first scan has said where it stopped.
    let (_, cursor) = stopped.stderr.split_once("--cursor ").unwrap();
    let output = cli.run(&format!("scan k --cursor {cursor}"), 0).await;
    assert_eq!(output.stdout.lines().count(), 9, "each of the others once");
}

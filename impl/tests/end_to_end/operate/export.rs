//! `export` and `import`.

use crate::support::cluster::settled;
use katakv::client::{Client, ClientOptions};
use katakv_core::{
    AckLevel, EntryId, Epoch, Index, NodeId, Partition, Reply, RequestBody, ScanPage, Versioned,
};
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::fake_node::{FakeNode, Reaction, value, written};
use katakv_testkit::nodes::free_ports;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Read;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const HOUR_MS: u64 = 3_600_000;

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

fn save(file: &Path, lines: impl IntoIterator<Item = Value>) -> String {
    fs::write(
        file,
        String::from_iter(lines.into_iter().map(|line| format!("{line}\n"))),
    )
    .unwrap();
    format!("import {}", file.display())
}

/// The lines by their keys. In place of a deadline they have the hours that are left, to the nearest one.
fn parsed(text: &str) -> BTreeMap<String, Value> {
    let line = |line: &str| {
        let mut line: Value = serde_json::from_str(line).unwrap();
        if let Some(deadline) = line["expires_ms"].as_u64() {
            line["expires_ms"] = json!((deadline + HOUR_MS / 2 - now_ms()) / HOUR_MS);
        }
        (format!("{} {}", line["key"], line["key_base64"]), line)
    };
    let lines = BTreeMap::from_iter(text.lines().map(line));
    assert_eq!(lines.len(), text.lines().count(), "a key is there twice");
    lines
}

#[tokio::test]
async fn what_is_imported_is_exported_with_its_bytes_and_deadlines() {
    let (nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    let (cli, [source, copy]) = (nodes.cli(), ["source", "copy"].map(|name| dir.path().join(name)));
    nodes.put("t.7", "replaced").await;
    nodes.put("other", "left out").await;
    // More than a page of one partition, and more than is written at a time.
    let plain = (0..10_100).map(|number| json!({"key": format!("t.{number}"), "value": number.to_string()}));
    let large =
        (0..3).map(|number| json!({"key": format!("t.{{large}}{number}"), "value": "v".repeat(1 << 20)}));
    let others = [
        json!({"key_base64": "dC7/", "value_base64": "/wA=", "expires_ms": now_ms() + 2 * HOUR_MS}),
        json!({"key": "t.Zoë\n", "value": "", "expires_ms": now_ms() + 5 * HOUR_MS}),
    ];
    let import = save(&source, large.chain(plain).chain(others));
    cli.write(&import).await.notes("imported 10105 keys");
    let export = format!("export {} --prefix t.", copy.display());
    cli.run(&export, 0).await.notes("exported 10105 keys");
    let [source, copy] = [source, copy].map(|file| parsed(&fs::read_to_string(file).unwrap()));
    assert!(source == copy);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
}

#[tokio::test]
async fn an_import_ends_at_a_bad_line_with_all_lines_before_it() {
    let (nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    let line = |key: &str, value: &str| json!({"key": key, "value": value});
    for bad in [json!({"key": "c"}), line(&"k".repeat(1025), "")] {
        let expired = json!({"key": "b", "value": "", "expires_ms": now_ms() - 1});
        let lines = [line("a", "old"), line("a", "new"), expired, bad, line("d", "")];
        let output = nodes.cli().run(&save(&dir.path().join("keys"), lines), 2).await;
        for part in ["line 4", "imported 2 keys", "left out 1 that had expired"] {
            output.notes(part);
        }
        let exported = nodes.cli().run("export", 0).await.stdout;
        assert_eq!(parsed(&exported), parsed(&line("a", "new").to_string()));
    }
    // As in `katakv export | head`.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    assert_eq!(nodes.cli().output_to(writer.into(), "export").await.stderr, "");
}

#[tokio::test]
async fn an_import_is_at_level_quorum_in_transactions_that_every_release_takes() {
    let (node, dir) = (
        FakeNode::replying(0, [written(1, 5)]).await,
        tempfile::tempdir().unwrap(),
    );
    let small = (0..129).map(|number| json!({"key": format!("{{a}}{number}"), "value": ""}));
    let large = (0..4).map(|number| json!({"key": format!("{{b}}{number}"), "value": "v".repeat(200 << 10)}));
    let import = save(&dir.path().join("keys"), small.chain(large));
    Cli::with_nodes(node.as_all_nodes()).write(&import).await;
    let levels = Vec::from_iter(node.requests().iter().map(RequestBody::write_level));
    assert_eq!(levels, [Some(AckLevel::Quorum); 3 + 2]);
}

#[tokio::test]
async fn an_export_begins_where_the_leaders_are_and_replaces_its_file_only_when_it_is_complete() {
    let at = EntryId::new(Epoch(1), Index(9));
    let node = FakeNode::start(0, move |request, _| match request {
        RequestBody::Scan { .. } => Reaction::Reply(Reply::Page {
            page: ScanPage::default(),
            at,
        }),
        _ => Reaction::Reply(value(1, 9)),
    });
    let (node, dir) = (node.await, tempfile::tempdir().unwrap());
    let cli = Cli::with_nodes(node.as_all_nodes());
    cli.with("--timeout-ms 60000").run("export", 0).await;
    let scans = node.requests().into_iter().filter_map(|request| match request {
        RequestBody::Scan { seen, .. } => Some(seen),
        _ => None,
    });
    assert_eq!(Vec::from_iter(scans), [at; 10]);

    let [old, link] = ["old", "link"].map(|name| dir.path().join(name));
    std::os::unix::fs::symlink(&old, &link).unwrap();
    cli.with("--timeout-ms 60000")
        .run(&format!("export {}", link.display()), 0)
        .await;
    assert!(link.is_symlink() && old.is_file());
    drop(node);
    fs::write(&old, "old").unwrap();
    for file in [&old, &link] {
        cli.run(&format!("export {} --timeout-ms 100", file.display()), 5)
            .await;
        assert_eq!(fs::read_to_string(&old).unwrap(), "old");
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);

    // As in `katakv export | katakv import -`.
    fs::write(&old, cli.run("export --timeout-ms 100", 5).await.stdout).unwrap();
    cli.run(&format!("import {}", old.display()), 2)
        .await
        .notes("the export has failed here");
}

#[tokio::test]
async fn an_export_that_is_killed_in_a_pipe_is_not_imported_as_a_whole() {
    let (nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    let file = dir.path().join("keys");
    let import = format!("import {}", file.display());
    // More than a pipe holds, so the export cannot end.
    let line = |key| format!("{{\"key\":\"k{key}\",\"value\":\"{}\"}}\n", "v".repeat(1000));
    fs::write(&file, String::from_iter((0..400).map(line))).unwrap();
    nodes.cli().run(&import, 0).await;

    let arguments = words(&format!("export --config {}", nodes.file().display()));
    let mut export = katakv(&arguments).stdout(Stdio::piped()).spawn().unwrap();
    let mut pipe = export.stdout.take().unwrap();
    let mut exported = vec![0];
    pipe.read_exact(&mut exported).unwrap();
    export.kill().unwrap();
    export.wait().unwrap();
    pipe.read_to_end(&mut exported).unwrap();
    fs::write(&file, exported).unwrap();
    nodes
        .cli()
        .run(&import, 2)
        .await
        .notes("Has the export been stopped?");
}

/// The fake node's snapshot is of entry 0, and has no deadlines.
#[tokio::test]
async fn an_export_reads_only_those_keys_again_whose_deadlines_it_may_have_missed() {
    let at = EntryId::new(Epoch(1), Index(9));
    let item = |key: String, version| {
        (
            key.into(),
            Versioned {
                value: "v".into(),
                version,
            },
        )
    };
    let mut items = vec![item("k".to_owned(), EntryId::ZERO)];
    items.extend((10..50).map(|number| item(format!("k{number}"), EntryId::ZERO)));
    items.push(item("k_changed".to_owned(), at));
    let page = ScanPage { items, more: false };
    let node = FakeNode::start(0, move |request, _| match request {
        RequestBody::Scan { .. } => Reaction::Reply(Reply::Page {
            page: page.clone(),
            at,
        }),
        _ => Reaction::Reply(value(1, 9)),
    });
    let node = node.await;
    let cli = Cli::with_nodes(node.as_all_nodes()).with("--timeout-ms 60000");
    cli.run("export --prefix k", 0).await;
    let read = node.requests().into_iter().filter_map(|request| match request {
        RequestBody::Read { key, .. } if key.starts_with(b"k") => Some(key),
        _ => None,
    });
    assert_eq!(BTreeSet::from_iter(read), ["k".into(), "k_changed".into()].into());
}

#[tokio::test]
async fn an_export_has_the_deadlines_of_many_pages_also_through_a_router() {
    let (nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    let source = dir.path().join("source");
    let line = |number: u64| match (format!("{{a}}{number:01000}"), number % 4) {
        (key, 0) => json!({"key": key, "value": ""}),
        (key, hours) => json!({"key": key, "value": "", "expires_ms": now_ms() + hours * HOUR_MS}),
    };
    nodes.cli().write(&save(&source, (0..800).map(line))).await;
    let address = SocketAddr::from(([127, 0, 0, 1], free_ports(1)));
    let _router = nodes.start_router(address);
    let options = ClientOptions {
        timeout: Duration::from_secs(60),
        ..ClientOptions::default()
    };
    let client = Client::with_router(address.into(), options);
    // An export would do without this, and only be slower.
    let page = client.snapshot_page(Partition::of_key(b"{a}"), "".into()).await;
    assert!(page.unwrap().0.last_key().is_some());
    let node_as_router = Client::with_router(nodes.address(NodeId(0)).into(), options);
    // Once n0 has a key, it sends that one, although the request is for the items after it.
    let page = || node_as_router.snapshot_page(Partition::of_key(b"{a}"), vec![u8::MAX].into());
    while let Ok((items, _)) = page().await {
        assert_eq!(items.last_key(), None);
    }
    for cli in [
        nodes.cli(),
        Cli::new(&format!("--router {address} --timeout-ms 60000")),
    ] {
        let exported = cli.run("export", 0).await.stdout;
        assert!(parsed(&exported) == parsed(&fs::read_to_string(&source).unwrap()));
    }
}

fn text(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// What a Redis answers that has two pages of keys, and another database.
fn as_redis(words: &[&str]) -> String {
    let page = |next, keys: &[&str]| {
        let listed = String::from_iter(keys.iter().map(|key| text(key)));
        format!("*2\r\n{}*{}\r\n{listed}", text(next), keys.len())
    };
    match words {
        ["AUTH", "secret"] | ["CLIENT", ..] => "+OK\r\n".to_owned(),
        ["INFO"] => text("cluster_enabled:0\r\ndb0:keys=8,expires=1\r\ndb2:keys=4,expires=0\r\n"),
        ["SCAN", "0", ..] => page("7", &["plain", "list", "large", "deleted"]),
        ["SCAN", "7", ..] => page("0", &["timed", "expired", "list2", "full"]),
        ["TYPE", "list" | "list2"] => "+list\r\n".to_owned(),
        ["TYPE", "deleted"] => "+none\r\n".to_owned(),
        ["TYPE", _] => "+string\r\n".to_owned(),
        ["STRLEN", key] => format!(":{}\r\n", (1 << 20) + usize::from(*key == "large")),
        ["GET", key] => text(&key.to_uppercase()),
        ["PTTL", "timed"] => format!(":{}\r\n", 3 * HOUR_MS),
        ["PTTL", "expired"] => ":-2\r\n".to_owned(),
        ["PTTL", _] => ":-1\r\n".to_owned(),
        _ => "-ERR an import asks nothing else\r\n".to_owned(),
    }
}

/// A server that ends with its test. It answers as [`as_redis`], unless it has an answer of its `own`.
async fn start_redis(
    own: impl Fn(&[&str]) -> Option<String> + Clone + Send + 'static,
) -> std::net::SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (reader, mut writer) = listener.accept().await.unwrap().0.into_split();
            let (mut lines, own) = (BufReader::new(reader).lines(), own.clone());
            tokio::spawn(async move {
                while let Ok(Some(count)) = lines.next_line().await {
                    let mut words = Vec::new();
                    for _ in 0..count[1..].parse().unwrap() {
                        lines.next_line().await.unwrap();
                        words.extend(lines.next_line().await.unwrap());
                    }
                    let words = Vec::from_iter(words.iter().map(String::as_str));
                    let answer = own(&words).unwrap_or_else(|| as_redis(&words));
                    let _ = writer.write_all(answer.as_bytes()).await;
                }
            });
        }
    });
    address
}

#[tokio::test]
async fn an_import_copies_every_primary_or_says_what_it_could_not_establish() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let nodes = |own: &str, other: &str, address: &str| {
        text(&format!(
            "a :1@1 myself,master - 0 0 1 connected {own}\nb {address}@1 master - 0 0 2 connected {other}"
        ))
    };
    let (low, high, cluster) = ("0-9", "10-16383", "cluster_enabled:1");
    let databases = "cluster_enabled:1\r\ndb1:keys=900,expires=0";
    for (info, denied, [own, other], code, keys, why) in [
        (cluster, "", [high, low], 0, 6, "a primary of the Redis Cluster"),
        (databases, "", [high, low], 0, 6, "left out: 900 in database 1"),
        (cluster, "", [low, high], 1, 6, "its slots have changed"),
        (cluster, "CLUSTER", [high, low], 1, 3, "+cluster|nodes"),
        (cluster, "INFO", [high, low], 1, 3, "+info"),
        (cluster, "TYPE", [high, low], 1, 0, ": NOPERM no\n"),
        ("role:slave", "", [high, low], 1, 0, "not in sync"),
    ] {
        let second =
            start_redis(move |words| (words[0] == "CLUSTER").then(|| nodes(own, other, "127.0.0.1:1"))).await;
        let first = start_redis(move |words| match words[0] {
            name if name == denied => Some("-NOPERM no\r\n".to_owned()),
            "INFO" => Some(text(info)),
            name => (name == "CLUSTER").then(|| nodes(low, high, &second.to_string())),
        });
        let import = format!("import --partial --timeout-ms 60000 --from-redis {}", first.await);
        let output = Cli::with_nodes(node.as_all_nodes()).run(&import, code).await;
        output.notes(&format!("imported {keys} keys"));
        output.notes(why);
        assert!(!output.stderr.contains(" s; "), "{}", output.stderr);
    }
}

#[tokio::test]
async fn an_import_that_fails_counts_what_it_has_written_and_what_is_in_doubt() {
    let node = FakeNode::start(0, |_, before| match before {
        0 | 1 => Reaction::Reply(written(1, 5)),
        2 => Reaction::Close,
        _ => Reaction::Reply(Reply::ClientExpired),
    });
    let (node, dir) = (node.await, tempfile::tempdir().unwrap());
    let lines = (0..200).map(|number| json!({"key": format!("{{a}}{number}"), "value": "v"}));
    let cli = Cli::with_nodes(node.as_all_nodes()).with("--timeout-ms 60000");
    let output = cli.output(&save(&dir.path().join("keys"), lines)).await;
    for part in [
        "imported 128 keys",
        "64 more may have been written",
        "not complete",
    ] {
        output.notes(part);
    }
}

#[tokio::test]
async fn the_strings_of_redis_are_copied_and_the_rest_is_counted() {
    let address = start_redis(|_| None).await;
    let nodes = settled().await;
    let import = |password| format!("import --from-redis redis://:{password}@{address}");
    let refused = nodes.cli().run(&import("mistyped"), 1).await.stderr;
    assert!(
        refused.contains(&address.to_string()) && !refused.contains("mistyped"),
        "{refused}"
    );
    for (user, is_refused) in [("", true), (":secret@", false)] {
        let options = format!(
            "--from-redis redis://{user}{address} --config {}",
            nodes.file().display()
        );
        let mut import = katakv(&words(&format!("import {options}")));
        let output = tokio::task::spawn_blocking(move || import.env("REDISCLI_AUTH", "mistyped").output());
        let said = String::from_utf8(output.await.unwrap().unwrap().stderr).unwrap();
        assert_eq!(said.contains("Redis at"), is_refused, "{said}");
    }
    let partly = nodes.cli().run(&import("secret"), 1).await;
    partly.notes("PARTIAL: it has left out 7 of the keys");
    let output = nodes.cli().write(&(import("secret") + " --partial")).await;
    for part in [
        "imported 3 keys",
        "2 of type list",
        "left out large",
        "1 of type string beyond the limits",
        "4 in database 2",
    ] {
        output.notes(part);
    }
    assert!(
        !output.stderr.contains("database 0") && !output.stderr.contains("none"),
        "{}",
        output.stderr
    );
    let expected = [
        json!({"key": "plain", "value": "PLAIN"}),
        json!({"key": "full", "value": "FULL"}),
        json!({"key": "timed", "value": "TIMED", "expires_ms": now_ms() + 3 * HOUR_MS}),
    ];
    let exported = nodes.cli().run("export", 0).await.stdout;
    assert_eq!(
        parsed(&exported),
        parsed(&expected.map(|line| line.to_string()).join("\n"))
    );
}

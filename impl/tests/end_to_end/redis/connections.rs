//! What a connection remembers, what it may take, and how it ends.

use crate::route::router::{route_and_split, route_for_redis};
use katakv_core::RequestBody;
use katakv_testkit::fake_node::{FakeNode, Reaction, value, written};
use katakv_testkit::redis_client::RedisClient;
use katakv_wire::wire::{ClientReply, Error};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A router for a node that answers every read.
async fn start() -> (FakeNode, impl Drop, SocketAddr) {
    let node = FakeNode::replying(0, [value(1, 5)]).await;
    let (router, address) = route_for_redis(node.as_all_nodes()).await;
    (node, router, address)
}

/// What a client sends as it is, and all that it gets before the connection ends.
async fn send_all(address: SocketAddr, requests: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(requests.as_bytes()).await.unwrap();
    stream.shutdown().await.unwrap();
    let mut answers = String::new();
    stream.read_to_string(&mut answers).await.unwrap();
    answers
}

/// Many libraries send a whole pipeline before they read the first answer.
#[tokio::test]
async fn a_large_pipeline_is_answered_although_nobody_reads_until_it_is_sent() {
    let (_node, _router, address) = start().await;
    let message = "x".repeat(1000);
    let answer = format!("$1000\r\n{message}\r\n");
    let answers = send_all(address, &format!("PING {message}\r\n").repeat(20_000)).await;
    assert_eq!(answers.len(), 20_000 * answer.len());
    assert!(answers.ends_with(&answer));
}

#[tokio::test]
async fn a_connection_has_a_name_and_settings_until_it_is_reset() {
    let (_node, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    let invalid = "ERR Client names cannot contain spaces, newlines or special characters, or be very long";
    let too_long = format!("CLIENT SETNAME {}", "x".repeat(257));
    for (command, expected) in [
        ("CLIENT GETNAME", "nil"),
        ("CLIENT SETNAME billing", "OK"),
        ("CLIENT SETNAME bïlling", invalid),
        (&too_long, invalid),
        ("CLIENT GETNAME", "billing"),
        ("CLIENT SETINFO lib-name redis-py", "OK"),
        ("KATAKV LEVEL all", "OK"),
        ("SELECT 0", "OK"),
        (
            "SELECT 1",
            "ERR DB index is out of range: this store has only database 0",
        ),
        (
            "CONFIG GET append* save",
            "[appendfsync always appendonly yes save ]",
        ),
        ("RESET", "RESET"),
        ("CLIENT GETNAME", "nil"),
        ("KATAKV LEVEL", "quorum"),
    ] {
        assert_eq!(client.ask(command).await, expected, "{command}");
    }
    client.ask("HELLO 2 SETNAME shop").await;
    assert_eq!(client.ask("CLIENT GETNAME").await, "shop");
    let described = client.ask("CLIENT INFO").await;
    let id = client.ask("CLIENT ID").await;
    assert!(described.starts_with(&format!("id={id} ")), "{id}: {described}");
    assert!(
        described.contains(&format!(" laddr={address} name=shop age=")) && described.contains(" db=0 "),
        "{described}"
    );
    let commands: u32 = client.ask("COMMAND COUNT").await.parse().unwrap();
    assert!(commands > 60, "{commands}");
    let described = client.ask("COMMAND DOCS get").await;
    assert!(described.starts_with("[get [summary "), "{described}");
    let [own, nodes] = client
        .ask_together(&["CLUSTER MYID", "CLUSTER NODES"].map(str::to_owned))
        .await
        .try_into()
        .unwrap();
    let port = address.port();
    let expected = format!("{own} 127.0.0.1:{port}@0 myself,master - 0 0 0 connected 0-");
    assert!(
        nodes.starts_with(&expected) && nodes.ends_with("-16383"),
        "{nodes}"
    );
}

#[tokio::test]
async fn nothing_after_quit_is_answered() {
    let (node, _router, address) = start().await;
    assert_eq!(
        send_all(address, "PING\r\nPING\r\nGET k\r\nQUIT\r\nGET k\r\nPING\r\n").await,
        "+PONG\r\n+PONG\r\n$1\r\nv\r\n+OK\r\n"
    );
    assert_eq!(node.requests().len(), 1);
}

#[tokio::test]
async fn a_transaction_that_is_too_large_is_refused_before_it_is_executed() {
    let (node, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    let (many, long) = ("SET k v".to_owned(), format!("SET k {}", "x".repeat(60_000)));
    for (command, fit) in [(many, 1000), (long, 17)] {
        client.ask("MULTI").await;
        let answers = client.ask_together(&vec![command; fit + 1]).await;
        assert!(
            answers[..fit].iter().all(|answer| answer == "QUEUED"),
            "{answers:?}"
        );
        assert_eq!(answers[fit], "ERR the transaction is too large. Split it");
        assert!(client.ask("EXEC").await.starts_with("EXECABORT"));
    }
    assert!(node.requests().is_empty());
}

#[tokio::test]
async fn a_client_that_sends_too_much_can_read_why() {
    let (_node, _router, address) = start().await;
    let value = "x".repeat(20_000_000);
    let request = format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n${}\r\n{value}", value.len());
    let answer = send_all(address, &request).await;
    assert!(answer.ends_with("the request is too large\r\n"), "{answer}");
}

#[tokio::test]
async fn replies_before_the_protocol_changes_are_in_the_old_one() {
    let (_node, _router, address) = start().await;
    let requests = "PING\r\nPING\r\nCLIENT GETNAME\r\nHELLO 3\r\nCLIENT GETNAME\r\nQUIT\r\n";
    let answers = send_all(address, requests).await;
    assert!(answers.starts_with("+PONG\r\n+PONG\r\n$-1\r\n%"), "{answers}");
    assert!(answers.ends_with("_\r\n+OK\r\n"), "{answers}");
}

#[tokio::test]
async fn a_command_fails_if_one_of_its_parts_does() {
    let node = FakeNode::start(0, |request, _| {
        let is_refused = request.keys().any(|key| **key == *b"b");
        Reaction::Other(match is_refused {
            true => ClientReply::Failed(Error::Invalid("it is refused".into())),
            false => return Reaction::Reply(written(1, 5)),
        })
    })
    .await;
    let (_router, address) = route_and_split(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    assert_eq!(client.ask("MSET a 1 c 3").await, "OK");
    assert_eq!(client.ask("MSET a 1 b 2 c 3").await, "ERR refused: it is refused");
}

/// The server sends them to the nodes as one transaction, which fails as a whole.
#[tokio::test]
async fn of_writes_that_come_together_only_the_wrong_one_fails() {
    let node = FakeNode::start(0, |request, _| {
        let is_refused = request.keys().any(|key| **key == *b"{k}b");
        match is_refused {
            true => Reaction::Other(ClientReply::Failed(Error::Invalid("it is refused".into()))),
            false => Reaction::Reply(written(1, 5)),
        }
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    // The server takes more at once when a client has answered well so far.
    for _ in 0..2 {
        client.ask("PING").await;
    }
    let commands = ["SET {k}a 1", "SET {k}b 2", "SET {k}c 3"].map(str::to_owned);
    let answers = client.ask_together(&commands).await;
    assert_eq!(answers, ["OK", "ERR refused: it is refused", "OK"]);
}

#[tokio::test]
async fn a_reset_connection_has_the_old_protocol_and_watches_nothing() {
    let (node, _router, address) = start().await;
    let requests = "HELLO 3\r\nWATCH k\r\nRESET\r\nCLIENT GETNAME\r\nMULTI\r\nGET k\r\nEXEC\r\n";
    let answers = send_all(address, requests).await;
    assert!(answers.contains("+RESET\r\n$-1\r\n"), "{answers}");
    let requests = node.requests();
    let is_conditional = |request: &RequestBody| request.transaction().is_some();
    assert!(!requests.iter().any(is_conditional), "{requests:?}");
}

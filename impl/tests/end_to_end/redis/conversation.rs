//! What each command answers, and what the server says of itself.

use super::start;
use katakv_testkit::redis_client::RedisClient;

/// Commands with their answers.
const CONVERSATION: &[(&str, &str)] = &[
    ("PING", "PONG"),
    ("PING hello", "hello"),
    ("ECHO hello", "hello"),
    ("SELECT 0", "OK"),
    (
        "SELECT 1",
        "ERR DB index is out of range: this store has only database 0",
    ),
    ("SELECT first", "ERR value is not an integer or out of range"),
    ("CLIENT SETNAME me", "OK"),
    ("CLIENT GETNAME", "me"),
    ("CONFIG GET databases appendo*", "[appendonly yes databases 1]"),
    ("SET a 1", "OK"),
    ("GET a", "1"),
    ("SET a 2 NX", "nil"),
    ("SET none 2 XX", "nil"),
    ("SET a 2 NX GET", "1"),
    ("SET a 2 XX GET", "1"),
    ("SET a 2 NX XX", "ERR syntax error"),
    ("SET a 2 XX NX", "ERR syntax error"),
    ("SET a 2 EX 5 KEEPTTL", "ERR syntax error"),
    ("SET a 2 XX XX KEEPTTL KEEPTTL", "OK"),
    ("SETNX a 9", "0"),
    ("APPEND a 34", "3"),
    ("SETRANGE long 69999 x", "70000"),
    ("APPEND long y", "70001"),
    ("STRLEN a", "3"),
    ("GETDEL a", "234"),
    ("GETDEL a", "nil"),
    ("SETNX a 9", "1"),
    ("GETSET a abcdef", "9"),
    ("GETRANGE a 1 -3", "bcd"),
    ("SUBSTR a 1 -3", "bcd"),
    ("GETRANGE a -99 0", "a"),
    ("GETRANGE a 4 2", ""),
    ("GETRANGE a 0 -50", "a"),
    ("GETRANGE a -1 -50", ""),
    ("GETRANGE a -40 -50", ""),
    ("SETRANGE a 4 xyz", "7"),
    ("GET a", "abcdxyz"),
    ("SETRANGE a 1048576 x", "ERR string exceeds maximum allowed size"),
    ("SETRANGE a -1 x", "ERR offset is out of range"),
    (
        "SETRANGE none 0 ",
        "ERR wrong number of arguments for 'setrange' command",
    ),
    ("INCR n", "1"),
    ("INCRBY n 9", "10"),
    ("DECRBY n 3", "7"),
    ("DECR n", "6"),
    ("SET word x", "OK"),
    ("INCR word", "ERR value is not an integer or out of range"),
    ("INCRBYFLOAT f 0.1", "0.1"),
    ("INCRBYFLOAT f 0.2", "0.3"),
    ("INCRBYFLOAT f 2e3", "2000.30000000000000004"),
    ("INCRBYFLOAT f -0.3", "2000"),
    ("INCRBYFLOAT f x", "ERR value is not a valid float"),
    ("INCRBYFLOAT word 1", "ERR value is not a valid float"),
    ("INCRBYFLOAT f inf", "ERR increment would produce NaN or Infinity"),
    ("GET f", "2000"),
    ("INCRBYFLOAT f 9007199254738993", "9007199254740993"),
    ("SET f 1 PXAT 2100000000600", "OK"),
    ("EXPIRETIME f", "2100000001"),
    ("PEXPIRETIME f", "2100000000600"),
    ("SET n 9223372036854775807", "OK"),
    ("INCR n", "ERR increment or decrement would overflow"),
    ("MSET a 0 a 1", "OK"),
    ("MSET b 2", "OK"),
    ("MSET c 3", "OK"),
    ("MSET a 1 b", "ERR wrong number of arguments for 'mset' command"),
    ("MGET a none b c", "[1 nil 2 3]"),
    ("EXISTS a b none a", "3"),
    ("TOUCH a b none a", "3"),
    ("DEL a b none", "2"),
    ("TYPE c", "string"),
    ("TYPE a", "none"),
    ("MSETNX {m}a 1 {m}b 2", "1"),
    ("MSETNX {m}b 3 {m}c 4", "0"),
    ("RENAME {m}a {m}d", "OK"),
    ("RENAME {m}a {m}d", "ERR no such key"),
    ("RENAME {m}d {m}d", "OK"),
    ("RENAMENX {m}d {m}b", "0"),
    ("RENAMENX {m}none {m}b", "ERR no such key"),
    ("COPY {m}d {m}b", "0"),
    ("COPY {m}d {m}b REPLACE", "1"),
    ("COPY {m}d {m}b DB 0 REPLACE", "1"),
    (
        "COPY {m}d {m}b DB 1",
        "ERR DB index is out of range: this store has only database 0",
    ),
    (
        "COPY {m}d {m}b DB first",
        "ERR value is not an integer or out of range",
    ),
    ("MGET {m}a {m}b {m}c {m}d", "[nil 1 nil 1]"),
    ("KEYS {m}[a-c]", "[{m}b]"),
    ("DEL {m}b {m}d", "2"),
    // Times to live.
    ("TTL c", "-1"),
    ("TTL none", "-2"),
    ("EXPIREAT c 2000000000", "1"),
    ("EXPIRETIME c", "2000000000"),
    ("EXPIREAT c 2000000001 LT", "0"),
    ("EXPIREAT c 2000000000 NX", "0"),
    ("EXPIREAT a 2000000000 XX", "0"),
    ("EXPIREAT c 2000000001 XX GT", "1"),
    ("EXPIREAT c 2000000000 XX LT", "1"),
    (
        "EXPIRE c 9 NX LT",
        "ERR NX and XX, GT or LT options at the same time are not compatible",
    ),
    ("SET c 4 KEEPTTL", "OK"),
    ("APPEND c 2", "2"),
    ("EXPIRETIME c", "2000000000"),
    ("EXPIREAT long 2000000000", "1"),
    ("APPEND long z", "70002"),
    ("EXPIRETIME long", "2000000000"),
    ("EXPIRE long 0", "1"),
    ("EXISTS long", "0"),
    ("PERSIST c", "1"),
    ("PERSIST c", "0"),
    ("GETEX c EXAT 2000000000", "42"),
    ("EXPIRETIME c", "2000000000"),
    ("GETEX c", "42"),
    ("EXPIRETIME c", "2000000000"),
    ("GETEX c PERSIST", "42"),
    ("TTL c", "-1"),
    ("SET c 4 EX 0", "ERR invalid expire time in 'set' command"),
    ("SET c 4 EX 5 PX 6", "ERR syntax error"),
    ("GETEX c FOREVER", "ERR syntax error"),
    (
        "EXPIRE c 9223372036854775807",
        "ERR invalid expire time in 'expire' command",
    ),
    ("GETEX c EX 0", "ERR invalid expire time in 'getex' command"),
    ("GETEX none EX 0", "nil"),
    ("GETEX none IN 0", "ERR syntax error"),
    ("SET c 4 PXAT 1", "OK"),
    ("GET c", "nil"),
    // Transactions.
    ("MULTI", "OK"),
    ("MULTI", "ERR MULTI calls can not be nested"),
    ("WATCH a", "ERR WATCH inside MULTI is not allowed"),
    ("INCR {m}a", "QUEUED"),
    ("INCR {m}a", "QUEUED"),
    ("SET {m}b x", "QUEUED"),
    ("INCR {m}b", "QUEUED"),
    ("MGET {m}a {m}b", "QUEUED"),
    (
        "EXEC",
        "[1 2 OK ERR value is not an integer or out of range [2 x]]",
    ),
    ("MULTI", "OK"),
    ("MGET {m}a {m}b", "QUEUED"),
    ("EXEC", "[[2 x]]"),
    ("MULTI", "OK"),
    ("INCR {m}b", "QUEUED"),
    ("EXEC", "[ERR value is not an integer or out of range]"),
    ("MULTI", "OK"),
    ("SET {m}a 3 EX 400000000", "QUEUED"),
    ("EXPIRE {m}a 400000000", "QUEUED"),
    ("SET {m}b y", "QUEUED"),
    (
        "EXEC",
        "[ERR invalid expire time in 'set' command: a time to live is at most 3660 days \
         ERR invalid expire time in 'expire' command: a time to live is at most 3660 days OK]",
    ),
    ("WATCH a", "OK"),
    ("MULTI", "OK"),
    (
        "LPUSH a 1",
        "ERR unknown command 'LPUSH', with args beginning with: 'a' '1' (this store has only strings: no lists, \
         sets, hashes, streams or channels. COMMAND LIST shows its commands)",
    ),
    (
        "EXEC",
        "EXECABORT Transaction discarded because of previous errors.",
    ),
    // It has ended the WATCH, too.
    ("SET a 1", "OK"),
    ("WATCH a", "OK"),
    ("MULTI", "OK"),
    ("GET a", "QUEUED"),
    ("EXEC", "[1]"),
    ("MULTI", "OK"),
    ("SET foo 1", "QUEUED"),
    ("SET bar 1", "QUEUED"),
    (
        "EXEC",
        "CROSSSLOT Keys in request don't hash to the same partition. Give them the same {hash tag}, or set \
         `redis.split_transactions = true`: then each partition executes its part atomically",
    ),
    ("EXEC", "ERR EXEC without MULTI"),
    ("MULTI", "OK"),
    ("SET a 1", "QUEUED"),
    ("DBSIZE", "ERR Command not allowed inside a transaction"),
    (
        "EXEC",
        "EXECABORT Transaction discarded because of previous errors.",
    ),
    ("MULTI", "OK"),
    ("SET a 1", "QUEUED"),
    (
        "EXEC now",
        "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
    ),
    ("EXEC", "ERR EXEC without MULTI"),
    // Commands about commands.
    (
        "COMMAND INFO get none",
        "[[get 2 [readonly] 1 1 1 [] [] [] []] nil]",
    ),
    ("COMMAND GETKEYS MSET a 1 b 2", "[a b]"),
    ("COMMAND GETKEYS PING", "ERR The command has no key arguments"),
    // What this store adds.
    ("CLUSTER KEYSLOT foo", "12182"),
    ("KATAKV LEVEL all", "OK"),
    ("SET a 1", "OK"),
    ("WAIT 2 60000", "2"),
    ("WAITAOF 1 2 60000", "[1 2]"),
    (
        "WAITAOF 2 1 60000",
        "ERR value is out of range, must be between 0 and 1",
    ),
    ("KATAKV LEVEL", "all"),
    ("KATAKV CONFIRM", "[]"),
    ("KATAKV FATE p0 e1000000:1000000", "unknown"),
    ("KATAKV FATE p10 e1:1", "ERR partitions are p0 to p9"),
    ("FLUSHALL now", "ERR syntax error"),
    ("FLUSHALL SYNC", "OK"),
    ("DBSIZE", "0"),
    // Libraries look for these errors.
    (
        "HELLO new",
        "ERR Protocol version is not an integer or out of range",
    ),
    ("HELLO 2 NAME me", "ERR Syntax error in HELLO option 'NAME'"),
    ("AUTH default any", "OK"),
    (
        "AUTH me any",
        "WRONGPASS invalid username-password pair or user is disabled.",
    ),
    (
        "AUTH any",
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
         configuration is correct?",
    ),
];

#[tokio::test]
async fn every_command_answers_as_in_redis() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    for (command, expected) in CONVERSATION {
        assert_eq!(client.ask(command).await, *expected, "{command}");
    }
}

/// Clients and tools look at these before they trust a server.
#[tokio::test]
async fn the_server_describes_itself() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    let information = client.ask("INFO").await;
    for line in [
        "redis_version:7.4.0".to_owned(),
        format!("tcp_port:{}", address.port()),
    ] {
        assert!(
            information.lines().any(|other| other == line),
            "{line} in {information}"
        );
    }
    let replication = client.ask("INFO replication").await;
    assert!(replication.starts_with("# Replication\r\n"), "{replication}");
    assert!(!replication.contains("# Server"), "{replication}");
    // This waits for the first leaders, which the probe of a health check does not.
    assert_eq!(client.ask("DBSIZE").await, "0");
    // Health checks report these.
    let cluster = client.ask("CLUSTER INFO").await;
    for line in ["cluster_slots_ok:16384", "cluster_slots_fail:0"] {
        assert!(cluster.lines().any(|other| other == line), "{line} in {cluster}");
    }
    assert!(
        client
            .ask("HELLO 2")
            .await
            .starts_with("[server katakv version 7.4.0 proto 2")
    );
    assert_eq!(
        client.ask("HELLO 4").await,
        "NOPROTO unsupported protocol version"
    );
    let described = client.ask("COMMAND DOCS getdel").await;
    assert!(
        described.starts_with("[getdel [summary removes a key")
            && described.ends_with("arguments [[name key type string]]]]"),
        "{described}"
    );
    let without_arguments = client.ask("COMMAND DOCS exec").await;
    assert!(
        without_arguments.ends_with("arguments []]]"),
        "{without_arguments}"
    );
    let repeated = client.ask(&format!("COMMAND INFO{}", " get".repeat(500))).await;
    assert!(repeated.starts_with("ERR "), "{repeated:.99}");
    let names = client.ask("COMMAND LIST").await;
    assert!(names.starts_with("[get set "), "{names}");
    let commands = client.ask("COMMAND").await;
    assert!(commands.contains("[get 2 [readonly] 1 1 1 "), "{commands}");
    assert!(commands.contains("[mset -3 [write] 1 -1 2 "), "{commands}");
}

//! `KATAKV WITH`, and tokens of many epochs.

use super::ask_through_router;
use crate::read::sessions::{after_failovers, wrote};
use katakv::client::{ClusterId, Partition, Session};
use katakv_core::{Reply, RequestBody};
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, lost, value, written_on};
use std::sync::atomic::{AtomicU64, Ordering};

/// Each line is a pipeline, and its answers. `T13` is a token with the epochs 1 and 3, and `*` stands for any text.
const CASES: &str = "\
WITH T3 GET a; WITH T19 GET a; WITH T4 GET a; KATAKV TOKEN | [v T9]; [LOST * T9]; [v T9]; kv1:-::*
READONLY; WITH T19 GET a; WITH T3 GET a | OK; [LOST * T9]; [v T9]
KATAKV SESSION T13; WITH T4 SET a 1; KATAKV TOKEN | OK; [OK T49]; T13
WITH T19 SET a 1; WITH T9 MGET a a | [LOST * T9]; [[v v] T9]
WITH T9 EVAL_RO \"return redis.call('GET', 'a')\" 1 a | [v T9]
KATAKV SESSION T1; SET a 1; GET a; GET a | OK; OK; LOST*; 1
KATAKV SESSION T3; SET a 1; GET a | OK; OK; 1
MULTI; SET a 1; WITH T4 EXEC; KATAKV TOKEN | OK; QUEUED; [[OK] T49]; kv1:-::*
MULTI; WITH T4 GET a; EXEC | OK; ERR a transaction*; EXECABORT*
MULTI; SET a 1; WITH cut EXEC; GET a | OK; QUEUED; BADTOKEN*; v
WITH FOREIGN GET a; WITH FOREIGN SET a 1; WITH FOREIGN GET a; GET a | BADTOKEN*; BADTOKEN*; BADTOKEN*; v
WITH T9 RESET; WITH T9 WITH T9 GET a; WITH T9 GET; WITH T9 | ERR*; ERR*; ERR wrong number*; ERR*
WITH T49 KATAKV SESSION T3; WITH T13 KATAKV SESSION T9 | [OK T49]; [OK T19]
KATAKV SESSION T13; KATAKV SESSION T29; GET a; GET a | OK; LOST*e2:7*; LOST*e1:7*; v
KATAKV SESSION BOTH; MGET a b; MGET a b | OK; LOST*Also: LOST*; [v v]
WITH T19 DEL a b | [LOST*executed for the other keys*
COMMAND GETKEYS WITH T9 MSET a 1 b 2 | [a b]";

fn with_tokens(text: &str) -> Vec<String> {
    let mut both = wrote(CLUSTER, &[1]);
    both.record_write(Partition::of_key(b"b"), "e2:7".parse().unwrap());
    let mut text = text
        .replace("WITH", "KATAKV WITH")
        .replace("BOTH", &both.to_string())
        .replace("FOREIGN", &wrote(ClusterId(5), &[3]).to_string());
    for epochs in [&[1, 3][..], &[1, 9], &[2, 9], &[4, 9], &[1], &[3], &[4], &[9]] {
        let digits = String::from_iter(epochs.iter().map(u64::to_string));
        text = text.replace(&format!("T{digits}"), &wrote(CLUSTER, epochs).to_string());
    }
    text.split("; ").map(str::to_owned).collect()
}

#[tokio::test]
async fn a_token_belongs_to_its_request_and_every_loss_is_reported() {
    for case in CASES.lines() {
        let (pipeline, expected) = case.split_once(" | ").unwrap();
        let answers = ask_through_router(&after_failovers().await, &with_tokens(pipeline)).await;
        for (answer, pattern) in answers.iter().zip(with_tokens(expected)) {
            let mut parts = pattern.split('*');
            let is_right = answer.starts_with(parts.next().unwrap()) && parts.all(|it| answer.contains(it));
            assert!(is_right, "{case}: {answers:?}");
        }
    }
}

/// The write at `e1:7` is on the leader's disk alone, and a failover then truncates it.
#[tokio::test]
async fn only_a_read_of_its_key_asks_for_another_users_uncommitted_write() {
    let written = "e1:7".parse().unwrap();
    for (key, asks) in [("a", true), ("{a}b", false)] {
        let node = FakeNode::start(0, move |request, _| {
            Reaction::Reply(match request.seen() {
                None if request.write_level().is_some() => written_on(written, 1),
                Some(seen) if seen == written => Reply::Lost(lost(1, 7, 7)),
                _ => value(1, 6),
            })
        });
        let node = node.await;
        let new = Session::default();
        let pipeline = format!("KATAKV LEVEL leader; READONLY; WITH {new} SET a 1; WITH {new} GET {key}");
        let answers = ask_through_router(&node, &with_tokens(&pipeline)).await;
        assert!(answers[3].starts_with("[v "), "{answers:?}");
        assert_eq!(node.seen().contains(&written), asks, "{key}");
    }
}

/// The first write, at `e1:7`, is lost in a failover. Later ones are at `e2:8`, `e2:9` and so on, and survive. Once no
/// write is left, `WAIT` counts the leaders' followers, and the fake node has none.
#[tokio::test]
async fn wait_reports_each_lost_write_once() {
    let new = Session::default();
    for (pipeline, expected) in [
        ("NEW SET a 1; WAIT 1 50; NEW SET a 2; WAIT 1 50", "LOST 2"),
        ("NEW SET a 1; PING; NEW SET a 2; WAIT 1 50; WAIT 1 50", "LOST 2"),
        ("SET a 1; PING; SET a 2; WAIT 1 50; WAIT 1 50", "LOST 2"),
        ("NEW SET a 1; PING; WITH T1 GET a; WAIT 1 50; WAIT 1 50", "LOST 2"),
    ] {
        let (first, index) = ("e1:7".parse().unwrap(), AtomicU64::new(7));
        let node = FakeNode::start(0, move |request, _| {
            Reaction::Reply(match request {
                RequestBody::AwaitLevel { at, .. } if *at == first => Reply::Lost(lost(1, 7, 7)),
                RequestBody::AwaitLevel { at, .. } => written_on(*at, 3),
                _ if request.seen() == Some(first) => Reply::Lost(lost(1, 7, 7)),
                _ if request.write_level().is_none() => value(2, 7),
                _ => match index.fetch_add(1, Ordering::Relaxed) {
                    7 => written_on(first, 1),
                    later => written_on(format!("e2:{later}").parse().unwrap(), 1),
                },
            })
        });
        let pipeline = format!("KATAKV LEVEL leader; {pipeline}").replace("NEW", &format!("WITH {new}"));
        let pipeline = with_tokens(&pipeline);
        let answers = ask_through_router(&node.await, &pipeline).await;
        let waits = pipeline
            .iter()
            .zip(&answers)
            .filter(|(command, _)| command.starts_with("WAIT"));
        let waits = Vec::from_iter(waits.filter_map(|(_, answer)| answer.split(' ').next()));
        assert_eq!(waits.join(" "), expected, "{answers:?}");
    }
}

#[tokio::test]
async fn a_read_hardly_waits_for_a_follower_that_lacks_only_another_users_write() {
    let written = "e1:7".parse().unwrap();
    let node = FakeNode::start(0, move |request, _| {
        Reaction::Reply(match request.seen() {
            None if request.write_level().is_some() => written_on(written, 2),
            Some(seen) if seen == written => value(1, 7),
            _ => value(1, 6),
        })
    });
    let (node, new) = (node.await, Session::default());
    let pipeline = format!("READONLY; WITH {new} SET a 1; WITH {new} GET {{a}}b");
    ask_through_router(&node, &with_tokens(&pipeline)).await;
    assert_eq!(node.seen().last(), Some(&written));
    assert!(node.last_wait_ms() < 10, "{} ms", node.last_wait_ms());
}

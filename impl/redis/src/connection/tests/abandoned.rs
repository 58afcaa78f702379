//! Nothing begins long after it was sent. No node answers here, and the clock is a virtual one.

use super::*;
use crate::commands::keyspace::deadline::Deadline;
use crate::failure::Failure;
use katakv_client::client::{Partition, Session};
use std::assert_matches;
use tokio::io::BufReader;

const TIMEOUT: Duration = Duration::from_secs(5);

#[tokio::test(start_paused = true)]
async fn after_a_timeout_the_rest_of_the_pipeline_fails_at_once_and_the_next_one_is_tried() {
    for setting in ["ordered", "split"] {
        let (mut connection, _) = connect(None);
        let ((mut client, requests), (answers, writer)) = (io::duplex(1 << 20), io::duplex(1 << 20));
        let ((outbox, writing), mut answers) =
            (outbox::open(Box::new(writer)), BufReader::new(answers).lines());
        let commands = format!("SET a {}\r\nGET {{a}}b\r\nINCR b\r\n", "x".repeat(1000)).repeat(100);
        let pipeline =
            format!("KATAKV PIPELINES {setting}\r\n{commands}RESET\r\nMULTI\r\nSET a 1\r\nEXEC\r\n");
        let expected = [
            &["+OK"][..],
            &["-CLUSTERDOWN"; 300],
            &["+RESET", "+OK", "-CLUSTERDOWN", "-EXECABORT"],
        ]
        .concat();
        let conversation = async {
            for _ in 0..2 {
                let began = Instant::now();
                client.write_all(pipeline.as_bytes()).await.unwrap();
                for expected in &expected {
                    let answer = answers.next_line().await.unwrap().unwrap();
                    assert!(answer.starts_with(expected), "{answer}");
                }
                assert!(
                    (TIMEOUT..2 * TIMEOUT).contains(&began.elapsed()),
                    "{:?}",
                    began.elapsed()
                );
            }
        };
        tokio::select! {
            ended = connection.run(Box::new(requests), outbox) => panic!("{ended:?}"),
            ended = writing => panic!("{ended:?}"),
            () = conversation => {}
        }
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_timeout_no_session_command_waits_for_a_node() {
    let wrote = |entry: &str| {
        let mut session = Session::default();
        session.record_write(Partition(0), entry.parse().unwrap());
        session
    };
    let (mut connection, _) = connect(None);
    let refused = Answer::Failed(Failure::not_begun());
    connection.note_timeouts(TIMEOUT, &[None], std::slice::from_ref(&refused));
    for (command, expected) in [
        (format!("KATAKV SESSION {}", wrote("e1:7")), &Answer::OK),
        (format!("KATAKV SESSION {}", wrote("e2:7")), &Answer::OK),
        (format!("KATAKV SESSION {}", wrote("e3:7")), &refused),
        ("KATAKV CONFIRM".to_owned(), &refused),
        ("KATAKV FATE p0 e1:7".to_owned(), &refused),
        // The last word is the empty token.
        ("KATAKV SESSION ".to_owned(), &Answer::OK),
    ] {
        let words = command.split(' ').map(Into::into).collect();
        let memory = Vec::new();
        let answers = connection
            .answer_first(&mut [Request { words, memory }].into())
            .await;
        assert_eq!(&answers[0], expected, "{command}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_flush_says_that_it_may_have_removed_keys() {
    let (mut connection, _) = connect(None);
    let (words, memory) = (vec!["FLUSHDB".into()], Vec::new());
    let answers = connection
        .answer_first(&mut [Request { words, memory }].into())
        .await;
    assert_matches!(&answers[0], Answer::Failed(it) if it.text.ends_with("may have been removed"), "{answers:?}");
}

#[tokio::test(start_paused = true)]
async fn wait_without_writes_ends_when_its_client_may_have_left() {
    let (mut connection, _) = connect(None);
    for (has_closed, next_request) in [(false, ""), (true, "QUIT\r\n"), (true, "")] {
        let (mut client, requests) = io::duplex(64);
        client.write_all(next_request.as_bytes()).await.unwrap();
        let _client = (!has_closed).then_some(client);
        let (words, memory) = (vec!["WAIT".into(), "2".into(), "60000".into()], Vec::new());
        let (began, mut reader) = (Instant::now(), Reader::new(Box::new(requests)));
        let answers = connection
            .answer_and_watch(&mut [Request { words, memory }].into(), &mut reader)
            .await;
        assert_eq!(answers, [Answer::Integer(0)]);
        assert_eq!(began.elapsed() < Duration::from_secs(60), has_closed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_command_notices_that_its_client_has_closed_the_connection() {
    let (mut connection, _) = connect(None);
    for has_closed in [true, false] {
        let (client, requests) = io::duplex(1);
        let _client = (!has_closed).then_some(client);
        let (words, memory) = (vec!["GET".into(), "k".into()], Vec::new());
        let (fork, mut reader) = (connection.fork(), Reader::new(Box::new(requests)));
        connection.forget_timeouts();
        connection
            .answer_and_watch(&mut [Request { words, memory }].into(), &mut reader)
            .await;
        assert_eq!(fork.may_have_left.load(Ordering::Relaxed), has_closed);
        assert!(connection.has_stalled);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_client_that_is_still_there_waits_longer_for_its_turn() {
    let (connection, _) = connect(None);
    for (is_contended, may_have_left, seconds, code, timeout) in [
        (false, false, 1, None, 5),
        (false, false, 2, None, 3),
        (false, false, 5, Some("CLUSTERDOWN"), 1),
        (true, true, 5, Some("TRYAGAIN"), 1),
        (true, false, 18, None, 2),
        (true, false, 20, Some("TRYAGAIN"), 1),
    ] {
        let mut deadline = Deadline::new();
        deadline.is_contended = is_contended;
        connection.may_have_left.store(may_have_left, Ordering::Relaxed);
        tokio::time::advance(Duration::from_secs(seconds)).await;
        let failure = deadline.check(&connection).err();
        assert_eq!(
            failure
                .as_ref()
                .and_then(|failure| failure.text.split(' ').next()),
            code,
            "{seconds}"
        );
        assert_eq!(
            deadline.client(&connection).timeout(),
            Duration::from_secs(timeout),
            "{seconds}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_may_have_given_up_gets_longer_to_reset_the_connection() {
    let (mut connection, _) = connect(None);
    for (has_stalled, has_closed, ms) in [(false, false, 10), (false, true, 200), (true, false, 200)] {
        let (client, requests) = io::duplex(1);
        let _client = (!has_closed).then_some(client);
        let (mut outbox, _writing) = outbox::open(Box::new(io::sink()));
        let (began, mut reader) = (Instant::now(), Reader::new(Box::new(requests)));
        connection.has_stalled = has_stalled;
        connection.probe(&mut outbox, &mut Vec::new(), &mut reader).await;
        assert_eq!(began.elapsed(), Duration::from_millis(ms));
    }
}

#[tokio::test]
async fn only_a_late_error_of_a_timeout_ends_a_pipeline_also_within_a_transaction() {
    let (connection, _) = connect(None);
    let [late, wrong] = [Failure::not_begun(), Failure::syntax()].map(Answer::Failed);
    for (took, answer, is_timeout) in [
        (TIMEOUT, late.clone(), true),
        (TIMEOUT, Answer::List(vec![Answer::OK, late.clone()]), true),
        (TIMEOUT / 2, late, false),
        (TIMEOUT, Answer::List(vec![wrong]), false),
        (TIMEOUT, Answer::OK, false),
    ] {
        assert_eq!(connection.is_timeout(took, &[answer]), is_timeout, "{took:?}");
    }
}

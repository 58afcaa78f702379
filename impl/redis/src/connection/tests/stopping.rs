//! A connection of a server that stops. No node answers here, and the clock is a virtual one.

use super::*;
use crate::commands::keyspace::Call;
use crate::commands::{self, Run};
use crate::failure::Failure;
use katakv_listener::bounds::LINGER_SILENCE;
use tokio::io::BufWriter;

/// Serves a client that sends `parts` with a `pause` after each, and reads only after that. The server stops
/// when the first part has arrived. Returns the answers, how many commands were executed, and when the
/// connection has ended.
async fn stop_during(parts: &[&str], pause: Duration) -> (String, u64, Duration) {
    let (mut connection, _capacity) = connect(None);
    let gateway = Arc::clone(&connection.gateway);
    let ((mut client, requests), (mut answers, writer)) = (io::duplex(64), io::duplex(8));
    let (outbox, writing) = outbox::open(Box::new(writer));
    let began = Instant::now();
    let serving = async {
        connection.run(Box::new(requests), outbox).await.unwrap();
        began.elapsed()
    };
    let mut text = String::new();
    let talking = async {
        for part in parts {
            client.write_all(part.as_bytes()).await.unwrap();
            sleep(pause).await;
            gateway.closing.begin();
        }
        answers.read_to_string(&mut text).await.unwrap();
    };
    let (took, written, ()) = tokio::join!(serving, writing, talking);
    written.unwrap();
    (text, gateway.statistics.commands.load(Ordering::Relaxed), took)
}

#[tokio::test(start_paused = true)]
async fn an_idle_client_does_not_hold_up_the_server() {
    let ended = stop_during(&["PING\r\n"], LINGER_SILENCE).await;
    assert_eq!(ended, ("+PONG\r\n".to_owned(), 1, 2 * LINGER_SILENCE));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stays_after_a_protocol_error_does_not_hold_up_the_server() {
    let (answers, _, took) = stop_during(&["*x\r\n"], LINGER_SILENCE).await;
    assert!(answers.starts_with("-ERR Protocol error"), "{answers}");
    assert_eq!(took, 2 * LINGER_SILENCE);
}

#[tokio::test(start_paused = true)]
async fn a_command_that_has_begun_is_answered() {
    let (answers, ..) = stop_during(&["GET k\r\n"], Duration::from_millis(1)).await;
    assert!(answers.starts_with("-CLUSTERDOWN"), "{answers}");
}

#[tokio::test(start_paused = true)]
async fn a_command_that_arrives_later_is_not_executed() {
    let (answers, executed, _) = stop_during(&["PING\r\n"; 2], Duration::from_millis(1)).await;
    assert_eq!((&*answers, executed), ("+PONG\r\n", 1));
}

#[tokio::test(start_paused = true)]
async fn a_pipeline_has_a_second_to_finish() {
    let parts = [&["PING\r\nPI"][..], &["NG\r\nPI"; 9], &["NG\r\n"]].concat();
    let (answers, ..) = stop_during(&parts, Duration::from_millis(100)).await;
    assert_eq!(answers, "+PONG\r\n".repeat(11));
}

#[tokio::test(start_paused = true)]
async fn a_pipeline_that_goes_on_ends_between_two_commands() {
    let parts = [&["PING\r\nPI"][..], &["NG\r\nPI"; 100]].concat();
    let (answers, executed, _) = stop_during(&parts, PIPELINE_GRACE / 10).await;
    assert!((1..=12).contains(&executed), "{executed}");
    assert_eq!(answers, "+PONG\r\n".repeat(executed as usize));
}

/// The first two commands let the next four be read together. `GET` outlasts the grace period.
#[tokio::test(start_paused = true)]
async fn no_command_begins_after_the_grace_period_although_it_has_been_read() {
    for rest in ["PING\r\n", "MULTI\r\nEXEC\r\n", "QUIT\r\n", "PING\r\n*x\r\n"] {
        let pipeline = format!("PING\r\nPING\r\nPING\r\nGET k\r\n{rest}");
        let (answers, ..) = stop_during(&[&pipeline], Duration::from_millis(1)).await;
        let codes = Vec::from_iter(answers.lines().filter_map(|line| line.split(' ').next()));
        assert_eq!(codes, ["+PONG", "+PONG", "+PONG", "-CLUSTERDOWN"], "{rest}");
    }
}

/// A split pipeline may have executed later commands of other partitions, so each of its commands needs an answer.
#[tokio::test(start_paused = true)]
async fn commands_that_are_executed_together_do_not_begin_after_the_grace_period() {
    let call = |key: &str| {
        let words: Vec<Bytes> = vec!["INCR".into(), key.into()];
        let command = commands::find(&words).unwrap();
        let Run::Keys(run) = command.run else { panic!() };
        Call::new(command, run, words, &Default::default())
    };
    for (is_split, keys, refused) in [
        (false, ["a", "b"], 0),
        (true, ["a", "b"], 2),
        (true, ["a", "a"], 2),
    ] {
        let (mut connection, _capacity) = connect(None);
        connection.splits_pipelines = is_split;
        connection.gateway.closing.begin();
        sleep(PIPELINE_GRACE).await;
        let (began, mut calls) = (Instant::now(), keys.map(call).to_vec());
        let answers = connection.execute_pipeline(&mut calls).await;
        assert_eq!(answers, vec![Answer::Failed(Failure::not_begun()); refused]);
        assert_eq!((calls.len(), Instant::now()), (keys.len() - refused, began));
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_stays_until_the_system_has_sent_its_answers() {
    let ((_client, requests), (mut answers, writer)) = (io::duplex(1), io::duplex(1));
    // Like a socket, it takes the answer at once, and its shutdown waits for the client.
    let (mut outbox, writing) = outbox::open(Box::new(BufWriter::new(writer)));
    outbox.put(b"+OK\r\n".to_vec(), None);
    let (began, pause) = (Instant::now(), 10 * LINGER_SILENCE);
    let closing = async {
        outbox.close(&mut Reader::new(Box::new(requests))).await;
        began.elapsed()
    };
    let reading = async {
        sleep(pause).await;
        answers.read_to_end(&mut Vec::new()).await.unwrap()
    };
    let (took, written, bytes) = tokio::join!(closing, writing, reading);
    written.unwrap();
    assert_eq!((took, bytes), (pause + LINGER_SILENCE, 5));
}

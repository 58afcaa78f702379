//! A connection of a server that stops. No node answers here, and the clock is a virtual one.

use super::*;
use katakv_net::bounds::LINGER_SILENCE;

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
async fn a_short_pipeline_is_finished() {
    let parts = ["PING\r\nPI", "NG\r\nPI", "NG\r\n"];
    let (answers, ..) = stop_during(&parts, PIPELINE_GRACE / 10).await;
    assert_eq!(answers, "+PONG\r\n".repeat(3));
}

#[tokio::test(start_paused = true)]
async fn a_pipeline_that_goes_on_ends_between_two_commands() {
    let parts = [&["PING\r\nPI"][..], &["NG\r\nPI"; 100]].concat();
    let (answers, executed, _) = stop_during(&parts, PIPELINE_GRACE / 10).await;
    assert!((1..=12).contains(&executed), "{executed}");
    assert_eq!(answers, "+PONG\r\n".repeat(executed as usize));
}

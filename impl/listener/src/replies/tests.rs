use super::test_support::queue_of;
use super::*;
use katakv_core::{EntryId, NodeId, Reply};
use katakv_wire::wire::{ClusterId, Response};
use std::time::Duration;
use tokio::time::timeout;

fn value(bytes: usize) -> ClientReply {
    ClientReply::Partition(Response {
        cluster: ClusterId(7),
        bootstrap: None,
        node: NodeId(0),
        reply: Reply::Value {
            value: Some(vec![0; bytes].into()),
            version: None,
            expires_ms: None,
            at: EntryId::ZERO,
        },
    })
}

/// Stands for the reply that says "busy".
fn busy() -> ClientReply {
    ClientReply::GoAway
}

/// `waiting` is not ready before `event`, and is woken by it.
async fn is_woken_by<T: Send + 'static>(
    waiting: impl Future<Output = T> + Send + 'static,
    event: impl FnOnce(),
) -> T {
    let (mut task, long) = (tokio::spawn(waiting), Duration::from_secs(1));
    assert!(timeout(long, &mut task).await.is_err(), "it does not wait");
    event();
    timeout(long, task).await.expect("it is not woken").unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_place_is_free_again_when_its_reply_is_taken_out_or_will_not_come() {
    let wait_for_room = async |mut permits: Permits| {
        permits.wait_for_room().await;
        permits
    };
    let (mut permits, mut replies) = queue_of(2, 0);
    let (answered, dropped) = (permits.take(1), permits.take(2));
    answered.send(value(0), busy);
    let mut permits = is_woken_by(wait_for_room(permits), || drop(replies.try_next())).await;
    let _third = permits.take(3);
    is_woken_by(wait_for_room(permits), || drop(dropped)).await;
}

#[tokio::test(start_paused = true)]
async fn the_replies_end_when_no_request_is_open_and_no_more_are_read() {
    let next = async |mut replies: Replies| (replies.next().await.map(|reply| reply.frame.id), replies);
    let (mut permits, replies) = queue_of(2, 0);
    let (first, second) = (permits.take(1), permits.take(2));
    drop(permits);
    let (id, replies) = is_woken_by(next(replies), || second.send(value(0), busy)).await;
    assert_eq!(id, Some(2));
    assert_eq!(is_woken_by(next(replies), || drop(first)).await.0, None);

    let (permits, replies) = queue_of(2, 0);
    assert_eq!(is_woken_by(next(replies), || drop(permits)).await.0, None);
}

#[test]
fn only_one_small_reply_goes_without_memory_from_the_budget() {
    let are_sent = |sizes: &[usize]| -> Vec<bool> {
        let (mut permits, mut replies) = queue_of(9, 0);
        for bytes in sizes {
            permits.take(1).send(value(*bytes), busy);
        }
        std::iter::from_fn(|| Some(replies.try_next()?.frame.reply != busy())).collect()
    };
    assert_eq!(are_sent(&[SMALL_REPLY_BYTES_MAX, 1, 0]), [true, false, true]);
    assert_eq!(are_sent(&[SMALL_REPLY_BYTES_MAX + 1]), [false]);
}

#[tokio::test(start_paused = true)]
async fn the_next_small_reply_goes_without_memory_once_the_last_one_is_written() {
    let (mut permits, mut replies) = queue_of(9, 0);
    let mut is_sent = |replies: &mut Replies| {
        permits.take(1).send(value(1), busy);
        replies.try_next().unwrap().frame.reply != busy()
    };
    assert!(is_sent(&mut replies));
    assert!(!is_sent(&mut replies), "the writer has not come back");
    assert!(timeout(Duration::from_secs(1), replies.next()).await.is_err());
    assert!(is_sent(&mut replies));
}

/// A request may wait for long after its connection has ended.
#[test]
fn replies_to_a_connection_that_has_ended_take_no_memory() {
    const BYTES: usize = 1 << 20;
    let (mut permits, replies) = queue_of(9, BYTES);
    let [early, late, waiting] = [1, 2, 3].map(|id| permits.take(id));
    early.send(value(BYTES), busy);
    assert!(!waiting.has_room());
    drop(replies);
    assert!(waiting.has_room());
    late.send(value(BYTES), busy);
    assert!(waiting.has_room());
}

#[test]
fn an_empty_queue_keeps_little_memory() {
    let (mut permits, mut replies) = queue_of(200, 0);
    (0..200).for_each(|id| permits.take(id).send(value(0), busy));
    while replies.try_next().is_some() {}
    assert!(replies.0.state.lock().replies.capacity() <= EMPTY_QUEUE_CAPACITY);
}

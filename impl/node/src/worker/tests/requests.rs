//! When a request is answered, and in which order.

use super::*;
use katakv_codec as codec;
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_core::{Index, Scan};
use std::assert_matches;

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_its_replica_until_its_time_is_up() {
    let mut single = SingleWorker::leading().await;
    let applied = single.worker.driver.node(P).applied();
    let (event, mut answer) = request(P, read(P, EntryId::new(applied.epoch, Index(99))));
    single.iterate([event]);
    for ms in [999, 1] {
        assert_eq!(reply(&mut answer), None);
        advance(Duration::from_millis(ms)).await;
        single.iterate([]);
    }
    assert_eq!(reply(&mut answer), Some(Refusal::NotCaughtUp { applied }.into()));
}

/// To read the value would take the time of others.
#[tokio::test(start_paused = true)]
async fn without_memory_for_replies_reads_are_refused_at_once_and_writes_go_on() {
    let mut single = SingleWorker::leading().await;
    let without_memory = |body| {
        let (mut event, _) = request(P, body);
        let (permit, answer) = ReplyPermit::alone(0);
        if let Event::Client { reply_slot, .. } = &mut event {
            reply_slot.reply = permit;
        }
        (event, Box::new(answer) as Answer)
    };
    let (reading, mut read) = without_memory(read(P, EntryId::ZERO));
    let (writing, mut written) = without_memory(write(put(P, 1)));
    single.iterate([reading, writing]);
    single.acknowledge(P, &FOLLOWERS).await;
    assert_eq!(reply(&mut read), Some(Refusal::Busy.into()));
    assert_matches!(reply(&mut written), Some(Reply::Written { .. }));
}

#[tokio::test(start_paused = true)]
async fn after_large_replies_of_one_partition_the_next_one_comes_first() {
    let mut single = SingleWorker::leading().await;
    single.write(put(P, VALUE_BYTES_MAX)).await;
    let [before, after] = [Partition(P.0 - 1), Partition(P.0 + 1)];
    let partitions = [before, after].into_iter().chain([P; 100]);
    let (events, mut answers): (Vec<_>, Vec<_>) = partitions
        .map(|partition| request(partition, read(partition, EntryId::ZERO)))
        .unzip();
    let mut answered = || [0, 1, 101].map(|place| answers[place]().is_some());
    single.iterate(events);
    assert_eq!(answered(), [true, false, false]);
    single.iterate([]);
    assert_eq!(answered(), [false, true, false]);
}

#[tokio::test(start_paused = true)]
async fn further_scans_wait_until_a_page_is_read() {
    let mut single = SingleWorker::leading().await;
    let scan = Scan {
        prefix: "".into(),
        after: None,
        keys_max: 1,
        bytes_max: 1,
    };
    let seen = EntryId::ZERO;
    for _ in 0..bounds::OPEN_SCANS_MAX + 2 {
        let scan = scan.clone();
        single.iterate([request(P, RequestBody::Scan { scan, seen }).0]);
    }
    assert_eq!(single.scan_pages.len(), bounds::OPEN_SCANS_MAX);
    let scans::Page {
        request, at, view, ..
    } = single.scan_pages.try_recv().unwrap();
    let page = view.read().unwrap();
    let reply = Reply::Page { page, at };
    single.iterate([Event::Page { request, reply }]);
    assert_eq!(single.scan_pages.len(), bounds::OPEN_SCANS_MAX);
}

#[tokio::test(start_paused = true)]
async fn the_metrics_count_each_kind_of_request() {
    let mut single = SingleWorker::leading().await;
    single.write(put(P, 1)).await;
    let at = EntryId::ZERO;
    single.iterate([read(P, at), RequestBody::Fate { at }].map(|body| request(P, body).0));
    let text = single.worker.metrics.text(&[]);
    for kind in ["write", "read", "other"] {
        let line = format!("katakv_request_seconds_count{{kind=\"{kind}\"}} 1\n");
        assert!(text.contains(&line), "{line} is not in\n{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_followers_get_the_span_of_a_write_with_its_entry() {
    let mut single = SingleWorker::leading().await;
    single.sent();
    let parent = codec::decode(&[7; 24]).unwrap();
    single.worker.log_spans.push(P, Some(parent));
    single.write(put(P, 1)).await;
    let spans: Vec<_> = single.sent().into_iter().map(|frame| frame.spans).collect();
    assert_eq!(spans, [vec![parent], vec![]], "the second one reports the commit");
}

fn with_ttl(key: Bytes) -> RequestBody {
    write(Op::PutWithTtl {
        key,
        value: "v".into(),
        ttl_ms: 600_000,
        since_ms: 0,
    })
}

/// The barrier is committed between the arrival of the write and the turn of its batch.
#[tokio::test(start_paused = true)]
async fn a_leader_that_begins_to_serve_takes_no_key_with_a_ttl_beyond_the_limit() {
    let mut single = SingleWorker::leading_with(|config| config.ttl_keys_max = 0).await;
    let partition = Partition(4);
    single.win(partition).await;
    let barrier = single.worker.driver.node(partition).log().last();
    let (epoch, matched) = (barrier.epoch, barrier.index);
    for refusal in [Refusal::NotServing, Refusal::TooManyTtlKeys] {
        let (event, mut answer) = request(partition, with_ttl(key(partition)));
        single.iterate([event, from_peer(partition, Message::Appended { epoch, matched })]);
        assert_eq!(reply(&mut answer), Some(refusal.into()));
    }
    assert_eq!(single.worker.driver.node(partition).log().last(), barrier);
}

/// The followers commit each write before the leader has it on its own disk, and so before it applies it.
#[tokio::test(start_paused = true)]
async fn an_acknowledged_key_with_a_ttl_counts_before_it_is_applied() {
    let mut single = SingleWorker::leading_with(|config| config.ttl_keys_max = 2).await;
    for (key, is_taken) in [("a", true), ("b", true), ("a", true), ("c", false)] {
        let (event, mut answer) = request(P, with_ttl(key.into()));
        single.iterate([event]);
        single.hear_from(P, &FOLLOWERS);
        match reply(&mut answer).unwrap() {
            Reply::Written { .. } => assert!(is_taken),
            refusal => assert!(
                !is_taken && refusal == Refusal::TooManyTtlKeys.into(),
                "{refusal}"
            ),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nobody_reads_or_extends_a_key_in_the_backlog_of_expiries() {
    const DAY_MS: u64 = 86_400_000;
    let mut single = SingleWorker::leading_with(|config| config.limits.expired_max = 1).await;
    let neighbour = Bytes::from(format!("{{{}}}", key(P)));
    for (key, days) in [(neighbour.clone(), 1), (key(P), 2)] {
        let ttl = Duration::from_millis(days * DAY_MS);
        single
            .write(katakv_client::client::put_with_ttl(key, "7".into(), ttl))
            .await;
    }
    let clock = &single.worker.health.clock;
    for peer in FOLLOWERS {
        clock.hear(peer, clock.steady_ms(), katakv_platform::unix_ms() + 9 * DAY_MS);
    }
    // Unlike a read, a scan has no key removed out of turn.
    let scan = katakv_core::Scan {
        prefix: key(P),
        after: None,
        keys_max: 1,
        bytes_max: 1,
    };
    let (event, mut early) = request(
        P,
        RequestBody::Scan {
            scan,
            seen: EntryId::ZERO,
        },
    );
    single.iterate([event]);
    advance(Duration::from_secs(1)).await;
    single.hear_from(P, &FOLLOWERS);
    single.sync(P).await;
    assert_matches!(reply(&mut early), Some(Reply::Refused(_)), "its time is up");

    let (get, mut got) = request(P, read(P, EntryId::ZERO));
    let (add, mut added) = request(P, write(Op::Increment { key: key(P), by: 1 }));
    let (other, mut served) = request(P, RequestBody::StaleRead { key: neighbour });
    single.iterate([get, add, other]);
    assert_matches!(reply(&mut served), Some(Reply::StaleValue { value: None, .. }));
    assert_eq!(reply(&mut got), None);
    single.acknowledge(P, &FOLLOWERS).await;
    assert_matches!(reply(&mut got), Some(Reply::Value { value: None, .. }));
    single.acknowledge(P, &FOLLOWERS).await;
    let from_zero = katakv_core::Outcome::Incremented { value: 1 };
    assert_matches!(reply(&mut added), Some(Reply::Written { outcome, .. }) if outcome == from_zero);
}

#[tokio::test(start_paused = true)]
async fn a_follower_serves_no_key_whose_expiry_it_has_yet_to_get() {
    let (mut single, followed) = (SingleWorker::leading().await, Partition(4));
    // No leader has put its time into this write, so the deadline is long past.
    let put = katakv_client::client::put_with_ttl(key(followed), "7".into(), Duration::from_secs(1));
    single.append(followed, vec![put]).await;
    let (event, mut got) = request(followed, read(followed, EntryId::ZERO));
    single.iterate([event]);
    assert_eq!(reply(&mut got), None);
    let delete = Op::Delete { key: key(followed) };
    single.append(followed, vec![delete]).await;
    assert_matches!(reply(&mut got), Some(Reply::Value { value: None, .. }));
}

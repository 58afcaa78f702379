//! Who hears of elections, and when a leader lets another node lead.

use super::*;
use katakv_core::Epoch;
use katakv_wire::wire::Elections;
use std::assert_matches;

#[tokio::test(start_paused = true)]
async fn a_watcher_is_notified_without_news_when_its_time_is_up() {
    let mut single = SingleWorker::leading().await;
    let known = vec![Epoch::LIMIT; PARTITIONS.into()];
    let (event, mut answer) = client(ClientRequest::Watch { known });
    single.iterate([event]);
    assert_eq!(answer(), None);
    advance(bounds::WATCH_TIMEOUT).await;
    single.iterate([]);
    assert_matches!(answer(), Some(ClientReply::Elected(Elections { won, .. })) if won.is_empty());
}

/// A transfer that began again would never time out.
#[tokio::test(start_paused = true)]
async fn a_node_that_stops_begins_each_leadership_transfer_once() {
    let mut single = SingleWorker::leading().await;
    let done = Arc::new(oneshot::channel().0);
    single.iterate([Event::TransferLeadership { done }]);
    single.iterate([]);
    let asks = |frame: &&PeerFrame| matches!(frame.message, Message::TimeoutNow { .. });
    assert_eq!(single.sent().iter().filter(asks).count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_follower_does_not_repeat_an_acknowledgement_at_once_but_answers_each_heartbeat() {
    let mut single = SingleWorker::leading().await;
    single.write(put(P, 1)).await;
    let last = single.worker.driver.node(P).log().last();
    let first = EntryId::new(last.epoch, last.index.previous());
    let (later, soon) = (last.epoch.next(), Duration::from_millis(1));
    let heartbeat = crate::config::Timing::default().heartbeat;
    for (after, epoch, prev, is_answered) in [
        (soon, later, first, true),
        (soon, later, first, false),
        (soon, later, last, true),
        (soon, later.next(), last, true),
        (heartbeat / 8, later.next(), last, false),
        (heartbeat / 8, later.next(), last, true),
    ] {
        advance(after).await;
        single.sent();
        let message = Message::Append {
            epoch,
            prev,
            commit: prev.index,
            entries: Default::default(),
            durable: prev.index,
        };
        let from = FOLLOWERS[0];
        single.input(P, Input::Receive { from, message });
        single.sync(P).await;
        assert_eq!(single.sent().len(), usize::from(is_answered), "{epoch} {prev}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_steps_down_cancels_its_snapshots() {
    let mut single = SingleWorker::leading().await;
    let (channels, mut queues) = snapshots::channels();
    single.worker.snapshots = channels;
    single.input(P, Input::StepDown);
    assert!(matches!(
        queues.send.try_recv(),
        Ok(snapshots::send::Event::Cancel(P))
    ));
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_answers_stays_for_the_longest_election_timeout() {
    let mut single = SingleWorker::leading_with(|config| {
        config.timing.election_min = Duration::from_secs(8);
        config.timing.election_max = Duration::from_secs(12);
    })
    .await;
    let resigned = (0..1000).find(|_| {
        single.input(P, Input::Timeout(Timer::Heartbeat));
        !single.worker.driver.node(P).serving()
    });
    assert_eq!(resigned, Some(12_000 / 50));
}

//! An idle partition has fewer heartbeats, and its followers wait longer for them.

use super::*;

const HEARTBEAT: Duration = Duration::from_millis(50);
const SECOND: Duration = Duration::from_secs(1);

impl SingleWorker {
    /// Lets time pass, and counts the heartbeats of `P`. These followers answer them.
    async fn heartbeats(&mut self, time: Duration, followers: &[NodeId]) -> usize {
        let (end, mut count) = (Instant::now() + time, 0);
        self.sent();
        while Instant::now() < end {
            advance(HEARTBEAT / 10).await;
            self.iterate([]);
            if self.sent().iter().any(|frame| frame.partition == P) {
                count += 1;
                self.acknowledge(P, followers).await;
            }
        }
        count
    }

    /// It leads `P`, which is idle.
    async fn idle() -> SingleWorker {
        let mut single = SingleWorker::leading().await;
        // Its first heartbeat may come at any time within an interval.
        single.heartbeats(HEARTBEAT, &FOLLOWERS).await;
        assert_eq!(single.heartbeats(SECOND * 3 / 2, &FOLLOWERS).await, 30);
        single.heartbeats(SECOND, &FOLLOWERS).await;
        assert_eq!(single.heartbeats(SECOND, &FOLLOWERS).await, 5);
        single
    }

    /// Waits until a heartbeat has just left, so that the next one is as far away as it gets.
    async fn await_heartbeat(&mut self) {
        while self.heartbeats(HEARTBEAT / 10, &FOLLOWERS).await == 0 {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_or_a_new_connection_brings_the_next_heartbeat_forward() {
    for writes in [true, false] {
        let mut single = SingleWorker::idle().await;
        single.await_heartbeat().await;
        match writes {
            true => single.write(put(P, 1)).await,
            false => single.iterate([Event::Connected(FOLLOWERS[0])]),
        }
        assert_eq!(single.heartbeats(SECOND, &FOLLOWERS).await, 20);
    }
}

/// Otherwise a leader that is cut off would step down four times as late.
#[tokio::test(start_paused = true)]
async fn a_follower_that_does_not_answer_ends_the_idle_time() {
    let mut single = SingleWorker::idle().await;
    single.heartbeats(SECOND / 2, &FOLLOWERS[..1]).await;
    assert_eq!(single.heartbeats(3 * SECOND, &FOLLOWERS[..1]).await, 60);
}

#[tokio::test(start_paused = true)]
async fn a_follower_waits_longer_before_its_leader_slows_down_and_until_the_next_entry() {
    const TIMEOUT: Duration = Duration::from_millis(600);
    let configure = |config: &mut ServerConfig| {
        (config.timing.election_min, config.timing.election_max) = (TIMEOUT, TIMEOUT);
    };
    let mut single = SingleWorker::leading_with(configure).await;
    let followed = Partition(4);
    for (ops, timeout) in [
        (vec![put(followed, 1)], TIMEOUT),
        (vec![], TIMEOUT),
        (vec![], TIMEOUT + 3 * HEARTBEAT),
        (vec![], TIMEOUT + 3 * HEARTBEAT),
        (vec![put(followed, 1)], TIMEOUT),
    ] {
        single.append(followed, ops).await;
        let mut due = std::iter::from_fn(|| {
            single
                .worker
                .timers
                .pop_due(Instant::now() + timeout - HEARTBEAT / 10)
        });
        assert!(due.all(|(partition, _)| partition != followed), "{timeout:?}");
        let mut due = std::iter::from_fn(|| single.worker.timers.pop_due(Instant::now() + timeout));
        assert!(due.any(|due| due == (followed, Timer::Election)), "{timeout:?}");
        // The leader knows of neither, so it would stay slow.
        single.input(followed, Input::Timeout(Timer::Election));
        single.iterate([Event::Connected(FOLLOWERS[1])]);
        advance(SECOND / 2).await;
    }
}

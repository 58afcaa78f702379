use super::delays::SLOW_WARNING_INTERVAL;
use super::*;
use crate::peer_connection::PeerConnection;
use katakv_core::{Config, Limits, MemLog, MemStore, Timer, recover};
use tokio::time::advance;

const PEERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

/// Its peers are connected, and have said nothing.
fn health() -> Health {
    let peers = PEERS.map(|peer| Arc::new(PeerConnection::new(peer)));
    peers.iter().for_each(|peer| peer.note_established());
    let health = Health::new(Peers::from_iter(peers), Arc::default());
    health.register_stopwatches(Arc::default(), Arc::default());
    health
}

impl Health {
    /// A write begins, of the log (0) or of the store (1), and the node examines itself after `time`.
    pub(crate) async fn hang(&self, part: usize, time: Duration) {
        self.stopwatches.get().unwrap()[part].hang();
        advance(time).await;
        (0..2).for_each(|_| self.update_diagnosis(Duration::ZERO));
    }

    /// The write of the log ends.
    pub(crate) fn end_hang(&self) {
        self.stopwatches.get().unwrap()[0].end_hang();
    }

    /// Reads of the tables take four seconds. The node then examines itself twice, after one iteration of `busy_ms`.
    pub(crate) async fn read_slowly(&self, busy_ms: u64) {
        for _ in 0..4 {
            let began = Instant::now();
            advance(Duration::from_secs(1)).await;
            self.slow_reads.get_or_init(Arc::default).note(began);
        }
        self.update_diagnosis(Duration::from_millis(busy_ms));
        self.update_diagnosis(Duration::ZERO);
    }

    fn hears(&self, peer: NodeId, of: &Health) {
        self.peers.get(peer).unwrap().answered(of.answer(self.question()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_hangs_makes_a_node_sick_and_after_ten_seconds_not_alive() {
    for (part, is_full, seconds, fault) in [
        (0, false, 0, None),
        (0, false, 9, Some(HealthFault::LogHangs)),
        (0, false, 10, Some(HealthFault::LogHangs)),
        (1, false, 9, None),
        (1, true, 2, Some(HealthFault::StoreHangs)),
        (1, false, 10, Some(HealthFault::StoreHangs)),
    ] {
        let health = health();
        health.set_store_is_full(is_full);
        health.hang(part, Duration::from_secs(seconds)).await;
        assert_eq!(health.fault(), fault, "{part} for {seconds} s");
        let hangs = health.condition().sickness == Some(Sickness::LogHangs(Duration::from_secs(seconds)));
        assert_eq!(hangs, fault == Some(HealthFault::LogHangs));
        assert_eq!(health.has_hung_for_long(), seconds == 10);
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_is_known_at_once_and_for_a_second() {
    let health = health();
    for (ms, was_paused) in [(5000, false), (999, false), (1000, true), (999, true), (1, false)] {
        advance(Duration::from_millis(ms)).await;
        assert_eq!(health.was_just_paused(), was_paused, "after {ms} ms");
        health.update_diagnosis(Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn nobody_is_sick_if_all_disks_hang() {
    let (own, other) = (health(), health());
    own.hang(0, Duration::ZERO).await;
    other.hang(0, Duration::from_secs(20)).await;
    PEERS.into_iter().for_each(|peer| own.hears(peer, &other));
    own.hang(0, Duration::ZERO).await;
    assert!(own.fault().is_none() && !own.has_hung_for_long());
}

#[tokio::test(start_paused = true)]
async fn crawling_reads_make_a_node_sick_if_it_falls_behind_and_no_peer_has_just_been_so() {
    let (first, second) = (health(), health());
    let crawls = |health: &Health| health.condition().sickness == Some(Sickness::ReadsCrawl);
    first.read_slowly(999).await;
    assert_eq!(first.fault(), None, "it keeps up");
    first.read_slowly(1000).await;
    assert!(first.fault() == Some(HealthFault::StoreHangs) && crawls(&first));
    second.hears(PEERS[0], &first);
    second.update_diagnosis(Duration::ZERO);
    second.read_slowly(1000).await;
    assert!(second.fault().is_none() && !crawls(&second));
    advance(PEER_STORE_HUNG_FOR).await;
    second.read_slowly(1000).await;
    assert!(crawls(&second) && !crawls(&first));
}

#[tokio::test(start_paused = true)]
async fn work_is_left_only_to_a_peer_that_has_lately_said_that_it_is_fit() {
    let (sick, fit) = (health(), health());
    sick.hang(0, Duration::from_secs(1)).await;
    let found = || (sick.leaves_work_to(PEERS), sick.may_have_fit_peer(&PEERS));
    sick.hears(PEERS[0], &sick);
    assert_eq!(sick.of(PEERS[0]), PeerHealth::Sick(HealthFault::LogHangs));
    assert_eq!(found(), (false, false));
    sick.hears(PEERS[1], &fit);
    assert_eq!(found(), (true, true));
    fit.hears(PEERS[1], &fit);
    assert!(!fit.leaves_work_to(PEERS));
    advance(bounds::HEALTH_ANSWER_VALID_FOR).await;
    assert_eq!(found(), (false, true));
}

#[tokio::test(start_paused = true)]
async fn timeouts_wait_for_the_one_peer_that_answers_and_a_slow_one_is_reported_each_minute() {
    let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::default());
    let replica = recover(
        config,
        [],
        MemLog::default(),
        MemStore::default(),
        &mut Vec::new(),
    )
    .unwrap();
    for (sync_ms, round_trip_ms, heartbeat_ms, is_slow) in
        [(0, 99, 99, false), (0, 100, 100, true), (100, 0, 100, true)]
    {
        let (own, peer) = (health(), health());
        peer.hang(0, Duration::from_millis(sync_ms)).await;
        let needed = |timer| {
            own.hears(PEERS[0], &peer);
            own.peers
                .get(PEERS[0])
                .unwrap()
                .link
                .lock()
                .note_answer(0, round_trip_ms);
            own.timer_duration_min(&replica, timer).as_millis() as u64
        };
        assert_eq!(needed(Timer::Heartbeat), heartbeat_ms);
        assert_eq!(needed(Timer::Election), 4 * sync_ms + 2 * round_trip_ms);
        assert_eq!(own.warned.lock().is_some(), is_slow);
        advance(SLOW_WARNING_INTERVAL).await;
        needed(Timer::Heartbeat);
        assert_eq!(*own.warned.lock(), Some(Instant::now()));
    }
}

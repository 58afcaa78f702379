//! What a sick node leaves to others, and what it keeps.

use super::*;
use katakv_policy::health::HealthFault;
use katakv_policy::incarnation::Incarnation;
use katakv_wire::wire::Starts;
use katakv_wire::wire::Wait;
use std::assert_matches;
use tokio::time::advance;

impl SingleWorker {
    fn fill_disk(&mut self) {
        self.worker.disk_space.set_free(1000, 1600);
        self.worker.health.update_diagnosis(Duration::ZERO);
        assert_eq!(self.worker.health.fault(), Some(HealthFault::DiskIsFull));
    }

    pub(super) fn is_read_refused(&mut self, partition: Partition, wait: Wait, why: Refusal) -> bool {
        let body = read(partition, EntryId::ZERO);
        let (event, mut answer) = client(ClientRequest::Partition {
            partition,
            body,
            wait,
        });
        self.iterate([event]);
        let reply = reply(&mut answer).expect("it is answered at once");
        for other in [Refusal::Busy, Refusal::Damaged] {
            assert!(other == why || reply != other.into(), "{reply:?}");
        }
        reply == why.into()
    }
}

#[tokio::test(start_paused = true)]
async fn a_sick_leader_hands_over_to_a_fit_follower_and_otherwise_stays() {
    for (away, target) in [
        (&[0][..], Some(FOLLOWERS[1])),
        (&[1], Some(FOLLOWERS[0])),
        (&[0, 1], None),
    ] {
        let mut single = SingleWorker::leading().await;
        for follower in away {
            single.worker.peer_connections.all()[*follower].note_disconnected();
        }
        single.fill_disk();
        assert_eq!(
            single.is_read_refused(P, Wait::IfCurrent(0), Refusal::Busy),
            target.is_some()
        );
        assert_eq!(single.worker.driver.node(P).transfer_target(), target);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_without_a_leader_refuses_only_reads_that_can_go_elsewhere() {
    let mut single = SingleWorker::leading().await;
    assert!(
        single.is_read_refused(Partition(4), Wait::IfCurrent(0), Refusal::Busy),
        "it has just started"
    );
    single.input(P, Input::StepDown);
    assert!(
        !single.is_read_refused(P, Wait::IfCurrent(0), Refusal::Busy),
        "an election is short"
    );
    advance(bounds::REPLICA_LAG_MAX).await;
    assert!(
        single.is_read_refused(P, Wait::IfCurrent(200), Refusal::Busy)
            && !single.is_read_refused(P, Wait::UpTo(200), Refusal::Busy)
    );
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_reads_crawl_steps_down_after_a_failed_transfer() {
    let mut single = SingleWorker::leading().await;
    single.worker.health.read_slowly(1000).await;
    single.iterate([]);
    assert!(single.worker.driver.node(P).transfer_target().is_some());
    single.input(P, Input::Transfer { to: Some(NodeId(0)) });
    let node = single.worker.driver.node(P);
    assert_eq!((node.leader(), node.transfer_target()), (None, None));
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_log_stalls_is_silent_and_takes_no_writes_until_each_stall_ends() {
    for is_stopping in [false, true] {
        let mut single = SingleWorker::leading().await;
        single.worker.stopping = is_stopping.then(|| Arc::new(oneshot::channel().0));
        for _ in 0..2 {
            single.worker.health.hang(0, Duration::from_secs(1)).await;
            single.iterate([]);
            advance(Duration::from_millis(500)).await;
            single.hear_from(P, &FOLLOWERS);
            single.input(P, Input::Transfer { to: Some(NodeId(0)) });
            single.sent();
            single.input(P, Input::Timeout(Timer::Heartbeat));
            let node = single.worker.driver.node(P);
            assert!(node.serving() && node.transfer_target().is_some());
            assert!(single.sent().is_empty(), "{is_stopping}");

            single.worker.health.end_hang();
            single.iterate([]);
            assert_eq!(single.worker.leader(P).attempt.unwrap().age, Duration::ZERO);
            single.hear_from(P, &FOLLOWERS);
            single.input(P, Input::Timeout(Timer::Heartbeat));
            assert!(!single.sent().is_empty() && single.worker.driver.node(P).transfer_target().is_some());
            single.input(P, Input::Transfer { to: Some(NodeId(0)) });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_log_hangs_steps_down_unless_nobody_else_is_fit() {
    for has_followers in [true, false] {
        let mut single = SingleWorker::leading().await;
        for follower in single
            .worker
            .peer_connections
            .all()
            .iter()
            .filter(|_| !has_followers)
        {
            follower.note_disconnected();
        }
        single.worker.health.hang(0, Duration::from_secs(1)).await;
        single.iterate([]);
        assert!(
            single.worker.driver.node(P).serving(),
            "an election would take longer"
        );
        advance(NEVER).await;
        single.iterate([]);
        assert_eq!(single.worker.driver.node(P).leader().is_none(), has_followers);
    }
}

#[tokio::test(start_paused = true)]
async fn an_operator_cannot_give_a_partition_to_a_sick_node() {
    let (mut single, to) = (SingleWorker::leading().await, FOLLOWERS[0]);
    let sick = single.worker.peer_connections.get(to).unwrap();
    sick.report_low_disk(true);
    let (event, mut answer) = client(ClientRequest::TransferLeadership { partition: P, to });
    single.iterate([event]);
    assert!(format!("{:?}", answer()).contains("n1 is sick"));
    assert_eq!(single.worker.driver.node(P).transfer_target(), None);
}

#[tokio::test(start_paused = true)]
async fn between_two_clocks_that_disagree_a_key_ends_late_and_never_early() {
    const DAY_MS: u64 = 86_400_000;
    let now_ms = katakv_platform::unix_ms();
    let mut single = SingleWorker::leading().await;
    let clock = Arc::clone(&single.worker.health.clock);
    let shows = |peer, unix_ms| clock.hear(peer, clock.steady_ms(), unix_ms);
    shows(FOLLOWERS[0], now_ms - 9 * DAY_MS);
    let (key, value, ttl_ms, since_ms) = (key(P), "v".into(), DAY_MS, 0);
    single
        .write(Op::PutWithTtl {
            key,
            value,
            ttl_ms,
            since_ms,
        })
        .await;
    for (peer, is_kept) in FOLLOWERS.into_iter().zip([true, false]) {
        shows(peer, now_ms + 9 * DAY_MS);
        single.iterate([]);
        single.acknowledge(P, &FOLLOWERS).await;
        assert_eq!(single.worker.driver.node(P).next_expiry().is_some(), is_kept);
    }
}

#[tokio::test(start_paused = true)]
async fn a_partition_that_meets_another_history_neither_leads_nor_follows_nor_answers() {
    let (mut single, other) = (SingleWorker::leading().await, Partition(4));
    let bootstrap = Arc::clone(&single.worker.health.bootstrap);
    bootstrap.note_contradiction(FOLLOWERS[0], P);
    bootstrap.note_contradiction(FOLLOWERS[0], other);
    assert!(
        bootstrap
            .stopped()
            .unwrap()
            .contains("p3, p4 and keeps its data, because n1")
    );
    let (event, mut answer) = request(P, read(P, EntryId::ZERO));
    single.iterate([event]);
    assert_eq!(
        reply(&mut answer),
        Some(Refusal::NotLeader { leader: None }.into())
    );
    assert_eq!(single.worker.driver.node(P).leader(), None);
    single.sent();
    single.worker.fire_timer(P, Timer::Election).unwrap();
    single.append(other, vec![put(other, 1)]).await;
    assert!(single.sent().is_empty());
    assert_eq!(single.worker.driver.node(other).log().last(), EntryId::ZERO);
}

/// A message of the first follower, whose start has the number `start`.
fn from_start(
    start: u64,
    to: Option<Incarnation>,
    connection: &Arc<ConnectionHandle>,
    message: Message,
) -> Event {
    Event::Peer {
        from: FOLLOWERS[0],
        frame: PeerFrame::new(P, message),
        starts: Starts {
            from: Some(Incarnation(start)),
            to,
        },
        connection: Arc::clone(connection),
        permit: Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_gets_nothing_from_or_for_an_earlier_start() {
    let mut single = SingleWorker::leading().await;
    let [older, newer] = [0, 1].map(|_| Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into())));
    let epoch = single.worker.driver.node(P).epoch();
    let question = || Message::Restarted { epoch };
    single.sent();
    single
        .worker
        .handle_event(from_start(8, None, &older, question()))
        .unwrap();
    single
        .worker
        .handle_event(from_start(7, None, &newer, question()))
        .unwrap();
    assert_eq!(
        single.sent().len(),
        1,
        "the first answer has left before the addressee changed"
    );
    let starts = single.worker.rebuild.starts(FOLLOWERS[0]);
    assert_eq!(starts.to, Some(Incarnation(7)));

    let epoch = Epoch(epoch.0 + 1);
    let answer = || Message::Promised {
        epoch,
        claim: Default::default(),
        last: EntryId::ZERO,
    };
    let earlier = starts.from.map(|own| Incarnation(!own.0));
    for (event, is_admitted) in [
        (from_start(8, None, &older, Message::Vote { epoch }), false),
        (from_start(7, earlier, &newer, answer()), false),
        (from_start(7, starts.from, &newer, answer()), true),
    ] {
        single.iterate([event]);
        assert_eq!(single.worker.driver.node(P).epoch() == epoch, is_admitted);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_admits_no_peer_before_its_bootstrap_is_on_the_disk_and_none_of_another_bootstrap() {
    use katakv_core::Joined;
    use katakv_policy::bootstrap::{Bootstrap, Origin, Participant, Pending};
    let single = SingleWorker::leading().await;
    let (bootstrap, [one, other]) = (&single.worker.health.bootstrap, FOLLOWERS);
    // The followers bootstrap a cluster without this node. The id of the bootstrap is `id`.
    let bootstrapped = |id| {
        let mut nodes = FOLLOWERS.map(|node| {
            let participant = Participant::new(node, [[0, 1, 2].map(NodeId)], 7, false, id);
            let origin = Origin::Pending(Pending::new(node.0.into(), 7, false));
            Bootstrap::new(origin, participant)
        });
        for (from, to) in [(1, 0), (0, 1), (1, 0)] {
            let origin = nodes[from].origin().clone();
            nodes[to].hear(FOLLOWERS[from], 0, origin);
            nodes[to].wait(u64::MAX);
        }
        nodes[0].origin().clone()
    };
    assert!(!bootstrap.admits(one) && bootstrap.waits().unwrap().contains("when n1, n2 can be reached"));
    bootstrap.note_origin(one, 0, bootstrapped(1)).await.unwrap();
    let stored = crate::driver::bootstrap_file::read(single.data_dir.path());
    assert_matches!(
        stored,
        Ok(Some(Origin::Committed {
            is_bootstrap_member: false,
            ..
        }))
    );
    assert!(bootstrap.joined() == Joined::Later && !bootstrap.lets_new_replicas_go_on());
    for (id, is_stranger) in [(2, true), (1, false)] {
        bootstrap.note_origin(other, 0, bootstrapped(id)).await.unwrap();
        assert_eq!(
            [
                bootstrap.is_stranger(other),
                !bootstrap.admits(other),
                bootstrap
                    .hindrances(one)
                    .waits
                    .is_some_and(|why| why.contains("refuses n2"))
            ],
            [is_stranger; 3]
        );
        assert!(!bootstrap.stops(P));
        assert!(bootstrap.admits(one) && !bootstrap.is_stranger(one));
    }
}

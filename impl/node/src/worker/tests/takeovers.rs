//! To whom a leader transfers its leadership, and for how long its writes pause.

use super::*;
use katakv_policy::takeover::MISSED_HEARTBEATS_MAX;
use katakv_policy::takeover::TransferBlocker::{Behind, Silent};
use katakv_wire::wire::HealthReport;

const TO: NodeId = FOLLOWERS[1];
const HEARTBEAT: Duration = Duration::from_millis(50);

impl SingleWorker {
    /// A write that only the first follower acknowledges.
    async fn write_without_target(&mut self, bytes: usize) {
        self.iterate([request(P, write(put(P, bytes))).0]);
        self.acknowledge(P, &FOLLOWERS[..1]).await;
    }

    /// Lets time pass while the link to `TO` has a backlog, so that no heartbeat counts.
    async fn pass_heartbeats(&mut self, count: u32) {
        for _ in 0..count {
            advance(HEARTBEAT).await;
            self.worker.peer_connections.get(TO).unwrap().note_receipt();
            self.iterate([]);
        }
    }

    fn ask_for_transfer(&mut self) -> Option<Reply> {
        let (event, mut answer) = client(ClientRequest::TransferLeadership { partition: P, to: TO });
        self.iterate([event]);
        reply(&mut answer)
    }

    fn target(&self, partition: Partition) -> Option<NodeId> {
        self.worker.driver.node(partition).transfer_target()
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_has_missed_several_heartbeats_cannot_lead() {
    let mut single = SingleWorker::leading().await;
    for missed in 0..=MISSED_HEARTBEATS_MAX + 1 {
        let can_lead = single.worker.blockers(P, TO).is_empty();
        assert_eq!(can_lead, missed <= MISSED_HEARTBEATS_MAX, "{missed}");
        single.input(P, Input::Timeout(Timer::Heartbeat));
        single.acknowledge(P, &FOLLOWERS[..1]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_transfer_begins_while_its_target_lacks_much_or_has_lacked_something_for_long() {
    for (bytes, heartbeats, is_behind) in [(1, 8, false), (1, 10, true), (1 << 20, 0, true)] {
        let mut single = SingleWorker::leading().await;
        let applied = single.worker.driver.node(P).applied();
        single.pass_heartbeats(1).await;
        single.write_without_target(bytes).await;
        single.write_without_target(bytes).await;
        single.pass_heartbeats(heartbeats).await;
        let unfit = single.worker.unfit_followers(P).unwrap();
        assert_eq!(matches!(unfit[..], [(TO, Behind { .. })]), is_behind);
        let waits = single.ask_for_transfer() == Some(Refusal::NotCaughtUp { applied }.into());
        assert_eq!([waits, single.target(P).is_none()], [is_behind; 2]);
        single.hear_from(P, &[TO]);
        single.ask_for_transfer();
        assert_eq!(single.target(P), Some(TO));
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_silent_because_its_log_hangs_does_not_blame_the_target() {
    let mut single = SingleWorker::leading().await;
    single.worker.health.hang(0, Duration::from_secs(1)).await;
    single.iterate([]);
    advance(Duration::from_millis(500)).await;
    for _ in 0..=MISSED_HEARTBEATS_MAX + 1 {
        single.input(P, Input::Timeout(Timer::Heartbeat));
    }
    assert_eq!(single.worker.silent, [P]);
    assert_ne!(single.target(P), Some(TO));
    assert_eq!(single.ask_for_transfer(), Some(Refusal::NotServing.into()));
}

#[tokio::test(start_paused = true)]
async fn writes_pause_for_a_quarter_of_the_time_while_a_transfer_fails_again_and_again() {
    let mut single = SingleWorker::leading().await;
    for heartbeat in 0..72 {
        single.ask_for_transfer();
        assert_eq!(single.target(P).is_some(), heartbeat % 36 < 9, "{heartbeat}");
        single.pass_heartbeats(1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_pause_ends_when_the_operator_gives_up() {
    let mut single = SingleWorker::leading_with(|config| config.limits.transfer_heartbeats = 1000).await;
    for (heartbeats, target) in [(19, Some(TO)), (19, Some(TO)), (20, None)] {
        single.ask_for_transfer();
        single.pass_heartbeats(heartbeats).await;
        assert_eq!(single.target(P), target);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_stops_passes_over_a_follower_with_a_bad_link() {
    for [bad, good] in [FOLLOWERS, [TO, FOLLOWERS[0]]] {
        let mut single = SingleWorker::leading().await;
        let connection = single.worker.peer_connections.get(bad).unwrap();
        connection.link.lock().note_answer(0, 1000);
        let done = Arc::new(oneshot::channel().0);
        single.iterate([Event::TransferLeadership { done }]);
        assert_eq!(single.target(P), Some(good));
    }
}

/// A worker whose balancer waits for three seconds, and the one partition that it should give to `TO`.
async fn unbalanced() -> (SingleWorker, Partition) {
    let configure = |config: &mut ServerConfig| config.balance_after = Some(Duration::from_secs(3));
    let mut single = SingleWorker::leading_with(configure).await;
    let wanted = single.worker.moves.layout.now().placement().leaders();
    let partition = Partition::all()
        .find(|of| *of != P && wanted[usize::from(of.0)] == TO)
        .unwrap();
    single.input(P, Input::StepDown);
    single.lead(partition).await;
    (single, partition)
}

#[tokio::test(start_paused = true)]
async fn the_balancer_waits_until_its_target_has_reached_all_replicas_for_a_while() {
    // Each character is one second: `node` reports a cut link (x), no bad link (o), or nothing (space).
    for reports in ["ooo", "oo   o", "xxxxooo", "oxoxooxooo"] {
        for (node, other_end) in [(TO, NodeId(0)), (TO, FOLLOWERS[0]), (FOLLOWERS[0], TO)] {
            let (mut single, partition) = unbalanced().await;
            for report in reports.chars() {
                assert_eq!(single.target(partition), None, "{reports}");
                if report != ' ' {
                    single.worker.health.peer_reports.set(vec![HealthReport {
                        scrub: None,
                        node,
                        peers: Vec::from_iter((report == 'x').then_some((other_end, Silent))),
                        followers: Vec::new(),
                    }]);
                }
                single.pass_heartbeats(20).await;
            }
            assert_eq!(single.target(partition), Some(TO), "{reports}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_balancer_passes_over_a_damaged_node() {
    let (mut single, partition) = unbalanced().await;
    let mut report = HealthReport {
        peers: Vec::new(),
        ..HealthReport::of_silent(TO)
    };
    report
        .scrub
        .get_or_insert_default()
        .damaged
        .push("file".to_owned());
    for _second in 0..10 {
        single.worker.health.peer_reports.set(vec![report.clone()]);
        single.pass_heartbeats(20).await;
        assert_eq!(single.target(partition), None);
    }
}

#[tokio::test(start_paused = true)]
async fn the_balancer_waits_ever_longer_for_a_node_that_does_not_keep_what_it_gets() {
    let (mut single, partition) = unbalanced().await;
    let connection = single.worker.peer_connections.get(TO).unwrap();
    let mut attempts = Vec::new();
    for second in 1..150 {
        single.worker.health.peer_reports.set(Vec::new());
        // In the first seconds the link is congested.
        connection
            .link
            .lock()
            .note_answer(0, if second < 5 { 1000 } else { 0 });
        single.pass_heartbeats(20).await;
        attempts.extend(single.target(partition).map(|_| second));
    }
    assert_eq!(attempts, [7, 14, 27, 52, 101]);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_has_caught_up_once_stays_ready_when_it_falls_behind() {
    let mut single = SingleWorker::leading().await;
    let partition = Partition(4);
    single.append(partition, vec![put(partition, 1)]).await;
    let connections = [new_connection(), new_connection()];
    // The second heartbeat is of a deposed leader.
    for (epoch, commit, has_caught_up) in [
        (1, 9, false),
        (0, 1, false),
        (1, 1, true),
        (1, 9, true),
        (1, 9, true),
    ] {
        advance(bounds::REPLICA_LAG_MAX).await;
        let connection = &connections[epoch as usize];
        single.iterate([on_connection(connection, partition, heartbeat(epoch, commit))]);
        advance(bounds::REPLICA_LAG_MAX).await;
        assert_eq!(single.worker.has_caught_up(partition), has_caught_up);
        assert_eq!(single.worker.is_late(partition), commit > 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_has_to_catch_up_again_after_each_kind_of_outage() {
    let mut single = SingleWorker::leading().await;
    let partition = Partition(4);
    single.append(partition, vec![put(partition, 1)]).await;
    let mut connection = new_connection();
    for (before, commit, has_caught_up) in [
        ("", 1, true),
        ("a new connection", 9, false),
        ("", 1, true),
        // After an outage, a heartbeat on the same connection may be stale, so it does not count.
        ("no leader", 1, false),
        ("", 1, true),
        ("no leader", 1, false),
        ("a new connection", 1, true),
        ("no way back", 9, true),
        ("", 9, false),
    ] {
        match before {
            "a new connection" => connection = new_connection(),
            "no way back" => single.worker.peer_connections.all()[0].note_disconnected(),
            "no leader" => {
                single.input(partition, Input::Timeout(Timer::Election));
                advance(bounds::REPLICA_LAG_MAX).await;
            }
            _ => advance(bounds::REPLICA_LAG_MAX).await,
        }
        single.iterate([on_connection(&connection, partition, heartbeat(1, commit))]);
        assert_eq!(single.worker.has_caught_up(partition), has_caught_up, "{before}");
    }
    // A replica that has every committed entry still counts as caught up after a change of leader.
    single.iterate([1, 2].map(|epoch| from_peer(partition, heartbeat(epoch, 1))));
    assert!(single.worker.has_caught_up(partition));
}

fn heartbeat(epoch: u64, commit: u64) -> Message {
    Message::Append {
        epoch: Epoch(epoch),
        prev: EntryId::ZERO,
        commit: Index(commit),
        entries: Default::default(),
        durable: Index::ZERO,
    }
}

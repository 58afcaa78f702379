//! What a node with a damaged table still answers, and to whom it gives its partitions.

use super::*;
use crate::driver::scrub::State;
use crate::driver::{OutgoingSnapshot, Output};
use katakv_core::{Log, Store};
use katakv_policy::replica::Files;
use katakv_wire::wire::HealthReport;
use katakv_wire::wire::Wait;

impl SingleWorker {
    fn damage_tables(&self) {
        self.worker.driver.stores().flush().unwrap();
        for table in std::fs::read_dir(self.data_dir.path().join("store/tables")).unwrap() {
            std::fs::write(table.unwrap().path(), "damaged").unwrap();
        }
    }

    fn hear_of_damage_at(&self, nodes: &[NodeId]) {
        let report = |node: &NodeId| {
            let mut report = HealthReport::of_silent(*node);
            report
                .scrub
                .get_or_insert_default()
                .damaged
                .push("file".to_owned());
            report
        };
        self.worker
            .health
            .peer_reports
            .set(nodes.iter().map(report).collect());
    }

    /// Halts the replica of `partition`, which follows n1.
    async fn halt_follower(&mut self, partition: Partition) {
        self.append(partition, vec![put(partition, 1)]).await;
        self.damage_tables();
        let key = key(partition);
        self.append(partition, vec![Op::Increment { key, by: 1 }]).await;
        assert!(self.worker.driver.node(partition).store().has_halted());
    }

    async fn successor_for_damage(&mut self) -> Option<NodeId> {
        advance(Duration::from_secs(1)).await;
        self.worker.node_condition = self.worker.health.condition();
        self.worker.review_replicas().unwrap();
        self.worker.driver.node(P).transfer_target()
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_that_meets_damage_is_refused_and_moves_the_partition_even_to_a_damaged_node() {
    for (damaged, successor) in [(&FOLLOWERS[..1], FOLLOWERS[1]), (&FOLLOWERS, FOLLOWERS[0])] {
        let mut single = SingleWorker::leading().await;
        single.write(put(P, 10)).await;
        single.damage_tables();
        assert!(single.is_read_refused(P, Wait::NONE, Refusal::Damaged));
        assert_eq!(single.worker.health.scrub.files(), Files::Faulty);
        single.hear_of_damage_at(damaged);
        assert_eq!(single.successor_for_damage().await, Some(successor));
    }
}

#[tokio::test(start_paused = true)]
async fn no_value_leaves_a_node_that_may_have_old_ones_unless_an_operator_accepts_that() {
    let mut single = SingleWorker::leading().await;
    let mut scrub = State::default();
    scrub.add_table(0);
    single.worker.health.scrub.publish(&mut scrub);
    assert!(
        !single.is_read_refused(P, Wait::NONE, Refusal::Damaged)
            && !single.is_read_refused(Partition(4), Wait::NONE, Refusal::Damaged)
    );

    scrub.findings[0].can_spread = true;
    single.worker.health.scrub.publish(&mut scrub);
    single.hear_of_damage_at(&FOLLOWERS);
    let reports = Arc::clone(&single.worker.health.peer_reports);
    for follower in FOLLOWERS {
        reports.note_suspicion(follower, true);
    }
    for (event, mut answer) in [
        request(P, read(P, EntryId::ZERO)),
        request(P, RequestBody::LinearizableRead { key: key(P) }),
        request(P, write(Op::Increment { key: key(P), by: 1 })),
        client(ClientRequest::SnapshotPage {
            partition: P,
            snapshot: None,
            after: None,
        }),
    ] {
        single.iterate([event]);
        assert_eq!(reply(&mut answer), Some(Refusal::Damaged.into()));
    }
    single.write(put(P, 1)).await;

    assert_eq!(single.successor_for_damage().await, None);
    assert!(single.worker.health.scrub.why_unable().is_some());

    single.worker.health.scrub.accept_outdated_values();
    assert!(!single.is_read_refused(P, Wait::NONE, Refusal::Damaged));
    assert_eq!(single.worker.health.scrub.why_unable(), None);
    assert!(single.worker.health.scrub.may_hold_outdated_values());
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_an_invalid_block_leaves_reads_to_an_intact_leader() {
    let (mut single, followed) = (SingleWorker::leading().await, Partition(4));
    single.append(followed, vec![put(followed, 1)]).await;
    let mut scrub = State::default();
    scrub.add_table(0);
    single.worker.health.scrub.publish(&mut scrub);
    for (damaged, is_refused) in [(FOLLOWERS[0], false), (FOLLOWERS[1], true)] {
        single.hear_of_damage_at(&[damaged]);
        assert_eq!(
            single.is_read_refused(followed, Wait::NONE, Refusal::Damaged),
            is_refused
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_apply_an_entry_invents_no_outcome_and_hands_over() {
    let mut single = SingleWorker::leading().await;
    single.write(put(P, 10)).await;
    single.damage_tables();
    let applied = single.worker.driver.node(P).applied();
    let (event, mut incremented) = request(P, write(Op::Increment { key: key(P), by: 1 }));
    single.iterate([event]);
    single.acknowledge(P, &FOLLOWERS).await;
    assert_eq!(reply(&mut incremented), None);
    assert_eq!(single.worker.driver.node(P).applied(), applied);

    let (event, mut written) = request(P, write(put(P, 1)));
    single.iterate([event]);
    assert_eq!(reply(&mut written), Some(Refusal::Damaged.into()));

    single.hear_of_damage_at(&FOLLOWERS);
    assert_eq!(single.successor_for_damage().await, Some(FOLLOWERS[0]));
    single.iterate([]);
    let hands_over = |frame: &PeerFrame| matches!(frame.message, Message::TimeoutNow { .. });
    assert!(single.sent().iter().any(hands_over));
}

#[tokio::test(start_paused = true)]
async fn a_halted_follower_logs_every_entry_and_applies_none() {
    let mut single = SingleWorker::leading_with(|config| config.checkpoint_bytes = 10_000).await;
    let halted = Partition(4);
    single.halt_follower(halted).await;
    assert!(single.is_read_refused(halted, Wait::NONE, Refusal::Damaged));

    // The leader has a healthy majority without this replica, but a write at level `all` still needs it.
    single.worker.health.peer_reports.set(vec![HealthReport {
        followers: vec![(halted, vec![])],
        peers: vec![],
        ..HealthReport::of_silent(FOLLOWERS[0])
    }]);
    for _ in 0..6 {
        let durable = single.worker.driver.node(halted).durable();
        single.append(halted, vec![put(halted, 200_000)]).await;
        let node = single.worker.driver.node(halted);
        assert_eq!(node.durable(), durable.next());
        assert_eq!(node.applied().index, Index(1));
    }
}

/// A peer cannot know that the replica has halted, and may give it the partition again and again.
#[tokio::test(start_paused = true)]
async fn a_halted_replica_that_comes_to_lead_hands_over_at_once_but_not_in_a_tight_loop() {
    let mut single = SingleWorker::leading().await;
    let halted = Partition(4);
    single.halt_follower(halted).await;
    single.hear_of_damage_at(&FOLLOWERS);
    single.lead(halted).await;
    let node = single.worker.driver.node(halted);
    assert!(node.transfer_target().is_some());

    // The successor has halted too, and gives the partition back.
    let epoch = node.epoch().next();
    single.input(halted, Input::StepDown);
    single.lead(halted).await;
    let node = single.worker.driver.node(halted);
    assert_eq!((node.epoch(), node.transfer_target()), (epoch, None));
    advance(Duration::from_millis(600)).await;
    single.iterate([]);
    assert!(single.worker.driver.node(halted).transfer_target().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_waits_one_heartbeat_for_a_follower_that_has_not_answered() {
    let mut single = SingleWorker::leading().await;
    let halted = Partition(4);
    single.halt_follower(halted).await;
    advance(Duration::from_secs(1)).await;
    single.win(halted).await;
    single.acknowledge(halted, &FOLLOWERS[..1]).await;
    assert_eq!(single.worker.driver.node(halted).transfer_target(), None);
    advance(single.worker.timers.timing().heartbeat).await;
    single.iterate([]);
    assert!(single.worker.driver.node(halted).transfer_target().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_halted_log_is_written_again_only_if_that_frees_space_and_fits() {
    // Free bytes, the bytes of another partition that a checkpoint would free, and whether there is one.
    for (free, other, has_checkpoint) in [
        (9 << 20, 1, false),
        (9 << 20, 400_000, true),
        (300_000, 400_000, false),
    ] {
        let mut single = SingleWorker::leading_with(|config| config.checkpoint_bytes = 1 << 20).await;
        let halted = Partition(4);
        single.halt_follower(halted).await;
        single.append(halted, vec![put(halted, 200_000)]).await;
        single.write(put(P, other)).await;
        single.write(put(P, 10_000)).await;
        single.worker.disk_space.set_free(free, 2 * free);
        single.worker.compact().unwrap();
        single.worker.driver.stores().flush().unwrap();
        single.worker.compact().unwrap();
        let compacted = single.worker.driver.node(P).log().compacted();
        assert_eq!(compacted > EntryId::ZERO, has_checkpoint, "{free} {other}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_suspect_leader_sends_no_snapshot_unless_an_operator_accepts_that() {
    for is_accepted in [false, true] {
        let mut single = SingleWorker::leading().await;
        let (channels, mut queues) = snapshots::channels();
        single.worker.snapshots = channels;
        let mut scrub = State::default();
        scrub.add_table(0);
        scrub.findings[0].can_spread = true;
        single.worker.health.scrub.publish(&mut scrub);
        for follower in FOLLOWERS {
            let reports = &single.worker.health.peer_reports;
            reports.note_suspicion(follower, true);
        }
        if is_accepted {
            single.worker.health.scrub.accept_outdated_values();
        }
        single.worker.node_condition = single.worker.health.condition();
        let node = single.worker.driver.node(P);
        let outgoing = OutgoingSnapshot {
            to: FOLLOWERS[1],
            partition: P,
            epoch: node.epoch(),
            epoch_history: node.log().epoch_history(node.applied().index),
            snapshot: single.worker.driver.stores().snapshot(P),
        };
        single.worker.outputs.push(Output::SendSnapshot(outgoing));
        single.worker.execute_effects().unwrap();
        assert_eq!(queues.send.try_recv().is_ok(), is_accepted);
    }
}

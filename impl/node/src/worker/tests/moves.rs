//! A leader whose partition moves.

use super::*;
use katakv_wire::wire::{LayoutChange, UpgradeReply};
use std::num::NonZeroU64;

const JOINING: NodeId = NodeId(3);

fn a_move(partition: Partition) -> LayoutChange {
    let (from, to, bytes_per_second) = (NodeId(2), JOINING, NonZeroU64::new(1000));
    LayoutChange::Move {
        partition,
        from,
        to,
        bytes_per_second,
    }
}

/// The log has a barrier, a write, and the beginning of the move, which is not committed.
async fn moving() -> SingleWorker {
    let mut single =
        SingleWorker::leading_with(|config| config.nodes.addresses.extend_from_within(..1)).await;
    single.worker.follow_bootstrap_state().unwrap();
    single.write(put(P, 1)).await;
    assert_eq!(single.worker.change_layout(P, a_move(P)).unwrap(), Ok(()));
    single.iterate([]);
    single
}

#[tokio::test(start_paused = true)]
async fn only_a_leader_begins_a_move_and_the_layout_shows_it_once_it_is_committed() {
    let (mut single, other) = (moving().await, Partition(4));
    let is_shown = |single: &SingleWorker| single.worker.moves.layout.now().holds(JOINING, P);
    assert!(!is_shown(&single));
    let misplaced = [(3, P), (7, P), (1, other), (3, other)]
        .map(|(peer, of)| single.worker.is_misplaced(NodeId(peer), of));
    assert_eq!(misplaced, [false, false, false, true]);
    single.acknowledge(P, &FOLLOWERS).await;
    assert!(is_shown(&single) && !single.worker.has_left(P));

    single.append(other, vec![put(other, 1)]).await;
    let elsewhere = UpgradeReply::Refused(Refusal::NotLeader {
        leader: Some(FOLLOWERS[0]),
    });
    assert_eq!(
        single.worker.change_layout(other, a_move(other)).unwrap(),
        Err(elsewhere)
    );
    assert_eq!(
        single.worker.change_layout(P, LayoutChange::Undo(P)).unwrap(),
        Ok(())
    );
    single.iterate([]);
    single.acknowledge(P, &FOLLOWERS).await;
    assert!(!is_shown(&single));
}

#[tokio::test(start_paused = true)]
async fn what_the_partition_had_goes_to_the_joining_replica_at_its_rate_and_in_order() {
    let mut single = moving().await;
    let (driver, held) = (&single.worker.driver, &mut single.worker.moves.held);
    let entry = |index| {
        let (epoch, payload) = (Epoch(1), Payload::Op(put(P, 500)));
        let [prev, id] = [index - 1, index].map(|index| EntryId::new(epoch, Index(index)));
        let (commit, durable, entries) = (Index::ZERO, Index::ZERO, vec![Entry { id, payload }].into());
        PeerFrame::new(
            P,
            Message::Append {
                epoch,
                prev,
                commit,
                entries,
                durable,
            },
        )
    };
    for (to, index, waits) in [
        (FOLLOWERS[0], 1, false),
        (JOINING, 3, false),
        (JOINING, 1, true),
        (JOINING, 2, true),
        (JOINING, 3, true),
        (FOLLOWERS[0], 1, false),
    ] {
        assert_eq!(
            held.hold_limited(driver, to, vec![entry(index)]).is_empty(),
            waits,
            "{index} to {to}"
        );
    }
    let joining = Arc::new(PeerConnection::connected(JOINING, false));
    let peers = crate::peers::Peers::from_iter([Arc::clone(&joining)]);
    for index in 1..=3 {
        tokio::time::sleep_until(held.next_deadline().unwrap()).await;
        held.send(driver, &peers);
        assert_eq!(joining.take_messages(), [entry(index)]);
    }
    assert_eq!(held.next_deadline(), None);
}

#[tokio::test(start_paused = true)]
async fn a_partition_is_taken_up_only_when_the_layout_brings_it_and_shown_until_that_is_undone() {
    let mut single = SingleWorker::leading_with(|config| {
        config.nodes.addresses.extend_from_within(..1);
        let mut replicas = vec![vec![0, 1, 2]; PARTITIONS.into()];
        replicas[4][0] = JOINING.0;
        config.nodes.placement = katakv_wire::placement::Placement::new(4, Some(&replicas)).unwrap();
    })
    .await;
    let (worker, other) = (&mut single.worker, Partition(4));
    assert!(!worker.ensure_replica(other).unwrap());
    let (from, to, is_joint) = (NodeId(1), NodeId(0), false);
    for (at, moving) in [(2, Some(katakv_core::Move { from, to, is_joint })), (3, None)] {
        let members = worker.moves.layout.now().members(other).with_move(moving);
        let (at, note) = (Index(at), Default::default());
        worker
            .moves
            .layout
            .committed(other, &katakv_core::Group { at, members, note });
        assert!(worker.ensure_replica(other).unwrap() && !worker.is_misplaced(NodeId(7), other));
        assert!(!worker.driver.node(other).membership().is_voter());
        assert_eq!(worker.has_left(other), moving.is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn no_move_begins_to_a_node_that_is_sick_or_that_the_log_marks_as_leaving() {
    for is_sick in [true, false] {
        let mut single =
            SingleWorker::leading_with(|config| config.nodes.addresses.extend_from_within(..1)).await;
        single.worker.follow_bootstrap_state().unwrap();
        let peers = [Arc::new(PeerConnection::connected(JOINING, is_sick))]
            .into_iter()
            .collect();
        single.worker.health = Arc::new(Health::new(peers, Arc::default()));
        let nodes = [JOINING].into_iter().filter(|_| !is_sick).collect();
        let marks = katakv_policy::node_list::Marks { version: 1, nodes };
        single.input(
            P,
            Input::ChangeMembers(katakv_wire::placement::notes::keep_marks(&marks)),
        );
        single.acknowledge(P, &FOLLOWERS).await;
        assert_eq!(
            single.worker.change_layout(P, a_move(P)).unwrap().is_err(),
            is_sick
        );
        assert_eq!(single.worker.driver.node(P).members().moving, None);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_replica_that_the_layout_leaves_out_asks_the_members() {
    let mut single = SingleWorker::leading().await;
    single.sent();
    for (at, third, questions) in [(2, 0, 0), (3, 3, 1)] {
        let (at, members, note) = (
            Index(at),
            katakv_core::Members::new([1, 2, third].map(NodeId)),
            Default::default(),
        );
        single
            .worker
            .moves
            .layout
            .committed(P, &katakv_core::Group { at, members, note });
        single.worker.fire_timer(P, Timer::Heartbeat).unwrap();
        single.iterate([]);
        let asked = single
            .sent()
            .into_iter()
            .filter(|frame| matches!(frame.message, Message::PreVote { .. }));
        assert_eq!(asked.count(), questions);
    }
}

//! What a node with a damaged table still answers, and to whom it gives its partitions.

use super::*;
use crate::driver::scrub::State;
use katakv_common::wire::Outlook;

impl SingleWorker {
    fn hear_of_damage_at(&self, nodes: &[NodeId]) {
        let outlook = |node: &NodeId| {
            let mut outlook = Outlook::of_silent(*node);
            outlook
                .scrub
                .get_or_insert_default()
                .damaged
                .push("file".to_owned());
            outlook
        };
        self.worker
            .health
            .peer_outlooks
            .set(nodes.iter().map(outlook).collect());
    }

    async fn successor_for_damage(&mut self) -> Option<NodeId> {
        advance(Duration::from_secs(1)).await;
        self.worker.balance_leaders().unwrap();
        self.worker.driver.node(P).transfer_target()
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_that_meets_damage_is_refused_and_moves_the_partition_even_to_a_damaged_node() {
    for (damaged, successor) in [(&FOLLOWERS[..1], FOLLOWERS[1]), (&FOLLOWERS, FOLLOWERS[0])] {
        let mut single = SingleWorker::leading().await;
        single.write(put(P, 10)).await;
        single.worker.driver.stores().flush().unwrap();
        for table in std::fs::read_dir(single.data_dir.path().join("store/tables")).unwrap() {
            std::fs::write(table.unwrap().path(), "damaged").unwrap();
        }
        assert!(single.is_read_refused(P, 0));
        assert!(single.worker.health.scrub.has_findings());
        single.hear_of_damage_at(damaged);
        assert_eq!(single.successor_for_damage().await, Some(successor));
    }
}

#[tokio::test(start_paused = true)]
async fn no_value_leaves_a_node_that_may_have_old_ones_unless_every_replica_may() {
    let mut single = SingleWorker::leading().await;
    let mut scrub = State::default();
    scrub.add_table(0);
    single.worker.health.scrub.publish(&mut scrub);
    assert!(!single.is_read_refused(P, 0) && !single.is_read_refused(Partition(4), 0));

    scrub.findings[0].can_spread = true;
    single.worker.health.scrub.publish(&mut scrub);
    single.hear_of_damage_at(&FOLLOWERS);
    let outlooks = Arc::clone(&single.worker.health.peer_outlooks);
    outlooks.suspicions.lock().insert(FOLLOWERS[0], true);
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
        assert_eq!(reply(&mut answer), Some(Refusal::Busy.into()));
    }
    single.write(put(P, 1)).await;

    outlooks.suspicions.lock().insert(FOLLOWERS[1], true);
    single.hear_of_damage_at(&FOLLOWERS);
    assert!(!single.is_read_refused(P, 0) && single.is_read_refused(Partition(4), 0));
    assert_eq!(single.successor_for_damage().await, None);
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
        assert_eq!(single.is_read_refused(followed, 0), is_refused);
    }
}

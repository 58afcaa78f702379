//! What a sick node leaves to others, and what it keeps.

use super::*;
use katakv_common::wire::health::ONLY_IF_CURRENT;
use katakv_core::Ailment;

impl SingleWorker {
    fn fill_disk(&mut self) {
        self.worker.disk_space.set_free(1000, 1600);
        self.worker.health.examine();
        assert_eq!(self.worker.health.ailment(), Some(Ailment::DiskIsFull));
    }

    fn is_read_refused(&mut self, partition: Partition, wait_ms: u32) -> bool {
        let body = read(partition, EntryId::ZERO);
        let (event, mut answer) = client(ClientRequest::Partition {
            partition,
            body,
            wait_ms,
        });
        self.iterate([event]);
        reply(&mut answer).expect("it is answered at once") == Refusal::Busy.into()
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
            single.worker.peer_connections.all()[*follower].set_connected(false);
        }
        single.fill_disk();
        assert_eq!(single.is_read_refused(P, ONLY_IF_CURRENT), target.is_some());
        assert_eq!(single.worker.driver.node(P).transfer_target(), target);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_without_a_leader_refuses_only_reads_that_can_go_elsewhere() {
    let mut single = SingleWorker::leading().await;
    assert!(
        single.is_read_refused(Partition(4), ONLY_IF_CURRENT),
        "it has just started"
    );
    single.input(P, Input::StepDown);
    assert!(
        !single.is_read_refused(P, ONLY_IF_CURRENT),
        "an election is short"
    );
    advance(bounds::CURRENT_FOR).await;
    assert!(single.is_read_refused(P, ONLY_IF_CURRENT | 200) && !single.is_read_refused(P, 200));
}

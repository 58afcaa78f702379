//! Long election timeouts do not add up.

use super::*;

const FOLLOWED: Partition = Partition(4);

impl SingleWorker {
    /// After how many milliseconds the replica of `FOLLOWED` asks for pre-votes, if it does within two seconds.
    async fn campaigns_after_ms(&mut self) -> Option<u64> {
        for ms in (100..=2000).step_by(100) {
            advance(Duration::from_millis(100)).await;
            self.iterate([]);
            if matches!(
                self.worker.driver.node(FOLLOWED).role(),
                Role::PreCandidate { .. }
            ) {
                return Some(ms);
            }
        }
        None
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_stops_sending_while_it_hears_neither_a_quorum_nor_the_questions_of_a_peer() {
    // How many heartbeats the peers miss, whether the second one answers, and for how long the first one has not asked.
    for (heartbeats, has_quorum, quiet_ms, sends) in [
        (11, false, 1000, false),
        (10, false, 1000, true),
        (11, true, 1000, true),
        (11, false, 999, true),
    ] {
        let mut single = SingleWorker::leading().await;
        single.worker.peer_connections.all()[0]
            .link
            .lock()
            .note_question_received();
        advance(Duration::from_millis(quiet_ms)).await;
        for _ in 0..heartbeats {
            single.sent();
            single.input(P, Input::Timeout(Timer::Heartbeat));
            if has_quorum {
                single.hear_from(P, &FOLLOWERS[1..]);
            }
        }
        assert_eq!(
            !single.sent().is_empty(),
            sends,
            "{heartbeats} {has_quorum} {quiet_ms}"
        );
        assert!(single.worker.driver.node(P).serving());
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_hurries_only_while_its_leader_is_sick() {
    for is_sick in [false, true] {
        let mut single = SingleWorker::leading().await;
        single.worker.peer_connections.all()[0].report_low_disk(is_sick);
        single.append(FOLLOWED, vec![put(FOLLOWED, 1)]).await;
        assert_eq!(single.campaigns_after_ms().await, is_sick.then_some(800));
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_hurries_only_if_it_denies_a_pre_vote() {
    for is_fresh in [false, true] {
        let mut single = SingleWorker::leading().await;
        single.append(FOLLOWED, vec![put(FOLLOWED, 1)]).await;
        let node = single.worker.driver.node(FOLLOWED);
        let last = if is_fresh {
            node.log().last()
        } else {
            EntryId::ZERO
        };
        let epoch = node.epoch();
        single.iterate([from_peer(FOLLOWED, Message::PreVote { epoch, last })]);
        assert_eq!(single.campaigns_after_ms().await, (!is_fresh).then_some(800));
    }
}

use super::*;
use clap::{Args, FromArgMatches};
use katakv_common::wire::{ClusterId, PartitionStatus};
use katakv_core::Epoch;
use std::net::SocketAddr;

const MOVE: PlannedMove = PlannedMove {
    partition: Partition(3),
    from: NodeId(1),
    to: NodeId(3),
};

fn options(words: &[&str]) -> Options {
    let command = Options::augment_args(clap::Command::new("move").no_binary_name(true));
    Options::from_arg_matches(&command.get_matches_from(words)).unwrap()
}

/// `states` has a sign for each node: `+` has answered, `-` has not, and `r` has restarted and does not count in p3 yet. From now
/// on none answers.
fn work<'a>(options: &'a Options, states: &str) -> Work<'a> {
    let status = |(node, state)| {
        let replica = |partition| PartitionStatus {
            recalling: state == 'r' && partition == MOVE.partition,
            ..PartitionStatus::example(partition, Epoch(1))
        };
        (state != '-').then(|| Status {
            cluster: ClusterId(1),
            node: NodeId(node),
            disk_usage: Default::default(),
            partitions: Partition::all().map(replica).collect(),
        })
    };
    let (nodes, failures) = ((0..).zip(states.chars()).map(status).collect(), Vec::new());
    let nobody = [SocketAddr::from(([127, 0, 0, 1], 1)); 3];
    Work {
        options,
        client: Client::with_nodes(nobody, Default::default()),
        layout: Layout::of(&nobody.into()),
        status: ClusterStatus { nodes, failures },
        leaving: None,
        awaited: None,
        may_change: true,
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_needs_a_majority_that_counts_and_a_newcomer_that_answers_or_is_waited_for() {
    let options = options(&["--dry-run"]);
    for (states, why, has_majority) in [
        ("++++", "None", true),
        ("+-++", "None", true),
        ("+++-", "n3 does not answer", true),
        ("+--+", ": n1 and n2 do not", false),
        ("r+-+", ": n0 and n2 do not", false),
    ] {
        let mut work = work(&options, states);
        let found = format!("{:?}", work.why_not(MOVE));
        assert!(found.contains(why), "{states}: {found}");
        assert_eq!(work.check_majorities(MOVE.from).is_ok(), has_majority);
        work.wait_for(MOVE.to).await.unwrap();
        assert_eq!(work.why_not(MOVE).is_none(), has_majority);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_no_leader_makes_fails_after_some_patience() {
    let (options, began) = (options(&[]), Instant::now());
    let mut work = work(&options, "++++");
    let stuck = work.make_move(MOVE).await.unwrap_err();
    assert!(
        stuck.code == Code::Unavailable && stuck.message.contains("--undo"),
        "{stuck:?}"
    );
    assert!(began.elapsed() >= PATIENCE);
    assert_eq!(work.remove(MOVE.to).await.unwrap_err().code, Code::OutcomeUnknown);
    assert!(
        tokio::time::timeout(PATIENCE, work.wait_for(MOVE.to))
            .await
            .is_err()
    );
}

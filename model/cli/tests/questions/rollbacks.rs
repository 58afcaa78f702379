//! When a bootstrap member whose disk has gone back to an empty log violates “a partition is founded once”.

use crate::{in_file, run};

const SCOPE: &str = "base with crashes=1,disks=Immediate,epochs=2,losses=[2,[{Latest=1},{Latest=2}]],moves=1,\
    recall_attempts=1,symmetry=false";

const VIOLATED: &str = "“a partition is founded once” is violated";

/// The trace of `steps` in [`SCOPE`] with further `bounds`, as the program annotates it.
fn annotated(bounds: &str, steps: &str) -> String {
    let output = tempfile::NamedTempFile::with_suffix(".trace").expect("there is room");
    in_file(format!("scope: {SCOPE},{bounds}{steps}"), |input| {
        run(
            &[
                "diagram",
                &input.to_string_lossy(),
                "-o",
                &output.path().to_string_lossy(),
            ],
            0,
        )
    });
    std::fs::read_to_string(output.path()).expect("it is written")
}

#[test]
fn a_bootstrap_member_that_lacks_only_a_vote_of_an_earlier_epoch_may_lag() {
    let crash = "n0 crashes, with nothing unsynced, and restarts";
    let rollback_of_learner = "n0 → n2: Restarted e0
        n2 → n0: Promised e1: in e1 a vote, durable up to e0:0, last e1:1
        the disk of n0 goes back by one synced record";
    for restart in [crash, rollback_of_learner] {
        let steps = format!("
            the disk of n0 goes back by 2 synced records
            n1 hears no leader and campaigns
            n1 → n0: RequestVote e2 last e1:1
            {restart}
            n0 → n1: Restarted e2
            n0 → n2: Restarted e2
            n1 → n0: Promised e2: in e1 a vote, durable up to e0:0, last e1:1
            n2 → n0: Promised e2: in e1 a vote, durable up to e0:0, last e1:1
            n1 → n2: RequestVote e2 last e1:1
            n2 → n1: Vote e2 for e1:1
            n1 → n2: Append e2 prev e1:1 commit 0 entries [e2:2] durable 1: barrier
            n2 → n1: Appended e2 matched 2
            n1 is asked to move from n2 to n4
            n1 → n2: Append e2 prev e2:2 commit 2 entries [e2:3] durable 2: members n0 n1 n2, n4 catches up for n2
            n2 → n1: Appended e2 matched 3");
        let text = annotated("start=Leading", &steps);
        assert!(
            text.contains("goes on as a voter") && !text.contains("is violated"),
            "{text}"
        );
    }
}

#[test]
fn a_bootstrap_member_that_lacks_an_acknowledged_entry_may_not_lag() {
    let steps = "
        n0 is asked to move from n2 to n4
        n0 → n1: Append e1 prev e1:1 commit 1 entries [e1:2] durable 1: members n0 n1 n2, n4 catches up for n2
        n1 → n0: Appended e1 matched 2
        the disk of n2 goes back by 2 synced records
        n2 → n1: Restarted e0
        n1 → n2: Promised e1: in e0 durable up to e0:0, last e1:2, members n0 n1 n2, n4 catches up for n2
        n2 hears no leader and asks again what it had promised";
    let text = annotated("start=Leading,losses_at_once=true,unanswered=true", steps);
    assert!(text.contains(VIOLATED), "{text}");
}

#[test]
fn two_bootstrap_members_may_not_lag_although_no_peer_remembers_a_claim() {
    let steps = "
        n0 hears no leader and campaigns
        n0 → n2: RequestVote e1 last e0:0
        n2 → n0: Vote e1 for e0:0
        n0 → n1: Append e1 prev e0:0 commit 0 entries [e1:1]: barrier
        n1 → n0: Appended e1 matched 1
        n0 is asked to move from n2 to n4
        n0 → n1: Append e1 prev e1:1 commit 1 entries [e1:2] durable 1: members n0 n1 n2, n4 catches up for n2
        n1 → n0: Appended e1 matched 2
        the disk of n1 goes back by 2 synced records
        n0 crashes, with nothing unsynced, and restarts
        n1 → n0: Restarted e0
        n1 → n2: Restarted e0
        n0 → n1: Promised e1: in e0 durable up to e0:0, last e1:2, members n0 n1 n2, n4 catches up for n2
        n2 → n1: Promised e1: in e0 durable up to e0:0, last e0:0
        n1 hears no leader and asks again what it had promised";
    let text = annotated("losses_at_once=true,unanswered=true", steps);
    assert!(text.contains(VIOLATED), "{text}");
}

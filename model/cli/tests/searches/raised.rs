//! Raising a bound of a guarantee is safe.

use crate::cli::run;
use crate::guarantees::{assert_says, check_in};
use katakv_core::Correct;
use katakv_model_actors::{Action, Cluster, Msg, scopes};
use katakv_model_search::check;
use katakv_model_trace::Trace;

#[test]
fn a_bound_brings_what_it_needs_and_lowers_no_larger_budget() {
    for (scope, bounds, says) in [
        (
            "window",
            "writes=1,losses=[1,[{latest=255}]]",
            "recall_attempts=3",
        ),
        (
            "compacted-epochs",
            "pre_vote=true,crashes=0,compactions=0",
            "n0 leads 2 0 2 epochs, 0 writes, 3 pre-votes",
        ),
        ("server-window", "writes=2", "3 writes"),
        ("server-window", "writes=1", "1 write,"),
        ("server-window", "epochs=2", "1 of 2 epochs"),
    ] {
        // One scope does not exercise all properties.
        let text = check_in("replication", &[scope], &format!("--with {bounds}"), 3);
        assert_says(&text, &["was not exercised", says]);
    }
}

#[test]
fn a_duplicating_network_repeats_a_write_only_in_a_stored_trace() {
    let mut scope = scopes::chosen("overwrite", "network=duplicating,crashes=0,writes=0").unwrap();
    scope.stop.states_max = 5_000;
    let cluster = || Cluster::new(scope, &Correct);
    assert!(check::exhaust(cluster(), 1, |_| {}).passes());

    let request = Action::ClientRequest {
        node: katakv_core::NodeId(0),
    };
    let sent = cluster().perform(&cluster().initial(), &request).unwrap().state;
    let mut actions = Vec::new();
    cluster().enabled(&sent, &mut actions);
    actions.retain(|it| {
        matches!(
            it,
            Action::Deliver {
                msg: Msg::Request(_),
                ..
            }
        )
    });
    let trace = Trace::new(
        scope.name,
        None,
        vec![request, actions[0].clone(), actions[0].clone()],
    );
    assert!(trace.replay(&cluster()).is_err());
    assert!(trace.replay(&trace.cluster().unwrap()).is_ok());
}

#[test]
fn a_stopped_guarantee_names_the_limit_and_a_bound_to_lower() {
    for (flag, limit) in [
        ("--memory-mib 1", "the memory limit of 1 MiB"),
        ("--seconds 0", "the time limit of 0 s"),
    ] {
        let text = check_in("replication", &["server"], &format!("--with crashes=9 {flag}"), 3);
        assert_says(&text, &[limit, "--with crashes=8"]);
    }
    assert_says(
        &run(&["check", "replication", "--with", "replicas=5"], 2),
        &["always has three replicas"],
    );
}

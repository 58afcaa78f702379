//! Raising a bound of a guarantee is safe.

use crate::cli::run;
use crate::guarantees::{assert_says, check_in};
use katakv_core::Sound;
use katakv_model::search::check;
use katakv_model::{Action, Msg, Scope, System, Trace, scopes};
use katakv_model_lib::actors::Actors;
use katakv_model_lib::scopes::{GUARANTEES, Selection};
use katakv_model_lib::world::digest::mix;
use katakv_model_search::own::onward;
use stateright::Model;
use std::collections::BTreeSet;

/// Each key, with those that it needs. All stay within the fault model.
const BOUNDS: &str = "network=duplicating disks=deferred start=fresh epochs=4,pre_votes=6 pre_vote=true \
    heartbeats=2,quorum_heartbeats=1 writes=2,deletes=true,batches=[1,2] levels=[leader,all],leader_acks_max=1 \
    increments=true transactions=1 reads=2,reads_waiting_max=1 handovers=1 router=1 \
    start=registered,retries=1,registrations=1,counts=true,clients_max=1 client={writes=[all],reads=1} \
    ttl=1,ticks=2,expiries=1,expired_max=1 crashes=2,stores=[kept,lost],unanswered=true \
    losses=[1,[disk,record]],losses_at_once=false losses=[1,[{latest=255}]] \
    losses=[1,[{latest=1}]],unsteady=[1],symmetry=false no_ops=true transfers=1,transfer_heartbeats=1 \
    transfers=1,sick=true compactions=2 moves=2,nodes=5,moved=1,leaving=[1],symmetry=false \
    moves=1,stage=joint,undos=1,symmetry=false window=3,append_entries_max=1,append_bytes_max=1 \
    uncommitted_max=1,push_commit=true,quarantine=true,recall_attempts=1 \
    recoverability=true,drop_dead_messages=false,skip_no_op_deliveries=false";

/// A limit of states stands in for that of time: both take effect between two states, so each step must end.
#[test]
fn no_key_makes_a_guarantee_fail_or_hang_in_its_first_states() {
    let keys = BTreeSet::from_iter(BOUNDS.split([' ', ',', '=']));
    for key in Scope::BASE.fields().keys() {
        assert!(keys.contains(key.as_str()), "add {key} to BOUNDS");
    }
    let mut searched = BTreeSet::new();
    let mut violations = Vec::new();
    for guarantee in &GUARANTEES {
        for bounds in BOUNDS.split(' ') {
            let selection = Selection::new(Some(guarantee), &[]).unwrap();
            let scopes = selection.with(bounds, |scope| scope).expect(bounds).scopes;
            for mut scope in scopes.into_iter().filter(|it| searched.insert(it.name)) {
                scope.stop.states_max = 50;
                let actors = Actors::new(System::new(scope, &Sound).with_refinement());
                let violated = check::exhaust(actors, 1, |_| {}).violated;
                violations.extend(
                    violated
                        .iter()
                        .map(|property| format!("{}: {property}", scope.name)),
                );
            }
        }
    }
    assert!(violations.is_empty(), "{violations:#?}");
}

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
    let system = || System::new(scope, &Sound);
    let plain = check::exhaust(system(), 1, |_| {});
    assert!(plain.passes());
    assert_eq!(
        check::exhaust(Actors::new(system()), 1, |_| {}).unique,
        plain.unique
    );

    let request = Action::ClientRequest {
        node: katakv_core::NodeId(0),
    };
    let sent = system().perform(&system().initial(), &request).unwrap().state;
    let mut actions = Vec::new();
    system().enabled(&sent, &mut actions);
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
    assert!(trace.replay(&system()).is_err());
    assert!(trace.replay(&trace.system().unwrap()).is_ok());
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

#[test]
fn a_search_can_continue_after_any_walk_of_a_client() {
    let scopes = GUARANTEES.iter().flat_map(|it| it.all_scopes());
    for scope in scopes.filter(|it| it.client.is_some()) {
        let system = System::new(scope, &Sound);
        for walk in 0..60 {
            let mut state = system.initial();
            let mut trace = Trace::new(scope.name, None, Vec::new());
            for step in 0..10 + walk / 2 {
                let mut next = system.next_steps(&state);
                let Some(index) = (mix([walk, step]) as usize).checked_rem(next.len()) else {
                    break;
                };
                let (action, after) = next.swap_remove(index);
                trace.steps.push(action);
                state = after;
            }
            onward::scope_after(&trace, scope, &Sound).unwrap();
        }
    }
}

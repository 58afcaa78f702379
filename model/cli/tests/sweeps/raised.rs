//! Raising any bound of any guarantee is safe.

use katakv_core::Correct;
use katakv_model_actors::scopes::{GUARANTEES, Selection};
use katakv_model_actors::world::digest::mix;
use katakv_model_actors::{Cluster, Scope};
use katakv_model_search::check;
use katakv_model_search::own::onward;
use katakv_model_trace::Trace;
use stateright::Model;
use std::collections::BTreeSet;

/// Each key, with those that it needs. All stay within the fault model.
const BOUNDS: &str = "network=duplicating disks=deferred start=fresh epochs=4,pre_votes=6 pre_vote=true \
    heartbeats=2,quorum_heartbeats=1 writes=2,deletes=true,batches=[1,2] levels=[leader,all],leader_acks_max=1 \
    increments=true transactions=1 reads=2,reads_waiting_max=1 handovers=1 router=1 \
    handovers=1,takes_turns=true older_cluster=true sandbox=true,no_ops=true \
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
                let cluster = Cluster::new(scope, &Correct).with_refinement();
                let violated = check::exhaust(cluster, 1, |_| {}).violated;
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
fn a_search_can_continue_after_any_walk_of_a_client() {
    let scopes = GUARANTEES.iter().flat_map(|it| it.all_scopes());
    for scope in scopes.filter(|it| it.client.is_some()) {
        let cluster = Cluster::new(scope, &Correct);
        for walk in 0..60 {
            let mut state = cluster.initial();
            let mut trace = Trace::new(scope.name, None, Vec::new());
            for step in 0..10 + walk / 2 {
                let mut next = cluster.next_steps(&state);
                let Some(index) = (mix([walk, step]) as usize).checked_rem(next.len()) else {
                    break;
                };
                let (action, after) = next.swap_remove(index);
                trace.steps.push(action);
                state = after;
            }
            onward::scope_after(&trace, scope, &Correct).unwrap();
        }
    }
}

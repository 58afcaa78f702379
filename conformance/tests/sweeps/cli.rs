//! Commands that take every edge of a scope, or repeat a simulation.

use crate::programs::run;

#[test]
fn the_replay_of_a_guarantee_takes_every_edge_of_its_scopes_and_runs_the_client() {
    for name in ["replication", "--guarantee=replication"] {
        let (code, out, err) = run(&[
            "replay",
            name,
            "--with",
            "epochs=1,crashes=0,heartbeats=0,network=ordered",
            "--json",
        ]);
        assert_eq!(code, 0, "{out}{err}");
        let found: serde_json::Value = serde_json::from_str(&out).unwrap();
        let scopes = found["scopes"].as_array().unwrap();
        assert_eq!(
            scopes.len(),
            katakv_model_actors::scopes::GUARANTEES[0].scopes.len(),
            "{out}"
        );
        assert!(
            scopes.iter().all(|scope| scope["replayed"] == scope["in_model"]),
            "{out}"
        );
        assert!(found["client_requests"].as_u64() > Some(0), "{out}");
    }
}

#[test]
fn the_real_client_overwrites_a_key_on_every_edge() {
    let (code, out, err) = run(&["replay", "overwrite", "--with", "crashes=0", "--json"]);
    assert_eq!(code, 0, "{out}{err}");
    let found: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert!(
        found["client_requests"].as_u64() > found["traces"].as_u64(),
        "{out}"
    );
}

#[test]
fn another_process_gets_the_same_bytes_from_a_seed() {
    let checksum = || {
        let (code, out, err) = run(&["simulate", "--seed", "7", "--json"]);
        assert_eq!(code, 0, "{out}{err}");
        serde_json::from_str::<serde_json::Value>(&out).unwrap()["checksum"].clone()
    };
    let first = checksum();
    assert!(first.is_string(), "{first}");
    assert_eq!(first, checksum());
}

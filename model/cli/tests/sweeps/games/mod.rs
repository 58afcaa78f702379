//! Every counterexample and many random games in the sandbox.

mod truth;

use crate::playing::{futures, game, request};
use katakv_model_search::play::Command;
use katakv_model_trace::Trace;

/// Guards against false alarms. If the client reported harm under the correct protocol, its reports about
/// mutants would mean nothing.
#[test]
fn the_correct_protocol_harms_no_client() {
    for scope in [
        "sandbox",
        "sandbox with client={reads=2,writes=[Leader]},network=Unordered,writes=0",
        "votes",
        "retries",
        "expiry",
        "quarantine",
        "transactions",
        "rebuild",
        "move",
    ] {
        let requests = if scope.contains("client") {
            "request-n0_request-n1.0"
        } else {
            ""
        };
        let start = futures(&Trace::new(scope, None, Vec::new()), requests);
        let found = start.search(400, &mut |_| Ok(())).unwrap();
        assert_eq!(found.map(|commands| Command::join(&commands)), None, "{scope}");
    }
}

//! Two client actors, and a token that goes from one to the other.

use super::*;

#[test]
fn each_client_is_an_actor_of_its_own() {
    for more in [
        "handovers=2",
        "network=Unordered",
        "moves=1,symmetry=false,stage=Joint,leaving=[1]",
    ] {
        let small = scope(&format!(
            "two-clients with client={{writes=[Leader],reads=1}},epochs=1,{more}"
        ));
        assert_eq!(Cluster::new(small, &Correct).initial().clients().count(), 2);
        if small.moves == 0 {
            assert!(checked(small).passes(), "{more}");
        }
    }
}

/// With the second mutant, the receiver has read in a later epoch, and that hides the loss of the write.
#[test]
fn a_token_carries_its_promises_to_the_second_client() {
    for mutant in ["no-token-check", "write-hides-a-loss"] {
        let cluster = Cluster::new(scope("two-clients"), mutants::find(mutant).unwrap().rules);
        let is_stale = |state: &State| state.clients().map(|client| client.stale).eq([false, true]);
        let (steps, _) = shortest::search(&cluster, 1_000_000, is_stale).found.unwrap();
        let trace = Trace::new("two-clients", Some(mutant), steps);
        let page = diagram::page(&diagram::TraceSteps::of(&trace).unwrap());
        for text in [
            "the second client gets Token e1:2",
            "client2 → n",
            "client reads its writes",
        ] {
            assert!(page.contains(text), "{mutant}: {text}");
        }
    }
}

use super::*;
use Arrival::*;

const P: Partition = Partition(4);

fn node(id: u8, origin: Origin, waits_for_all: bool) -> Founding {
    let peers = (0..3).filter(|peer| *peer != id).map(NodeId);
    Founding::new(NodeId(id), origin, peers, waits_for_all)
}

fn new(id: u8, directory: u64) -> Founding {
    node(
        id,
        Origin::New {
            directory,
            placement: 7,
        },
        false,
    )
}

fn tell(from: &Founding, to: &mut Founding) {
    to.hear(from.own, Some(from.origin().clone()), false);
}

/// The first of two nodes that have founded a cluster without the third.
fn founded((id, directory): (u8, u64), (other, of_other): (u8, u64)) -> Founding {
    let mut founder = new(id, directory);
    tell(&new(other, of_other), &mut founder);
    founder.wait(PATIENCE_MS);
    founder
}

#[test]
fn new_nodes_found_at_once_if_all_are_there() {
    let mut n0 = new(0, 10);
    tell(&new(1, 11), &mut n0);
    assert_eq!((n0.arrival(), n0.admits(NodeId(1))), (None, false));
    assert!(n0.silent().eq([NodeId(2)]));
    tell(&new(2, 12), &mut n0);
    assert_eq!((n0.arrival(), n0.admits(NodeId(1))), (Some(Founder), true));
    assert!(!n0.lets_new_replicas_go_on());
    n0.wait(PATIENCE_MS);
    assert!(n0.lets_new_replicas_go_on());
}

#[test]
fn patience_runs_out_only_in_company_and_never_for_one_that_waits_for_all() {
    for waits_for_all in [false, true] {
        let mut n0 = node(0, new(0, 10).origin, waits_for_all);
        n0.wait(u64::MAX);
        tell(&new(1, 11), &mut n0);
        n0.wait(PATIENCE_MS - 1);
        assert_eq!(n0.arrival(), None);
        n0.wait(1);
        assert_eq!(n0.arrival(), (!waits_for_all).then_some(Founder));
        assert_eq!(n0.lets_new_replicas_go_on(), !waits_for_all);
    }
}

#[test]
fn nobody_founds_with_another_placement_or_beside_a_rebuilt_node() {
    let mut n0 = new(0, 10);
    tell(
        &node(
            1,
            Origin::New {
                directory: 11,
                placement: 8,
            },
            false,
        ),
        &mut n0,
    );
    n0.wait(PATIENCE_MS);
    assert_eq!(n0.arrival(), None);

    tell(&node(2, Origin::Joining, false), &mut n0);
    tell(&new(1, 11), &mut n0);
    n0.wait(PATIENCE_MS);
    assert_eq!(n0.arrival(), None);
    assert!(n0.joining().eq([NodeId(2)]));

    let mut alone = Founding::new(NodeId(0), new(0, 10).origin, [], false);
    alone.wait(PATIENCE_MS);
    assert_eq!(alone.arrival(), None);
}

#[test]
fn the_first_founding_that_a_node_hears_of_decides_what_it_is() {
    let known = Some(founded((0, 10), (1, 11)).origin);
    for (mut node, heard, has_changed, expected) in [
        (new(1, 11), known.clone(), true, Founder),
        (new(1, 21), known.clone(), false, Successor),
        (new(2, 12), known.clone(), false, Late),
        (new(2, 12), known.clone(), true, Successor),
        (node(2, Origin::Joining, false), known.clone(), false, Successor),
        (new(2, 12), Some(Origin::unnamed()), false, Late),
        (new(2, 12), None, false, Founder),
        (new(2, 12), None, true, Successor),
    ] {
        node.hear(NodeId(0), heard.clone(), has_changed);
        node.hear(NodeId(0), heard, !has_changed);
        node.wait(PATIENCE_MS);
        assert_eq!((node.arrival(), node.stopped_by(P)), (Some(expected), None));
        assert_eq!(node.lets_new_replicas_go_on(), expected == Founder);
    }
}

#[test]
fn lists_that_agree_are_merged() {
    let mut n0 = founded((0, 10), (1, 11));
    tell(&founded((2, 12), (1, 11)), &mut n0);
    let mut n2 = new(2, 22);
    tell(&n0, &mut n2);
    assert_eq!((n0.stopped_by(P), n2.arrival()), (None, Some(Successor)));
}

#[test]
fn another_founding_stops_a_node_until_that_peer_is_rebuilt() {
    let mut elsewhere = founded((2, 12), (1, 11));
    if let Origin::Known(founders, _) = &mut elsewhere.origin {
        founders.placement += 1;
    }
    for stranger in [
        founded((2, 12), (1, 21)),
        node(2, Origin::unnamed(), false),
        elsewhere,
    ] {
        let (mut n0, mut n2) = (founded((0, 10), (1, 11)), stranger);
        let before = (n0.origin.clone(), n2.origin.clone());
        tell(&n2, &mut n0);
        tell(&n0, &mut n2);
        assert_eq!(
            [n0.stopped_by(P), n2.stopped_by(P)],
            [Some(NodeId(2)), Some(NodeId(0))]
        );
        assert_eq!([1, 2].map(|peer| n0.admits(NodeId(peer))), [true, false]);
        assert_eq!((n0.origin.clone(), n2.origin), before);
        tell(&node(2, Origin::Joining, false), &mut n0);
        assert_eq!(n0.stopped_by(P), None);
    }
}

#[test]
fn a_peer_that_has_run_an_older_program_is_no_stranger_after_its_upgrade() {
    let (mut n0, mut n1) = (founded((0, 10), (1, 11)), founded((1, 11), (0, 10)));
    let mut n2 = node(2, Origin::unnamed(), false);
    n0.hear(NodeId(2), None, false);
    tell(&n2, &mut n1);
    tell(&n0, &mut n1);
    tell(&n2, &mut n0);
    tell(&n0, &mut n2);
    assert_eq!([&n0, &n1, &n2].map(|node| node.stopped_by(P)), [None; 3]);
    assert_eq!(n2.origin, Origin::unnamed());
}

#[test]
fn a_contradiction_stops_one_partition_until_that_peer_speaks_again() {
    let mut n0 = founded((0, 10), (1, 11));
    n0.contradict(NodeId(1), P);
    tell(&new(2, 12), &mut n0);
    assert_eq!(
        [P, Partition(5)].map(|of| n0.stopped_by(of)),
        [Some(NodeId(1)), None]
    );
    tell(&new(1, 21), &mut n0);
    assert_eq!(n0.stopped_by(P), None);
}

#[test]
fn a_removed_peer_stops_nothing_any_more_and_lets_no_new_node_found_a_cluster() {
    let (peers, directory, placement) = ([1, 2].map(NodeId), 1, 0);
    for (origin, left) in [
        (Origin::unnamed(), &peers[1..]),
        (Origin::New { directory, placement }, &peers),
    ] {
        let mut founding = Founding::new(NodeId(0), origin, peers, false);
        peers
            .into_iter()
            .for_each(|peer| founding.contradict(peer, Partition(peer.0)));
        founding.forget(peers[0]);
        assert_eq!(Vec::from_iter(founding.silent()), left);
        assert_eq!(
            Vec::from_iter(Partition::all().filter_map(|of| founding.stopped_by(of))),
            left
        );
    }
}

#[test]
fn a_peer_that_has_heard_no_introduction_is_no_stranger() {
    let (mut n0, mut n1) = (founded((0, 10), (1, 11)), founded((1, 11), (0, 10)));
    let mut n2 = node(2, Origin::Joining, false);
    n0.speak_unnamed();
    n2.hear(n0.own, None, false);
    tell(&n2, &mut n0);
    tell(&n2, &mut n1);
    tell(&n0, &mut n1);
    tell(&n1, &mut n2);
    assert_eq!([&n0, &n1, &n2].map(|node| node.stopped_by(P)), [None; 3]);
}

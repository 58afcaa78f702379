//! Each rule by one example. `model/cli/tests/sweeps/bootstrap/model.rs` searches the orders in which they
//! can meet.

mod older;

use super::*;
use Arrival::*;

const P: Partition = Partition(4);
const PLACEMENT: u32 = 7;
const THREE: &[[u8; 3]] = &[[0, 1, 2]];

impl Bootstrap {
    fn is_bootstrap_member(&self) -> bool {
        self.joined() == Joined::AsBootstrapMember
    }

    fn is_successor(&self) -> bool {
        matches!(self.joined(), Joined::Later | Joined::Former(Successor))
    }
}

fn start(id: u8, origin: Origin, groups: &[[u8; 3]], waits_for_all: bool) -> Bootstrap {
    let groups = groups.iter().map(|group| group.map(NodeId));
    let random = match &origin {
        Origin::Pending(pending) => pending.directory * 100,
        _ => 0,
    };
    Bootstrap::new(
        origin,
        Participant::new(NodeId(id), groups, PLACEMENT, waits_for_all, random),
    )
}

fn empty(directory: u64) -> Origin {
    Origin::Pending(Pending::new(directory, PLACEMENT, false))
}

fn new(id: u8, directory: u64) -> Bootstrap {
    start(id, empty(directory), THREE, false)
}

fn rebuilt(id: u8, directory: u64) -> Bootstrap {
    let pending = Pending::new(directory, PLACEMENT, true);
    start(id, Origin::Pending(pending), THREE, false)
}

fn tell(from: &Bootstrap, to: &mut Bootstrap) {
    to.hear(from.participant.own, 0, from.origin().clone());
}

/// The nodes tell each other their origins until nothing changes.
fn meet(nodes: &mut [&mut Bootstrap]) {
    for _ in 0..4 {
        for from in 0..nodes.len() {
            let sender = nodes[from].clone();
            let others = nodes.iter_mut().enumerate().filter(|(to, _)| *to != from);
            others.for_each(|(_, node)| tell(&sender, node));
        }
    }
}

/// The same, before and after the bootstrap timeout.
fn meet_and_wait(nodes: &mut [&mut Bootstrap]) {
    meet(nodes);
    nodes.iter_mut().for_each(|node| node.wait(TIMEOUT_MS));
    meet(nodes);
}

/// A cluster that two nodes have bootstrapped without the third.
fn bootstrapped(mut one: Bootstrap, mut other: Bootstrap) -> Bootstrap {
    meet_and_wait(&mut [&mut one, &mut other]);
    assert!(one.is_bootstrap_member() && other.is_bootstrap_member());
    one
}

pub(crate) fn committed() -> Origin {
    bootstrapped(new(0, 10), new(1, 11)).origin
}

fn is_bound(node: &Bootstrap) -> bool {
    matches!(node.origin(), Origin::Pending(pending) if pending.is_bound())
}

/// n0 has proposed all three, and n1 has accepted.
pub(crate) fn half_accepted() -> [Bootstrap; 3] {
    let [mut n0, mut n1, n2] = [new(0, 10), new(1, 11), new(2, 12)];
    tell(&n1, &mut n0);
    tell(&n2, &mut n0);
    tell(&n0, &mut n1);
    assert!(!is_bound(&n1), "n1 has not heard n2 itself");
    tell(&n2, &mut n1);
    assert!(is_bound(&n0) && is_bound(&n1));
    [n0, n1, n2]
}

#[test]
fn a_bootstrap_is_committed_when_all_its_members_have_accepted() {
    let [mut n0, mut n1, mut n2] = half_accepted();
    tell(&n1, &mut n0);
    tell(&n1, &mut n2);
    assert!(
        !n0.admits(NodeId(1)) && !is_bound(&n2),
        "only the coordinator proposes"
    );
    tell(&n0, &mut n2);
    tell(&n2, &mut n0);
    assert!(n0.is_bootstrap_member() && !n0.admits(NodeId(1)) && !n1.is_bootstrap_member());
    tell(&n0, &mut n1);
    tell(&n1, &mut n0);
    assert!(n0.admits(NodeId(1)));
    assert_eq!(n1.origin(), n0.origin());
    assert!(!n1.is_successor() && !n1.lets_new_replicas_go_on());
}

#[test]
fn the_timeout_runs_only_beside_a_quorum_and_never_for_a_node_that_waits_for_all() {
    for waits_for_all in [[false, false], [true, false], [false, true]] {
        let mut n0 = start(0, empty(10), THREE, waits_for_all[0]);
        let mut n1 = start(1, empty(11), THREE, waits_for_all[1]);
        n0.wait(u64::MAX);
        tell(&n1, &mut n0);
        n0.wait(TIMEOUT_MS - 1);
        meet(&mut [&mut n0, &mut n1]);
        assert!(!is_bound(&n0) && n0.silent().eq([NodeId(2)]));
        n0.wait(1);
        meet(&mut [&mut n0, &mut n1]);
        assert_eq!(n1.is_bootstrap_member(), waits_for_all == [false, false]);
    }
}

#[test]
fn a_bootstrap_needs_a_quorum_of_every_partition() {
    let groups = &[[0, 1, 2], [0, 2, 3]];
    let [mut n0, mut n1, mut n2] = [0, 1, 2].map(|id| start(id, empty(id.into()), groups, false));
    meet_and_wait(&mut [&mut n0, &mut n1]);
    assert!(!is_bound(&n0) && !n0.is_bootstrap_member());
    meet_and_wait(&mut [&mut n0, &mut n1, &mut n2]);
    assert!(n2.is_bootstrap_member());
}

#[test]
fn every_directory_that_the_bootstrap_does_not_name_is_a_successor() {
    let n0 = bootstrapped(new(0, 10), new(1, 11));
    for (mut node, is_bootstrap_member) in [
        (new(1, 11), true),
        (new(1, 21), false),
        (new(2, 12), false),
        (rebuilt(1, 11), false),
    ] {
        tell(&n0, &mut node);
        assert_eq!(
            [node.is_bootstrap_member(), !node.is_successor()],
            [is_bootstrap_member; 2]
        );
        assert!(node.admits(NodeId(0)));
    }
}

#[test]
fn a_proposal_whose_member_has_lost_its_disk_or_left_is_withdrawn() {
    let [mut n0, mut n1, _] = half_accepted();
    let mut n2 = new(2, 22);
    meet(&mut [&mut n0, &mut n1, &mut n2]);
    assert!(n0.is_bootstrap_member() && n1.is_bootstrap_member() && n2.is_bootstrap_member());

    let [mut n0, mut n1, _] = half_accepted();
    n0.disconnect(NodeId(2), 1);
    assert!(is_bound(&n0), "that was another connection");
    n0.disconnect(NodeId(2), 0);
    tell(&n0, &mut n1);
    assert!(!is_bound(&n0) && !is_bound(&n1));
    bootstrapped(n0, n1);
}

#[test]
fn an_acceptance_of_a_withdrawn_proposal_does_not_count_for_the_next_one() {
    let [mut n0, n1, mut n2] = half_accepted();
    tell(&n1, &mut n0);
    n0.disconnect(NodeId(2), 0);
    tell(&n1, &mut n2);
    meet(&mut [&mut n0, &mut n2]);
    assert!(is_bound(&n2) && !n0.is_bootstrap_member());
}

#[test]
fn a_node_holds_a_proposal_while_its_coordinator_is_away() {
    let [_, mut n1, mut n2] = half_accepted();
    n1.disconnect(NodeId(0), 0);
    meet_and_wait(&mut [&mut n1, &mut n2]);
    assert!(is_bound(&n1) && !n1.is_bootstrap_member());
}

#[test]
fn after_a_coordinator_has_lost_its_disk_a_bootstrap_needs_all_nodes() {
    let [_, mut n1, mut n2] = half_accepted();
    let mut n0 = new(0, 20);
    n1.disconnect(NodeId(2), 0);
    meet_and_wait(&mut [&mut n0, &mut n1]);
    assert!(!is_bound(&n0) && is_bound(&n1) && !n0.is_bootstrap_member());
    meet(&mut [&mut n0, &mut n1, &mut n2]);
    assert!(n0.is_bootstrap_member() && n1.is_bootstrap_member() && n2.is_bootstrap_member());
}

#[test]
fn a_rebuilt_node_is_no_voter_and_makes_the_others_wait_for_all() {
    let groups = &[[0, 1, 2], [1, 2, 3]];
    let mut n0 = start(
        0,
        Origin::Pending(Pending::new(0, PLACEMENT, true)),
        groups,
        false,
    );
    let [mut n1, mut n2, mut n3] = [1, 2, 3].map(|id| start(id, empty(id.into()), groups, false));
    meet_and_wait(&mut [&mut n0, &mut n1, &mut n2]);
    assert!(!is_bound(&n1) && !n1.is_bootstrap_member() && n1.joining().eq([NodeId(0)]));
    meet(&mut [&mut n0, &mut n1, &mut n2, &mut n3]);
    assert!(n0.is_successor() && n1.is_bootstrap_member());

    let [mut n0, mut n1, mut n2] = [new(0, 10), rebuilt(1, 11), rebuilt(2, 12)];
    meet_and_wait(&mut [&mut n0, &mut n1, &mut n2]);
    assert!(!n0.origin().is_decided());
}

#[test]
fn nobody_bootstraps_beside_another_placement_or_an_added_node() {
    for (peer, origin, is_misplaced) in [
        (2, Origin::Pending(Pending::new(12, PLACEMENT + 1, false)), true),
        (3, rebuilt(3, 13).origin, false),
    ] {
        let [mut n0, mut n1] = [new(0, 10), new(1, 11)];
        n0.hear(NodeId(peer), 0, origin);
        meet_and_wait(&mut [&mut n0, &mut n1]);
        assert!(!is_bound(&n0) && !n0.is_bootstrap_member());
        assert_eq!(n0.misplaced().eq([NodeId(peer)]), is_misplaced);
    }
}

#[test]
fn an_origin_on_an_earlier_connection_is_ignored() {
    let committed = committed();
    for (connection, is_heard) in [(4, false), (5, true), (6, true)] {
        let mut n2 = new(2, 12);
        n2.hear(NodeId(0), 5, empty(20));
        n2.hear(NodeId(0), connection, committed.clone());
        assert_eq!(n2.is_successor(), is_heard);
    }
}

/// A bootstrap of version 14, with these directories of n0, n1 and n2.
fn listed(directories: [Option<u64>; 3]) -> Origin {
    let directories = (0..).map(NodeId).zip(directories);
    let members = BootstrapMembers {
        directories: directories.filter_map(|(node, id)| Some((node, id?))).collect(),
        placement: PLACEMENT,
        has_unnamed: false,
    };
    Origin::Known(members, BootstrapMember)
}

fn former(id: u8, directories: [Option<u64>; 3]) -> Bootstrap {
    start(id, listed(directories), THREE, false)
}

const N0_AND_N1: [Option<u64>; 3] = [Some(10), Some(11), None];

#[test]
fn one_stranger_is_refused_and_two_stop_a_node_until_one_is_rebuilt() {
    let committed = bootstrapped(new(0, 10), new(1, 11));
    let second = bootstrapped(new(2, 12), new(1, 21));
    let unnamed = start(2, Origin::unnamed(), THREE, false);
    let mut elsewhere = former(2, [None, Some(11), Some(12)]);
    if let Origin::Known(members, _) = &mut elsewhere.origin {
        members.placement += 1;
    }
    for (mut n0, mut n2) in [
        (committed.clone(), second.clone()),
        (committed, unnamed.clone()),
        (former(0, N0_AND_N1), second),
        (former(0, N0_AND_N1), former(2, [None, Some(21), Some(12)])),
        (former(0, N0_AND_N1), unnamed),
        (former(0, N0_AND_N1), elsewhere),
    ] {
        let before = (n0.origin.clone(), n2.origin.clone());
        meet(&mut [&mut n0, &mut n2]);
        n0.disconnect(NodeId(2), 0);
        assert!(n0.strangers().eq([NodeId(2)]) && !n0.stops(P) && !n2.stops(P));
        assert_eq!([1, 2].map(|peer| n0.admits(NodeId(peer))), [true, false]);
        n2.hear(NodeId(1), 0, n0.origin.clone());
        assert!(n2.stopped_by(P).eq([0, 1].map(NodeId)) && n2.stops(P));
        assert_eq!((n0.origin, n2.origin.clone()), before);
        tell(&rebuilt(1, 21), &mut n2);
        assert!(!n2.stops(P));
    }
}

/// A node that is rebuilt joins the bootstrap of which it hears first, so one stranger can become two.
#[test]
fn two_strangers_stop_no_node_whose_own_bootstrap_has_more_nodes() {
    let mut n0 = start(0, committed(), THREE, false);
    let strange = bootstrapped(new(1, 21), new(2, 22)).origin;
    for (peer, origin, is_outnumbered, stops) in [
        (4, strange.clone(), true, false),
        (1, committed(), false, false),
        (3, strange, true, true),
        (2, committed(), false, false),
    ] {
        n0.hear(NodeId(peer), 0, origin);
        assert_eq!(
            [n0.is_outnumbered(), n0.stops(P)],
            [is_outnumbered, stops],
            "n{peer}"
        );
    }
}

#[test]
fn a_contradiction_stops_one_partition_until_that_peer_speaks_again() {
    let mut n0 = bootstrapped(new(0, 10), new(1, 11));
    n0.contradict(NodeId(1), P);
    tell(&new(2, 12), &mut n0);
    assert_eq!(
        [P, Partition(5)].map(|of| n0.stopped_by(of).next()),
        [Some(NodeId(1)), None]
    );
    tell(&new(1, 21), &mut n0);
    assert!(!n0.stops(P));
}

#[test]
fn a_removed_peer_stops_nothing_any_more() {
    let peers = [1, 2].map(NodeId);
    for (origin, left) in [(Origin::unnamed(), &peers[1..]), (empty(10), &peers)] {
        let mut n0 = start(0, origin, THREE, false);
        for peer in peers {
            n0.contradict(peer, Partition(peer.0));
        }
        n0.forget(peers[0]);
        assert_eq!(
            Vec::from_iter(Partition::all().flat_map(|of| n0.stopped_by(of))),
            left
        );
    }
}

#[test]
fn nobody_bootstraps_beside_a_node_that_accepts_connections_and_has_not_said_that_it_is_new() {
    for dialling in 0..2 {
        let mut nodes = [new(0, 10), new(1, 11)];
        nodes[dialling].dial(NodeId(2), true);
        nodes[dialling].dial(NodeId(1 - dialling as u8), true);
        meet_and_wait(&mut nodes.each_mut());
        assert!(!is_bound(&nodes[1]) && !nodes[0].is_bootstrap_member());
        assert!(nodes[dialling].mute().eq([NodeId(2)]));
        nodes[dialling].dial(NodeId(2), false);
        meet(&mut nodes.each_mut());
        assert!(nodes.iter().all(Bootstrap::is_bootstrap_member));
    }
}

const MONDAY: u32 = 100;
const TUESDAY: u32 = 200;

fn restored(id: u8, directory: u64, basis: u32) -> Bootstrap {
    start(
        id,
        Origin::Pending(Pending::new(directory, basis, false)),
        THREE,
        false,
    )
}

#[test]
fn only_directories_of_one_backup_bootstrap_a_restored_cluster() {
    let (member, later, waits) = (Joined::AsBootstrapMember, Joined::Later, [Joined::NotYet; 3]);
    for (bases, expected) in [
        ([MONDAY, MONDAY, MONDAY], [member; 3]),
        ([PLACEMENT, MONDAY, MONDAY], [later, member, member]),
        ([MONDAY, MONDAY, TUESDAY], waits),
        ([MONDAY, PLACEMENT, PLACEMENT], waits),
        ([PLACEMENT, PLACEMENT, MONDAY], waits),
    ] {
        let mut nodes = [0, 1, 2].map(|id| restored(id, 10 + u64::from(id), bases[usize::from(id)]));
        meet_and_wait(&mut nodes.each_mut());
        assert_eq!(nodes.each_ref().map(Bootstrap::joined), expected, "{bases:?}");
    }
}

#[test]
fn a_restored_directory_joins_only_a_cluster_that_began_with_its_backup_and_is_no_voter_there() {
    let monday = |directory| bootstrapped(restored(0, directory, MONDAY), restored(1, 11, MONDAY)).origin;
    let waiting = |basis| restored(2, 12, basis).origin;
    let histories = [
        monday(10),
        monday(20),
        committed(),
        waiting(MONDAY),
        waiting(TUESDAY),
    ];
    for one in &histories {
        assert!(
            histories
                .iter()
                .all(|other| one.shares_history_with(other) == (one == other))
        );
    }
    for (cluster, basis, joins) in [
        (monday(10), MONDAY, true),
        (monday(10), PLACEMENT, true),
        (monday(10), TUESDAY, false),
        (committed(), MONDAY, false),
        (listed(N0_AND_N1), MONDAY, false),
        (Origin::unnamed(), MONDAY, false),
    ] {
        let mut n1 = restored(1, 21, basis);
        tell(&restored(2, 12, basis), &mut n1);
        assert!(!n1.stops(P));
        n1.hear(NodeId(0), 0, cluster);
        assert_eq!(n1.joined(), if joins { Joined::Later } else { Joined::NotYet });
        assert_eq!([n1.admits(NodeId(0)), !n1.stops(P)], [joins; 2]);
    }
}

#[test]
fn bootstrap_members_skip_epochs_if_one_has_asked_for_it_and_none_is_of_0_9_0() {
    let first_epoch = |directories: [u64; 3], random| {
        let mut nodes = [0, 1, 2].map(|id| {
            let participant = Participant::new(NodeId(id), [[0, 1, 2].map(NodeId)], PLACEMENT, true, random);
            Bootstrap::new(empty(directories[usize::from(id)]), participant)
        });
        assert_eq!(nodes[0].origin().first_epoch(), Epoch::ZERO);
        meet(&mut nodes.each_mut());
        let [first, second, third] = nodes.map(|node| node.origin().first_epoch());
        assert_eq!([second, third], [first; 2]);
        first
    };
    let [plain, asking] = [false, true].map(|skips_epochs| directory_id(u64::MAX, skips_epochs));
    assert_eq!(first_epoch([plain; 3], 1), Epoch::ZERO);
    assert_eq!(first_epoch([asking, asking, u64::MAX], 1), Epoch::ZERO);
    let [one, other] = [1 << 8, 1 << 9].map(|random| first_epoch([plain, asking, plain], random));
    assert!(one != other && one.min(other) > Epoch(1), "{one} and {other}");
}

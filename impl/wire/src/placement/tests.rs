use super::*;

#[test]
fn a_spread_is_even_and_can_be_configured() {
    for nodes in REPLICAS..=NODES_MAX {
        let spread = Placement::spread(nodes).unwrap();
        let loads = spread.nodes().map(|node| spread.partitions_of(node).count());
        let loads: Vec<usize> = loads.collect();
        let (least, most) = (*loads.iter().min().unwrap(), *loads.iter().max().unwrap());
        assert!(least >= 1 && most - least <= 2, "{nodes} nodes: {loads:?}");
        let leaders = spread.leaders();
        let led = |node| leaders.iter().filter(|leader| **leader == node).count();
        let most = usize::from(PARTITIONS).div_ceil(nodes);
        assert!(
            spread.nodes().all(|node| led(node) <= most),
            "{nodes} nodes: {leaders:?}"
        );
        let configured = spread
            .replicas
            .map(|replicas| replicas.map(|node| node.0).to_vec());
        assert_eq!(Placement::new(nodes, Some(&configured)), Ok(spread));
    }
    for found in [2, 31] {
        assert_eq!(Placement::spread(found), Err(PlacementError::Nodes { found }));
    }
}

#[test]
fn only_three_nodes_need_no_configuration_and_the_error_suggests_one() {
    assert_eq!(Placement::new(3, None), Ok(Placement::THREE_NODES));
    let missing = Placement::new(4, None).unwrap_err().to_string();
    let suggested = "placement = [[0, 1, 2], [0, 1, 2], [0, 1, 2], [1, 2, 3], ";
    assert!(missing.contains(suggested), "{missing}");
}

#[test]
fn each_invalid_configuration_has_its_error() {
    let (partition, node) = (Partition(7), NodeId(3));
    for (wrong, error) in [
        (vec![0, 1], PlacementError::Replicas { partition, found: 2 }),
        (vec![0, 1, 2, 3], PlacementError::Replicas { partition, found: 4 }),
        (vec![0, 3, 3], PlacementError::DuplicateNode { partition, node }),
        (
            vec![0, 1, 4],
            PlacementError::NoSuchNode {
                partition,
                node: NodeId(4),
                nodes: 4,
            },
        ),
    ] {
        let mut configured = vec![vec![1, 2, 3]; 10];
        configured[0] = vec![0, 1, 2];
        configured[7] = wrong;
        assert_eq!(Placement::new(4, Some(&configured)), Err(error));
    }
    let unused = Err(PlacementError::UnusedNode { node });
    assert_eq!(Placement::new(4, Some(&vec![vec![0, 1, 2]; 10])), unused);
}

#[test]
fn placements_have_different_checksums_and_three_nodes_have_zero() {
    assert_eq!(Placement::THREE_NODES.checksum(), 0);
    let spreads = (4..=NODES_MAX).map(|nodes| Placement::spread(nodes).unwrap().checksum());
    let sums: std::collections::BTreeSet<u32> = spreads.collect();
    assert_eq!(sums.len(), NODES_MAX - 3);
    let checksum = |first: [u8; 3]| {
        let mut configured = vec![vec![1, 2, 3]; 10];
        configured[0] = first.into();
        Placement::new(4, Some(&configured)).unwrap().checksum()
    };
    assert_eq!(checksum([0, 1, 2]), checksum([2, 0, 1]));
    assert_ne!(checksum([0, 1, 2]), checksum([0, 1, 3]));
}

#[test]
fn peers_share_a_partition() {
    let spread = Placement::spread(9).unwrap();
    assert!(spread.peers_of(NodeId(4)).eq([2, 3, 5, 6].map(NodeId)));
    let peers = Placement::THREE_NODES.peers_of(NodeId(1));
    assert!(peers.eq([NodeId(0), NodeId(2)]));
}

#[test]
fn nodes_with_the_highest_ids_share_the_leaderships_too() {
    let nodes = [253, 254, 255].map(NodeId);
    assert_eq!(Placement::all_on(nodes).leaders()[..3], nodes);
}

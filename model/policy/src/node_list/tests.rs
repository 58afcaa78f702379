use super::*;
use katakv_core::Move;

type List = NodeList<u16>;

/// The address of a node is its id plus 100. The removed ones come last.
fn list(present: usize, removed: usize) -> List {
    let addresses = (100..).map(Some).take(present).chain(vec![None; removed]);
    NodeList {
        version: 4,
        nodes: addresses
            .map(|address| ListedNode { address, redis: None })
            .collect(),
        remarks: Remarks::default(),
    }
}

/// Makes the change, and returns the nodes as `n3@103`, with `!` for a mark; or `same`; or why it is refused.
fn after(list: &mut List, change: impl FnOnce(&mut List) -> Result<(), String>) -> String {
    match list.next(change) {
        Ok(Some(next)) => assert!(next.version == list.version + 1 && list.merge(&next)),
        Ok(None) => return "same".into(),
        Err(why) => return why,
    }
    let mark = |id| {
        if list.remarks.marks.nodes.contains(&id) {
            "!"
        } else {
            ""
        }
    };
    Vec::from_iter(list.present().map(|(id, at)| format!("{id}@{at}{}", mark(id)))).join(" ")
}

#[test]
fn a_node_is_listed_once_under_a_new_id_and_within_the_limits() {
    for (mut list, address, expected) in [
        (list(3, 1), 9, "n2@102 n4@9"),
        (list(3, 1), 102, "same"),
        (list(29, 1), 9, "n30@9"),
        (list(30, 0), 9, "Remove one first"),
        (list(3, 251), 9, "n254@9"),
        (list(3, 252), 9, "have been used"),
    ] {
        let found = after(&mut list, |list| list.add(address, None));
        assert!(found.contains(expected), "{expected}: {found}");
    }
}

#[test]
fn adding_a_node_again_applies_its_options_and_takes_its_mark_back() {
    let list = &mut list(4, 1);
    assert!(after(list, |list| list.mark(NodeId(3))).ends_with("n3@103!"));
    for (node, expected) in [(2, "fewer than 3"), (3, "same"), (4, "same"), (5, "there is no")] {
        assert!(after(list, |list| list.mark(NodeId(node))).starts_with(expected));
    }
    let noted = list.remarks.marks.clone();
    assert!(after(list, |list| list.add(103, Some(7))).ends_with("n3@103"));
    assert_eq!(after(list, |list| list.add(103, None)), "same");
    assert_eq!(list.nodes[3].redis, Some(7));
    let admits = [&Marks::default(), &list.remarks.marks].map(|heard| noted.admit(heard, NodeId(3)));
    assert_eq!((admits, noted.is_behind(&noted)), ([false, true], false));
}

#[test]
fn a_node_is_removed_when_every_partition_has_noted_its_mark_and_none_has_it() {
    let (from, to, is_joint) = (NodeId(0), NodeId(3), false);
    let without = Members::new([0, 1, 2].map(NodeId));
    let (list, with) = (
        &mut list(4, 0),
        without.with_move(Some(Move { from, to, is_joint })),
    );
    for (node, address) in [(from, 8), (to, 9)] {
        after(list, |list| list.readdress(node, address, None));
    }
    for (partitions, expected) in [
        ([(without, 0), (with, 0)], "holds p1. Run the command again"),
        ([(without, 0), (without, 0)], "n3@9!"),
        ([(without, 1), (without, 0)], "same"),
        ([(without, 1), (without, 1)], "n2@102"),
        ([(without, 1), (without, 1)], "same"),
    ] {
        let found = after(list, |list| list.remove(to, &partitions));
        assert!(found.ends_with(expected), "{expected}: {found}");
    }
    assert_eq!(list.remarks.former, [(from, 100)]);
    assert!(after(list, |list| list.readdress(to, 7, None)).contains("no node n3"));
}

#[test]
fn no_address_is_listed_twice_and_a_correction_never_undoes_a_command() {
    let (list, [n0, n1]) = (&mut list(3, 0), [0, 1].map(NodeId));
    assert!(after(list, |list| list.readdress(n0, 101, None)).starts_with("n1 has"));
    let exchanged = after(list, |list| list.correct(vec![(n0, 101), (n1, 100)]));
    assert_eq!(exchanged, "n0@101 n1@100 n2@102");
    assert!(after(list, |list| list.readdress(n0, 9, None)).starts_with("n0@9"));
    assert_eq!(after(list, |list| list.correct(vec![(n0, 101)])), "same");
    assert!(after(list, |list| list.readdress(n0, 101, None)).starts_with("n0@101"));
    for address in 200..300 {
        after(list, |list| list.readdress(n0, address, None));
    }
    assert!(list.remarks.former.len() == FORMER_ADDRESSES_MAX && list.is_former(n0, &298));
}

#[test]
fn a_copy_gets_its_remarks_back_and_no_earlier_version() {
    let (earlier, whole) = (list(4, 0), &mut list(4, 0));
    after(whole, |list| list.mark(NodeId(3)));
    let mut copy: List = serde_json::from_value(serde_json::json!(whole)).unwrap();
    assert_eq!(copy.nodes, whole.nodes);
    assert!(!whole.merge(&copy) && !copy.merge(&earlier));
    assert!(copy.merge(whole) && !copy.merge(whole) && copy == *whole);
}

fn listing(version: u64, address: u8, marks: u64) -> NodeList<u8> {
    let mut remarks = Remarks::default();
    remarks.marks.version = marks;
    let node = ListedNode {
        address: Some(address),
        redis: None,
    };
    NodeList {
        version,
        nodes: vec![node],
        remarks,
    }
}

#[test]
fn two_lists_of_one_version_contradict_each_other_unless_one_only_lacks_the_remarks() {
    for (other, contradicts) in [
        (listing(2, 7, 1), false),
        (listing(2, 7, 0), false),
        (listing(2, 7, 9), true),
        (listing(2, 8, 0), true),
        (listing(3, 8, 1), false),
    ] {
        assert_eq!(listing(2, 7, 1).contradicts(&other), contradicts, "{other:?}");
    }
    assert!(!listing(0, 7, 0).contradicts(&listing(0, 8, 0)));
}

#[test]
fn the_list_of_the_log_outranks_a_damaged_copy_and_only_that() {
    for (wrong, noted, expected) in [
        (None, 1, None),
        (Some(1), 0, None),
        (Some(2), 1, Some(listing(3, 7, 1))),
        (Some(9), 1, Some(listing(10, 7, 1))),
        (None, 9, Some(listing(3, 7, 10))),
        (Some(u64::MAX), 1, None),
    ] {
        assert_eq!(
            listing(2, 7, 1).outranking(wrong, noted),
            expected,
            "{wrong:?}, {noted}"
        );
    }
}

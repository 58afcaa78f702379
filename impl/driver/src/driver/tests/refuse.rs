use super::*;
use katakv_core::{Entry, Payload, Refusal};
use katakv_storage::store;
use std::assert_matches;

#[test]
fn an_invalid_peer_message_is_refused_and_changes_nothing() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    single.outputs.clear();
    let epoch = single.node().epoch();
    let status = single.driver.status();
    let matched = Index(99);
    for never_sent in [
        Message::Appended { epoch, matched },
        heartbeat(epoch.0, EntryId::ZERO, Index::ZERO),
    ] {
        assert!(single.driver.would_accept(P, PEER, &never_sent).is_err());
        let error = single.receive(never_sent).unwrap_err();
        assert_matches!(error, HandleError::Violation(_));
    }
    assert!(single.outputs.is_empty(), "{:?}", single.outputs);
    assert_eq!(single.driver.status(), status);
}

/// The engine panics at such a key. So the entry must not even be appended: once committed, it would end this
/// node at each start.
#[test]
fn an_entry_with_a_key_that_is_too_long_is_refused_and_the_longest_key_is_applied() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    let append = |key_bytes: usize| {
        let op = Op::Put {
            key: vec![b'k'; key_bytes].into(),
            value: "v".into(),
        };
        let entry = Entry {
            id: EntryId::new(Epoch(1), Index(1)),
            payload: Payload::Op(op),
        };
        Message::Append {
            epoch: Epoch(1),
            prev: EntryId::ZERO,
            commit: Index(1),
            entries: vec![entry].into(),
            durable: Index::ZERO,
        }
    };
    let status = single.driver.status();
    let error = single.receive(append(store::KEY_BYTES_MAX + 1)).unwrap_err();
    assert_matches!(error, HandleError::Limit(_));
    assert_eq!(single.driver.status(), status);

    let wal = WalConfig::default();
    let dir = data_dir.path().join("large");
    let mut large = SingleNode::try_open(&dir, DriverConfig { wal, ..config() }).unwrap();
    large.receive(append(store::KEY_BYTES_MAX)).unwrap();
    large.sync();
    large.driver.stores().flush().unwrap();
    assert_eq!(large.node().applied().index, Index(1));
}

#[test]
fn a_node_without_partitions_and_one_of_another_placement_are_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    let open = |config| Driver::open(data_dir.path(), config, &mut Vec::new()).map(|(driver, _)| driver);
    let without_partitions = DriverConfig {
        id: NodeId(3),
        ..config()
    };
    assert_matches!(open(without_partitions), Err(OpenError::NoSuchNode(NodeId(3))));
    let spread = |nodes| DriverConfig {
        placement: Placement::spread(nodes).unwrap(),
        ..config()
    };
    assert_eq!(open(spread(5)).unwrap().partitions().count(), 6);
    for other in [config(), spread(4)] {
        let error = open(other).unwrap_err();
        assert_matches!(error, OpenError::PlacementChanged { .. });
        assert!(!error.needs_rebuild(), "nothing is lost");
    }
    open(spread(5)).unwrap();
}

/// To an entry it looks like a missing key.
#[test]
fn a_failed_read_is_refused_and_an_entry_that_needs_it_is_not_answered() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    single.outputs.clear();
    store::test_support::damage(single.driver.stores(), P, "k");
    assert_eq!(single.read("k", EntryId::ZERO), Refusal::Damaged.into());

    let (op, level) = (
        Op::Increment {
            key: "k".into(),
            by: 1,
        },
        AckLevel::Quorum,
    );
    single.submit(1, RequestBody::Write { op, level }).unwrap();
    single.sync();
    single.outputs.clear();
    let (epoch, matched) = (single.node().epoch(), single.last().index);
    let error = single.receive(Message::Appended { epoch, matched }).unwrap_err();
    assert_matches!(error, HandleError::Store(_));
    assert!(single.outputs.is_empty(), "{:?}", single.outputs);
}

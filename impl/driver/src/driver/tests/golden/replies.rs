//! What clients are answered.

use super::{assert_frame, id};
use katakv_core::{
    Epoch, Fate, Index, LostRange, Membership, NodeId, Outcome, Partition, Refusal, Reply, ScanPage,
    Versioned,
};
use katakv_wire::wire::{
    ClientReply, ClusterId, ClusterStatus, DiskUsage, Elections, Error, FollowerLag, Items, PartitionStatus,
    QuarantinePage, Response, Role, ServerFrame, Status, WrongCluster,
};

const CLUSTER: ClusterId = ClusterId(7);
const NODE: NodeId = NodeId(1);

fn assert_reply(reply: ClientReply, golden: &str) {
    assert_frame(ServerFrame { id: 1000, reply }, golden);
}

#[test]
fn replies_of_a_replica() {
    let (at, version) = (id(2, 5), Some(id(2, 4)));
    let lost = LostRange {
        epoch: Epoch(2),
        first: Index(5),
        last: Index(7),
    };
    let page = ScanPage {
        items: vec![(
            "k".into(),
            Versioned {
                value: "v".into(),
                version: id(2, 4),
            },
        )],
        more: true,
    };
    let written = |outcome| Reply::Written {
        at,
        copies: 2,
        outcome,
    };
    let value = |value: Option<&str>| Reply::Value {
        value: value.map(Into::into),
        version: value.and(version),
        expires_ms: None,
        at,
    };
    let replicas = [0, 1, 2].map(NodeId);
    for (reply, golden) in [
        (written(Outcome::Done), "0c0000000cfbe8030007010002050200"),
        (
            written(Outcome::Conflict {
                condition: 1,
                version,
            }),
            "100000000cfbe803000701000205020101010204",
        ),
        (
            written(Outcome::Incremented { value: -5 }),
            "0d0000000cfbe803000701000205020209",
        ),
        (
            written(Outcome::Extended { length: 5 }),
            "0d0000000cfbe803000701000205020305",
        ),
        (value(Some("v")), "110000000cfbe80300070101010176010204000205"),
        (value(None), "0d0000000cfbe803000701010000000205"),
        (Reply::Lost(lost), "0b0000000cfbe80300070102020507"),
        (Reply::Unknown { at }, "0a0000000cfbe803000701030205"),
        (
            Reply::Fate {
                at,
                fate: Fate::Truncated,
                lost: None,
            },
            "0c0000000cfbe8030007010402050100",
        ),
        (Reply::ClientExpired, "080000000cfbe80300070105"),
        (
            Reply::StaleValue {
                value: Some("v".into()),
                version,
                at,
                lag: 2,
                leader: Some(NODE),
            },
            "130000000cfbe803000701060101760102040205020101",
        ),
        (Reply::NotYet { at, copies: 2 }, "0b0000000cfbe80300070107020502"),
        (
            Reply::Page { page, at },
            "120000000cfbe8030007010801016b01760204010205",
        ),
        (
            Reply::Values {
                found: vec![
                    None,
                    version.map(|version| katakv_core::Found {
                        value: "v".into(),
                        version,
                        expires_ms: Some(9),
                    }),
                ],
                at,
            },
            "130000000cfbe8030007010a0200010176020401090205",
        ),
        (
            Refusal::NotLeader { leader: Some(NODE) }.into(),
            "0b0000000cfbe80300070109000101",
        ),
        (Refusal::NotServing.into(), "090000000cfbe8030007010901"),
        (
            Refusal::NotCaughtUp { applied: at }.into(),
            "0b0000000cfbe80300070109020205",
        ),
        (Refusal::Busy.into(), "090000000cfbe8030007010903"),
        (
            Refusal::TransferringLeadership { to: NODE }.into(),
            "0a0000000cfbe803000701090401",
        ),
        (Refusal::TooManyInFlight.into(), "090000000cfbe8030007010905"),
        (Refusal::DiskFull.into(), "090000000cfbe8030007010906"),
        (Refusal::TooManyTtlKeys.into(), "090000000cfbe8030007010907"),
        (
            Refusal::WrongNode { replicas }.into(),
            "0c0000000cfbe8030007010908000102",
        ),
    ] {
        let (cluster, node) = (CLUSTER, NODE);
        assert_reply(
            ClientReply::Partition(Response {
                cluster,
                bootstrap: None,
                node,
                reply,
            }),
            golden,
        );
    }
}

#[test]
fn a_damaged_replica_is_busy_to_its_clients() {
    let bytes = katakv_codec::encode(&Refusal::Damaged);
    assert_eq!(katakv_codec::decode::<Refusal>(&bytes).unwrap(), Refusal::Busy);
}

#[test]
fn errors() {
    let (at, partition) = (id(2, 5), Partition(3));
    let range = LostRange {
        epoch: Epoch(2),
        first: Index(5),
        last: Index(7),
    };
    let attempts = || "n1".to_owned();
    for (error, golden) in [
        (Error::Lost { partition, range }, "0a0000000cfbe803030003020507"),
        (
            Error::Conflict {
                at,
                condition: 1,
                version: None,
            },
            "0a0000000cfbe803030102050100",
        ),
        (
            Error::NotYet {
                at,
                copies: 2,
                node: NODE,
            },
            "0a0000000cfbe803030202050201",
        ),
        (
            Error::Unavailable {
                attempts: attempts().into(),
            },
            "090000000cfbe8030303026e31",
        ),
        (
            Error::OutcomeUnknown {
                attempts: attempts(),
                at: Some(at),
            },
            "0c0000000cfbe8030304026e31010205",
        ),
        (Error::Invalid("no".into()), "090000000cfbe8030305026e6f"),
        (
            Error::WrongCluster(WrongCluster {
                own: ClusterId(8),
                other: CLUSTER,
            }),
            "080000000cfbe80303060807",
        ),
        (
            Error::PermissionDenied { needed: Role::Admin },
            "070000000cfbe803030a02",
        ),
    ] {
        assert_reply(ClientReply::Failed(error), golden);
    }
}

#[test]
fn replies_of_a_node() {
    let (cluster, node, at) = (CLUSTER, NODE, id(2, 5));
    let status = Status {
        cluster,
        node,
        disk_usage: DiskUsage {
            wal: 5,
            store: 6,
            free: Some(8),
        },
        partitions: vec![PartitionStatus {
            partition: Partition(0),
            epoch: Epoch(2),
            leader: Some(node),
            leader_for_ms: 0,
            serving: true,
            last: id(2, 7),
            durable: Index(6),
            commit: Index(5),
            applied: at,
            membership: Membership::Rebuilt { rebuild_id: 7 },
            checks_rollback: false,
            unreplicated: 2,
            followers: vec![FollowerLag {
                node: NodeId(2),
                entries: 4,
                bytes: 9,
            }],
        }],
    };
    assert_reply(
        ClientReply::Status(status),
        "200000000cfbe80301070105060108010002010100010207060502050207000201020409",
    );
    let cluster_status = ClusterStatus {
        nodes: vec![None],
        failures: vec!["n0".into()],
    };
    assert_reply(
        ClientReply::ClusterStatus(cluster_status),
        "0b0000000cfbe80302010001026e30",
    );
    let (entries, next, won) = (Vec::new(), Some(at), vec![(Partition(3), Epoch(2))]);
    let page = QuarantinePage {
        cluster,
        node,
        entries,
        next,
    };
    assert_reply(ClientReply::Quarantine(page), "0b0000000cfbe80304070100010205");
    let page = ClientReply::SnapshotPage {
        snapshot: 2,
        epoch_history: None,
        items: Items::from_iter([("k".into(), "v".into())]),
        is_last: true,
    };
    assert_reply(page, "0d0000000cfbe80305020001016b017601");
    assert_reply(
        ClientReply::Elected(Elections { cluster, node, won }),
        "0a0000000cfbe803060701010302",
    );
    assert_reply(ClientReply::GoAway, "050000000cfbe80307");
}

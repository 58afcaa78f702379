//! What clients ask.

use super::{assert_frame, id, idempotent_write, living, transaction};
use katakv_core::{AckLevel, Epoch, NodeId, Op, Partition, RequestBody, Scan};
use katakv_wire::wire::{ClientFrame, ClientRequest, ClusterId, Wait};

#[test]
fn requests_to_a_partition() {
    let (level, at) = (AckLevel::Quorum, id(2, 5));
    let put = || Op::Put {
        key: "k".into(),
        value: "v".into(),
    };
    let write = |op, level| RequestBody::Write { op, level };
    let scan = Scan {
        prefix: "k".into(),
        after: Some("kk".into()),
        keys_max: 7,
        bytes_max: 8,
    };
    for (body, golden) in [
        (
            write(put(), AckLevel::Leader),
            "120000000cfbe80301070000030000016b017600fa00",
        ),
        (
            write(put(), AckLevel::Quorum),
            "120000000cfbe80301070000030000016b017601fa00",
        ),
        (
            write(put(), AckLevel::All),
            "120000000cfbe80301070000030000016b017602fa00",
        ),
        (
            write(living(0), level),
            "160000000cfbe80301070000030002016b0176fb30750001fa00",
        ),
        (
            write(Op::Delete { key: "k".into() }, level),
            "100000000cfbe80301070000030001016b01fa00",
        ),
        (
            write(
                Op::Increment {
                    key: "k".into(),
                    by: -5,
                },
                level,
            ),
            "110000000cfbe80301070000030003016b0901fa00",
        ),
        (
            write(
                Op::Extend {
                    key: "k".into(),
                    value: "v".into(),
                },
                level,
            ),
            "120000000cfbe80301070000030004016b017601fa00",
        ),
        (
            write(
                Op::Replace {
                    key: "k".into(),
                    value: "v".into(),
                },
                level,
            ),
            "120000000cfbe80301070000030005016b017601fa00",
        ),
        (
            RequestBody::Read {
                key: "k".into(),
                seen: at,
            },
            "100000000cfbe803010700000301016b0205fa00",
        ),
        (
            RequestBody::Transact {
                transaction: transaction(),
                level,
            },
            "1c0000000cfbe80301070000030202016b010204016c000100016b017601fa00",
        ),
        (RequestBody::Fate { at }, "0e0000000cfbe8030107000003030205fa00"),
        (
            RequestBody::LinearizableRead { key: "k".into() },
            "0e0000000cfbe803010700000304016bfa00",
        ),
        (RequestBody::Register, "0c0000000cfbe803010700000305fa00"),
        (
            RequestBody::Idempotent {
                write: idempotent_write(),
                level,
            },
            "200000000cfbe8030107000003060204070602016b010204016c000100016b017601fa00",
        ),
        (
            RequestBody::StaleRead { key: "k".into() },
            "0e0000000cfbe803010700000307016bfa00",
        ),
        (
            RequestBody::AwaitLevel { at, level },
            "0f0000000cfbe803010700000308020501fa00",
        ),
        (
            RequestBody::Scan { scan, seen: at },
            "160000000cfbe803010700000309016b01026b6b07080205fa00",
        ),
        (
            RequestBody::ReadKeys {
                keys: vec!["k".into(), "l".into()],
                seen: at,
            },
            "130000000cfbe80301070000030a02016b016c0205fa00",
        ),
    ] {
        let request = ClientRequest::Partition {
            partition: Partition(3),
            body,
            wait: Wait::UpTo(250),
        };
        let cluster = Some(ClusterId(7));
        assert_frame(
            ClientFrame {
                id: 1000,
                cluster,
                token: None,
                request,
                span: None,
            },
            golden,
        );
    }
}

#[test]
fn requests_to_a_node() {
    let (node, partition, from) = (NodeId(1), Partition(3), id(2, 5));
    let known = vec![Epoch(0), Epoch(2)];
    for (request, golden) in [
        (ClientRequest::Status, "080000000cfbe80300000100"),
        (
            ClientRequest::Quarantine {
                node,
                partition,
                from,
            },
            "0c0000000cfbe8030000020103020500",
        ),
        (
            ClientRequest::SnapshotPage {
                partition,
                snapshot: Some(2),
                after: Some("k".into()),
            },
            "0e0000000cfbe80300000303010201016b00",
        ),
        (ClientRequest::Watch { known }, "0b0000000cfbe80300000402000200"),
        (
            ClientRequest::TransferLeadership { partition, to: node },
            "0a0000000cfbe803000005030100",
        ),
    ] {
        let (id, cluster) = (1000, None);
        assert_frame(
            ClientFrame {
                id,
                cluster,
                token: None,
                request,
                span: None,
            },
            golden,
        );
    }
}

#[test]
fn a_request_with_an_access_token() {
    assert_frame(
        ClientFrame {
            id: 1000,
            cluster: None,
            token: Some("ab".repeat(32).parse().unwrap()),
            request: ClientRequest::Status,
            span: None,
        },
        &format!("280000000cfbe8030001{}0100", "ab".repeat(32)),
    );
}

//! What nodes say to one another, and how a connection begins.

use super::{assert_frame, entries, id, snapshot};
use katakv_core::{Entries, Epoch, Index, Message, NodeId, Partition, PeerClaim};
use katakv_wire::wire::{ClusterId, Hello, Items, NodeFrame, PeerFrame, SnapshotFrame, SnapshotPart};

#[test]
fn hellos() {
    let cluster = ClusterId(0xc0ffee);
    assert_frame(
        Hello::Peer {
            cluster,
            from: NodeId(2),
            to: NodeId(1),
        },
        "090000000c00fceeffc0000201",
    );
    assert_frame(Hello::Client, "020000000c01");
}

#[test]
fn peer_frames() {
    let epoch = Epoch(2);
    let frame = |message| PeerFrame::new(Partition(9), message);
    assert_frame(
        frame(Message::RequestVote {
            epoch,
            last: id(1, 4),
        }),
        "070000000c090002010400",
    );
    assert_frame(frame(Message::Vote { epoch }), "050000000c09010200");
    let (prev, commit) = (id(1, 4), Index(3));
    assert_frame(
        frame(Message::Append {
            epoch,
            prev,
            commit,
            entries: entries(),
            durable: Index::ZERO,
        }),
        "1f0000000c0902020104030302050002060100016b0576616c756502070101016b0000",
    );
    assert_frame(
        frame(Message::Append {
            epoch,
            prev,
            commit,
            entries: Entries::default(),
            durable: Index::ZERO,
        }),
        "0a0000000c090202010403000000",
    );
    assert_frame(
        frame(Message::Appended {
            epoch,
            matched: Index(7),
        }),
        "060000000c0903020700",
    );
    assert_frame(
        frame(Message::Rejected {
            epoch,
            prev: Index(4),
            hint: id(1, 2),
        }),
        "080000000c09040204010200",
    );
    assert_frame(
        frame(Message::PreVote {
            epoch,
            last: id(2, 4),
        }),
        "070000000c090502020400",
    );
    assert_frame(frame(Message::PreVoted { epoch }), "050000000c09060200");
    assert_frame(
        frame(Message::Snapshot {
            epoch,
            snapshot: snapshot(),
        }),
        "250000000c09070202010102030001016b017602030101010301010202030001016bfbe803fb840300",
    );
    assert_frame(
        frame(Message::Confirm { epoch, round: 300 }),
        "080000000c090802fb2c0100",
    );
    assert_frame(
        frame(Message::Confirmed { epoch, round: 300 }),
        "080000000c090902fb2c0100",
    );
    assert_frame(frame(Message::TimeoutNow { epoch }), "050000000c090a0200");
    assert_frame(frame(Message::Restarted { epoch }), "050000000c090d0200");
    let claim = PeerClaim {
        epoch,
        voted: true,
        durable: id(1, 4),
    };
    assert_frame(
        frame(Message::Promised {
            epoch,
            claim,
            last: id(1, 5),
        }),
        "0b0000000c090e0202010104010500",
    );
}

#[test]
fn node_frames() {
    let vote = PeerFrame::new(Partition(9), Message::Vote { epoch: Epoch(2) });
    assert_frame(NodeFrame::Message(vote), "060000000c0009010200");
    let state = |part| {
        NodeFrame::Snapshot(SnapshotFrame {
            partition: Partition(9),
            transfer: 7,
            part,
        })
    };
    let (epoch, epoch_history) = (Epoch(2), snapshot().epoch_history);
    assert_frame(
        state(SnapshotPart::Begin { epoch, epoch_history }),
        "0b0000000c01090700020201010203",
    );
    let page = SnapshotPart::Page {
        number: 1,
        items: Items::from_iter([("k".into(), "v".into())]),
        is_last: true,
    };
    assert_frame(state(page), "0c0000000c010907010101016b017601");
    assert_frame(state(SnapshotPart::Stored { number: 3 }), "060000000c0109070203");
    assert_frame(state(SnapshotPart::Rejected), "050000000c01090703");
}

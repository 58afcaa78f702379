use super::*;
use crate::peer_connection::EncodedPart;
use crate::peer_connection::any_has_room;
use katakv_core::Partition;
use katakv_wire::wire::SnapshotFrame;
use katakv_wire::wire::greeting::SPOKEN;
use std::assert_matches;
use tokio::net::UnixStream;

fn three_nodes() -> KnownLayout {
    KnownLayout::new(&[std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3].into())
}

/// Otherwise each burst of writes would begin the snapshots to a distant peer again.
#[tokio::test(start_paused = true)]
async fn a_peer_behind_a_slow_link_stays_connected() {
    const READ_BYTES: usize = 64 << 10;
    const PARTS: usize = 32;
    let connection = PeerConnection::new(NodeId(1));
    connection.note_established();
    for number in 0..PARTS as u64 {
        let row = vec![0; READ_BYTES].into();
        connection.send_snapshot_part(&EncodedPart::new(SnapshotFrame {
            partition: Partition(0),
            transfer: 1,
            part: katakv_wire::wire::SnapshotPart::Page {
                number,
                items: [("k".into(), row)].into_iter().collect(),
                is_last: false,
            },
        }));
    }
    let hello = Hello::Client;
    let (writer, mut peer) = tokio::io::duplex(READ_BYTES);
    let reading = async {
        let mut bytes = vec![0; READ_BYTES];
        for _ in 0..PARTS {
            peer.read_exact(&mut bytes).await.unwrap();
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        written = write(&connection, Box::new(writer), &hello) => panic!("{written:?}"),
        () = reading => {}
    }
}

#[tokio::test]
async fn a_follower_with_a_nearly_full_disk_takes_no_write_that_needs_room() {
    let followers = [1, 2].map(|peer| Arc::new(PeerConnection::new(NodeId(peer))));
    let hears = async |follower: usize, bytes: &'static [u8]| {
        read(
            &followers[follower],
            Box::new(bytes),
            &Health::default(),
            &three_nodes(),
        )
        .await
        .unwrap();
        any_has_room(followers.iter())
    };
    assert!(hears(0, &[]).await, "both are away");
    assert!(!hears(0, &[1]).await, "the other one is away");
    followers[1].note_established();
    assert!(hears(0, &[]).await);
    assert!(!hears(1, &[1]).await);
    assert!(hears(1, &[1, 0]).await);
    assert!(!hears(1, &[1]).await);
    followers[1].note_disconnected();
    followers[1].note_established();
    assert!(hears(1, &[]).await, "it has restarted, and may have space");
}

#[tokio::test(start_paused = true)]
async fn an_old_connection_ends_when_the_peer_connects_again() {
    const OLD: Duration = bounds::PEER_CONNECTION_NEW_FOR.saturating_mul(2);
    let (connection, started) = (PeerConnection::new(NodeId(1)), Instant::now());
    let (socket, _vanished) = UnixStream::pair().unwrap();
    let hello = Hello::Peer {
        cluster: ClusterId(7),
        from: NodeId(0),
        to: NodeId(1),
    };
    let peer = async {
        for pause in [Duration::ZERO, bounds::PEER_CONNECTION_NEW_FOR / 2, OLD] {
            sleep(pause).await;
            connection.notify_reachable();
        }
    };
    let serving = async {
        let (reader, writer) = stream::connect(Socket::Unix(socket), None, stage_timeout())
            .await
            .unwrap();
        let upgrade = Upgrade::fixed_at(SPOKEN.newest);
        let (health, layout) = (Health::default(), three_nodes());
        let serving = serve(
            &connection,
            (reader, writer, SPOKEN.newest),
            (&upgrade, &health, &layout),
            &hello,
        );
        (timeout(2 * OLD, serving).await, started.elapsed())
    };
    let ((served, after), ()) = tokio::join!(serving, peer);
    assert_matches!(served, Ok(Err(ConnectionError::Replaced)));
    assert!(after >= OLD, "a new one stays");
}

#[tokio::test(start_paused = true)]
async fn a_pause_ends_when_the_peer_is_reachable() {
    const PAUSE: Duration = Duration::from_secs(60);
    let (connection, started) = (PeerConnection::new(NodeId(1)), Instant::now());
    connection.notify_reachable();
    wait_for_peer(&connection, PAUSE).await;
    assert_eq!(started.elapsed(), Duration::ZERO, "by the clock of the test");
    wait_for_peer(&connection, PAUSE).await;
    assert!(started.elapsed() >= PAUSE, "each notification ends one pause");
}

#[test]
fn only_a_connection_that_has_lasted_was_accepted() {
    let longest_pause = bounds::RECONNECT_DELAY_MAX;
    assert!(!was_accepted(longest_pause) && was_accepted(2 * longest_pause));
}

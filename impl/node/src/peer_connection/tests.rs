use super::*;
use katakv_core::{Entries, Entry, EntryId, Epoch, Incarnation, Index, Message, Op, Partition, Payload};
use std::pin::pin;
use std::task::{Context, Poll, Waker};

impl PeerConnection {
    /// Takes the messages that wait to be sent.
    pub(crate) fn take_messages(&self) -> Vec<PeerFrame> {
        let (frames, mut messages) = (mem::take(&mut self.queue.lock().frames), Vec::new());
        let mut rest = &frames[..];
        // Reading from memory never waits.
        let mut context = Context::from_waker(Waker::noop());
        while let Poll::Ready(frame) = pin!(frame::read(&mut rest)).poll(&mut context)
            && let Some(frame) = frame.unwrap()
        {
            if let NodeFrame::Message(message) = frame {
                messages.push(message);
            }
        }
        messages
    }
}

#[test]
fn messages_to_a_peer_that_does_not_keep_up_are_dropped() {
    const VALUE_BYTES: usize = 1 << 20;
    let entry = Entry {
        id: EntryId::new(Epoch(1), Index(1)),
        payload: Payload::Op(Op::Put {
            key: "k".into(),
            value: vec![0; VALUE_BYTES].into(),
        }),
    };
    let message = Message::Append {
        epoch: Epoch(1),
        prev: EntryId::ZERO,
        commit: Index::ZERO,
        entries: Entries::from(vec![entry]),
        durable: Index::ZERO,
    };
    let connection = PeerConnection::new(NodeId(1));
    let send = |count| {
        (0..count).for_each(|_| {
            connection.send(
                Starts::default(),
                [PeerFrame::new(Partition(0), message.clone())].into_iter(),
            )
        })
    };
    send(1);
    assert_eq!(connection.take_messages().len(), 0, "it is not connected");
    connection.agreed(FIRST);
    let fits = bounds::PEER_QUEUE_BYTES_MAX / VALUE_BYTES;
    send(2 * fits);
    assert_eq!(
        connection.take_messages().len(),
        fits - 1,
        "a message has more than its value"
    );
    send(3);
    assert_eq!(connection.take_messages().len(), 3, "there is room again");
}

#[test]
fn a_peer_gets_only_the_frames_that_its_version_knows() {
    let layout = Layout::of(&[std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3].into());
    let (origin, has_changed) = (katakv_core::Origin::Joining, false);
    let introduction = Introduction { origin, has_changed };
    for (version, expected) in [
        (FIRST, [false; 3]),
        (UPGRADES, [true, true, false]),
        (FOUNDINGS, [true; 3]),
        (BOOTSTRAPS, [true; 3]),
    ] {
        let connection = PeerConnection::connected(NodeId(1), false);
        connection.agreed(version);
        let has_sent = || !mem::take(&mut connection.queue.lock().frames).is_empty();
        connection.ask(HealthQuestion { asked_ms: 0 });
        let is_asked = has_sent();
        connection.tell(&layout);
        connection.introduce(&introduction);
        let is_introduced = connection.queue.lock().introduction.is_some();
        assert_eq!([is_asked, has_sent(), is_introduced], expected, "{version}");
    }
}

#[test]
fn the_starts_are_named_when_they_change_and_only_in_version_15() {
    let starts = |to| Starts {
        from: Some(Incarnation(1)),
        to: Some(Incarnation(to)),
    };
    let named = |to| vec![6, 0, 0, 0, 15, 1, 1, 1, 1, to];
    for (version, expected) in [(FOUNDINGS, vec![]), (BOOTSTRAPS, [named(7), named(8)].concat())] {
        let connection = PeerConnection::new(NodeId(1));
        connection.send(starts(6), std::iter::empty());
        connection.agreed(version);
        for to in [7, 7, 8] {
            connection.send(starts(to), std::iter::empty());
        }
        assert_eq!(connection.queue.lock().frames, expected, "{version}");
    }
}

#[test]
fn a_peer_is_silent_after_some_questions_and_an_older_program_after_many() {
    for (version, expected) in [(FIRST, None), (FOUNDINGS, Some(51)), (BOOTSTRAPS, Some(9))] {
        let connection = PeerConnection::new(NodeId(1));
        connection.agreed(version);
        let mut silent = pin!(connection.silent.notified());
        let is_silent = |_: &u32| {
            connection.ask(HealthQuestion { asked_ms: 0 });
            silent
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()))
                .is_ready()
        };
        assert_eq!((1..99).find(is_silent), expected, "{version}");
    }
}

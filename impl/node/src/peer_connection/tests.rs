use super::*;
use katakv_core::{Entries, Entry, EntryId, Epoch, Index, Message, Op, Partition, Payload};
use katakv_policy::incarnation::Incarnation;
use katakv_wire::wire::greeting::FIRST;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

impl PeerConnection {
    /// Changes what the peer's last answer has said about its disk.
    pub(crate) fn report_low_disk(&self, is_low: bool) {
        self.queue.lock().answer.as_mut().unwrap().1.vitals.disk_is_low = is_low;
    }

    /// Takes the messages that wait to be sent.
    pub(crate) fn take_messages(&self) -> Vec<PeerFrame> {
        let (frames, mut messages) = (mem::take(&mut self.queue.lock().frames), Vec::new());
        let mut rest = &frames[..];
        // Reading from memory never waits.
        let mut context = Context::from_waker(Waker::noop());
        while let Poll::Ready(frame) =
            pin!(frame::read_any(&mut rest, frame::FRAME_BYTES_MAX)).poll(&mut context)
            && let Some(frame) = frame.unwrap()
        {
            if frame.version == FIRST
                && let NodeFrame::Message(message) = frame.decode_as(FIRST).unwrap()
            {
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
    connection.note_established();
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
fn the_starts_are_named_when_they_change() {
    let starts = |to| Starts {
        from: Some(Incarnation(1)),
        to: Some(Incarnation(to)),
    };
    let named = |to| vec![6, 0, 0, 0, 15, 1, 1, 1, 1, to];
    let connection = PeerConnection::new(NodeId(1));
    connection.send(starts(6), std::iter::empty());
    connection.note_established();
    for to in [7, 7, 8] {
        connection.send(starts(to), std::iter::empty());
    }
    assert_eq!(connection.queue.lock().frames, [named(7), named(8)].concat());
}

#[test]
fn a_peer_is_silent_after_some_questions() {
    let connection = PeerConnection::new(NodeId(1));
    connection.note_established();
    let mut silent = pin!(connection.silent.notified());
    let is_silent = |_: &u32| {
        connection.ask_health(HealthQuestion { asked_ms: 0 });
        silent
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_ready()
    };
    assert_eq!((1..99).find(is_silent), Some(9));
}

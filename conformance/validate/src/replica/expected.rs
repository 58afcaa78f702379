//! The effects that a replica still has to execute.

use crate::error::EventError;
use katakv_core::{Effect, Message, NodeId, Record, Refusal, Reply, RequestId, Timer};
use katakv_node::event_log::Checksum;
use std::collections::VecDeque;

/// The effects that a replica still has to execute. A node executes effects of one kind in order, but kinds
/// may overtake each other. The kinds are records, messages to one peer, snapshots to one peer, timers, and
/// the reply to one request.
#[derive(Default)]
pub struct ExpectedEffects {
    /// Each effect, with the checksum that identifies it in event logs.
    effects: VecDeque<(Checksum, Effect)>,
    scratch: Vec<u8>,
}

impl ExpectedEffects {
    pub fn add(&mut self, effects: &[Effect]) {
        for effect in effects {
            let sum = match effect {
                Effect::Persist(record) => Checksum::of(record, &mut self.scratch),
                Effect::Send { message, .. } => checksum_of(message, &mut self.scratch),
                Effect::Reply { reply, .. } => Checksum::of(reply, &mut self.scratch),
                Effect::Arm(timer) => Checksum::of(timer, &mut self.scratch),
            };
            self.effects.push_back((sum, effect.clone()));
        }
    }

    /// The first effect that must be executed before the next iteration. A page of a scan is read by another
    /// thread, and may take longer.
    pub fn first(&self) -> Option<&Effect> {
        let is_page = |effect: &Effect| match effect {
            Effect::Reply { reply, .. } => matches!(reply, Reply::Page { .. }),
            _ => false,
        };
        let mut effects = self.effects.iter().map(|(_, effect)| effect);
        effects.find(|effect| !is_page(effect))
    }

    pub fn match_append(&mut self, sum: Checksum) -> Result<Record, EventError> {
        let is_record = |effect: &Effect| matches!(effect, Effect::Persist(_));
        match self.take(is_record, Some(sum), || format!("appended {sum}"))? {
            Effect::Persist(record) => Ok(record),
            _ => unreachable!("it is a record"),
        }
    }

    pub fn match_send(&mut self, peer: NodeId, is_snapshot: bool, sum: Checksum) -> Result<(), EventError> {
        let is_of_kind = |effect: &Effect| match effect {
            Effect::Send { to, message } => {
                *to == peer && matches!(message, Message::Snapshot { .. }) == is_snapshot
            }
            _ => false,
        };
        let did = || format!("sent {sum} to {peer}");
        self.take(is_of_kind, Some(sum), did).map(|_| ())
    }

    pub fn match_timer(&mut self, timer: Timer) -> Result<(), EventError> {
        let is_timer = |effect: &Effect| matches!(effect, Effect::Arm(_));
        let sum = Checksum::of(&timer, &mut self.scratch);
        self.take(is_timer, Some(sum), || format!("armed {timer:?}"))
            .map(|_| ())
    }

    /// Takes the expected reply to the request `id`. Without a checksum, the node has deferred the request,
    /// which is an input again later.
    pub fn match_reply(&mut self, id: RequestId, sum: Option<Checksum>) -> Result<Reply, EventError> {
        // The replayed store never fails, but a real one may have a damaged table. Its node then refuses the read.
        let damaged = Reply::from(Refusal::Damaged);
        let is_read = |effect: &Effect| {
            matches!(effect, Effect::Reply {
                request,
                reply: Reply::Value { .. }
                    | Reply::Values { .. }
                    | Reply::StaleValue { .. }
                    | Reply::Page { .. }
                    | Reply::Fate { .. },
            } if *request == id)
        };
        if sum == Some(Checksum::of(&damaged, &mut self.scratch))
            && self.take(is_read, None, String::new).is_ok()
        {
            return Ok(damaged);
        }
        let is_reply = |effect: &Effect| match effect {
            Effect::Reply { request, reply } => {
                let may_defer = matches!(
                    reply,
                    Reply::Refused(Refusal::NotCaughtUp { .. }) | Reply::NotYet { .. }
                );
                *request == id && (sum.is_some() || may_defer)
            }
            _ => false,
        };
        let did = || match sum {
            Some(sum) => format!("answered request {} with {sum}", id.0),
            None => format!("deferred request {}", id.0),
        };
        match self.take(is_reply, sum, did)? {
            Effect::Reply { reply, .. } => Ok(reply),
            _ => unreachable!("it is a reply"),
        }
    }

    /// Takes the first expected effect of a kind, and checks that it has the checksum that the node has
    /// recorded.
    fn take(
        &mut self,
        is_of_kind: impl Fn(&Effect) -> bool,
        sum: Option<Checksum>,
        did: impl Fn() -> String,
    ) -> Result<Effect, EventError> {
        let position = self.effects.iter().position(|(_, effect)| is_of_kind(effect));
        match position.and_then(|position| self.effects.remove(position)) {
            Some((expected, effect)) if sum.is_none_or(|sum| sum == expected) => Ok(effect),
            other => Err(EventError::Unexpected {
                did: did(),
                expected: other.map(|(_, effect)| katakv_model_ui::diagram::effect_text(&effect)),
            }),
        }
    }
}

/// The checksum that identifies a message in event logs.
pub fn checksum_of(message: &Message, scratch: &mut Vec<u8>) -> Checksum {
    match message {
        Message::Snapshot { epoch, snapshot } => Checksum::of_state(*epoch, &snapshot.epoch_history, scratch),
        message => Checksum::of(message, scratch),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch, ScanPage};

    const REQUEST: RequestId = RequestId(1);

    fn expecting(effect: Effect) -> (ExpectedEffects, Checksum) {
        let mut expected = ExpectedEffects::default();
        expected.add(&[effect]);
        let (sum, _) = expected.effects[0];
        (expected, sum)
    }

    fn reply(reply: Reply) -> Effect {
        let request = REQUEST;
        Effect::Reply { request, reply }
    }

    #[test]
    fn a_node_may_refuse_a_read_that_the_protocol_answers_and_nothing_else() {
        let (_, busy) = expecting(reply(Refusal::Busy.into()));
        let value = Reply::value(&katakv_core::MemStore::default(), &"k".into(), EntryId::ZERO);
        for (answer, may_refuse) in [(value, true), (Reply::ClientExpired, false)] {
            let (mut expected, _) = expecting(reply(answer));
            assert_eq!(expected.match_reply(REQUEST, Some(busy)).is_ok(), may_refuse);
        }
    }

    #[test]
    fn only_the_reply_with_a_page_may_come_after_the_first_iteration() {
        let (page, at) = (ScanPage::default(), EntryId::ZERO);
        assert!(expecting(reply(Reply::Page { page, at })).0.first().is_none());
        assert!(expecting(reply(Reply::ClientExpired)).0.first().is_some());
    }

    #[test]
    fn a_message_must_be_sent_to_its_own_peer() {
        let (to, message) = (NodeId(1), Message::Vote { epoch: Epoch(1) });
        let (mut expected, sum) = expecting(Effect::Send { to, message });
        assert!(expected.match_send(NodeId(2), false, sum).is_err());
        assert!(expected.match_send(to, false, sum).is_ok());
    }

    #[test]
    fn only_its_own_request_may_be_replied_to() {
        let (mut expected, sum) = expecting(reply(Reply::ClientExpired));
        assert!(expected.match_reply(RequestId(2), Some(sum)).is_err());
        assert!(expected.match_reply(REQUEST, Some(sum)).is_ok());
    }
}

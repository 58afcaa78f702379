//! Checks the phrases that say what a step has sent or delivered, and the reasons for a decision.

use super::Run;
use katakv_core::{Effect, Log, Message, NodeId, Reply, Role, Timer};
use katakv_model_actors::{Action, MemNode, Msg};

impl Run<'_> {
    fn receivers(&self, kind: &str) -> Vec<String> {
        Vec::from_iter(self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } if message.to_string().starts_with(kind) => Some(to.to_string()),
            _ => None,
        }))
    }

    pub(super) fn sends_kind(&self, kind: &str) -> bool {
        !self.receivers(kind).is_empty()
    }

    pub fn replies_at(&self, id: NodeId) -> bool {
        self.action.node() == id && self.effects.iter().any(|it| matches!(it, Effect::Reply { .. }))
    }

    /// The replies that reach a client in this step: those that do not enter the network, or that leave it.
    pub fn delivered_replies(&self) -> Vec<Reply> {
        if let Action::Deliver {
            msg: Msg::Reply(_, reply),
            ..
        } = self.action
        {
            return vec![reply.clone()];
        }
        let is_in_flight = |msg| self.after.network().envelopes().any(|it| it.msg == msg);
        Vec::from_iter(self.effects.iter().cloned().filter_map(|effect| match effect {
            Effect::Reply { request, reply } if !is_in_flight(Msg::Reply(request, reply.clone())) => {
                Some(reply)
            }
            _ => None,
        }))
    }

    /// Whether the step has each result that its numbered sentence names.
    pub fn is_called(&self, event: &str) -> bool {
        let id = self.action.node();
        let Some(after) = self.after.find(id) else {
            return true;
        };
        let results = [
            ("and restarts", !after.refused()),
            ("log compacted", !after.refused()),
            ("steps down", after.node().leader() != Some(id)),
            ("is rebuilt", !after.node().membership().is_voter()),
            ("sends heartbeats", self.sends_kind("Append ")),
            ("asks for pre-votes", self.sends_kind("PreVote ")),
            ("what it had promised", self.sends_kind("Restarted")),
            ("campaigns", matches!(after.node().role(), Role::Candidate { .. })),
        ];
        results
            .iter()
            .all(|(words, is_true)| *is_true || !event.ends_with(words))
    }

    pub(super) fn message_does(&self, phrase: &str, old: &MemNode, new: &MemNode) -> Option<bool> {
        if phrase.contains('“') {
            return None;
        }
        if let Some((decision, reason)) = phrase.split_once(": ") {
            return Some(self.does(decision)? && self.is_reason(reason, old)?);
        }
        Some(
            match Vec::from_iter(phrase.split(' ').filter(|word| *word != "and"))[..] {
                ["sends", kind, "to", ref named @ ..] => named
                    .iter()
                    .all(|id| self.receivers(kind).contains(&id.to_string())),
                ["holds", "back", kind, ..] => new
                    .held_messages()
                    .any(|(_, it)| it.to_string().starts_with(kind)),
                ["notes", "that", id, .., index] => new
                    .followers()
                    .any(|(peer, it)| [peer.to_string(), it.matched.to_string()] == [id, index]),
                ["tells", id, ..] if !self.receivers("").contains(&id.to_owned()) => false,
                ["resets", ..] => self.effects.contains(&Effect::Arm(Timer::Election)),
                ["changes", "nothing"] => old == new && self.effects.is_empty(),
                _ => return None,
            },
        )
    }

    fn is_reason(&self, reason: &str, old: &MemNode) -> Option<bool> {
        let Action::Deliver {
            msg: Msg::Peer(Message::RequestVote { epoch, last } | Message::PreVote { epoch, last }),
            ..
        } = self.action
        else {
            let is_silent = old.followers().any(|(_, it)| it.missed_heartbeats > 0);
            return reason.starts_with("no majority").then_some(is_silent);
        };
        let names = |id: Option<NodeId>| {
            *epoch == old.epoch() && id.is_some_and(|id| reason.contains(&id.to_string()))
        };
        let reasons = [
            ("earlier epoch", *epoch < old.epoch()),
            ("learner", !old.membership().is_voter()),
            ("restart", old.checks_rollback()),
            ("already voted", names(old.hard().vote)),
            ("for the leader", names(old.leader())),
            ("its log counts as fresher", old.log().last() <= *last),
            ("its log is fresher", old.log().last() > *last),
        ];
        Some(reasons.into_iter().find(|(words, _)| reason.contains(words))?.1)
    }
}

//! The first client sends its token to the second client, which merges the token into its own.

use super::{Client, TOKEN, Workload};
use crate::world::network::Msg;
use crate::world::replica::DynRules;
use katakv_core::session::{Merge, Token};
use katakv_core::{EntryId, Outcome, Reply};

/// A merge in progress. The client's session reads belong to the merge until it has a result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Merging {
    pub(super) merge: Merge,
    /// The position that the first client has sent.
    received: EntryId,
    /// Whether a read under that position must return the key's value.
    has_value: bool,
}

impl Client {
    /// Whether a merge of tokens is waiting for a replica's reply.
    pub fn is_merging(&self) -> bool {
        self.merging.is_some()
    }

    /// Encodes the session token as one message for each position. `Reply::Written` tells the receiver's
    /// oracle that reads must return the key's value, and `Reply::Value` that they need not.
    pub(crate) fn hand_over(&mut self) -> impl Iterator<Item = Msg> {
        self.handovers += 1;
        self.token().positions().map(|at| {
            let reply = if self.expects_value_at(at) {
                Reply::Written {
                    at,
                    copies: 1,
                    outcome: Outcome::Done,
                }
            } else {
                Reply::Value {
                    value: None,
                    version: None,
                    at,
                    expires_ms: None,
                }
            };
            Msg::Reply(TOKEN, reply)
        })
    }

    /// Begins to merge a position of the first client. That cancels the read or the merge in progress.
    pub(super) fn receive_token(&mut self, workload: &Workload, message: &Reply) {
        let (Reply::Written { at, .. } | Reply::Value { at, .. }) = message else {
            return;
        };
        self.awaited = None;
        self.reading = None;
        self.merging = None;
        match workload.rules.merge(&self.token(), &Token::new(*at, None)) {
            None => self.was_refused_merge = true,
            Some(merge) if workload.has_former_merges && merge.result().is_none() => {}
            Some(merge) => {
                let merging = Merging {
                    merge,
                    received: *at,
                    has_value: matches!(message, Reply::Written { .. }),
                };
                self.continue_merge(workload.rules, merging);
            }
        }
    }

    /// Adopts the result of the merge, if there is one yet.
    pub(super) fn continue_merge(&mut self, rules: &DynRules, merging: Merging) {
        let Some((merged, reported)) = merging.merge.result() else {
            self.merging = Some(Box::new(merging));
            return;
        };
        for at in self.token().positions().chain([merging.received]) {
            let is_kept = merged
                .positions()
                .any(|kept| kept.epoch == at.epoch && kept >= at);
            if !is_kept && !reported.iter().any(|range| range.epoch == at.epoch) {
                self.dropped.push(at);
            }
        }
        self.store_token(rules, merged);
        self.observe_write(merging.received, merging.has_value);
        for range in &reported {
            self.told.excuse(range);
        }
    }
}

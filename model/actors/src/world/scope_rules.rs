//! Checks which bounds of a scope may be combined.

use super::scope::{Scope, Stage, Start};
use crate::world::losses::Loss;
use crate::world::network::NetworkKind;
use katakv_core::Limits;

impl Scope {
    /// Whether every optional part of the protocol is on, as in a server. Sizes and timeouts may be smaller.
    pub fn has_server_switches(&self) -> bool {
        let switches = |it: Limits| {
            [
                it.push_commit,
                it.pre_vote,
                it.quarantine,
                it.quorum_heartbeats > 0,
                it.recall_attempts > 0,
            ]
        };
        switches(self.limits) == switches(Limits::of_server())
    }

    /// Whether disks may go back or be replaced unnoticed while the rollback check is off. No server runs
    /// like that.
    pub fn trusts_old_disks(&self) -> bool {
        let goes_back = self.losses.1.iter().any(|loss| matches!(loss, Loss::Latest(_)));
        self.losses.0 > 0 && goes_back && self.limits.recall_attempts == 0
    }

    /// Why the model cannot have these bounds, if it cannot.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let limits = self.limits;
        let is_registered = self.start == Start::Registered;
        let script = self
            .client
            .map_or((0, 0), |script| (script.writes.len(), script.reads));
        let writes = self.all_writes();
        let sizes = [
            limits.window,
            limits.append_entries_max,
            limits.append_bytes_max,
            limits.uncommitted_max,
            limits.clients_max,
            limits.expired_max,
        ];
        let rules = [
            (
                self.client.is_none() || writes > 0,
                "a `client` needs a write to read",
            ),
            (
                self.reads == 0 || script.0 == 0 || self.network != NetworkKind::Duplicating,
                "a `client` that writes cannot send linearizable `reads` on a duplicating network: say writes=1,client={writes=[],reads=1}",
            ),
            (
                is_registered || (self.retries == 0 && self.registrations == 0 && !self.counts),
                "`retries`, `registrations` and `counts` need start=Registered",
            ),
            (
                self.router.is_none() || self.client.is_some(),
                "a `router` needs a `client`",
            ),
            (
                self.handovers == 0 || (self.client.is_some() && self.router.is_none()),
                "`handovers` need a `client`, and no `router`",
            ),
            (
                script.0 == 0 || (self.transactions == 0 && !is_registered),
                "a `client` that writes allows no `transactions` and no start=Registered",
            ),
            (
                self.first_client_write() == 0 || !(self.deletes || self.increments || self.ttl.is_some()),
                "a `client` overwrites only plain puts: say writes=0, or leave out `deletes`, `increments` and `ttl`",
            ),
            (
                self.first_client_write() == 0
                    || self
                        .batches
                        .iter()
                        .any(|batch| self.writes.is_multiple_of(*batch)),
                "a `client` waits for all other `writes`, so one of the `batches` must divide them",
            ),
            (
                writes <= self.writes_max().into() && self.reads.max(script.1) <= 8,
                "a scope has at most 8 writes and 8 reads",
            ),
            (
                self.moves == 0 || (!self.symmetry && self.router.is_none()),
                "`moves` need symmetry=false, and no `router`",
            ),
            (
                self.moves > 0 || (self.undos == 0 && self.stage.is_none()),
                "`undos` and a `stage` need `moves`",
            ),
            (
                self.stage.is_none()
                    || (self.start != Start::Fresh && matches!(self.leaving, [1 | 2, ..]))
                    || (self.start != Start::Fresh
                        && self.stage == Some(Stage::Joint)
                        && self.leaving.first() == Some(&0)),
                "a `stage` needs a `start` with a leader, and `leaving` begins with 1 or 2, or with 0 at stage=Joint",
            ),
            (
                self.unsteady.is_empty() || (self.losses.0 > 0 && !self.symmetry),
                "`unsteady` needs `losses` and `symmetry=false`",
            ),
            (
                self.nodes == 4 || (self.moves > 0 && (4..=6).contains(&self.nodes)),
                "`nodes` are 4 to 6, and need `moves`",
            ),
            (
                self.moved == 0
                    || (self.moved <= self.moves.min(self.nodes.saturating_sub(3))
                        && self.start != Start::Fresh
                        && self.stage.is_none()),
                "`moved` needs as many `moves`, three more `nodes`, a `start` with a leader, and no `stage`",
            ),
            ((1..=100).contains(&self.epochs), "a scope has 1 to 100 `epochs`"),
            (!self.batches.contains(&0), "each of the `batches` has a write"),
            (self.ttl != Some(0), "a `ttl` is at least 1, or none"),
            (
                !self.losses.1.contains(&Loss::Latest(0)),
                "a disk goes back by at least one record",
            ),
            (
                !(self.batches.is_empty() || self.levels.is_empty() || self.stores.is_empty()),
                "`batches`, `levels` and `stores` are not empty",
            ),
            (
                !sizes.contains(&0),
                "`window`, and the limits of appends, uncommitted entries, clients and expired keys, are at least 1",
            ),
            (
                !limits.pre_vote || self.pre_votes > 0 || self.transfers > 0 || self.start != Start::Fresh,
                "with `pre_vote`, an election needs `pre_votes`",
            ),
        ];
        rules.into_iter().find(|(holds, _)| !holds).map(|(_, why)| why)
    }
}

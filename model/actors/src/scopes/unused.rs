//! Finds the bounds that need another bound to take full effect, such as `stores` without a crash.
//!
//! Such a bound may still change the search: with two writes, `batches=[2,3]` allows no batch of three, but
//! it does allow one of two.

use crate::world::disk::DAMAGE_DEPTH;
use crate::world::losses::Loss;
use crate::world::network::NetworkKind;
use crate::world::nodes::MEMBERS;
use crate::world::scope::{Scope, Start};
use crate::world::scope_set::ScopeSet;
use katakv_core::AckLevel;

/// Each key whose value a search of `scope` cannot fully use, and what that key needs.
pub(super) fn keys(scope: &Scope) -> impl Iterator<Item = (&'static str, &'static str)> {
    let writes = scope.all_writes();
    let is_registered = scope.start == Start::Registered;
    let fits = |batch: &u8| *batch <= scope.writes;
    let has_losses = scope.losses.0 > 0;
    let has_starts = scope.crashes > 0 || has_losses || scope.moves > 0 || scope.start == Start::Fresh;
    let is_node = |id: &u8| {
        MEMBERS
            .into_iter()
            .chain(scope.joining_nodes())
            .any(|node| node.0 == *id)
    };
    let sends_requests = scope.has_writing_client() || scope.client.is_some_and(|script| script.reads > 0);
    let mut levels = scope
        .levels
        .iter()
        .chain(scope.client.map_or(&[][..], |script| script.writes));
    let rules = [
        (
            "writes",
            is_registered || scope.batches.iter().any(fits),
            "one of the `batches` to be that small",
        ),
        (
            "levels",
            scope.writes + scope.transactions > 0 || scope.sandbox,
            "`writes` or `transactions`. A client actor has its own levels, as in client={writes=[leader],reads=1}",
        ),
        (
            "batches",
            !is_registered && scope.batches.iter().all(fits),
            "that many `writes`, and no start=Registered",
        ),
        (
            "deletes",
            writes > 1 && !scope.increments,
            "two `writes`, and no `increments`",
        ),
        ("increments", writes > 0, "`writes`"),
        ("retries", writes > 0, "`writes`"),
        ("counts", writes > 0, "`writes`"),
        ("client", sends_requests, "a write or a read"),
        (
            "ttl",
            writes > 0 && !scope.increments,
            "`writes`, and no `increments`",
        ),
        (
            "expiries",
            scope.ttl.is_some_and(|ttl| ttl <= scope.ticks),
            "a `ttl`, and that many `ticks`",
        ),
        (
            "pre_votes",
            scope.limits.pre_vote || scope.moves > 0 || has_losses,
            "pre_vote=true",
        ),
        ("stores", scope.crashes > 0, "`crashes`"),
        (
            "losses",
            !scope.losses.1.is_empty() && scope.losses.1.iter().all(can_happen),
            "a kind of loss, as in losses=[1,[disk]]. A disk goes back by 1, 2 or all 255 records",
        ),
        ("losses_at_once", has_losses, "`losses`"),
        (
            "unsteady",
            scope.unsteady.iter().all(is_node),
            "ids of the scope's nodes",
        ),
        (
            "unanswered",
            has_starts && scope.limits.recall_attempts > 0,
            "`recall_attempts`, and `crashes` or `losses`",
        ),
        ("transfers", scope.epochs > 1, "two `epochs`"),
        ("takes_turns", scope.handovers > 0, "`handovers`"),
        (
            "sandbox",
            scope.no_ops || writes > 8,
            "`no_ops`, or more than 8 `writes`",
        ),
        ("sick", scope.transfers > 0, "`transfers`"),
        (
            "leaving",
            scope.moves > 0 && scope.leaving.iter().all(is_node),
            "`moves`, and ids of the scope's nodes",
        ),
        ("reads_waiting_max", scope.reads > 0 || scope.no_ops, "`reads`"),
        (
            "transfer_heartbeats",
            scope.transfers > 0 || scope.moves > 0,
            "`transfers`",
        ),
        (
            "leader_acks_max",
            levels.any(|level| *level == AckLevel::Leader),
            "a write at level leader",
        ),
        ("clients_max", is_registered, "start=Registered"),
        ("expired_max", scope.expiries > 0, "`expiries`"),
        (
            "recoverability",
            scope.set != ScopeSet::Deep,
            "an exhaustive search, and a deep scope gets random walks without --actors",
        ),
        (
            "skip_no_op_deliveries",
            scope.network != NetworkKind::Ordered,
            "a network that reorders",
        ),
    ];
    rules
        .into_iter()
        .filter(|(_, is_used, _)| !is_used)
        .map(|(key, _, needs)| (key, needs))
}

/// Whether the model can simulate `loss`. Its disk remembers only its last few states.
fn can_happen(loss: &Loss) -> bool {
    match *loss {
        Loss::Disk | Loss::Record | Loss::ALL_RECORDS => true,
        Loss::Latest(records) => records <= DAMAGE_DEPTH,
    }
}

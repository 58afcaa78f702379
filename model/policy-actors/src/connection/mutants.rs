//! Deliberate bugs in the rules of a connection. Each overrides one method.

use super::properties::*;
use crate::Mutant;
use katakv_core::{Bytes, Correct, EntryId, LostRange};
use katakv_policy::connection::{ConnectionRules, Identity, LogEnd, Observation, Positions, User};

macro_rules! mutant {
    ($name:literal, $violates:expr, $description:literal, $rule:item) => {{
        struct Wrong;
        impl ConnectionRules for Wrong {
            $rule
        }
        Mutant { name: $name, description: $description, violates: $violates, rules: &Wrong }
    }};
}

/// The mutants, each with a property that it violates.
pub const MUTANTS: &[Mutant<dyn ConnectionRules + Sync>] = &[
    mutant!(
        "token-read-ignores-watch",
        NO_LOST_UPDATE,
        "a read does not raise the minimum read position, so a read with a token may be older than the \
         WATCH before it",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            match observation {
                Observation::Read(at) => user.seen.record_read(at),
                _ => Correct.observe(positions, user, observation),
            }
        }
    ),
    mutant!(
        "token-replaces-the-connection",
        READS_ITS_WRITES,
        "a read with a token ignores the minimum read position, so it misses the write before it in a \
         pipeline",
        fn min_read_position(&self, positions: &Positions, user: &User, key: Option<&Bytes>) -> EntryId {
            match user.identity {
                Identity::Connection => Correct.min_read_position(positions, user, key),
                _ => EntryId::ZERO,
            }
        }
    ),
    mutant!(
        "floor-ignores-the-token",
        READS_ITS_WRITES,
        "a read with a token ignores that token's uncommitted writes to other keys",
        fn min_read_position(&self, positions: &Positions, _: &User, key: Option<&Bytes>) -> EntryId {
            Correct.min_read_position(positions, &User::default(), key)
        }
    ),
    mutant!(
        "floor-ignores-reads-with-tokens",
        MONOTONIC,
        "a read with a token does not raise the minimum read position, so a later read on the connection \
         may return an older state",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            match observation {
                Observation::Read(at) if user.identity != Identity::Connection => user.seen.record_read(at),
                _ => Correct.observe(positions, user, observation),
            }
        }
    ),
    mutant!(
        "floor-enters-the-token",
        OWN_LOSS,
        "a read copies the minimum read position into its session, which then has another user's \
         uncommitted write",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            Correct.observe(positions, user, observation);
            if let Observation::Read(_) = observation {
                user.seen.record_read(positions.min_read.highest());
            }
        }
    ),
    mutant!(
        "entry-shared-in-doubt",
        WRITE_FINDS_LOSS,
        "the port never checks a token's earlier writes before it takes the next one, so it misses that one of them is lost",
        fn may_share_entry(&self, _: &User) -> bool {
            true
        }
    ),
    mutant!(
        "shared-read-ignores-the-session",
        LOSS_IS_REPORTED,
        "a command uses a shared read from a later epoch, which lacks its session's lost write",
        fn may_share_read(&self, positions: &Positions, _: &User, at: EntryId) -> bool {
            at >= positions.min_read.highest()
        }
    ),
    mutant!(
        "shared-entry-hides-a-loss",
        LOSS_IS_REPORTED,
        "the port answers a GET from the SET before it, and so never asks whether a failover has lost an earlier write of that user",
        fn must_check_shared_read(&self, _: &User) -> bool {
            false
        }
    ),
    mutant!(
        "wait-counts-a-loss-as-zero",
        WAIT_COVERS,
        "WAIT turns the partition's LOST into a count of 0 and forgets that write, so a later count succeeds",
        fn followers(&self, copies: Result<u8, LostRange>) -> Result<u8, LostRange> {
            Correct.followers(copies).or(Ok(0))
        }
    ),
    mutant!(
        "wait-covers-only-the-last-epoch",
        WAIT_COVERS,
        "WAIT covers only the last write with a token, although a failover may have lost an earlier one",
        fn awaited(&self, positions: &Positions, user: &User) -> Vec<EntryId> {
            let mut positions = positions.clone();
            positions.written_by_others = Vec::from_iter(positions.written_by_others.pop());
            Correct.awaited(&positions, user)
        }
    ),
    mutant!(
        "wait-ignores-the-doubt",
        WAIT_COVERS,
        "WAIT covers only the last write without a token, although a failover may have lost an earlier one",
        fn awaited(&self, positions: &Positions, _: &User) -> Vec<EntryId> {
            Correct.awaited(positions, &User::default())
        }
    ),
    mutant!(
        "any-loss-satisfies-wait",
        WAIT_COVERS,
        "one user's LOST makes WAIT forget the lost write of another user",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            match observation {
                Observation::Lost(range) => Correct.observe(positions, user, Observation::AwaitedLost(range)),
                _ => Correct.observe(positions, user, observation),
            }
        }
    ),
    mutant!(
        "wait-trusts-a-deposed-leader",
        WAIT_COVERS,
        "a write that a deposed leader acknowledges makes WAIT forget the newer write before it",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            Correct.observe(positions, user, observation);
            match (observation, user.identity) {
                (Observation::Uncommitted(at, _), Identity::Connection) => positions.written = vec![at],
                (Observation::Uncommitted(at, _), _) => positions.written_by_others.retain(|it| *it <= at),
                _ => {}
            }
        }
    ),
    mutant!(
        "reset-keeps-the-writes",
        OWN_LOSS,
        "WAIT covers the writes from before RESET, so a pool's next user gets LOST for a stranger's write",
        fn observe(&self, positions: &mut Positions, user: &mut User, observation: Observation<'_>) {
            match observation {
                Observation::Reset => *user = User::default(),
                _ => Correct.observe(positions, user, observation),
            }
        }
    ),
    mutant!(
        "log-ends-at-the-commit",
        WAIT_COVERS,
        "after RESET, WAIT covers only committed entries, and so misses an earlier write at level leader",
        fn log_end(&self, committed: EntryId) -> LogEnd {
            let mut search = Correct.log_end(committed);
            search.lacked = Some(committed.index.next());
            search
        }
    ),
    mutant!(
        "early-read-always-counts",
        LEADER_READS,
        "the port reads several keys at any replica, and asks the leader how far it is, by a linearizable read of a. The port does not read again if the replica was behind",
        fn may_use_early_read(&self, _: EntryId, _: EntryId) -> bool {
            true
        }
    ),
];

//! Mutants that violate only liveness. They are safe and can recover from every state, but some fair run
//! never reaches a goal.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, EntryId, Input, Log, MemLog, Message, Rules, SessionRead, Timer};

pub(super) const WAITS_FOR_EVERY_PEER: Mutant = Mutant {
    name: "waits-for-every-peer",
    description: "a restarted replica votes only after every peer has confirmed that its disk has lost nothing, even a dead peer",
    source: "Raft §2: a majority is enough to be available",
    scope: "production with client=none,disks=Immediate,pre_votes=0",
    rules: &WaitsForEveryPeer,
    caught_by: CaughtBy::Properties(&["after a leader dies, another serves"]),
};

struct WaitsForEveryPeer;

impl Rules for WaitsForEveryPeer {
    fn waits_out(&self, _has_quorum: bool) -> bool {
        false
    }
}

pub(super) const HEARTBEAT_DELAYS_THE_QUESTION: Mutant = Mutant {
    name: "heartbeat-delays-the-question",
    description: "each heartbeat restarts the timer of a restarted replica, so that replica never repeats a lost question",
    source: "Raft §5.2: an append restarts the election timer, which here has a second job",
    scope: "production with client=none,disks=Immediate,pre_votes=0",
    rules: &HeartbeatDelaysTheQuestion,
    caught_by: CaughtBy::Properties(&["a restarted replica counts again"]),
};

struct HeartbeatDelaysTheQuestion;

impl Mutation for HeartbeatDelaysTheQuestion {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Receive {
            from,
            message: Message::Append { .. },
        } = input
            && node.checks_rollback()
            && node.leader() == Some(*from)
        {
            effects.push(Effect::Arm(Timer::Election));
        }
    }
}

pub(super) const FRESHER_MUST_BE_LONGER: Mutant = Mutant {
    name: "fresher-must-be-longer",
    description: "a voter refuses a candidate whose log is shorter, even if that log ends in a later epoch",
    source: "Raft §5.4.1: the length decides only between logs that end in the same term",
    scope: "production with batches=[2],client=none,disks=Immediate,writes=2",
    rules: &FresherMustBeLonger,
    caught_by: CaughtBy::Properties(&["after a leader dies, another serves"]),
};

struct FresherMustBeLonger;

impl Rules for FresherMustBeLonger {
    fn fresh_enough(&self, candidate: EntryId, own: EntryId) -> bool {
        candidate.epoch >= own.epoch && candidate.index >= own.index
    }
}

pub(super) const HEARTBEAT_HIDES_A_GAP: Mutant = Mutant {
    name: "heartbeat-hides-a-gap",
    description: "heartbeats refer only to entries that the follower has acknowledged, so nobody notices that an append was lost",
    source: "Raft §5.3: the leader retries until every follower has every entry",
    scope: "production with client=none,crashes=0,disks=Immediate,pre_votes=0,writes=1",
    rules: &HeartbeatHidesAGap,
    caught_by: CaughtBy::Properties(&["a committed write reaches every replica"]),
};

struct HeartbeatHidesAGap;

impl Mutation for HeartbeatHidesAGap {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        for effect in effects
            .iter_mut()
            .filter(|_| *input == Input::Timeout(Timer::Heartbeat))
        {
            if let Effect::Send {
                to,
                message: Message::Append { prev, .. },
            } = effect
                && let Some(progress) = node.progress_of(*to)
                && let Some(epoch) = node.log().epoch_at(progress.matched)
            {
                *prev = EntryId::new(epoch, progress.matched);
            }
        }
    }
}

pub(super) const TOKEN_MUST_BE_PASSED: Mutant = Mutant {
    name: "token-must-be-passed",
    description: "a replica answers a read only once it has applied more than the client's last write, which never \
                  happens in an idle cluster",
    source: "Terry et al. 1994: a server may answer once it includes the session's writes",
    scope: "production with client=none,crashes=0,disks=Immediate,writes=1",
    rules: &TokenMustBePassed,
    caught_by: CaughtBy::Properties(&["a session's read is answered"]),
};

struct TokenMustBePassed;

impl Mutation for TokenMustBePassed {
    fn session_read(&self, log: &MemLog, applied: EntryId, seen: EntryId) -> SessionRead {
        match applied == seen {
            true => SessionRead::NotCaughtUp,
            false => katakv_core::session_read(log, applied, seen),
        }
    }
}

pub(super) const NEWCOMER_ASKED_ONCE: Mutant = Mutant {
    name: "newcomer-asked-once",
    description: "the leader sends heartbeats to a joining node only after that node has answered, so one lost message \
                  is never repeated",
    source: "Ongaro's thesis, §4.2.1: the leader replicates to a new server as to any other",
    scope: "move-production with client=none,pre_votes=0,stage=none",
    rules: &NewcomerAskedOnce,
    caught_by: CaughtBy::Properties(&["a move ends"]),
};

struct NewcomerAskedOnce;

impl Mutation for NewcomerAskedOnce {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let (Input::Timeout(Timer::Heartbeat), Some(moving)) = (input, node.members().moving)
            && node
                .progress_of(moving.to)
                .is_some_and(|progress| progress.probing)
        {
            effects.retain(|effect| !matches!(effect, Effect::Send { to, .. } if *to == moving.to));
        }
    }
}

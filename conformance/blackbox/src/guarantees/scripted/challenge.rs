//! Tests the intersection of two quorums. After a [`Partition`], a replica that was cut off campaigns. Its
//! majority shares as few replicas as possible with the leader's side, so one voter may be all that protects
//! the acknowledged writes. Before the election, that voter suffers a fault, which must not make it forget
//! those writes.
//!
//! The lagging replica may legally win, since a Paxos leader fetches the entries that it lacks. So the winner
//! serves, and clients then read to detect a lost write.

use super::{ALL, Partition, Script};
use crate::guarantees::violation::Violation;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// What happens to a voter that is in both quorums.
#[derive(Clone, Copy)]
pub enum VoterFault {
    /// The voter restarts, perhaps after a custom action that the node declares, such as a compaction.
    Restart,
    /// Old messages of each kind arrive, the oldest last.
    LateMessages,
    /// The voter crashes between two consecutive syncs during an election. The number says how many such gaps
    /// between syncs it survives first.
    TornElection(usize),
}

impl Script<'_> {
    /// Applies the fault `upset` to the voters from the leader's side of `partition`, and then lets a replica
    /// that was cut off campaign. Returns whether the fault could be applied.
    pub fn challenge_leader(&mut self, partition: &Partition, upset: VoterFault) -> Result<bool, Violation> {
        // Usually move the old leader to the end, so that the voter in both quorums is one of its followers.
        let mut side = partition.side.clone();
        if self.chance(0.85) {
            side.rotate_left(1);
        }
        let mut quorum = self.shuffled(self.others(&side));
        quorum.extend(&side);
        quorum.truncate(self.world.replicas.len() / 2 + 1);
        let challenger = quorum[0];
        let voters = &quorum[1..];
        self.withheld.clone_from(&partition.withheld);
        for &voter in voters.iter().filter(|node| side.contains(node)) {
            if !self.apply_voter_fault(voter, &side, upset)? {
                return Ok(false);
            }
        }
        let has_won = match upset {
            VoterFault::LateMessages if self.chance(0.3) => {
                // Deliver old messages to the campaigning challenger, which must not count an earlier
                // election's votes.
                self.restart_if_leading(challenger)?;
                self.fire_timers_until_send(challenger)?;
                self.deliver_late(challenger)?;
                self.leads(challenger)? || self.elect(challenger, voters)?
            }
            VoterFault::TornElection(_) => {
                // Campaign only once. Before a second attempt the voter would time out, and overwrite the
                // half-written state on its disk.
                self.restart_if_leading(challenger)?;
                self.campaign(challenger, voters)?
            }
            _ => self.elect(challenger, voters)?,
        };
        if has_won {
            self.replicate_and_write(&quorum)?;
            quorum.iter().try_for_each(|node| self.read(*node))?;
            self.exchange_messages(&quorum, 3)?;
        }
        Ok(true)
    }

    fn apply_voter_fault(&mut self, voter: u8, side: &[u8], upset: VoterFault) -> Result<bool, Violation> {
        match upset {
            VoterFault::Restart => {
                if self.chance(0.6) {
                    self.tear = Some((voter, self.rng.one_of(&[0, 0, 1, 2])));
                    self.take_offered_action(voter)?;
                    self.tear = None;
                }
                self.restart(voter)?;
            }
            VoterFault::LateMessages => {
                if !self.deliver_late(voter)? {
                    return Ok(false);
                }
            }
            VoterFault::TornElection(gaps) => {
                let candidate = if self.chance(0.6) {
                    voter
                } else {
                    self.rng.one_of(side)
                };
                self.restart_if_leading(candidate)?;
                self.tear = Some((voter, gaps));
                self.campaign(candidate, side)?;
                return Ok(self.tear.take().is_none());
            }
        }
        self.read(voter)?;
        Ok(true)
    }

    /// Delivers to `node` one old message of each kind from each peer, and may crash it between two of the
    /// resulting syncs. Does nothing and returns false if the links never reorder messages.
    pub(super) fn deliver_late(&mut self, node: u8) -> Result<bool, Violation> {
        if self.world.setup.offers.links.keep_order() {
            return Ok(false);
        }
        self.withhold(|letter| letter.to == node);
        let mut old = Vec::from_iter(self.withheld.extract_if(.., |letter| letter.to == node));
        // The map below keeps the last message of each sender and kind: the newest, or a random one after a
        // shuffle.
        old.sort_by_key(|letter| letter.number);
        if self.chance(0.5) {
            old.sort_by_cached_key(|_| self.rng.word());
        }
        let by_kind = old
            .into_iter()
            .map(|letter| ((letter.from, letter.message.kind), letter));
        let mut late = Vec::from_iter(BTreeMap::from_iter(by_kind).into_values());
        late.sort_by_key(|letter| Reverse(letter.number));
        self.tear = Some((node, self.rng.one_of(&[0, 1, ALL])));
        for letter in late {
            let delivery = letter.delivery();
            self.world.network.push(letter);
            self.step(&delivery)?;
        }
        self.tear = None;
        Ok(true)
    }
}

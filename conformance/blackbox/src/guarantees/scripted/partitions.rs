//! A random sequence of network partitions. In each, a leader serves its side, usually a bare majority, and
//! the other replicas fall behind. After a few partitions, logs have diverged, been truncated or been
//! replaced by a snapshot, and some writes are protected by only one voter.

use super::Script;
use crate::guarantees::action::Action;
use crate::guarantees::offers::Reads;
use crate::guarantees::violation::Violation;
use crate::guarantees::world::InFlightMessage;

/// The most round trips before the leader's next timeout. Some protocols would never stop sending.
const TRIPS_MAX: usize = 16;

/// The most steps in one exchange of messages. A bound on round trips is not enough, since a protocol may
/// answer each message with several.
const EXCHANGE_STEPS_MAX: usize = 200;

/// How many timeouts a leader gets to acknowledge a write.
const HEARTBEATS_MAX: usize = 5;

#[derive(Clone)]
pub struct Partition {
    /// The leader, and then the replicas that it has reached.
    pub(super) side: Vec<u8>,
    /// The messages that may still arrive late.
    pub(super) withheld: Vec<InFlightMessage>,
    /// Whether the leader has acknowledged a write while a replica was cut off.
    pub has_served: bool,
    /// Whether the leader has just replaced another one.
    has_failed_over: bool,
}

impl Partition {
    pub fn leader(&self) -> u8 {
        self.side[0]
    }
}

impl Script<'_> {
    /// Plays the next network partition: keeps or replaces the leader, and lets it serve some of the
    /// replicas. `before` is the previous partition, if there was one.
    pub fn partition(&mut self, before: Option<&Partition>) -> Result<Partition, Violation> {
        self.withheld = before.map_or(Vec::new(), |before| before.withheld.clone());
        let informed = before.map_or(self.others(&[]), |before| before.side.clone());
        let has_served = before.is_some_and(|before| before.has_served);
        // A newly elected leader usually stays for another partition, so that it can repair the other
        // replicas' logs.
        let is_new = before.is_some_and(|before| before.has_failed_over);
        let stays = has_served && self.chance(if is_new { 0.7 } else { 0.3 }) && self.leads(informed[0])?;
        let quorum = if stays {
            informed
        } else {
            self.replace_leader(&informed, has_served)?
        };
        let leader = quorum[0];
        if !stays && self.chance(0.3) {
            self.deliver_late(leader)?;
        }

        // Usually choose the leader's side so that it overlaps the previous quorum as little as possible.
        let mut peers = self.shuffled(self.others(&[leader]));
        if self.chance(0.7) {
            peers.sort_by_key(|peer| quorum.contains(peer));
        }
        if self.chance(0.85) {
            peers.truncate(self.world.replicas.len() / 2);
        }
        if self.chance(0.2) {
            self.tear = Some((peers[0], self.rng.below(3)));
        }
        if stays && self.is_lossy() {
            self.withhold(|_| true);
        }
        let side = [&[leader], &peers[..]].concat();
        let has_served = if self.chance(0.8) {
            self.replicate_and_write(&side)?
        } else {
            // The partition ends while the followers are catching up.
            let trips = self.rng.below(5);
            self.exchange_messages(&side, trips)?;
            false
        };
        self.read_at_leader(&side, has_served)?;
        for &node in &side {
            if self.chance(0.4) {
                self.take_offered_action(node)?;
            }
        }
        Ok(Partition {
            has_served: has_served && side.len() < self.world.replicas.len(),
            has_failed_over: before.is_some() && !stays,
            side,
            withheld: std::mem::take(&mut self.withheld),
        })
    }

    /// Reads at the leader of `side`, so that the checks of the guarantees see what it has committed.
    fn read_at_leader(&mut self, side: &[u8], has_served: bool) -> Result<(), Violation> {
        // A linearizable read may append a log entry for each key. In that case, read only the latest write's
        // key.
        let is_costly = has_served && self.world.setup.offers.reads == Reads::Linearizable;
        let latest = self.world.checker.writes.values().next_back();
        let key = latest.filter(|_| is_costly).map(|fate| fate.write.key.clone());
        self.step(&Action::Read { node: side[0], key })?;
        if is_costly || (has_served && self.chance(0.5)) {
            // The followers learn of the commit, and a linearizable read completes.
            self.exchange_messages(side, TRIPS_MAX)?;
        }
        Ok(())
    }

    /// Whether this sequence of partitions loses messages. Half of the sequences only delay messages, so that
    /// a node that is slow to retransmit still makes progress.
    fn is_lossy(&self) -> bool {
        self.world.setup.seed.is_multiple_of(2)
    }

    /// Tries to elect a new leader. Returns the last candidate, followed by its voters. `informed` is the old
    /// leader's side. If that side has acknowledged a write (`has_served`), its followers usually campaign
    /// first, since the other replicas can hardly win.
    fn replace_leader(&mut self, informed: &[u8], has_served: bool) -> Result<Vec<u8>, Violation> {
        let old = informed[0];
        let has_stalled = has_served && self.chance(0.2);
        if has_stalled {
            self.stall_and_crash(informed)?;
        }
        // No follower gets these writes, so the logs diverge.
        let count = self.rng.one_of(&[0, 0, 0, 3, 7, 7, 7]);
        self.write(old, count)?;
        if count > 0 && self.chance(0.4) {
            self.deliver_late(old)?;
        }
        // Prefer the old leader as a voter only if it got no extra writes: with a longer log, it would
        // refuse.
        let old_votes = count == 0 && self.chance(0.8);
        let mut candidates = self.shuffled(self.others(&[]));
        if has_served && !has_stalled && self.chance(0.85) {
            candidates.sort_by_key(|node| !informed[1..].contains(node));
        }
        let mut quorum = Vec::new();
        for candidate in candidates {
            let mut voters = self.shuffled(self.others(&[candidate]));
            voters.sort_by_key(|voter| (*voter == old) != old_votes);
            voters.truncate(self.world.replicas.len() / 2);
            quorum = [&[candidate], &voters[..]].concat();
            if self.elect(candidate, &voters)? {
                break;
            }
        }
        Ok(quorum)
    }

    /// Lets the leader of `side` replicate writes while one replica's disk stalls, and then crashes that
    /// replica.
    fn stall_and_crash(&mut self, side: &[u8]) -> Result<(), Violation> {
        let node = if self.chance(0.7) { side[0] } else { side[1] };
        self.stalled = Some(node);
        self.write(side[0], 3)?;
        self.exchange_messages(side, TRIPS_MAX)?;
        self.stalled = None;
        self.restart(node)
    }

    /// Lets the leader, `side[0]`, bring its side up to date and take a write. Returns whether it has
    /// acknowledged one. Stops early after a crash between two syncs, so that the leader does not repair the
    /// damaged replica.
    pub(super) fn replicate_and_write(&mut self, side: &[u8]) -> Result<bool, Violation> {
        let leader = side[0];
        let earlier = self.world.checker.latest_write();
        for beat in 0..HEARTBEATS_MAX {
            if beat == 0 && self.is_lossy() && self.chance(0.5) {
                // Withhold the leader's messages, so that it has to retransmit. The originals may arrive much
                // later.
                self.fire_timers_until_send(leader)?;
                self.withhold(|letter| letter.from == leader);
            }
            if !self.exchange_messages(side, TRIPS_MAX)? {
                break;
            }
            // Send a new write on every other heartbeat: the leader may have refused the last one, or may
            // only be slow.
            if beat % 2 == 0 {
                self.write(leader, 1)?;
            }
            if !self.exchange_messages(side, TRIPS_MAX)? {
                break;
            }
            let mut new = self.world.checker.writes.range(earlier + 1..);
            if new.any(|(_, fate)| fate.acknowledged.is_some()) {
                return Ok(true);
            }
            if self.sees_leader && !self.leads(leader)? {
                break;
            }
        }
        Ok(false)
    }

    /// Delivers the messages within `side`, for up to this many round `trips`. If the leader has none for a
    /// follower, its timer fires first. Returns false if a crash between two syncs has ended the exchange.
    pub(super) fn exchange_messages(&mut self, side: &[u8], trips: usize) -> Result<bool, Violation> {
        let is_doomed = self.tear.is_some();
        if side[1..]
            .iter()
            .any(|peer| self.world.pending_deliveries(side, *peer).is_empty())
        {
            self.fire_timers_until_send(side[0])?;
        }
        let steps_max = self.world.steps + self.world.scale_to_cluster(EXCHANGE_STEPS_MAX);
        for &node in side.iter().rev().cycle().take(trips * side.len()) {
            let steps_left = steps_max.saturating_sub(self.world.steps);
            for delivery in self
                .world
                .pending_deliveries(side, node)
                .into_iter()
                .take(steps_left)
            {
                self.step(&delivery)?;
                if is_doomed && self.tear.is_none() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Tells `node` to take one of the actions that it offers.
    pub(super) fn take_offered_action(&mut self, node: u8) -> Result<(), Violation> {
        let actions = &self.world.setup.offers.actions;
        if actions.is_empty() {
            return Ok(());
        }
        let name = actions[self.rng.below(actions.len())].clone();
        self.step(&Action::Named { node, name })
    }
}

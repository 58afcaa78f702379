//! Pre-vote: a replica asks whether it would be elected, before it campaigns (thesis, §9.6, *Preventing
//! disruptions when a server rejoins the cluster*; etcd's `PreVote`).
//!
//! A campaign enters a new epoch, and so ends the current leadership. A replica that was cut off for a while
//! would depose a healthy leader just by coming back. So a replica that hears no leader asks the others
//! first. They grant the pre-vote if they hear no leader either, and if its log is fresh enough for their
//! votes. With a quorum it campaigns.
//!
//! The question carries the epoch that the replica *is* in, so the usual rule of epochs applies: a receiver
//! enters a later epoch, and ignores an earlier one. This matters for a replica that is ahead of its group in
//! epochs. It ignores its leader, and would stay locked out. Its question brings the others to its epoch.
//!
//! Pre-votes are not held until synced. They promise nothing: a replica may vote for another one a moment
//! later, and a crash that makes either side forget takes nothing away. Only votes elect, and these are held.
//! A late pre-vote can cause an unnecessary campaign, which is safe at any time.

use crate::election::campaign::insert;
use crate::step::Step;
use crate::{Branch, EntryId, Log, Message, NodeId, Role, Rules, Store, Timer};

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// The election timer fired.
    pub(crate) fn on_election_timeout(&mut self) {
        // A leader has a heartbeat timer. This one is late.
        if self.node.leads() {
            return self.rules.reached(Branch::ElectionTimerLate);
        }
        if !self.has_recalled() {
            return self.ask_again();
        }
        // A learner waits for a leader, however long that takes.
        if !self.is_eligible() {
            self.rules.reached(Branch::LearnerWaits);
            let leader = self.node.leader();
            self.follow(None);
            // It campaigned before it found out what its disk had lost. The others may never have heard of that epoch, and it
            // ignores their leader until they enter it. It does not count their answers.
            let has_campaigned = self.node.hard.vote == Some(self.node.id());
            // A newcomer whose move was undone finds out by asking. Its log need not name the leader.
            let may_be_dismissed = self.node.start_id().is_some() && !self.node.is_vacant();
            if has_campaigned && self.node.members().contains(self.node.id()) || may_be_dismissed {
                self.send_pre_votes(leader);
            }
            return self.arm(Timer::Election);
        }
        if self.node.config.limits.pre_vote {
            self.ask_for_pre_votes();
        } else {
            self.campaign();
        }
    }

    /// The replica gives up its leader first. So it grants the same question to others.
    fn ask_for_pre_votes(&mut self) {
        self.follow(None);
        let granted = vec![self.node.id()];
        self.node.role = Role::PreCandidate { granted };
        self.arm(Timer::Election);
        self.send_pre_votes(None);
    }

    /// A peer in an earlier epoch enters this one.
    fn send_pre_votes(&mut self, also_to: Option<NodeId>) {
        let (epoch, last) = (self.node.epoch(), self.node.log.last());
        let other = also_to.filter(|other| !self.node.members().contains(*other));
        for peer in self.node.peers().chain(other) {
            self.send(peer, Message::PreVote { epoch, last });
        }
    }

    /// A replica that hears no leader in this epoch asks for a pre-vote. A denial is no message.
    pub(crate) fn on_pre_vote(&mut self, from: NodeId, last: EntryId) {
        let would_vote = self.may_promise() && self.rules.fresh_enough(last, self.node.log.last());
        if !would_vote || !self.rules.may_pre_vote(self.node.leader(), from) {
            return self.rules.reached(Branch::PreVoteDenied);
        }
        let epoch = self.node.epoch();
        self.send(from, Message::PreVoted { epoch });
    }

    /// A peer would vote for this replica.
    pub(crate) fn on_pre_voted(&mut self, from: NodeId) {
        let electors = self.electors();
        // It may have heard a leader since, or campaigns already.
        let Role::PreCandidate { granted } = &mut self.node.role else {
            return self.rules.reached(Branch::PreVoteLate);
        };
        insert(granted, from);
        if electors.quorum(|member| granted.contains(&member)) {
            self.rules.reached(Branch::PreVoteWon);
            self.campaign();
        }
    }
}

//! Finds the call of [`Rules`] that a mutant answers differently from the correct protocol, and words it as a
//! question with both answers.
//!
//! `Watched` stands in for the mutant's rules. It forwards each call, and records the calls with a wrong
//! answer.

use crate::trigger::Comparison;
use katakv_core::{
    Branch, Bytes, Correct, Counter, Coverage, EntryId, Epoch, Index, Legacy, Members, Membership, Message,
    NodeId, Payload, Rules,
};
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::{Cluster, DynRules};
use std::cell::RefCell;

/// A call whose answer is wrong.
#[derive(Clone, PartialEq)]
pub struct Decision {
    method: &'static str,
    /// The question, as words that can follow “decides”.
    question: String,
    wrong: String,
    right: String,
}

impl Decision {
    /// Two texts: the wrong decision, which begins with `subject`, and the correct answer.
    pub fn told(&self, subject: &str) -> [String; 2] {
        let Decision {
            method,
            question,
            wrong,
            right,
        } = self;
        [
            without_ids(&format!("{subject} decides {question}. It says {wrong}.")),
            format!("The correct answer is {right} (`{method}`)."),
        ]
    }
}

/// Calls `run` with a cluster like `mutant`, and returns the first wrong decision whose correction changes
/// the result. Returns `None` if the mutant's bug is outside the core's rules.
pub fn decisive<T: PartialEq>(mutant: &Cluster, run: impl Fn(&Cluster) -> T) -> Option<Decision> {
    let watched = |corrected: Vec<Decision>| {
        let rules = mutant.rules;
        WATCH.set(Watch {
            rules,
            corrected,
            wrong: Vec::new(),
        });
        // A new `Cluster` has no cached steps.
        let result = run(&mutant.alike(mutant.scope, &Watched));
        (result, WATCH.with_borrow(|watch| watch.wrong.clone()))
    };
    let (result, wrong) = watched(Vec::new());
    // Either of two wrong answers may cause the result alone, so each try corrects one more of them.
    let count = (1..=wrong.len()).find(|count| watched(wrong[..*count].to_vec()).0 != result)?;
    Some(wrong[count - 1].clone())
}

fn counter_text(counter: Counter) -> &'static str {
    match counter {
        Counter::Writes => "waiting writes",
        Counter::Reads => "waiting reads",
        Counter::MissedHeartbeats => "unanswered heartbeats",
        Counter::Appends => "appends in flight",
        Counter::TransferHeartbeats => "heartbeats since the transfer began",
    }
}

/// Describes what a replica with this fault does, as words that can follow “whether”.
fn legacy_fault_text(fault: Legacy) -> &'static str {
    match fault {
        Legacy::TrustsEmptyDisk => {
            "it takes its empty disk for that of a new cluster, without asking its peers"
        }
        Legacy::ExcusesEarlierEpochs => {
            "a disk may lack an entry that it has acknowledged in an earlier epoch"
        }
        Legacy::GoesOnWithoutQuorum => "it may go on without the answers of a quorum",
        Legacy::SendsUnnamedVotes => "its vote may leave out the log that it is for",
        Legacy::RecordsVoidClaims => "it holds a peer to a claim on which nothing rests",
        Legacy::AdmitsOvertakenMessage => {
            "it will go on accepting what a peer sent before restarting, now that this peer has asked what it \
             had promised"
        }
        Legacy::AdmitsStaleAnswer => {
            "it accepts a peer's report of its claims that was meant for an earlier start"
        }
        Legacy::DistrustsBootstrapMember => {
            "it must be rebuilt, as a bootstrap member whose disk is still empty"
        }
    }
}

struct Watch {
    rules: &'static DynRules,
    /// The calls that get the correct answer.
    corrected: Vec<Decision>,
    wrong: Vec<Decision>,
}

thread_local! {
    /// The state of `Watched`. Rules are `'static` and shared, so they cannot own the state of one
    /// explanation.
    static WATCH: RefCell<Watch> = RefCell::new(Watch {
        rules: &Correct,
        corrected: Vec::new(),
        wrong: Vec::new(),
    });
}

struct Watched;

/// Passes a call on to the mutant, and notes it if the answer is wrong.
fn decide<T: PartialEq>(
    method: &'static str,
    call: impl Fn(&dyn Rules) -> T,
    question: impl Fn() -> String,
    words: impl Fn(&T) -> String,
) -> T {
    let rules = WATCH.with_borrow(|watch| watch.rules);
    let given = call(rules.rules());
    let correct = call(&Correct);
    if given == correct {
        return given;
    }
    let decision = Decision {
        method,
        question: question(),
        wrong: words(&given),
        right: words(&correct),
    };
    WATCH.with_borrow_mut(|watch| {
        if watch.corrected.contains(&decision) {
            return correct;
        }
        if !watch.wrong.contains(&decision) {
            watch.wrong.push(decision);
        }
        given
    })
}

/// Implements [`Rules`] for `Watched` and `Comparison`. Each row has a method, a function that words its
/// answer, and its question as the arguments of `format!`.
macro_rules! questions {
    ($($method:ident($($name:ident: $type:ty),*) -> $answer:ty = $words:expr, ($($question:tt)*);)*) => {
        // A method that is left out would get the correct answer, whatever the mutant says.
        #[deny(clippy::missing_trait_methods)]
        impl Rules for Watched {
            $(fn $method(&self, $($name: $type),*) -> $answer {
                let call = |rules: &dyn Rules| rules.$method($(Clone::clone(&$name)),*);
                decide(stringify!($method), call, || format!($($question)*), $words)
            })*

            fn coverage(&self) -> Option<&dyn Coverage> {
                None
            }

            fn reached(&self, _: Branch) {}
        }

        impl Rules for Comparison {
            $(fn $method(&self, $($name: $type),*) -> $answer {
                self.compare_answer(|mutation| mutation.rules().$method($(Clone::clone(&$name)),*))
            })*
        }
    };
}

questions! {
    may_vote(vote: Option<NodeId>, candidate: NodeId) -> bool = yes_or_no,
        ("whether it may vote for {candidate}, having voted for {} in this epoch", node_text(&vote));
    fresh_enough(candidate: EntryId, own: EntryId) -> bool = yes_or_no,
        ("whether a candidate whose log ends with {candidate} is fresh enough, when its own log ends with \
          {own}");
    may_pre_vote(leader: Option<NodeId>, candidate: NodeId) -> bool = yes_or_no,
        ("whether it may grant {candidate} a pre-vote, while the leader that it knows is {}",
         node_text(&leader));
    ignores_stale_epoch(message: &Message, own: Epoch) -> bool = yes_or_no,
        ("whether it ignores “{message}”, being in epoch {}", own.0);
    is_voter(membership: Membership) -> bool = yes_or_no,
        ("whether it may vote, campaign and acknowledge entries as a {}", membership_text(membership));
    has_checked_rollback(unanswered: usize) -> bool = yes_or_no,
        ("whether it may vote and acknowledge again after its restart, without having heard from \
          {unanswered} of its peers what it had promised");
    answers_rollback_check(membership: Membership) -> bool = yes_or_no,
        ("whether, as a {}, it may tell a restarted peer what that peer had promised",
         membership_text(membership));
    waits_out(has_quorum: bool) -> bool = yes_or_no,
        ("whether this timeout brings it nearer to going on without its silent peers, when {} has answered \
          it",
         if has_quorum { "a quorum" } else { "no quorum" });
    has_legacy(fault: Legacy) -> bool = yes_or_no,
        ("whether {}", legacy_fault_text(fault));
    rebuild_id(unused: Option<u64>, by_logs: u64) -> u64 =
        |id: &u64| if unused == Some(*id) { "a new, random one" } else { "one that can repeat" }.to_owned(),
        ("which id its rebuild gets");
    counts_vote(named: EntryId, own: EntryId) -> bool = yes_or_no,
        ("whether it counts a vote that was given for a log up to {named}, when its own log ends with {own}");
    vote_of_empty_disk(own: NodeId) -> Option<NodeId> =
        |vote: &Option<NodeId>| match vote {
            Some(vote) => format!("a vote for {vote}, which keeps it from voting for anybody else"),
            None => "none".to_owned(),
        },
        ("which vote it records in an epoch in which it may have voted before its disk was empty");
    promotes(index: Index, commit: Index) -> bool = yes_or_no,
        ("whether the promotion entry at index {index} makes it a voter, when the commit index is {commit}");
    waits_for_sync(message: &Message) -> bool = yes_or_no,
        ("whether “{message}” must wait until its disk is synced");
    matches_prev(own: Option<Epoch>, prev: Epoch) -> bool = yes_or_no,
        ("whether its log fits an append that follows an entry of epoch {}, when it has {} \
          there", prev.0, entry_text(own));
    has_entry(own: Option<Epoch>, sent: Epoch) -> bool = yes_or_no,
        ("whether it already has an entry of epoch {} that it is sent, when it has {} \
          there", sent.0, entry_text(own));
    has_snapshot(own: Option<Epoch>, last: Epoch) -> bool = yes_or_no,
        ("whether it already has all of a snapshot that ends with an entry of epoch {}, when it has {} there",
         last.0, entry_text(own));
    follower_commit(commit: Index, matched: Index) -> Index = up_to_index_text,
        ("how far it commits, when the leader has committed up to index {commit} and their logs are known \
          to match up to index {matched}");
    durable_after_truncation(durable: Index, after: Index) -> Index = up_to_index_text,
        ("how far its log is durable, when it was so up to index {durable} and is truncated after index \
          {after}");
    commit_quorum() -> usize = ToString::to_string,
        ("how many synced copies commit an entry");
    may_commit(entry: Epoch, own: Epoch) -> bool = yes_or_no,
        ("whether, as the leader of epoch {}, it may commit an entry of epoch {} by counting its \
          copies", own.0, entry.0);
    serves(barrier: Index, commit: Index) -> bool = yes_or_no,
        ("whether it may serve as the leader, when the first entry of its epoch is at index {barrier} and \
          its commit index is {commit}");
    limit_reached(of: Counter, count: u64, max: u64) -> bool = yes_or_no,
        ("whether the number of {}, now {count}, has reached its limit of {max}", counter_text(of));
    accepts_during_transfer() -> bool = yes_or_no,
        ("whether it may append a write while it transfers its leadership");
    read_round(last: u64) -> u64 = |round: &u64| format!("round {round}"),
        ("which round of confirmations a read must wait for, when the last round that began before the read \
          is {last}");
    reads_applied(applied: Index, index: Index) -> bool = yes_or_no,
        ("whether it may answer a read that arrived at the commit index {index}, having applied up to index \
          {applied}");
    compacted_to(asked: Index, applied: Index) -> Index = up_to_index_text,
        ("how far it compacts its log, when it is asked to go up to index {asked} and has applied up to \
          index {applied}");
    awaits_outcome(payload: &Payload) -> bool = yes_or_no,
        ("whether the answer to “{payload}” must wait until that entry is applied");
    condition_holds(found: Option<EntryId>, expected: Option<EntryId>) -> bool = yes_or_no,
        ("whether the condition that a key is {} holds, when the key is \
          {}", version_text(expected), version_text(found));
    applied_ops(conditions_hold: bool, ops: usize) -> usize = ToString::to_string,
        ("how many of the {ops} changes of a transaction it applies, when its conditions {}",
         if conditions_hold { "hold" } else { "do not hold" });
    added_to(value: Option<Bytes>) -> Option<Bytes> = stored_value_text,
        ("to what an increment or an extension adds, when its key has {}", stored_value_text(&value));
    is_new_write(client_is_known: bool, is_in_log: bool) -> bool = yes_or_no,
        ("whether a write without a stored result is a new one, when its client is {} and the write is \
          {}among the unapplied \
          entries", if client_is_known { "known" } else { "unknown" }, if is_in_log { "" } else { "not " });
    ttl_starts_at(now_ms: u64, latest_ms: u64) -> u64 = |time: &u64| format!("at the time {time}"),
        ("when a TTL starts, while its clock shows {now_ms} and the latest time in its log is {latest_ms}");
    appends_expiry(in_progress: bool) -> bool = yes_or_no,
        ("whether it may append an expiry while {} is \
          unapplied", if in_progress { "another one" } else { "none" });
    electors(latest: Members, committed: Members) -> Members = majority_text,
        ("whose votes it needs, when its log ends with the members “{latest}” and it has committed \
          “{committed}”");
    committers(latest: Members) -> Members = majority_text,
        ("whose copies commit an entry, when the members are “{latest}”");
    may_change_members(barrier: Index, group: Index, commit: Index) -> bool = yes_or_no,
        ("whether it may append new members, when its commit index is {commit}, the last members are at \
          index {group}, and the first entry of its epoch is at index {barrier}");
    feeds_joining_replica(barrier: Index, commit: Index) -> bool = yes_or_no,
        ("whether it may send entries to the joining replica, when the first entry of its epoch is at \
          index {barrier} and its commit index is {commit}");
    has_caught_up(matched: Index, group: Index) -> bool = yes_or_no,
        ("whether the joining replica has caught up, when that node has the log up to index {matched} and \
          the stage of the move is at index {group}");
    next_stage(members: Members) -> Members = |next: &Members| format!("“{next}”"),
        ("which members follow “{members}”");
    reports_removal(group: Index, commit: Index) -> bool = yes_or_no,
        ("whether it may tell a node of its removal by the members at index {group}, when its commit index \
          is {commit}");
    ignores_outsiders() -> bool = yes_or_no,
        ("whether it stays in its epoch when a removed node asks for a vote in a later one");
    obeys_removal(last: EntryId, at: EntryId) -> bool = yes_or_no,
        ("whether it accepts its removal as of {at}, when its log ends with {last}");
}

fn yes_or_no(answer: &bool) -> String {
    if *answer { "yes" } else { "no" }.to_owned()
}

fn up_to_index_text(index: &Index) -> String {
    format!("up to index {index}")
}

fn majority_text(members: &Members) -> String {
    let old = Members::new(members.replicas);
    if members.is_joint() {
        return format!("majorities of both {old} and {}", members.finished());
    }
    format!("a majority of {old}")
}

fn stored_value_text(value: &Option<Bytes>) -> String {
    value
        .as_ref()
        .map_or("no value".to_owned(), |value| format!("the value {value}"))
}

fn node_text(node: &Option<NodeId>) -> String {
    node.map_or("nobody".to_owned(), |node| node.to_string())
}

fn membership_text(membership: Membership) -> &'static str {
    if membership.is_voter() { "voter" } else { "learner" }
}

fn entry_text(epoch: Option<Epoch>) -> String {
    epoch.map_or("no entry".to_owned(), |epoch| {
        format!("an entry of epoch {}", epoch.0)
    })
}

fn version_text(version: Option<EntryId>) -> String {
    version.map_or("absent".to_owned(), |version| format!("at the version {version}"))
}

//! KataKV's built-in liveness properties. Each has a goal that must become true again whenever it is false.

use crate::own::{Condition, Moment, Trouble};
use katakv_core::{EntryId, Log, SessionRead};
use katakv_model_actors::words::standing;
use katakv_model_actors::{Ack, MemNode, Scope, properties, scopes};
use katakv_model_mutants::Mutant;
use katakv_model_process::text::joined;

/// A built-in liveness property.
pub struct BuiltIn {
    /// The property's name.
    pub name: &'static str,
    /// What the property says, in full sentences.
    pub description: &'static str,
    /// The scopes in which the property is checked. The first has the limits of a server.
    scopes: &'static [&'static str],
    pub(super) one_stays_away: bool,
    is_about_writes: bool,
    goal: fn(&Moment<'_>) -> bool,
    /// Describes what is missing in a state where the goal is false.
    missing: fn(&Moment<'_>) -> Option<String>,
}

/// All built-in liveness properties.
pub static BUILT_IN: [BuiltIn; 5] = [
    BuiltIn {
        name: "after a leader dies, another serves",
        description: "A running replica serves in the latest epoch, even if the leader or another replica stays away.",
        scopes: &[
            "production with client=none,disks=Immediate,writes=1",
            // With two writes, the log that ends in the later epoch may be the shorter one.
            "production with batches=[2],client=none,disks=Immediate,writes=2",
        ],
        one_stays_away: true,
        is_about_writes: false,
        goal: |at| {
            running_members(at).any(|leader| {
                leader.serving() && running_members(at).all(|other| other.epoch() <= leader.epoch())
            })
        },
        missing: |at| {
            Some(joined(
                running_members(at).map(|node| format!("{} {}", node.id(), standing(node))),
                "; ",
            ))
        },
    },
    BuiltIn {
        name: "a committed write reaches every replica",
        description: "Every running replica applies all that any replica has committed, even if that one stays away.",
        scopes: &[
            "production with client=none,pre_votes=0,writes=1",
            // A follower catches up through a full window, or by a snapshot.
            "production with append_entries_max=1,client=none,compactions=1,crashes=0,disks=Immediate,pre_votes=0,window=1,writes=2",
        ],
        one_stays_away: true,
        is_about_writes: true,
        goal: |at| {
            running_members(at).all(|node| {
                at.state
                    .all()
                    .all(|other| other.node().commit() <= node.applied().index)
            })
        },
        missing: unapplied_entry,
    },
    BuiltIn {
        name: "a session's read is answered",
        description: "Whichever replica stays away, each of the others answers every session, with a value or with LOST.",
        scopes: &[
            "production with client=none,crashes=0,disks=Immediate,levels=[Leader,Quorum],pre_votes=3,writes=1",
        ],
        one_stays_away: true,
        is_about_writes: true,
        goal: |at| {
            running_members(at).all(|node| at.state.history.acks.iter().all(|ack| answers(at, node, ack)))
        },
        missing: unanswered_session,
    },
    BuiltIn {
        name: "a restarted replica counts again",
        description: "A restarted replica stops waiting for its peers' answers, even if another replica stays away.",
        scopes: &["production with client=none,disks=Immediate,pre_votes=0"],
        one_stays_away: true,
        is_about_writes: false,
        goal: |at| !running_members(at).any(MemNode::checks_rollback),
        missing: |at| {
            let node = running_members(at).find(|node| node.checks_rollback())?;
            let peers = joined(node.unanswered(), " and ");
            Some(format!("{} still waits for an answer from {peers}", node.id()))
        },
    },
    BuiltIn {
        name: "a move ends",
        description: "If all nodes run, a move is finished or undone at every member.",
        scopes: &["move-production with client=none,leaving=[0,2],pre_votes=0,stage=none"],
        one_stays_away: false,
        is_about_writes: false,
        goal: |at| running_members(at).all(|node| node.members().moving.is_none()),
        missing: unfinished_move,
    },
];

/// The members of the group, except for the node that stays down.
fn running_members<'a>(at: &'a Moment<'_>) -> impl Iterator<Item = &'a MemNode> {
    let nodes = at.state.all().map(|replica| replica.node());
    nodes.filter(|node| Some(node.id()) != at.away && properties::is_member(at.state, node.id()))
}

fn answers(at: &Moment<'_>, node: &MemNode, ack: &Ack) -> bool {
    at.cluster.rules.session_read(node.log(), node.applied(), ack.at) != SessionRead::NotCaughtUp
}

fn unapplied_entry(at: &Moment<'_>) -> Option<String> {
    let ahead = at
        .state
        .all()
        .map(|replica| replica.node())
        .max_by_key(|node| node.commit())?;
    let behind = running_members(at).find(|node| node.applied().index < ahead.commit())?;
    let index = behind.applied().index.next();
    let id = EntryId::new(ahead.log().epoch_at(index)?, index);
    let entry = ahead
        .log()
        .entry(index)
        .map_or(id.to_string(), ToString::to_string);
    let has_it = behind.log().epoch_at(index) == Some(id.epoch);
    let verb = if has_it { "applies" } else { "gets" };
    Some(format!(
        "{} never {verb} {entry}, which {} has committed",
        behind.id(),
        ahead.id()
    ))
}

fn unanswered_session(at: &Moment<'_>) -> Option<String> {
    running_members(at).find_map(|node| {
        let ack = at.state.history.acks.iter().find(|ack| !answers(at, node, ack))?;
        Some(format!(
            "{} has applied {}, and would tell the session that wrote v{} ({}) that it is not caught up",
            node.id(),
            node.applied(),
            ack.write,
            ack.at
        ))
    })
}

fn unfinished_move(at: &Moment<'_>) -> Option<String> {
    let (node, moving) = running_members(at).find_map(|node| Some((node.id(), node.members().moving?)))?;
    let last = at.state.find(moving.to)?.node().log().last();
    let log = if last == EntryId::ZERO {
        "is empty".to_owned()
    } else {
        format!("ends with {last}")
    };
    let from = moving.from;
    let to = moving.to;
    Some(format!(
        "at {node}, the move from {from} to {to} stays unfinished, and the log of {to} {log}"
    ))
}

impl BuiltIn {
    /// The built-in property called `name`, ignoring case.
    pub fn find(name: &str) -> Option<&'static BuiltIn> {
        BUILT_IN
            .iter()
            .find(|known| known.name.eq_ignore_ascii_case(name.trim()))
    }

    /// Whether `scope` lacks the writes that the property is about.
    pub(super) fn lacks_writes(&self, scope: &Scope) -> bool {
        self.is_about_writes && scope.all_writes() == 0
    }

    /// The built-in liveness property that must catch `mutant`, if any.
    pub fn catching(mutant: &Mutant) -> Option<&'static BuiltIn> {
        BuiltIn::find(mutant.caught_by.name())
    }

    /// The scopes in which the main job checks the property.
    pub fn scopes(&self) -> Vec<Scope> {
        self.scopes
            .iter()
            .map(|name| scopes::find(name).expect("it is a scope"))
            .collect()
    }
}

/// The condition that the property's goal has the given truth value.
impl Condition for (&BuiltIn, bool) {
    fn text(&self) -> &str {
        self.0.name
    }

    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
        Ok((self.0.goal)(moment) == self.1)
    }

    fn why(&self, moment: &Moment<'_>) -> Option<String> {
        (self.0.missing)(moment).filter(|_| !(self.0.goal)(moment))
    }
}

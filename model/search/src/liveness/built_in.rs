//! What KataKV promises to happen. Each promise is a goal that becomes true again whenever it is false.

use crate::own::{Condition, Moment, Trouble};
use katakv_core::SessionRead;
use katakv_model_lib::{MemNode, Scope, properties, scopes};
use katakv_model_mutants::Mutant;

/// A built-in liveness property.
pub struct BuiltIn {
    /// Its name.
    pub name: &'static str,
    /// What it says, in full sentences.
    pub description: &'static str,
    /// Where it is checked, with the limits of a server.
    scope: &'static str,
    pub(super) one_stays_away: bool,
    goal: fn(&Moment<'_>) -> bool,
}

/// Every one of them.
pub static BUILT_IN: [BuiltIn; 4] = [
    BuiltIn {
        name: "after a leader dies, another serves",
        description: "A running replica serves in the latest epoch, even if the leader or another replica stays away.",
        scope: "production with client=none,disks=Immediate,writes=1",
        one_stays_away: true,
        goal: |at| {
            running(at)
                .any(|leader| leader.serving() && running(at).all(|other| other.epoch() <= leader.epoch()))
        },
    },
    BuiltIn {
        name: "a committed write reaches every replica",
        description: "Every running replica applies all that any replica has committed, even if that one stays away.",
        scope: "production with client=none,pre_votes=0,writes=1",
        one_stays_away: true,
        goal: |at| {
            running(at).all(|node| {
                at.state
                    .all()
                    .all(|other| other.node().commit() <= node.applied().index)
            })
        },
    },
    BuiltIn {
        name: "a session's read is answered",
        description: "Whichever replica stays away, each of the others answers every session, with a value or with LOST.",
        scope: "production with client=none,crashes=0,disks=Immediate,levels=[Leader,Quorum],pre_votes=3,writes=1",
        one_stays_away: true,
        goal: |at| {
            let answers = |node: &MemNode, token| {
                at.system.rules.session_read(node.log(), node.applied(), token) != SessionRead::NotCaughtUp
            };
            running(at).all(|node| at.state.ledger.acks.iter().all(|ack| answers(node, ack.at)))
        },
    },
    BuiltIn {
        name: "a move ends",
        description: "If all nodes run, a move is finished or undone at every member.",
        scope: "move-production with client=none,leaving=[0,2],pre_votes=0,stage=none",
        one_stays_away: false,
        goal: |at| running(at).all(|node| node.members().moving.is_none()),
    },
];

/// The members that do not stay away.
fn running<'a>(at: &'a Moment<'_>) -> impl Iterator<Item = &'a MemNode> {
    let nodes = at.state.all().map(|replica| replica.node());
    nodes.filter(|node| Some(node.id()) != at.away && properties::is_member(at.state, node.id()))
}

impl BuiltIn {
    /// The one with this name.
    pub fn find(name: &str) -> Option<&'static BuiltIn> {
        BUILT_IN
            .iter()
            .find(|known| known.name.eq_ignore_ascii_case(name.trim()))
    }

    /// The one that must catch `mutant`, if it is one of these.
    pub fn catching(mutant: &Mutant) -> Option<&'static BuiltIn> {
        BuiltIn::find(mutant.killed_by.name())
    }

    /// The scope in which the main job checks it.
    pub fn scope(&self) -> Scope {
        scopes::find(self.scope).expect("it is a scope")
    }
}

/// That the goal is true, or that it is false.
impl Condition for (&BuiltIn, bool) {
    fn text(&self) -> &str {
        self.0.name
    }

    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
        Ok((self.0.goal)(moment) == self.1)
    }
}

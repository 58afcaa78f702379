//! Describes the model's states and violations in words.

use super::server::Rules;
use super::world::{Event, Fault, REPLICAS};
use super::{
    ABLE_REPLICA_LEADS, HALT_ENDS, NO_SUSPECT_SNAPSHOT, NO_SUSPECT_VALUE, Process, System, can_serve,
    has_endless_elections, is_halted_without_fault, is_snapshot, is_suspect, senders, server, world,
};
use crate::tour::{Describe, Note, Promise};
use katakv_core::{NodeId, Role, Store};
use stateright::actor::{ActorModel, ActorModelAction};

pub(crate) const PROMISES: &[Promise] = &[
    Promise {
        name: NO_SUSPECT_VALUE,
        says: "A replica whose store may hold outdated values (it is suspect) answers no read, unless an operator has \
               accepted that risk.",
        notice: "A client can get a value that was overwritten long ago, and no error.",
    },
    Promise {
        name: NO_SUSPECT_SNAPSHOT,
        says: "A replica whose store may hold outdated values (it is suspect) sends no snapshot, unless an operator has \
               accepted that risk.",
        notice: "The receiver takes the outdated values for sound ones, and serves them to clients.",
    },
    Promise {
        name: ABLE_REPLICA_LEADS,
        says: "If a majority can write its logs and some voter can serve, such a voter leads within seven seconds, and \
               stays the leader.",
        notice: "Requests to the leader fail or wait, although a replica could serve them.",
    },
    Promise {
        name: HALT_ENDS,
        says: "A replica halts at an entry that needs a key which it cannot read. It goes on once it can read its store again.",
        notice: "The replica never serves again, so the partition survives one fault fewer.",
    },
];

impl Describe for ActorModel<Process, Rules> {
    const PROMISES: &[Promise] = PROMISES;

    fn choice(action: &Self::Action) -> Option<String> {
        match action {
            ActorModelAction::SelectRandom { random, .. } => Some(random.to_string()),
            _ => None,
        }
    }

    fn is_passage_of_time(choice: &Self::Action) -> bool {
        matches!(
            choice,
            ActorModelAction::SelectRandom {
                random: Event::Tick(_),
                ..
            }
        )
    }

    fn lanes(&self, state: &System) -> Vec<String> {
        Vec::from(REPLICAS.map(|id| match health_text(self.cfg, state, id) {
            None => role_text(state, id),
            Some(health) => format!("{} ({health})", role_text(state, id)),
        }))
    }

    fn notes(&self, before: &System, after: &System) -> Vec<Note> {
        let changes = REPLICAS.into_iter().filter_map(|id| {
            let [old, new] =
                [before, after].map(|state| (role_text(state, id), health_text(self.cfg, state, id)));
            let is_minor = old.1 == new.1 && [CAMPAIGNS, KNOWS_NO_LEADER].contains(&&*new.0);
            let text = match new {
                _ if new == old => return None,
                (role, health) if health == old.1 || server(after, id).is_dead() => role,
                (role, health) => {
                    let health = health.as_deref().unwrap_or("healthy, answers reads");
                    match role == old.0 {
                        true => format!("changes to: {health}"),
                        false => format!("({health}) {role}"),
                    }
                }
            };
            let lane = id.0.into();
            Some(Note { lane, text, is_minor })
        });
        let is_new = |node: &NodeId| senders(before, is_snapshot).all(|it| it != *node);
        let snapshots = senders(after, is_snapshot).filter(is_new).map(|node| Note {
            lane: node.0.into(),
            text: "sends a snapshot to the rebuilt replica".to_owned(),
            is_minor: false,
        });
        changes.chain(snapshots).collect()
    }

    fn why(&self, property: &str, state: &System) -> String {
        let nodes = |is_meant: &dyn Fn(NodeId) -> bool| {
            let meant = REPLICAS.into_iter().filter(|node| is_meant(*node));
            Vec::from_iter(meant.map(|node| node.to_string())).join(" or ")
        };
        let seconds = world(state).quiet_seconds();
        match property {
            NO_SUSPECT_VALUE => {
                let answers = |node| is_suspect(state, node) && server(state, node).would_answer(self.cfg);
                format!("{} answers reads from its suspect store", nodes(&answers))
            }
            NO_SUSPECT_SNAPSHOT => {
                let sends =
                    |node| is_suspect(state, node) && senders(state, is_snapshot).any(|it| it == node);
                format!("{} sends a snapshot of its suspect store", nodes(&sends))
            }
            HALT_ENDS => format!(
                "{} is still halted, although it has been able to read its store for {seconds} s",
                nodes(&|node| is_halted_without_fault(state, node))
            ),
            _ if has_endless_elections(state) => {
                "the replicas hand the leadership back and forth without end".to_owned()
            }
            _ => format!(
                "{seconds} s after the last fault or cure, {} could serve, but no such replica steadily leads and answers",
                nodes(&|node| can_serve(state, node))
            ),
        }
    }
}

const CAMPAIGNS: &str = "campaigns";
const KNOWS_NO_LEADER: &str = "knows no leader";

fn role_text(state: &System, id: NodeId) -> String {
    let server = server(state, id);
    match (server.node.role(), server.node.transfer_target()) {
        _ if server.is_dead() => "is dead".to_owned(),
        (Role::Leader(_), _) if server.is_silent => "stops its heartbeats, to be replaced".to_owned(),
        (_, Some(to)) => format!("hands over to {to}"),
        (Role::Leader(_), _) => "leads".to_owned(),
        (Role::Follower { leader: Some(it) }, _) => format!("follows {it}"),
        (Role::Follower { leader: None }, _) => KNOWS_NO_LEADER.to_owned(),
        (Role::Candidate { .. } | Role::PreCandidate { .. }, _) => CAMPAIGNS.to_owned(),
    }
}

/// Describes the node's faults, and whether it answers reads. Returns `None` if the node is healthy or dead.
fn health_text(rules: Rules, state: &System, id: NodeId) -> Option<String> {
    let server = server(state, id);
    let node = &server.node;
    let has_halted = server.node.store().has_halted();
    let fault = match server.fault {
        Some(Fault::Slow) => Some("slow log"),
        Some(Fault::Hung) => Some("hung log"),
        Some(Fault::Unreadable | Fault::Halted) => Some("unreadable store"),
        Some(Fault::Suspect) => Some("suspect store"),
        Some(Fault::Accepted) => Some("accepted store"),
        None => (!node.membership().is_voter()).then_some("learner"),
    };
    let mut remarks = Vec::from_iter(fault.into_iter().chain(has_halted.then_some("halted")));
    if remarks.is_empty() || server.is_dead() {
        return None;
    }
    remarks.push(match server.would_answer(rules) {
        true => "answers reads",
        false => "refuses reads",
    });
    Some(remarks.join(", "))
}

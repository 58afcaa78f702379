//! Runs the commands of a script on a cluster, and writes their output.

use super::arguments::{Asked, Id, Level, Name, read, transaction, with_ttl, write};
use super::commands::Command;
use super::forged::Forged;
use super::words;
use crate::cluster::{Cluster, Envelope};
use katakv_core::*;
use std::error::Error;

/// The state of a script.
pub struct Runner {
    pub(super) cluster: Cluster,
    pub(super) isolated: Vec<NodeId>,
    pub(super) requests: u64,
    /// The output of the current command.
    pub(super) output: String,
}

/// The limits of a script that sets none. Pre-vote and check-quorum have scripts of their own.
fn limits() -> Limits {
    Limits {
        pre_vote: false,
        quorum_heartbeats: 0,
        ..Limits::default()
    }
}

impl Default for Runner {
    fn default() -> Runner {
        Runner {
            cluster: Cluster::new(limits()),
            isolated: Vec::new(),
            requests: 0,
            output: String::new(),
        }
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &goldenscript::Context) -> Result<String, Box<dyn Error>> {
        match command {
            Command::Limits {
                window,
                entries,
                uncommitted,
                push_commit,
                reads,
                leader_acks,
                pre_vote,
                quorum_heartbeats,
                transfer_heartbeats,
                clients,
                expired,
                recall,
            } => {
                let default = limits();
                *self = Runner::default();
                self.cluster = Cluster::new(Limits {
                    window: window.unwrap_or(default.window),
                    append_entries_max: entries.unwrap_or(default.append_entries_max),
                    uncommitted_max: uncommitted.unwrap_or(default.uncommitted_max),
                    reads_waiting_max: reads.unwrap_or(default.reads_waiting_max),
                    push_commit: push_commit.unwrap_or(default.push_commit),
                    leader_acks_max: leader_acks.unwrap_or(default.leader_acks_max),
                    pre_vote: pre_vote.unwrap_or(default.pre_vote),
                    quorum_heartbeats: quorum_heartbeats.unwrap_or(default.quorum_heartbeats),
                    transfer_heartbeats: transfer_heartbeats.unwrap_or(default.transfer_heartbeats),
                    clients_max: clients.unwrap_or(default.clients_max),
                    expired_max: expired.unwrap_or(default.expired_max),
                    recall_attempts: recall.unwrap_or(default.recall_attempts),
                    ..default
                });
            }
            Command::Timeout(Name(at), clock) => {
                self.print(&format!("{at}: {} timer", words::timer(clock.0)));
                self.act(*at, Input::Timeout(clock.0));
            }
            Command::Sync { at: Name(at), count } => self.sync(*at, *count),
            Command::Deliver {
                from,
                to,
                skip,
                count,
            } => self
                .take(*from, *to, *skip, *count)
                .into_iter()
                .for_each(|envelope| self.deliver(envelope)),
            Command::Drop {
                from,
                to,
                skip,
                count,
            } => {
                for envelope in self.take(*from, *to, *skip, *count) {
                    self.print(&format!("{} is lost", words::envelope(&envelope)));
                }
            }
            Command::Duplicate {
                from,
                to,
                skip,
                count,
            } => {
                let network = self.cluster.network.clone();
                let repeated = self.take(*from, *to, *skip, *count);
                self.cluster.network = network;
                for envelope in &repeated {
                    self.print(&format!("{}, duplicated", words::envelope(envelope)));
                }
                self.cluster.network.extend(repeated);
            }
            Command::Network => {
                for envelope in self.cluster.network.clone() {
                    self.print(&words::envelope(&envelope));
                }
            }
            Command::Forge { from, to, message } => {
                let Forged(message) = message;
                self.deliver(Envelope {
                    from: from.0,
                    to: to.0,
                    message: message.clone(),
                });
            }
            Command::Isolate(names) => self.isolated = names.iter().map(|name| name.0).collect(),
            Command::Heal => self.isolated.clear(),
            Command::Put {
                at: Name(at),
                level: Level(level),
                ttl,
                now,
                pairs,
            } => {
                let puts = pairs.iter().map(|(key, value)| Op::Put {
                    key: key.as_str().into(),
                    value: value.as_str().into(),
                });
                let ops = puts.map(|op| match ttl {
                    Some(ttl) => with_ttl(op, *ttl, *now),
                    None => op,
                });
                self.ask(*at, ops.map(|op| write(op, *level)).collect());
            }
            Command::Delete {
                at: Name(at),
                keys,
                level: Level(level),
            } => {
                let deletes = keys.iter().map(|key| Op::Delete {
                    key: key.as_str().into(),
                });
                self.ask(*at, deletes.map(|op| write(op, *level)).collect());
            }
            Command::Get {
                at: Name(at),
                key,
                seen,
            } => {
                let seen = seen.as_ref().map_or(EntryId::ZERO, |Id(seen)| *seen);
                self.ask(*at, vec![read(key, seen)]);
            }
            Command::Transact {
                at: Name(at),
                level: Level(level),
                parts,
            } => {
                let (transaction, level) = (transaction(parts), *level);
                self.ask(*at, vec![RequestBody::Transact { transaction, level }]);
            }
            Command::Register(Name(at)) => self.ask(*at, vec![RequestBody::Register]),
            Command::Idempotent {
                at: Name(at),
                of: Id(client),
                seq,
                done,
                level: Level(level),
                parts,
            } => {
                let write_id = WriteId {
                    client: *client,
                    seq: *seq,
                    done: *done,
                };
                let transaction = transaction(parts);
                let (write, level) = (
                    IdempotentWrite {
                        write_id,
                        transaction,
                    },
                    *level,
                );
                self.ask(*at, vec![RequestBody::Idempotent { write, level }]);
            }
            Command::Fate(Name(at), entries) => {
                let fate = |Id(at): &Id| RequestBody::Fate { at: *at };
                self.ask(*at, entries.iter().map(fate).collect());
            }
            Command::Read { at: Name(at), key } => {
                let key = key.as_str().into();
                self.ask(*at, vec![RequestBody::LinearizableRead { key }]);
            }
            Command::Batch(Name(at), asked) => {
                self.ask(*at, asked.iter().map(|Asked(body)| body.clone()).collect())
            }
            Command::Crash {
                at: Name(at),
                keep,
                store,
            } => {
                self.cluster.crash(*at, *keep, store.is_some());
                self.print(&words::status(self.cluster.replica(*at)));
            }
            Command::Restore {
                at: Name(at),
                without,
            } => {
                self.restore(*at, *without);
                self.print(&words::status(self.cluster.replica(*at)));
            }
            Command::Connect {
                at: Name(at),
                to: Name(peer),
            } => {
                self.print(&format!("{at}: a new connection to {peer}"));
                self.act(*at, Input::Connected { peer: *peer });
            }
            Command::Lose {
                at: Name(at),
                rebuild_id,
            } => {
                self.cluster.lose(*at, *rebuild_id);
                self.print(&words::status(self.cluster.replica(*at)));
            }
            Command::Compact { at: Name(at), to } => {
                let to = to.map_or(self.cluster.replica(*at).node.applied().index, Index);
                self.act(*at, Input::Compact { to });
            }
            Command::Transfer { at: Name(at), to } => {
                let to = to.as_ref().map(|Name(to)| *to);
                let target = to.map_or("the one with most of the log".to_string(), |to| to.to_string());
                self.print(&format!("{at}: transfer leadership to {target}"));
                self.act(*at, Input::Transfer { to });
            }
            Command::Newcomers(count) => self.add_joining_nodes(*count),
            Command::Move { at, from, to } => self.tell(
                at.0,
                Input::ChangeMembers(MembershipChange::Move {
                    from: from.0,
                    to: to.0,
                }),
            ),
            Command::Join(Name(at)) => self.tell(*at, Input::Start(StartFact::Join { start_id: 1 })),
            Command::Seed(Name(at), random) => self.tell(*at, Input::Start(StartFact::Seed(*random))),
            Command::NameVotes => self
                .ids()
                .for_each(|at| self.tell(at, Input::Start(StartFact::NameVotes))),
            Command::Begun(Name(at)) => self.tell(*at, Input::Start(StartFact::Begun)),
            Command::Founder(Name(at)) => self.tell(*at, Input::Start(StartFact::BootstrapMember)),
            Command::Ask(Name(at), Name(member)) => self.tell(*at, Input::AskIfRemoved(*member)),
            Command::Uncounted(Name(at)) => self.tell(*at, Input::UncountedHeartbeat),
            Command::Undo(Name(at)) => self.tell(*at, Input::ChangeMembers(MembershipChange::Undo)),
            Command::Note(Name(at), bytes) => self.tell(
                *at,
                Input::ChangeMembers(MembershipChange::Note(vec![b'x'; *bytes].into())),
            ),
            Command::Finish(Name(at)) => self.finish(*at),
            Command::Damage(Name(at)) => self.cluster.replica(*at).node.store().damage(),
            Command::StepDown(Name(at)) => {
                self.print(&format!("{at}: step down"));
                self.act(*at, Input::StepDown);
            }
            Command::Clock { at: Name(at), now } => {
                self.print(&format!("{at}: the clock shows {now}"));
                self.act(*at, Input::Clock { now_ms: *now });
            }
            Command::Arrive(Name(at), now, asked) => {
                for Asked(body) in asked {
                    let waits = self.cluster.replica(*at).node.awaits_expiry(body, *now);
                    assert!(
                        body.reads_keys() || !waits,
                        "only a request that reads keys may wait"
                    );
                    assert!(*body != katakv_core::RequestBody::Register || !body.reads_keys());
                    self.print(&format!(
                        "{at} at {now}: {body} {}",
                        if waits { "waits" } else { "does not wait" }
                    ));
                }
                let asked = Vec::from_iter(asked.iter().map(|Asked(body)| body.clone()));
                if let Some(removal) = self.cluster.replica(*at).node.removal_for(&asked, *now) {
                    self.print(&format!("{at} would submit {removal}"));
                }
            }
            Command::Copies(Name(at), index) => {
                let in_touch = |node| !self.isolated.contains(&node);
                let copies = self
                    .cluster
                    .replica(*at)
                    .node
                    .copies_in_touch(Index(*index), in_touch);
                self.print(&format!("{at}: entry {index} is on {copies} in touch"));
            }
            Command::Survivors(Name(at)) => self.survivors(*at),
            Command::Status(names) => {
                for id in self.ids() {
                    if names.is_empty() || names.contains(&Name(id)) {
                        self.print(&words::status(self.cluster.replica(id)));
                    }
                }
            }
            Command::Elect(Name(at)) => self.elect(*at),
            Command::Settle => self.settle(),
        }
        Ok(std::mem::take(&mut self.output))
    }
}

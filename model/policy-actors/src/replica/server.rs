//! One node: a real replica, and the small part of a server's worker that the rules need. The node gathers
//! facts, asks the rules, and executes their decisions.

use super::store::FallibleStore;
use super::world::{Event, Fault, REPLICAS};
use katakv_core::{
    AckLevel, Config, Correct, Effect, Epoch, Index, Input, Limits, MemLog, Message, Node, NodeId, Op,
    Record, Reply, Request, RequestBody, RequestId, Role, Store, Timer,
};
use katakv_policy::health::HealthFault;
use katakv_policy::replica::{
    Attempt, Condition, Data, Duty, Files, Halt, Leader, Owner, Peer, Reason, Replica, ReplicaRules,
    Sickness, review,
};
use katakv_policy::takeover::{Follower, TransferBlocker};
use std::convert::Infallible;
use std::time::Duration;

pub(super) type Rules = &'static (dyn ReplicaRules + Sync);

const KEY: &str = "key";
/// The balancer wants this replica to lead.
const PREFERRED: NodeId = NodeId(0);
/// A leader whose log has hung for this long steps down, even if no transfer has failed.
const ELECTION_MIN: Duration = Duration::from_secs(3);
/// The server's worker ends a transfer after this time. In the model, that happens at the next tick.
const PAUSE_MAX: Duration = Duration::from_millis(450);
/// The cap on the age of a transfer. No rule distinguishes higher ages.
const AGE_MAX: Duration = Duration::from_secs(2);
const SECOND: Duration = Duration::from_secs(1);

/// A message to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Msg {
    /// An event from the world.
    Event(Event),
    /// A message of the protocol.
    Peer(Message),
    /// A client increments the key.
    Increment,
    /// The sender's health has changed.
    Report(Report),
    /// The sender has stopped.
    Disconnected,
}

/// The health that a node reports to its peers. The report does not say whether the node has halted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Report {
    is_sick: bool,
    files: Files,
}

/// The state of a node.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Server {
    pub(super) node: Node<MemLog, FallibleStore>,
    pub(super) fault: Option<Fault>,
    /// For how long the node has known that its log is slow or hangs.
    sick_for: Option<Duration>,
    /// The last report of each node, its own included.
    reports: [Report; 3],
    /// The node that is known to be dead, which may be this one.
    dead: Option<NodeId>,
    /// The latest transfer, with its epoch.
    attempt: Option<(Epoch, Attempt)>,
    /// Whether the replica leads, and sends nothing.
    pub(super) is_silent: bool,
    /// Whether the replica has restarted its election timer since its last tick.
    has_restarted_timer: bool,
    /// Whether the replica was elected since its last tick.
    is_new_leader: bool,
}

/// The messages that a step sends.
pub(super) type Outbox = Vec<(NodeId, Msg)>;

impl Server {
    /// Starts a node on a disk that has only these `records`.
    fn start(id: NodeId, records: Option<Record>) -> Server {
        let config = Config::new(id, REPLICAS, Limits::default());
        let log = MemLog::default();
        let store = FallibleStore::default();
        let node = katakv_core::recover(config, records, log, store, &mut Vec::new());
        let fit = Report {
            is_sick: false,
            files: Files::Intact,
        };
        Server {
            node: node.expect("an empty disk is valid"),
            fault: None,
            sick_for: None,
            reports: [fit; 3],
            dead: None,
            attempt: None,
            is_silent: false,
            has_restarted_timer: false,
            is_new_leader: false,
        }
    }

    /// Returns a cluster at rest that n0 leads. The logs are compacted, so a rebuilt replica needs a
    /// snapshot.
    pub(super) fn cluster() -> [Server; 3] {
        let mut servers = REPLICAS.map(|id| Server::start(id, None));
        let mut sent = Vec::new();
        servers[0].step(&Correct, Input::Timeout(Timer::Election), &mut sent);
        let mut in_flight = Vec::from_iter(sent.drain(..).map(|it| (REPLICAS[0], it)));
        while !in_flight.is_empty() {
            let (from, (to, msg)) = in_flight.remove(0);
            servers[usize::from(to.0)].receive(&Correct, Some(from), msg, &mut sent);
            in_flight.extend(sent.drain(..).map(|it| (to, it)));
        }
        for server in &mut servers {
            server.step(&Correct, Input::Compact { to: Index(1) }, &mut sent);
        }
        servers
    }

    /// Handles a message of the node `from`, or of the world.
    pub(super) fn receive(&mut self, rules: Rules, from: Option<NodeId>, msg: Msg, out: &mut Outbox) {
        match (from, msg) {
            _ if self.is_dead() => return,
            (_, Msg::Event(Event::Tick(_))) => return self.tick(rules, out),
            (_, Msg::Event(Event::Die(id))) => {
                self.dead = Some(id);
                return out.extend(self.node.peers().map(|peer| (peer, Msg::Disconnected)));
            }
            (_, Msg::Event(event)) => self.handle_event(rules, event, out),
            (_, Msg::Increment) => {
                let op = Op::Increment {
                    key: KEY.into(),
                    by: 1,
                };
                let level = AckLevel::Quorum;
                if rules.may_serve(&self.replica(), Data::Values) {
                    self.step(rules, request(RequestBody::Write { op, level }), out);
                }
            }
            (Some(from), Msg::Peer(message)) => self.step(rules, Input::Receive { from, message }, out),
            (Some(from), Msg::Report(report)) => self.reports[usize::from(from.0)] = report,
            (Some(from), Msg::Disconnected) => self.dead = Some(from),
            (None, _) => unreachable!("the world sends only events"),
        }
        self.review_and_balance(rules, false, out);
    }

    fn handle_event(&mut self, rules: Rules, event: Event, out: &mut Outbox) {
        let id = self.node.id();
        self.fault = match event {
            Event::Inject(_, fault) | Event::InjectAll(fault) => Some(fault),
            Event::Accept(_) => Some(Fault::Accepted),
            _ => None,
        };
        self.node.store_mut().is_unreadable = matches!(self.fault, Some(Fault::Unreadable | Fault::Halted));
        match event {
            Event::Inject(_, Fault::Hung | Fault::Halted) => {
                out.extend(self.node.leader().map(|leader| (leader, Msg::Increment)));
            }
            Event::InjectAll(Fault::Halted) if self.leads() => out.push((id, Msg::Increment)),
            Event::Recover(_) => self.step(rules, Input::Synced(self.node.records_in_flight()), out),
            Event::Rebuild(_) => {
                *self = Server {
                    reports: self.reports,
                    dead: self.dead,
                    ..Server::start(id, Some(katakv_core::rebuild(1)))
                };
            }
            _ => {}
        }
    }

    /// Lets a second pass: the node checks its health, its timer fires, and it reviews its leadership.
    fn tick(&mut self, rules: Rules, out: &mut Outbox) {
        let id = self.node.id();
        self.sick_for = match self.fault {
            Some(Fault::Slow) => Some(SECOND),
            Some(Fault::Hung) => Some(ELECTION_MIN.min(self.sick_for.unwrap_or_default() + SECOND)),
            _ => None,
        };
        let report = Report {
            is_sick: self.sick_for.is_some(),
            files: self.condition().files,
        };
        if std::mem::replace(&mut self.reports[usize::from(id.0)], report) != report {
            out.extend(self.node.peers().map(|peer| (peer, Msg::Report(report))));
        }
        if let Some((_, Attempt { age, .. })) = &mut self.attempt {
            *age = AGE_MAX.min(*age + SECOND);
        }
        if self.leads() {
            // A transfer that has not ended by now has failed.
            self.step(rules, Input::Transfer { to: Some(id) }, out);
            self.step(rules, Input::Timeout(Timer::Heartbeat), out);
        } else if !self.has_restarted_timer {
            self.step(rules, Input::Timeout(Timer::Election), out);
        }
        (self.has_restarted_timer, self.is_new_leader) = (false, false);
        self.review_and_balance(rules, true, out);
    }

    /// Runs the server's own review, and then a balancer for this one partition.
    fn review_and_balance(&mut self, rules: Rules, is_review: bool, out: &mut Outbox) {
        let was_silent = std::mem::take(&mut self.is_silent);
        let mut reviewed = NodeUnderReview {
            server: self,
            rules,
            is_review,
            was_silent,
            out,
        };
        let Ok(()) = review(rules, &mut reviewed);
        if is_review && self.is_free() && self.condition().files == Files::Intact {
            let Replica { condition, peers, .. } = self.replica();
            let is_welcome = |peer: &Peer| rules.transfer_blocker(condition, Reason::Balance, peer).is_none();
            if peers.iter().any(|peer| peer.id == PREFERRED && is_welcome(peer)) {
                self.begin_transfer(rules, Some(PREFERRED), out);
            }
        }
    }

    fn begin_transfer(&mut self, rules: Rules, to: Option<NodeId>, out: &mut Outbox) {
        self.step(rules, Input::Transfer { to }, out);
        let epoch = self.node.epoch();
        let attempt = self.node.transfer_target().map(|to| Attempt {
            to,
            is_of_this_epoch: true,
            age: Duration::ZERO,
        });
        self.attempt = Some(epoch).zip(attempt);
    }

    /// Gives the protocol one input, and executes the effects. A log that does not hang syncs at once.
    fn step(&mut self, rules: Rules, input: Input, out: &mut Outbox) {
        let has_led = self.leads();
        let mut effects = Vec::new();
        katakv_core::step(&Correct, &mut self.node, input, &mut effects);
        self.is_new_leader = self.leads() && (self.is_new_leader || !has_led);
        for effect in effects {
            match effect {
                Effect::Send { .. } if self.is_silent && self.node.serving() => {}
                Effect::Send {
                    message: Message::Snapshot { .. },
                    ..
                } if !rules.may_serve(&self.replica(), Data::Snapshot) => {}
                Effect::Send { to, message } => out.push((to, Msg::Peer(message))),
                Effect::Arm(timer) => self.has_restarted_timer = timer == Timer::Election,
                Effect::Persist(_) | Effect::Reply { .. } => {}
            }
        }
        let unsynced = self.node.records_in_flight();
        if unsynced > 0 && self.fault != Some(Fault::Hung) {
            self.step(rules, Input::Synced(unsynced), out);
        }
    }

    fn condition(&self) -> Condition {
        let is_unreadable = self.node.store().is_unreadable;
        let halt = if is_unreadable {
            Halt::Lasts
        } else {
            Halt::HasPassed
        };
        let halt = self.node.store().has_halted().then_some(halt);
        Condition {
            sickness: self.sick_for.map(|time| match self.fault {
                Some(Fault::Hung) => Sickness::LogHangs(time),
                _ => Sickness::Slow,
            }),
            files: match self.fault {
                Some(Fault::Suspect) => Files::Suspect,
                Some(Fault::Accepted) => Files::FaultyTable,
                _ if is_unreadable || halt.is_some() => Files::Faulty,
                _ => Files::Intact,
            },
            // Clients read all the time.
            has_failed_read: is_unreadable,
            halt,
        }
    }

    fn replica(&self) -> Replica {
        let peer = |id: NodeId| {
            let Report { is_sick, files } = self.reports[usize::from(id.0)];
            let progress = self.node.progress_of(id);
            let follower = Follower {
                progress,
                bytes_behind: 0,
                is_late: false,
            };
            let of_node = match self.dead == Some(id) {
                true => Some(TransferBlocker::Silent),
                false => is_sick.then_some(TransferBlocker::Sick(HealthFault::LogIsSlow)),
            };
            Peer {
                id,
                files,
                blockers: follower.blockers().chain(of_node).collect(),
                matched: progress.map_or(Index::ZERO, |progress| progress.matched),
            }
        };
        Replica {
            id: self.node.id(),
            leader: self.node.leader(),
            condition: self.condition(),
            peers: self.node.peers().map(peer).collect(),
        }
    }

    fn leader(&self, is_review: bool, is_silent: bool) -> Leader {
        Leader {
            replica: self.replica(),
            is_free: self.is_free(),
            is_new: self.is_new_leader,
            is_silent,
            is_stopping: false,
            is_review,
            attempt: self.attempt.map(|(epoch, attempt)| Attempt {
                is_of_this_epoch: epoch == self.node.epoch(),
                ..attempt
            }),
            pause_max: PAUSE_MAX,
            election_min: ELECTION_MIN,
        }
    }

    pub(super) fn is_dead(&self) -> bool {
        self.dead == Some(self.node.id())
    }

    fn leads(&self) -> bool {
        matches!(self.node.role(), Role::Leader(_))
    }

    /// Whether the replica leads, and takes writes.
    pub(super) fn is_free(&self) -> bool {
        self.node.serving() && self.node.transfer_target().is_none()
    }

    /// Whether a client that asked now would get a value.
    pub(super) fn would_answer(&self, rules: Rules) -> bool {
        let mut node = self.node.clone();
        let mut effects = Vec::new();
        let read = request(RequestBody::StaleRead { key: KEY.into() });
        katakv_core::step(&Correct, &mut node, read, &mut effects);
        let is_value = |effect: &Effect| matches!(effect, Effect::Reply { reply, .. } if !matches!(reply, Reply::Refused(_)));
        !self.is_dead() && rules.may_serve(&self.replica(), Data::Values) && effects.iter().any(is_value)
    }
}

/// A node during one [`review`].
struct NodeUnderReview<'a> {
    server: &'a mut Server,
    rules: Rules,
    is_review: bool,
    was_silent: bool,
    out: &'a mut Outbox,
}

impl Owner for NodeUnderReview<'_> {
    type Error = Infallible;

    fn condition(&self) -> Condition {
        self.server.condition()
    }

    fn is_stopping(&self) -> bool {
        false
    }

    fn leader(&mut self) -> Option<Leader> {
        let server = &self.server;
        server
            .leads()
            .then(|| server.leader(self.is_review, self.was_silent))
    }

    fn fulfil(&mut self, duty: Duty) -> Result<(), Infallible> {
        let NodeUnderReview {
            server, rules, out, ..
        } = self;
        match duty {
            Duty::Resume => {
                server.node.store_mut().resume();
                server.step(*rules, Input::Resume, out);
            }
            Duty::KeepSilent => server.is_silent = true,
            Duty::Transfer(to, _) => server.begin_transfer(*rules, to, out),
            Duty::Give(input) => server.step(*rules, input, out),
        }
        Ok(())
    }
}

fn request(body: RequestBody) -> Input {
    let id = RequestId(0);
    Input::Requests(vec![Request { id, body }])
}

//! Runs a sandbox command by expanding it into steps of the model.

use super::client::Harm;
use super::cluster::{Cluster, leads};
use super::command::{Command, Verb};
use super::exchange::Answer;
use katakv_core::session;
use katakv_core::{AckLevel, NodeId, Reply, RequestBody};
use katakv_model_actors::process::text::joined;
use katakv_model_actors::transitions::no_op_request;
use katakv_model_actors::{Action, CLIENT, MemNode, NetworkKind, State, System, words};

/// The most follow-up steps of one command. Without a limit, a mutant could exchange messages for ever.
const FOLLOWING_STEPS_MAX: u16 = 600;

/// The most rounds of timeouts in one `wait`: enough for a leader to step down after eight unanswered
/// heartbeats, and for an election after that.
const ROUNDS_MAX: usize = 12;

const NO_LEADER: &str = "No leader serves, so the request is not sent.";
const IMPOSSIBLE: &str = "The scope does not allow this here, or its budget is spent.";

/// A callback that gets each step, the cluster after it, and the command's number of follow-up steps so far.
/// The step is `None` when a fault begins or ends.
pub(super) type Observer<'a> = &'a mut dyn FnMut(Option<&Action>, &Cluster, u16);

/// How a command has ended.
pub(super) struct Ended {
    /// The reason, if the command could not be carried out.
    pub(super) refusal: Option<&'static str>,
    /// If the command's limit has paused the cluster: how many follow-up steps, such as deliveries, had run.
    pub(super) paused_at: Option<u16>,
}

impl Cluster {
    /// The cluster in which a game begins after the `path`. `visit` gets each state on the way.
    pub(super) fn after_path(system: &System, path: &[Action], mut visit: impl FnMut(&State)) -> Cluster {
        let mut cluster = Cluster::new(system.initial());
        visit(&cluster.state);
        for step in path {
            cluster.take(system, step);
            visit(&cluster.state);
        }
        // Deliver each message only once from here on. A duplicating network would never become quiet.
        cluster.state.keep_messages_once(|_| true);
        cluster
    }

    /// Takes one step of the model. Returns whether the step was possible.
    fn take(&mut self, system: &System, step: &Action) -> bool {
        let Some(transition) = system.perform(&self.state, step) else {
            return false;
        };
        self.client.observe(system, step, &transition);
        self.state = transition.state;
        true
    }

    /// The node that would serve as the leader after a `wait` command.
    pub fn leader_after_wait(&self, system: &System) -> Option<NodeId> {
        let mut later = self.clone();
        later.run(system, Verb::Wait.into(), &mut |_, _, _| {});
        later.leader().map(MemNode::id)
    }

    /// Runs `command`. Every command can run in every state, so the same commands also run under other rules.
    pub(super) fn run(&mut self, system: &System, command: Command, observer: Observer<'_>) -> Ended {
        for exchange in &mut self.client.exchanges {
            exchange.is_new = false;
        }
        // Any other command may end the fault that has kept an answer away.
        if !matches!(command.verb, Verb::Get | Verb::Wait | Verb::Settle) {
            self.client.harm.take_if(|harm| matches!(harm, Harm::NoAnswer(_)));
        }
        let mut run = Run {
            system,
            cluster: self,
            observer,
            followed: 0,
            limit: command.limit.unwrap_or(u16::MAX).min(FOLLOWING_STEPS_MAX),
            is_paused: false,
        };
        let refusal = run.begin(command).err();
        run.cluster.has_waited &= matches!(command.verb, Verb::Get | Verb::Wait);
        run.settle();
        Ended {
            refusal,
            paused_at: run.is_paused.then_some(run.followed),
        }
    }
}

/// A command in progress.
struct Run<'a> {
    system: &'a System,
    cluster: &'a mut Cluster,
    observer: Observer<'a>,
    followed: u16,
    limit: u16,
    is_paused: bool,
}

impl Run<'_> {
    fn begin(&mut self, Command { verb, node, .. }: Command) -> Result<(), &'static str> {
        let cluster = &mut *self.cluster;
        if node.is_some_and(|node| cluster.state.find(node).is_none()) {
            return Err("This cluster has no such node.");
        }
        let target = node.or(cluster.leader().map(MemNode::id)).ok_or(NO_LEADER);
        let last_write = cluster.client.acks(&cluster.state).last().map(|ack| ack.at);
        let last_write = last_write.ok_or("No write was acknowledged yet.");
        match verb {
            Verb::Settle => {}
            Verb::Wait => self.wait()?,
            Verb::Put(_) => self.put(verb, node)?,
            Verb::Get => self.get(target?)?,
            Verb::Fate => _ = self.ask(target?, RequestBody::Fate { at: last_write? }),
            Verb::Await => {
                let level = AckLevel::Quorum;
                self.ask(
                    target?,
                    RequestBody::AwaitLevel {
                        at: last_write?,
                        level,
                    },
                );
            }
            Verb::Isolate | Verb::Reconnect | Verb::Stall | Verb::Resume | Verb::Restart => {
                match verb {
                    Verb::Isolate => cluster.isolated.insert(target?),
                    Verb::Reconnect => cluster.isolated.remove(&target?),
                    Verb::Stall => cluster.stalled.insert(target?),
                    Verb::Resume => cluster.stalled.remove(&target?),
                    _ => cluster.killed.remove(&target?),
                };
                (self.observer)(None, cluster, 0);
            }
            Verb::Drop if cluster.state.network().kind() == NetworkKind::Ordered => return Err(IMPOSSIBLE),
            // Dropping messages adds no step to the trace: in the model, a lost message is one that is never
            // delivered.
            Verb::Drop => cluster.state.keep_messages_once(|_| false),
            Verb::ResetRouter => {
                let step = cluster.step_for(self.system, verb, CLIENT).ok_or(IMPOSSIBLE)?;
                self.take(&step);
            }
            _ if verb != Verb::Request && cluster.is_down(target?) => return Err("That node is down."),
            _ => {
                let step = cluster.step_for(self.system, verb, target?).ok_or(IMPOSSIBLE)?;
                if verb == Verb::Kill {
                    cluster.killed.insert(target?);
                }
                self.take(&step);
            }
        }
        Ok(())
    }

    fn take(&mut self, step: &Action) {
        if self.cluster.take(self.system, step) {
            (self.observer)(Some(step), self.cluster, self.followed);
        }
    }

    /// Takes a follow-up step, or pauses the cluster if the command has reached its limit of such steps.
    fn follow(&mut self, step: &Action) {
        self.is_paused = self.followed == self.limit;
        if !self.is_paused {
            self.followed += 1;
            self.take(step);
        }
    }

    /// Syncs and delivers until nothing is left, in waves: all that is due now comes before its consequences.
    fn settle(&mut self) {
        let mut wave = Vec::new();
        while !self.is_paused {
            let due = self.cluster.due();
            // A step may have made other messages of its wave obsolete.
            wave.retain(|step| due.contains(step));
            if wave.is_empty() {
                wave = due;
            }
            if wave.is_empty() {
                return;
            }
            self.follow(&wave.remove(0));
        }
    }

    /// Lets time pass, in rounds. Each leader sends heartbeats, and then each node that hears no leader times
    /// out.
    fn wait(&mut self) -> Result<(), &'static str> {
        self.cluster.has_waited = false;
        self.settle();
        for round in 0..ROUNDS_MAX {
            let before = self.cluster.state.clone();
            // Further heartbeats of a leader that has nothing left to do would only spend the budget.
            let heartbeats =
                self.fire_timers(|cluster, node| leads(node) && (round == 0 || !cluster.is_done(node)));
            let elections = self.fire_timers(Cluster::times_out);
            if self.is_paused {
                break;
            }
            if self.cluster.is_calm() || before.all().eq(self.cluster.state.all()) {
                heartbeats.and(elections)?;
                // From now on the client may expect answers, unless a disk is stalled, which can delay them
                // indefinitely.
                self.cluster.has_waited = self.cluster.stalled.is_empty();
                self.check_awaited_writes();
                break;
            }
        }
        Ok(())
    }

    /// Fires the timers that are due, each after the last one has had its effect.
    fn fire_timers(&mut self, is_due: impl Fn(&Cluster, &MemNode) -> bool) -> Result<(), &'static str> {
        let mut result = Ok(());
        for id in self.cluster.ids() {
            if self.cluster.is_down(id) || !is_due(self.cluster, self.cluster.state.replica(id).node()) {
                continue;
            }
            match self.cluster.step_for(self.system, Verb::Timeout, id) {
                Some(step) => self.follow(&step),
                None => {
                    result =
                        Err("The scope allows no more heartbeats or timeouts. “Start over” for new ones.")
                }
            }
            self.settle();
        }
        result
    }

    /// Reports harm if a quorum write is still unanswered although the cluster should be available. With
    /// check-quorum, a leader must either commit the write, or step down and tell the client.
    fn check_awaited_writes(&mut self) {
        let awaited = self.cluster.client.exchanges.iter().find(|exchange| {
            // The network may have lost a client actor's request, or its reply.
            matches!(exchange.answer, Answer::Awaited(id) if self.system.scope.sender_of(id).is_none())
                && exchange.request.write_level() == Some(AckLevel::Quorum)
        });
        if let Some(awaited) = awaited
            && self.cluster.owes_answers()
            && self.system.scope.limits.quorum_heartbeats > 0
        {
            let why = format!(
                "{} neither commits nor gives up “{}”",
                awaited.node, awaited.request
            );
            self.cluster.client.suffer(Harm::NoAnswer(why));
        }
    }

    /// Writes at `node` if it is a serving leader. Otherwise writes at the current leader, like a redirected
    /// client.
    fn put(&mut self, verb: Verb, node: Option<NodeId>) -> Result<(), &'static str> {
        let asked = self
            .cluster
            .running()
            .find(|it| Some(it.id()) == node && it.serving());
        let Some(leader) = asked.or(self.cluster.leader()).map(MemNode::id) else {
            if self.cluster.owes_answers() {
                let roles = self
                    .cluster
                    .running()
                    .map(|it| format!("{} {}", it.id(), words::standing(it)));
                let why = format!(
                    "no leader takes the put (of the running nodes, {})",
                    joined(roles, "; ")
                );
                self.cluster.client.suffer(Harm::NoAnswer(why));
            }
            return Err(NO_LEADER);
        };
        let step = self
            .cluster
            .step_for(self.system, verb, leader)
            .ok_or(IMPOSSIBLE)?;
        // The session token can track only one unconfirmed entry of an earlier epoch. Check that entry with a
        // read before the write can add another.
        if self.cluster.client.token.in_doubt.is_some() {
            self.get(leader)?;
        }
        self.take(&step);
        Ok(())
    }

    /// Runs a session read, starting at the replica `first`. If the token has an unconfirmed entry of an
    /// earlier epoch, an extra request first checks that the entry has survived.
    fn get(&mut self, first: NodeId) -> Result<(), &'static str> {
        let token = self.cluster.client.token;
        if !self.cluster.can_read_under(token.position()) {
            return Err("The token names an entry that no log has, and the model has no such read.");
        }
        let reply = self.ask_in_turn(first, self.cluster.client.read(self.system));
        let is_resolved = token.in_doubt != self.cluster.client.token.in_doubt;
        if is_resolved && matches!(reply, Some(Reply::Value { .. })) {
            return self.get(first);
        }
        Ok(())
    }

    /// Asks one replica after another, until one answers. Accepts even a value that is older than the
    /// request's position. The real client would discard such a value, which here would hide the replica's
    /// bug.
    fn ask_in_turn(&mut self, first: NodeId, mut request: RequestBody) -> Option<Reply> {
        let mut ids = self.cluster.ids();
        ids.sort_by_key(|id| *id < first);
        for id in ids {
            if let Some(reply) = self.ask(id, request.clone())
                && (matches!(reply, Reply::Value { .. }) || session::is_final(&request, &reply))
            {
                return Some(reply);
            }
            request = self.system.rules.fall_back(request);
        }
        if self.cluster.owes_answers() {
            let why = "every running node refuses the get".to_owned();
            self.cluster.client.suffer(Harm::NoAnswer(why));
        }
        None
    }

    /// Sends a request that changes no replica, and is answered at once.
    fn ask(&mut self, node: NodeId, request: RequestBody) -> Option<Reply> {
        if self.cluster.is_down(node) {
            let client = &mut self.cluster.client;
            let purpose = client.own_purpose(self.system, &request);
            client.send(node, request, purpose, Answer::Down);
            return None;
        }
        let input = no_op_request(request);
        self.take(&Action::NoOp { node, input });
        match &self.cluster.client.exchanges.last()?.answer {
            Answer::Reply(reply) => Some(reply.clone()),
            _ => None,
        }
    }
}

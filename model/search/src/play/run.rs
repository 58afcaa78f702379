//! Runs a sandbox command by expanding it into steps of the model.

use super::client::Harm;
use super::command::{Command, Verb};
use super::exchange::Answer;
use super::game_state::{GameState, leads};
use katakv_core::session;
use katakv_core::{AckLevel, NodeId, Reply, RequestBody};
use katakv_model_actors::transitions::no_op_request;
use katakv_model_actors::{Action, CLIENT, Cluster, MemNode, NetworkKind, State, words};
use katakv_model_process::text::joined;

/// The most follow-up steps of one command. Without a limit, a mutant could exchange messages for ever.
const FOLLOWING_STEPS_MAX: u16 = 600;

/// The most rounds of timeouts in one `wait`: enough for a leader to step down after eight unanswered
/// heartbeats, and for an election after that.
const ROUNDS_MAX: usize = 12;

const NO_LEADER: &str = "No leader serves, so the request is not sent.";
const IMPOSSIBLE: &str = "The scope does not allow this here, or its budget is spent.";

/// A callback that gets each step, the cluster after it, and the command's number of follow-up steps so far.
/// The step is `None` when a fault begins or ends.
pub(super) type Observer<'a> = &'a mut dyn FnMut(Option<&Action>, &GameState, u16);

/// How a command has ended.
pub(super) struct CommandEnd {
    /// The reason, if the command could not be carried out.
    pub(super) refusal: Option<&'static str>,
    /// If the command's limit has paused the cluster: how many follow-up steps, such as deliveries, had run.
    pub(super) paused_at: Option<u16>,
}

impl GameState {
    /// The state of a game that begins after `path`. `visit` gets each state along the path.
    pub(super) fn after_path(cluster: &Cluster, path: &[Action], mut visit: impl FnMut(&State)) -> GameState {
        let mut current = GameState::new(cluster.initial());
        visit(&current.state);
        for step in path {
            current.take(cluster, step);
            visit(&current.state);
        }
        // Deliver each message only once from here on. A duplicating network would never become quiet.
        current.state.keep_messages_once(|_| true);
        current
    }

    /// Takes one step of the model. Returns whether the step was possible.
    fn take(&mut self, cluster: &Cluster, step: &Action) -> bool {
        let Some(transition) = cluster.perform(&self.state, step) else {
            return false;
        };
        self.client.observe(cluster, step, &transition);
        self.state = transition.state;
        true
    }

    /// The node that would serve as the leader after a `wait` command.
    pub fn leader_after_wait(&self, cluster: &Cluster) -> Option<NodeId> {
        let mut later = self.clone();
        later.run(cluster, Verb::Wait.into(), &mut |_, _, _| {});
        later.leader().map(MemNode::id)
    }

    /// Runs `command`. Every command can run in every state, so the same commands also run under other rules.
    pub(super) fn run(&mut self, cluster: &Cluster, command: Command, observer: Observer<'_>) -> CommandEnd {
        for exchange in &mut self.client.exchanges {
            exchange.is_new = false;
        }
        // Any other command may end the fault that has prevented an answer, so withdraw that harm.
        if !matches!(command.verb, Verb::Get | Verb::Wait | Verb::Settle) {
            self.client.harm.take_if(|harm| matches!(harm, Harm::NoAnswer(_)));
        }
        let mut run = Run {
            cluster,
            current: self,
            observer,
            followed: 0,
            limit: command.limit.unwrap_or(u16::MAX).min(FOLLOWING_STEPS_MAX),
            is_paused: false,
        };
        let refusal = run.begin(command).err();
        run.current.has_waited &= matches!(command.verb, Verb::Get | Verb::Wait);
        run.settle();
        CommandEnd {
            refusal,
            paused_at: run.is_paused.then_some(run.followed),
        }
    }
}

/// A command in progress.
struct Run<'a> {
    cluster: &'a Cluster,
    current: &'a mut GameState,
    observer: Observer<'a>,
    followed: u16,
    limit: u16,
    is_paused: bool,
}

impl Run<'_> {
    fn begin(&mut self, Command { verb, node, .. }: Command) -> Result<(), &'static str> {
        let current = &mut *self.current;
        if node.is_some_and(|node| current.state.find(node).is_none()) {
            return Err("This cluster has no such node.");
        }
        let target = node.or(current.leader().map(MemNode::id)).ok_or(NO_LEADER);
        let last_write = current.client.acks(&current.state).last().map(|ack| ack.at);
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
                    Verb::Isolate => current.isolated.insert(target?),
                    Verb::Reconnect => current.isolated.remove(&target?),
                    Verb::Stall => current.stalled.insert(target?),
                    Verb::Resume => current.stalled.remove(&target?),
                    _ => current.killed.remove(&target?),
                };
                (self.observer)(None, current, 0);
            }
            Verb::Drop if current.state.network().kind() == NetworkKind::Ordered => return Err(IMPOSSIBLE),
            // Dropping messages adds no step to the trace: in the model, a lost message is one that is never
            // delivered.
            Verb::Drop => current.state.keep_messages_once(|_| false),
            Verb::ResetRouter => {
                let step = current.step_for(self.cluster, verb, CLIENT).ok_or(IMPOSSIBLE)?;
                self.take(&step);
            }
            _ if verb != Verb::Request && current.is_down(target?) => return Err("That node is down."),
            _ => {
                let step = current.step_for(self.cluster, verb, target?).ok_or(IMPOSSIBLE)?;
                if verb == Verb::Kill {
                    current.killed.insert(target?);
                }
                self.take(&step);
            }
        }
        Ok(())
    }

    fn take(&mut self, step: &Action) {
        if self.current.take(self.cluster, step) {
            (self.observer)(Some(step), self.current, self.followed);
        }
    }

    /// Takes a follow-up step, or pauses the cluster if the command has reached its limit of such steps.
    fn take_follow_up(&mut self, step: &Action) {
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
            let due = self.current.due_actions();
            // A step may have made other messages of its wave obsolete.
            wave.retain(|step| due.contains(step));
            if wave.is_empty() {
                wave = due;
            }
            if wave.is_empty() {
                return;
            }
            self.take_follow_up(&wave.remove(0));
        }
    }

    /// Lets time pass, in rounds. Each leader sends heartbeats, and then each node that hears no leader times
    /// out.
    fn wait(&mut self) -> Result<(), &'static str> {
        self.current.has_waited = false;
        self.settle();
        for round in 0..ROUNDS_MAX {
            let before = self.current.state.clone();
            // Further heartbeats of a leader that has nothing left to do would only spend the budget.
            let heartbeats =
                self.fire_timers(|current, node| leads(node) && (round == 0 || !current.is_done(node)));
            let elections = self.fire_timers(GameState::times_out);
            if self.is_paused {
                break;
            }
            if self.current.is_settled() || before.all().eq(self.current.state.all()) {
                heartbeats.and(elections)?;
                // From now on the client may expect answers, unless a disk is stalled, which can delay them
                // indefinitely.
                self.current.has_waited = self.current.stalled.is_empty();
                self.check_awaited_writes();
                break;
            }
        }
        Ok(())
    }

    /// Fires the timers that are due. After each one, delivers and syncs until nothing is left.
    fn fire_timers(&mut self, is_due: impl Fn(&GameState, &MemNode) -> bool) -> Result<(), &'static str> {
        let mut result = Ok(());
        for id in self.current.ids() {
            if self.current.is_down(id) || !is_due(self.current, self.current.state.replica(id).node()) {
                continue;
            }
            match self.current.step_for(self.cluster, Verb::Timeout, id) {
                Some(step) => self.take_follow_up(&step),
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
        let awaited = self.current.client.exchanges.iter().find(|exchange| {
            // The network may have lost a client actor's request, or its reply.
            matches!(exchange.answer, Answer::Awaited(id) if self.cluster.scope.sender_of(id).is_none())
                && exchange.request.write_level() == Some(AckLevel::Quorum)
        });
        if let Some(awaited) = awaited
            && self.current.must_be_available()
            && self.cluster.scope.limits.quorum_heartbeats > 0
        {
            let why = format!(
                "{} neither commits nor gives up “{}”",
                awaited.node, awaited.request
            );
            self.current.client.record_harm(Harm::NoAnswer(why));
        }
    }

    /// Writes at `node` if it is a serving leader. Otherwise writes at the current leader, like a redirected
    /// client.
    fn put(&mut self, verb: Verb, node: Option<NodeId>) -> Result<(), &'static str> {
        let asked = self
            .current
            .running_nodes()
            .find(|it| Some(it.id()) == node && it.serving());
        let Some(leader) = asked.or(self.current.leader()).map(MemNode::id) else {
            if self.current.must_be_available() {
                let roles = self
                    .current
                    .running_nodes()
                    .map(|it| format!("{} {}", it.id(), words::standing(it)));
                let why = format!(
                    "no leader takes the put (of the running nodes, {})",
                    joined(roles, "; ")
                );
                self.current.client.record_harm(Harm::NoAnswer(why));
            }
            return Err(NO_LEADER);
        };
        let step = self
            .current
            .step_for(self.cluster, verb, leader)
            .ok_or(IMPOSSIBLE)?;
        // The session token can track only one unconfirmed entry of an earlier epoch. Check that entry with a
        // read before the write can add another.
        if self.current.client.token.in_doubt.is_some() {
            self.get(leader)?;
        }
        self.take(&step);
        Ok(())
    }

    /// Runs a session read, starting at the replica `first`. If the token has an unconfirmed entry of an
    /// earlier epoch, an extra request first checks that the entry has survived.
    fn get(&mut self, first: NodeId) -> Result<(), &'static str> {
        let token = self.current.client.token;
        if !self.current.can_read_under(token.position()) {
            return Err("The token names an entry that no log has, and the model has no such read.");
        }
        let reply = self.ask_in_turn(first, self.current.client.next_read_request(self.cluster));
        let is_resolved = token.in_doubt != self.current.client.token.in_doubt;
        if is_resolved && matches!(reply, Some(Reply::Value { .. })) {
            return self.get(first);
        }
        Ok(())
    }

    /// Asks one replica after another, until one answers. Accepts even a value that is older than the
    /// request's position. The real client would discard such a value, which here would hide the replica's
    /// bug.
    fn ask_in_turn(&mut self, first: NodeId, mut request: RequestBody) -> Option<Reply> {
        let mut ids = self.current.ids();
        ids.sort_by_key(|id| *id < first);
        for id in ids {
            if let Some(reply) = self.ask(id, request.clone())
                && (matches!(reply, Reply::Value { .. }) || session::is_final(&request, &reply))
            {
                return Some(reply);
            }
            request = self.cluster.rules.fall_back(request);
        }
        if self.current.must_be_available() {
            let why = "every running node refuses the get".to_owned();
            self.current.client.record_harm(Harm::NoAnswer(why));
        }
        None
    }

    /// Sends a request that changes no replica, and is answered at once.
    fn ask(&mut self, node: NodeId, request: RequestBody) -> Option<Reply> {
        if self.current.is_down(node) {
            let client = &mut self.current.client;
            let purpose = client.own_purpose(self.cluster, &request);
            client.send(node, request, purpose, Answer::Down);
            return None;
        }
        let input = no_op_request(request);
        self.take(&Action::NoOp { node, input });
        match &self.current.client.exchanges.last()?.answer {
            Answer::Reply(reply) => Some(reply.clone()),
            _ => None,
        }
    }
}

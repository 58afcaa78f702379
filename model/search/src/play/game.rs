//! A game: an initial path through the model, continued by high-level commands such as "put" and "kill n0".

use super::client::delivered_replies;
use super::command::{Command, Verb};
use super::exchange::{Answer, Exchange};
use super::game_state::GameState;
use crate::own::onward;
use crate::watchdog::Deadline;
use katakv_core::{NodeId, Reply};
use katakv_model_actors::{Action, CLIENT, Cluster, State, properties, scopes};
use katakv_model_trace::file::STEPS_MAX;
use katakv_model_trace::{Claimed, Description, Trace, comment};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// How many of its latest animation frames a game keeps.
const FRAMES_MAX: usize = 100;

/// How many answers to the client's requests the summary of a game (`Game::ending`) shows at most.
const ENDING_ANSWERS_MAX: usize = 6;

const SURVIVAL_CHECK_NOTE: &str =
    "This only checks that the entry has survived: the client discards the value.";

/// Builds the cluster for a game that continues `path`: the path's rules and features, with the sandbox's
/// budgets.
pub fn cluster_for(path: &Trace) -> Result<Arc<Cluster>, String> {
    let start = Trace::new(&path.scope, path.mutant.as_deref(), Vec::new());
    let original = start.cluster().map_err(|error| error.to_string())?;
    let mut scope = original.scope;
    // The player's puts can only follow the writes of a scope's scripted client. Remove that client unless
    // the path uses it, and otherwise the writes that the path does not send.
    if let Some(mut script) = scope
        .client
        .filter(|_| scope.has_writing_client() && !scope.sandbox)
    {
        let needs_script =
            |step: &Action| step.node() == CLIENT || matches!(step, Action::ClientRequest { .. });
        if !path.steps.iter().any(needs_script) {
            scope =
                scopes::with(scope, "client=none,router=none,handovers=0").map_err(|it| it.to_string())?;
        } else if let Ok([.., end]) = path.replay(&original).as_deref() {
            script.writes = &script.writes[..end.history.levels.len().saturating_sub(scope.writes.into())];
            scope.client = Some(script);
        }
    }
    // A game does not use a user's own properties and history.
    let mut cluster = Cluster::new(scopes::playable(scope), original.rules);
    cluster.additions.has_own_rules = original.additions.has_own_rules;
    Ok(Arc::new(cluster))
}

/// A command that was played.
#[derive(Clone)]
pub struct Turn {
    /// The command.
    pub command: Command,
    /// The node that the command has acted on.
    pub target: Option<NodeId>,
    /// The numbers of the command's steps in the game's trace, counted from 1.
    pub steps: Range<usize>,
    /// The requests that were sent or answered.
    pub exchanges: Vec<Exchange>,
    /// The reason, if the command could not be carried out.
    pub refusal: Option<&'static str>,
    /// If the command's limit has paused the cluster: how many follow-up steps, such as deliveries, had run.
    pub paused_at: Option<u16>,
}

impl Turn {
    /// The command as a sentence, without a full stop.
    pub fn title(&self) -> String {
        let node = self.command.node.and(self.target);
        Command { node, ..self.command }.title() + self.paused_at.map_or("", |_| ", and pause")
    }

    /// What the client has learned during the command, one line per request.
    pub fn answers(&self) -> Vec<String> {
        let exchanges = self.exchanges.iter().map(Exchange::to_string);
        exchanges.chain(self.refusal.map(str::to_owned)).collect()
    }
}

/// One frame of the animation: a snapshot of the cluster while a command runs.
#[derive(Clone)]
pub struct Frame {
    /// The cluster at that moment.
    pub current: GameState,
    /// How many steps have been taken.
    pub steps: usize,
    /// Whether the frame shows the last of those steps. Otherwise it shows the start, or a fault beginning or
    /// ending.
    pub is_step: bool,
    /// How many commands have begun.
    pub turns: usize,
    /// The value of `Command::limit` that would pause the latest command at this frame.
    pub limit: u16,
}

/// A game in progress: an initial path, the commands played after it, and the resulting states.
#[derive(Clone)]
pub struct Game {
    /// The cluster of `trace`.
    pub cluster: Arc<Cluster>,
    /// All steps: those of the path, and then those of the commands.
    pub trace: Trace,
    /// The first state, and the one after each step.
    pub states: Vec<State>,
    /// The commands.
    pub turns: Vec<Turn>,
    /// The latest animation frames.
    pub frames: VecDeque<Frame>,
    /// The cluster now.
    pub current: GameState,
    /// The number of the first step after which a property is violated.
    pub violated_at: Option<usize>,
}

impl Game {
    /// A game that begins at the end of `path`. `cluster` must come from [`cluster_for`].
    pub fn new(cluster: Arc<Cluster>, path: &Trace, deadline: &mut Deadline) -> Result<Game, String> {
        let steps = onward::steps_to_follow(&cluster, &path.steps)
            .map_err(|step| format!("step {step} of this path is not possible in the sandbox"))?;
        let mut states = Vec::new();
        let current = GameState::after_path(&cluster, &steps, |state| states.push(state.clone()));
        let mut game = Game {
            trace: Trace::new(cluster.scope.name, path.mutant.as_deref(), steps),
            cluster,
            states,
            turns: Vec::new(),
            frames: VecDeque::new(),
            current,
            violated_at: None,
        };
        game.check(0, deadline)?;
        Ok(game)
    }

    /// Plays `commands`, and returns the resulting game. Fails with a message if a limit is reached.
    pub fn after(mut self, commands: &[Command], deadline: &mut Deadline) -> Result<Game, String> {
        for command in commands {
            let first = self.states.len();
            self.play(*command);
            self.check(first, deadline)?;
            if self.trace.steps.len() > STEPS_MAX {
                return Err(format!("a game has at most {STEPS_MAX} steps: start over"));
            }
        }
        Ok(self)
    }

    fn play(&mut self, command: Command) {
        let first = self.states.len();
        let mut record = |step: Option<&Action>, current: &GameState, limit| {
            if let Some(step) = step {
                self.trace.steps.push(step.clone());
                self.states.push(current.state.clone());
            }
            if self.frames.len() == FRAMES_MAX {
                self.frames.pop_front();
            }
            self.frames.push_back(Frame {
                current: current.clone(),
                steps: self.trace.steps.len(),
                is_step: step.is_some(),
                turns: self.turns.len() + 1,
                limit,
            });
        };
        let mut target = command.node.or(self.current.leader().map(|it| it.id()));
        let ended = self.current.run(&self.cluster, command, &mut record);
        // A put at a node that does not serve goes to the leader.
        if let (Verb::Put(_), None) = (command.verb, ended.refusal) {
            target = self.trace.steps[first - 1..].first().map(Action::node);
        }
        let exchanges = self.current.client.exchanges.iter();
        self.turns.push(Turn {
            command,
            target,
            steps: first..self.states.len(),
            exchanges: exchanges.filter(|it| it.is_new).cloned().collect(),
            refusal: ended.refusal,
            paused_at: ended.paused_at,
        });
    }

    /// Evaluates the properties after each step from `first` on.
    fn check(&mut self, first: usize, deadline: &mut Deadline) -> Result<(), String> {
        for (step, state) in self.states.iter().enumerate().skip(first) {
            deadline.check()?;
            if self.violated_at.is_none() && properties::violated(&self.cluster, state) != 0 {
                self.violated_at = Some(step);
            }
        }
        Ok(())
    }

    /// The frame after the step with this number. Replays the game, so the frame may be older than those in
    /// [`Game::frames`].
    pub fn frame_after(&self, number: usize) -> Option<Frame> {
        let frame = |current: &GameState, turns, limit| Frame {
            current: current.clone(),
            steps: number,
            is_step: number > 0,
            turns,
            limit,
        };
        let mut taken = number.min(self.path_steps().end - 1);
        let mut current = GameState::after_path(&self.cluster, &self.trace.steps[..taken], |_| {});
        let mut found = (taken == number).then(|| frame(&current, 0, 0));
        for (turns, turn) in (1..).zip(&self.turns).filter(|(_, it)| it.steps.start <= number) {
            current.run(&self.cluster, turn.command, &mut |step, current, limit| {
                taken += usize::from(step.is_some());
                if step.is_some() && taken == number {
                    found = Some(frame(current, turns, limit));
                }
            });
        }
        found
    }

    /// Describes the step with this number, counted from 1.
    pub fn description(&self, number: usize) -> Description {
        let mut description = Description::of(
            &self.cluster,
            &self.states[number - 1],
            &self.trace.steps[number - 1],
        );
        if self.current.client.checks.contains(&number) {
            description.event += &format!(". {SURVIVAL_CHECK_NOTE}");
        }
        if self.killed_node(number).is_some() {
            description.without_restart()
        } else {
            description
        }
    }

    /// The node that a command has killed in the step with this number.
    fn killed_node(&self, number: usize) -> Option<NodeId> {
        match self.trace.steps[..number].last()? {
            Action::Crash { node, .. } if !self.path_steps().contains(&number) => Some(*node),
            _ => None,
        }
    }

    /// Notes for the first state and for each step. They explain what the model's steps alone do not show,
    /// such as that a killed node stays down.
    pub fn notes(&self) -> Vec<Vec<String>> {
        let note = |node| format!("The model restarts a node at once, but the game keeps {node} down.");
        Vec::from_iter((0..self.states.len()).map(|number| {
            let check = self
                .current
                .client
                .checks
                .contains(&number)
                .then(|| SURVIVAL_CHECK_NOTE.to_owned());
            Vec::from_iter(self.killed_node(number).map(note).or(check))
        }))
    }

    /// The commands so far.
    pub fn commands(&self) -> Vec<Command> {
        self.turns.iter().map(|turn| turn.command).collect()
    }

    /// The numbers of the steps before the first command. The first state has the number 0.
    pub fn path_steps(&self) -> Range<usize> {
        0..self
            .turns
            .first()
            .map_or(self.states.len(), |turn| turn.steps.start)
    }

    /// Why properties are violated after the step [`Game::violated_at`], a sentence for each.
    pub fn violations(&self) -> Vec<String> {
        let Some(state) = self.violated_at.map(|step| &self.states[step]) else {
            return Vec::new();
        };
        properties::reasons(&self.cluster, state, properties::violated(&self.cluster, state))
    }

    /// Summarizes how the game ends for the client: its latest answers, because the last one may contradict
    /// any earlier reply. Earlier refusals and unanswered requests are left out if the `other` game has them
    /// too.
    pub fn ending(&self, other: &Game) -> Vec<String> {
        let others = other.current.client.answers();
        let mut own = self.current.client.answers();
        let refusal = self.turns.last().and_then(|turn| turn.refusal);
        let last = refusal.map(str::to_owned).or_else(|| own.pop());
        let exchanges = self.current.client.exchanges.iter();
        let served = exchanges.filter(|it| match &it.answer {
            Answer::Reply(reply) => !matches!(reply, Reply::Refused(_)),
            Answer::Awaited(_) | Answer::Down => false,
        });
        let served = Vec::from_iter(served.map(Exchange::to_string));
        own.retain(|answer| !others.contains(answer) || served.contains(answer));
        own.push(last.unwrap_or_else(|| "The client has sent no request.".to_owned()));
        if own.len() > ENDING_ANSWERS_MAX {
            own.drain(..own.len() - ENDING_ANSWERS_MAX);
            own.insert(0, "(Earlier answers are left out.)".to_owned());
        }
        own
    }

    /// The trace as text, with the commands as comments. The harm and the `remarks` come first.
    pub fn text(&self, remarks: &[String]) -> Result<String, String> {
        let mut comments = self.notes();
        // A reply that does not cross the network has no step that would show its delivery.
        for (number, (before, step)) in (1..).zip(self.states.iter().zip(&self.trace.steps)) {
            let transition = self.cluster.perform(before, step).expect("the step was taken");
            for (node, _, reply) in delivered_replies(&self.cluster, step, &transition) {
                let line = format!("In the same step, {node} → the client: {reply}");
                comments[number].extend((step.node() == node).then_some(line));
            }
        }
        if let Some(step) = self.violated_at {
            comments[step].extend(self.violations());
        }
        for turn in &self.turns {
            comments[turn.steps.start - 1].push(format!("▶ {}", turn.title()));
        }
        let harm = self.current.client.harm.as_ref().map(ToString::to_string);
        let head = String::from_iter(harm.iter().chain(remarks).map(|remark| comment(remark)));
        let text = Claimed::from(self.trace.clone()).printed(&comments, &[]);
        Ok(head + &text.map_err(|error| error.to_string())?)
    }
}

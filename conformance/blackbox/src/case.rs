//! A test case: a path of the model as one replica sees it, with that replica's inputs and expected outputs.
//!
//! A node may write any number of records, so a case does not count them. One record of the model stands for
//! all records that the node writes from that step on, until the model writes its next one.

use crate::expected::{Expected, replies_to_get};
use crate::keys::Keys;
use crate::lines::{Event, Level, Output, Reply, Request};
use crate::stage::Stage;
use katakv_core::{Effect, EntryId, Index, Input, Log, Message, NodeId, Role, Timer};
use katakv_model_actors::{Action, Cluster, MemNode, State, Transition};
use serde::Serialize;
use std::collections::{BTreeSet, VecDeque};

/// The ids of the model's own requests are below this value. The requests that a case adds get higher ids.
const FIRST_ADDED_REQUEST_ID: u64 = 100;

/// A test vector: one line of a file of `--export`. It begins with an empty disk.
/// Exported cases always expect `vote`, so a runner must translate `vote_for`. A new release adds cases only
/// at the end of a file.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Case {
    /// The outputs that count: types of messages, `reply` and `timer`.
    pub compared: &'static [&'static str],
    pub steps: Vec<Step>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Step {
    /// The runner fills in `seq`, the `records` of `start` and the `count` of `synced`. It sends no count of 0.
    pub input: Event,
    /// For `synced` and `start`: the records of the first so many steps are on the disk. `start` loses the others.
    pub durable: usize,
    /// Whether the runner then syncs all unsynced records, up to three times. Those answers belong to this step.
    pub settle: bool,
    /// Null while the first leader is set up: then nothing is compared.
    pub expected: Option<Expected>,
    #[serde(skip)]
    pub context: Context,
}

/// The information that a report needs to explain a failure in a step.
#[derive(Clone, Default)]
pub struct Context {
    /// How many steps of the path have been taken, up to and including this step.
    pub taken: usize,
    /// The requests of a step that the case adds to the path. They do not change the replica's state.
    pub questions: Vec<Request>,
    pub occasion: Occasion,
    /// The messages that still wait for a sync after this step.
    pub held: Vec<Output>,
}

/// The kind of an input, in cases where it identifies the broken rule better than the outputs do.
#[derive(Clone, Copy, Default)]
pub enum Occasion {
    EarlierEpoch,
    VoteRequest,
    Vote,
    /// A vote for a replica that has timed out since it campaigned, and asks for pre-votes.
    LateVote,
    /// A pre-vote request from the leader that the replica trusts.
    LeaderAsks,
    /// An `Appended` which shows that both followers have synced entries that the leader has not synced.
    Overtaken,
    /// An append that contradicts the replica's log.
    Conflict,
    #[default]
    Other,
}

impl Occasion {
    fn of(node: &MemNode, input: &Input) -> Occasion {
        let Input::Receive { from, message } = input else {
            return Occasion::Other;
        };
        match message {
            _ if message.epoch() < node.epoch() => Occasion::EarlierEpoch,
            Message::RequestVote { .. } => Occasion::VoteRequest,
            Message::Vote { .. } | Message::VoteFor { .. }
                if matches!(node.role(), Role::PreCandidate { .. }) =>
            {
                Occasion::LateVote
            }
            Message::Vote { .. } | Message::VoteFor { .. } => Occasion::Vote,
            Message::PreVote { epoch, .. } if *epoch == node.epoch() && node.leader() == Some(*from) => {
                Occasion::LeaderAsks
            }
            Message::Appended { matched, .. } if are_followers_ahead(node, *from, *matched) => {
                Occasion::Overtaken
            }
            _ if Stage::needed_for(node, input) == Stage::Failover => Occasion::Conflict,
            _ => Occasion::Other,
        }
    }
}

/// Whether both followers have synced more than their leader `node`, once `from` has reported `matched`.
fn are_followers_ahead(node: &MemNode, from: NodeId, matched: Index) -> bool {
    let mut others = node.followers().filter(|(peer, _)| *peer != from);
    matched > node.durable() && others.any(|(_, progress)| progress.matched > node.durable())
}

/// One of a stage's scopes, with all that is needed to turn its paths into cases.
pub struct World {
    pub stage: Stage,
    pub cluster: Cluster,
    pub keys: Keys,
    pub initial: State,
    empty: State,
    prelude: Vec<Action>,
}

impl World {
    pub fn new(stage: Stage, cluster: Cluster, keys: Keys) -> World {
        World {
            stage,
            keys,
            initial: cluster.initial(),
            empty: cluster.empty(),
            prelude: cluster.prelude(),
            cluster,
        }
    }

    pub fn perform(&self, state: &State, action: &Action) -> Transition {
        self.cluster
            .perform(state, action)
            .expect("it is a path of the model")
    }

    /// Whether the step of `node` needs the rules of a later stage.
    pub fn needs_later_stage(&self, node: &MemNode, transition: &Transition) -> bool {
        (transition.input.as_ref()).is_some_and(|input| Stage::needed_for(node, input) > self.stage)
    }

    /// The session tokens with which clients read in `state`: the empty token, each acknowledged write, and
    /// each replica's last applied entry.
    pub fn tokens(&self, state: &State) -> BTreeSet<EntryId> {
        if self.stage != Stage::ReadYourWrites {
            return BTreeSet::new();
        }
        let written = state.history.acks.iter().map(|ack| ack.at);
        let read = state.all().map(|replica| replica.node().applied());
        written.chain(read).chain([EntryId::ZERO]).collect()
    }

    /// Builds the case for `node` from `path`. The case ends before the first step that needs a later stage.
    pub fn case(&self, node: NodeId, path: &[Action]) -> Case {
        let mut state = self.empty.clone();
        let mut view = CaseBuilder::default();
        view.step(
            None,
            [state.replica(node).node(); 2],
            &[Effect::Arm(Timer::Election)],
        );
        let prelude = self.prelude.iter().map(|action| (0, action));
        for (taken, action) in prelude.chain((1..).zip(path)) {
            let transition = self.perform(&state, action);
            if action.node() == node {
                let [before, after] = [&state, &transition.state].map(|state| state.replica(node).node());
                if taken > 0 && self.needs_later_stage(before, &transition) {
                    break;
                }
                view.taken = taken;
                if let Action::Crash { keep, .. } = action {
                    view.crash(usize::from(*keep), [before, after]);
                }
                let step = view.step(transition.input.as_deref(), [before, after], &transition.effects);
                match taken {
                    0 => step.expected = None,
                    _ => view.add_query_step(
                        after,
                        &self.cluster.key().to_string(),
                        self.keys,
                        self.tokens(&transition.state),
                    ),
                }
            }
            state = transition.state;
        }
        let compared = self.stage.compared_output_kinds();
        let mut steps = view.steps;
        for step in &mut steps {
            self.keys.rename_in_event(&mut step.input);
            let Some(expected) = &mut step.expected else {
                continue;
            };
            for output in expected
                .required
                .iter_mut()
                .flatten()
                .chain(&mut expected.optional)
            {
                self.keys.rename_in_output(output);
            }
            expected
                .required
                .retain(|choices| compared.contains(&choices[0].kind()));
            expected
                .optional
                .retain(|output| compared.contains(&output.kind()));
        }
        Case { compared, steps }
    }
}

/// A case under construction.
#[derive(Default)]
struct CaseBuilder {
    steps: Vec<Step>,
    taken: usize,
    questions: u64,
    unsynced: VecDeque<Unsynced>,
    /// The highest commit index that the node may have recovered from its records after a crash.
    remembered: Index,
}

/// A record of the model that is not synced yet.
struct Unsynced {
    /// The position of the step that wrote it.
    step: usize,
    /// The messages that the node may send once the record is synced. The model drops repeated and outdated
    /// messages, but a node need not.
    held: Vec<Output>,
}

impl CaseBuilder {
    fn crash(&mut self, keep: usize, [before, after]: [&MemNode; 2]) {
        self.unsynced.drain(..keep);
        let survives = |index: &Index| before.log().epoch_at(*index) == after.log().epoch_at(*index);
        let kept = (0..=before.commit().0).map(Index).rfind(survives);
        self.remembered = self.remembered.max(kept.unwrap_or_default());
    }

    /// Adds a step to the case. An `input` of `None` means that the replica starts.
    fn step(
        &mut self,
        input: Option<&Input>,
        [before, after]: [&MemNode; 2],
        effects: &[Effect],
    ) -> &mut Step {
        let position = self.steps.len();
        let event = input.map_or_else(|| Event::start(after.config()), Event::of);
        let mut expected = Expected::of(&event, [before, after], effects, self.remembered);
        if let Some(synced) = self
            .unsynced
            .pop_front_if(|_| matches!(event, Event::Synced { .. }))
        {
            expected.optional.extend(synced.held);
        }
        let durable = self.durable();
        // Resizing adds the record of this step, or drops the records that a crash has lost.
        self.unsynced
            .resize_with(after.records_in_flight() as usize, || Unsynced {
                step: position,
                held: Vec::new(),
            });
        let held = after
            .held_messages()
            .map(|(to, message)| Output::message(to, message.into()));
        let held = Vec::from_iter(held);
        if let Some(newest) = self.unsynced.back_mut() {
            newest.held.retain(|output| !held.contains(output));
            newest.held.extend(held.iter().cloned());
        }
        self.steps.push(Step {
            input: event,
            durable,
            settle: self.unsynced.is_empty(),
            expected: Some(expected),
            context: Context {
                taken: self.taken,
                questions: Vec::new(),
                occasion: input.map_or(Occasion::Other, |input| Occasion::of(before, input)),
                held,
            },
        });
        &mut self.steps[position]
    }

    fn durable(&self) -> usize {
        self.unsynced
            .front()
            .map_or(self.steps.len(), |oldest| oldest.step)
    }

    /// Adds a step with requests that change no state, and so are not steps of the model. Their replies show
    /// which leader the node follows, and what it has applied.
    fn add_query_step(&mut self, node: &MemNode, key: &str, keys: Keys, tokens: BTreeSet<EntryId>) {
        let mut requests = Vec::new();
        let mut expected = Expected::default();
        let mut next_id = || {
            self.questions += 1;
            FIRST_ADDED_REQUEST_ID + self.questions
        };
        if !node.serving() {
            let id = next_id();
            requests.push(Request::Put {
                id,
                key: key.into(),
                value: "refused".into(),
                level: Level::Leader,
            });
            expected.required.push(vec![Output::Reply(match node.leader() {
                Some(leader) if leader == node.id() => Reply::NotServing { id },
                leader => Reply::NotLeader {
                    id,
                    leader: leader.map(|leader| leader.0),
                },
            })]);
        }
        // Each session reads one key. The session with the empty token also reads all other keys.
        let written = keys.all(key);
        let others = written[1..].iter().copied().chain(["absent"]);
        let of_new_session = Vec::from_iter(others.filter_map(|key| Some((key, *tokens.first()?))));
        for (key, seen) in written.iter().copied().cycle().zip(tokens).chain(of_new_session) {
            let id = next_id();
            requests.push(Request::Get {
                id,
                key: key.into(),
                seen: seen.into(),
            });
            expected
                .required
                .push(replies_to_get(node, id, key, seen, keys, self.remembered));
        }
        // Only the refusal of a put shows whom a replica trusts after its leader's pre-vote.
        let occasion = match self.steps.last().map(|step| step.context.occasion) {
            Some(Occasion::LeaderAsks) => Occasion::LeaderAsks,
            _ => Occasion::Other,
        };
        if !requests.is_empty() {
            self.steps.push(Step {
                input: Event::Requests {
                    requests: requests.clone(),
                },
                durable: self.durable(),
                settle: self.unsynced.is_empty(),
                expected: Some(expected),
                context: Context {
                    taken: self.taken,
                    questions: requests,
                    occasion,
                    held: Vec::new(),
                },
            });
        }
    }
}

/// Takes `steps` from the initial state, and returns those that were possible.
pub fn possible_steps(cluster: &Cluster, steps: &[Action]) -> Vec<Action> {
    let mut state = cluster.initial();
    let mut possible = Vec::new();
    let mut enabled = Vec::new();
    for action in steps {
        enabled.clear();
        cluster.enabled(&state, &mut enabled);
        if enabled.contains(action)
            && let Some(transition) = cluster.perform(&state, action)
        {
            state = transition.state;
            possible.push(action.clone());
        }
    }
    possible
}
